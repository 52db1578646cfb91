package grpc

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// deniedProxy returns an error if an update has no config snapshot because the token may not read the proxy's registration or
// settings. Otherwise the stream would stay open and silent.
func deniedProxy(u proxy.Update) error {
	if u.Denied != "" && u.Snapshot == nil {
		return status.Error(codes.PermissionDenied, u.Denied)
	}
	return nil
}

// stillAuthorized checks the token for an update without a new config snapshot, which is what a proxy gets when its token loses
// permissions.
func (p *envoyStream) stillAuthorized(u proxy.Update) error {
	if p.latest == nil {
		return deniedProxy(u)
	}
	return p.checkAccess()
}

package grpc

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/actors/lib/acl"
	"github.com/actor-consul/consul/actors/lib/dispatch"
	"github.com/actor-consul/consul/messages/wire"
)

func TestUncheckedTokenIsUnavailable(t *testing.T) {
	for cause, want := range map[wire.RemoteError]codes.Code{
		"Permission denied: token with AccessorID 'primary-dc-down' cannot be checked": codes.Unavailable,
		"ACL not found": codes.Unauthenticated,
	} {
		a := dispatch.New(dispatch.Config{Rights: func(acl.Caller) acl.Rights { return &acl.Unresolved{Err: cause} }}).As(acl.Token("t"))
		for _, err := range []error{needsToken(a), requireValidToken(a)} {
			if status.Code(err) != want {
				t.Errorf("%v, want %v", err, want)
			}
		}
		if isTransient(cause) {
			t.Errorf("a stream stays open after %q", cause)
		}
	}
}

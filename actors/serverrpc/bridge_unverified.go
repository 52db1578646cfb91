package serverrpc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxUnverifiedConns limits the connections without a certificate. One address cannot lock the others out.
	maxUnverifiedConns = 512
	// maxUnverifiedRequest is the maximum length of a request for a certificate, in bytes.
	maxUnverifiedRequest = 64 << 10
)

// serveUnverified serves one request from a client without a certificate. Agents, including Consul's, open a connection for each.
func (s *server) serveUnverified(ctx context.Context, nc net.Conn, client *clientInfo) {
	caller := fair.Caller{Address: client.address}
	if !s.unverified.Take(caller) {
		s.limits.Refused("rpc_requests", "closed a connection: too many clients are requesting a certificate",
			fromField(nc), zap.Int("most", maxUnverifiedConns))
		return
	}
	defer s.unverified.Release(caller)
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = nc.Close() })()
	stream := s.newCallStream(ctx, nc, client)
	defer stream.cancel()

	slow := time.AfterFunc(s.cfg.HandshakeTimeout, cancel)
	request, _ := stream.readRequest()
	if slow.Stop(); request != nil {
		stream.start(request)
	}
}

// errTryNextServer begins the error of a server that is still starting. Agents match both parts.
var errTryNextServer = fmt.Errorf("%w: %w", wire.ErrNoLeader, messages.ErrNotLeader)

// withoutDiagnosis removes the explanation of an outage, which lists servers and their problems.
func withoutDiagnosis(err error) error {
	switch {
	case errors.Is(err, wire.ErrDCNotAvailable):
		return wire.ErrDCNotAvailable
	case !errors.Is(err, wire.ErrNoLeader):
		return err
	case errors.Is(err, messages.ErrNotLeader):
		return errTryNextServer
	default:
		return wire.ErrNoLeader
	}
}

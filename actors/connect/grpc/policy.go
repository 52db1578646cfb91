package grpc

import (
	"context"
	"errors"
	"strings"
	"time"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/limits"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxProxyRequest is the size of the largest request of a proxy with a token, in bytes; as in Consul. A proxy that reconnects lists
	// all its resources, which exceeds maxMessage with some 20,000 clusters.
	maxProxyRequest = 50 << 20
	// maxWatchRequest is the size of the largest request for a watch, which keeps it in memory. These requests have at most one flag.
	maxWatchRequest = 4 << 10
	// unknownTokenDelay delays the error for a client that has sent too many unknown tokens, as the HTTP API does.
	unknownTokenDelay = time.Second
)

// policy holds the checks of a method that precede reading its request. The handler checks the permissions that depend on the request.
type policy struct {
	checkToken func(dispatch.Access) error // nil: the method ignores the token
	maxRequest int64                       // bytes
	// stateful is true if the handler accumulates what the requests say. Only the first one is read before the stream is authorized.
	stateful bool
	// maxAuthorized replaces maxRequest once the stream is authorized, unless it is 0. Larger messages are skipped.
	maxAuthorized int64
}

// policyOf returns the policy of a method. A method that is not listed rejects unknown tokens.
func policyOf(method string) policy {
	service, name, _ := strings.Cut(strings.TrimPrefix(method, "/"), "/")
	switch {
	case method == discovery.AggregatedDiscoveryService_DeltaAggregatedResources_FullMethodName:
		return policy{checkToken: requireValidToken, maxRequest: maxProxyRequest, stateful: true}
	case method == discovery.AggregatedDiscoveryService_StreamAggregatedResources_FullMethodName, service == proxy.ServiceName:
		return policy{checkToken: requireValidToken, maxRequest: maxBuiltInRequest}
	case service == envoyMetrics, service == envoyLogs:
		return policy{checkToken: requireValidToken, maxRequest: maxEnvoyReport}
	case name == "WatchServers", name == "WatchRoots", name == "GetSupportedDataplaneFeatures":
		return policy{checkToken: needsToken, maxRequest: maxWatchRequest}
	case service == wire.PeerStreamService && name == wire.PeerStreamMethod:
		return policy{maxRequest: maxMessage, maxAuthorized: wire.MaxPeerMessage}
	case service == "hashicorp.consul.acl.ACLService", service == "hashicorp.consul.dns.DNSService", service == wire.PeerStreamService,
		strings.HasPrefix(service, "grpc."): // health and reflection
		return policy{maxRequest: maxMessage}
	default:
		return policy{checkToken: func(a dispatch.Access) error { return a.May(acl.AnyToken) }, maxRequest: maxMessage}
	}
}

// checkConfirmedToken is checkToken for a server whose state may be older than the token's creation or deletion.
func (p policy) checkConfirmedToken(ctx context.Context, a dispatch.Access) error {
	err := p.checkToken(a)
	if agent := a.Agent(); agent.Client || err == nil && !agent.Raft.Load().IsLagging() {
		return err
	}
	_, deleted := a.ConfirmToken(ctx, a.Rights())
	if deleted {
		return status.Error(codes.Unauthenticated, wire.ErrACLNotFound.Error())
	}
	return p.checkToken(a)
}

// checkSize returns an error if the caller may not send a request of this size.
func (p policy) checkSize(size int64, a dispatch.Access) error {
	switch {
	case size > p.maxRequest && p.stateful:
		return status.Errorf(codes.InvalidArgument, "a request of %d bytes is too large: restart the proxy, so that it lists no existing resources", size)
	case size > p.maxRequest:
		return status.Errorf(codes.ResourceExhausted, "grpc: received message larger than max (%d vs. %d)", size, p.maxRequest)
	case size > maxMessage && needsToken(a) != nil:
		return status.Errorf(codes.Unauthenticated, "a request of %d bytes needs an ACL token, in the metadata field %s", size, tokenKey)
	default:
		return nil
	}
}

// registrar registers each method behind its policy, so that no handler reads from the library's stream directly.
type registrar struct {
	*grpc.Server
	services *services
}

// RegisterService implements grpc.ServiceRegistrar.
func (r registrar) RegisterService(desc *grpc.ServiceDesc, impl any) {
	guarded := *desc
	guarded.Methods, guarded.Streams = nil, nil
	add := func(d grpc.StreamDesc) {
		d.Handler = r.services.guard("/"+desc.ServiceName+"/"+d.StreamName, d)
		guarded.Streams = append(guarded.Streams, d)
	}
	for _, d := range desc.Streams {
		add(d)
	}
	for _, m := range desc.Methods { // a unary method is a stream with one message each way
		add(grpc.StreamDesc{StreamName: m.MethodName, Handler: func(srv any, stream grpc.ServerStream) error {
			reply, err := m.Handler(srv, stream.Context(), stream.RecvMsg, r.services.countCall)
			if err != nil {
				return err
			}
			return stream.SendMsg(reply)
		}})
	}
	r.Server.RegisterService(&guarded, impl)
}

// guard returns a handler that applies the policy of a method, and then calls its handler with a limitedStream.
func (s *services) guard(method string, d grpc.StreamDesc) grpc.StreamHandler {
	p := policyOf(method)
	return func(srv any, stream grpc.ServerStream) error {
		return s.serve(method, stream, func(ctx context.Context) error {
			from, ok := grpc.ServerTransportStreamFromContext(ctx).(transportStream)
			if !ok {
				return errLibrary
			}
			c := callOf(ctx)
			c.share = s.cfg.Invoker.Scheduler().Begin(c.caller, c.conn.client, method)
			defer c.share.End()
			access := s.access(ctx)
			if err := s.authenticate(c, p, access); err != nil {
				return err
			}
			return d.Handler(srv, &limitedStream{
				ServerStream: stream, from: from, call: c, checkSize: func(size int64) error { return p.checkSize(size, access) },
				single: d.ServerStreams && !d.ClientStreams, stateful: p.stateful, maxAuthorized: p.maxAuthorized,
			})
		})
	}
}

// authenticate checks the token of a call, and the connection limit of callers without one.
func (s *services) authenticate(c *call, p policy, access dispatch.Access) error {
	if p.checkToken != nil {
		if err := p.checkConfirmedToken(c.ctx, access); err != nil {
			return s.slowDown(c, err)
		}
	}
	if !s.cfg.Defaults.Load().DenyRequests || p.checkToken != nil && needsToken(access) == nil {
		c.authenticate()
	}
	return c.conn.checkLimit()
}

// slowDown returns err, after a pause if the client has sent too many unknown tokens: a client agent queries a server for each.
func (s *services) slowDown(c *call, err error) error {
	if errors.Is(err, wire.ErrACLNotFound) && s.limits.tokens.Refused(c.conn.client) {
		limits.Count("grpc_unknown_tokens")
		wallclock.Pause(c.ctx, unknownTokenDelay)
	}
	return err
}

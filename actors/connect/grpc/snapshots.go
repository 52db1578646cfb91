package grpc

import (
	"crypto/sha256"
	"errors"
	"maps"
	"reflect"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// snapshotService is the gRPC service for the built-in proxy, which runs outside the agent. It streams config snapshots encoded
// by proxy.Encode, and receives traffic reports.
var snapshotService = grpc.ServiceDesc{
	ServiceName: proxy.ServiceName, HandlerType: (*any)(nil),
	Streams: []grpc.StreamDesc{{
		StreamName: proxy.WatchMethod, ServerStreams: true,
		Handler: func(srv any, stream grpc.ServerStream) error { return srv.(*services).watchSnapshots(stream) },
	}},
	Methods: []grpc.MethodDesc{reportMethod},
}

// watchSnapshots sends a built-in proxy its config snapshot and every update.
func (s *services) watchSnapshots(stream grpc.ServerStream) error {
	access := s.access(stream.Context())
	wanted, err := receiveProxyRequest(stream, access)
	if err != nil {
		return err
	}
	s.builtInProxies.Add(1)
	defer s.builtInProxies.Add(-1)
	updates := make(watch.Latest[proxy.Update], 1)
	published := new(messages.Published[messages.ProxyStream])
	published.Publish(&messages.ProxyStream{Connected: time.Now()})
	s.cfg.Mesh.Tell(&proxy.WatchProxy{
		Until: stream.Context(), ID: wanted.ID, Node: wanted.Node, Service: wanted.Service, Token: secret.Text(secretOf(stream.Context())), Deliver: updates.Put,
		BuiltIn: published,
	})
	out := &snapshotSender{stream: stream, access: access}
	if wanted.Service == nil && wanted.Node == "" && s.cfg.Host.Local != nil {
		out.host = &s.cfg.Host
	}
	for {
		select {
		case <-out.viewChanged:
			if err := out.sendIfHostChanged(); err != nil {
				return err
			}
		case u := <-updates:
			switch {
			case errors.Is(u.Err, wire.ErrACLNotFound):
				return status.Error(codes.Unauthenticated, u.Err.Error())
			case u.Err != nil:
				return u.Err
			case deniedProxy(u) != nil:
				return deniedProxy(u)
			case u.Snapshot == nil: // data that the proxy needs to start is still missing
				continue
			}
			if err := authorizeProxy(stream.Context(), access, u.Snapshot.Service); err != nil {
				return err
			}
			published.Publish(builtInStream(u.Snapshot, published.Load().Connected))
			if err := out.sendNew(u.Snapshot); err != nil {
				return err
			}
		case <-s.leaving:
			return errLeaving
		case <-stream.Context().Done():
			return stream.Context().Err()
		}
	}
}

// snapshotSender sends a built-in proxy its snapshots, each with the current proxy.Machine.
type snapshotSender struct {
	stream grpc.ServerStream
	access dispatch.Access
	host   *Host // nil unless the proxy is registered with this agent

	last        proxy.Snapshot
	sent        [sha256.Size]byte // the hash of its encoding
	keys        map[string]bool   // of the ports that last uses
	viewChanged <-chan struct{}
}

func (s *snapshotSender) sendNew(snap *proxy.Snapshot) error {
	host := s.last.Host
	s.last = *snap
	if s.host != nil {
		s.last.Host, s.keys = host, keysOf(snap)
		s.updateHost()
	}
	return s.send()
}

func (s *snapshotSender) sendIfHostChanged() error {
	before := s.last.Host
	if s.updateHost(); reflect.DeepEqual(before, s.last.Host) {
		return nil
	}
	return s.send()
}

func (s *snapshotSender) updateHost() {
	view := s.host.Local.Load()
	s.viewChanged = view.Changed
	next := s.host.describe(view, s.last.Service, s.keys, func(service string) bool { return s.access.May(acl.ServiceRead(service)) == nil })
	if before := s.last.Host; before != nil && view.Services.Get(s.last.Service.ID) == nil { // a deregistered proxy keeps its place while it drains
		maps.Copy(next.Claims, before.Claims)
		next.AccessLogs = before.AccessLogs
	}
	s.last.Host = next
}

// send skips a snapshot that the proxy already has. A blocking query that times out can repeat its result with a higher index.
func (s *snapshotSender) send() error {
	data, err := proxy.Encode(&s.last)
	hash := sha256.Sum256(data)
	if err != nil || hash == s.sent {
		return err
	}
	s.sent = hash
	return s.stream.SendMsg(wrapperspb.Bytes(data))
}

// builtInStream returns what operators see of a built-in proxy. The proxy derives the same problems from the same snapshot.
func builtInStream(snap *proxy.Snapshot, connected time.Time) *messages.ProxyStream {
	s := &messages.ProxyStream{Service: servedBy(snap.Service), Connected: connected, Described: time.Now()}
	_, problems := snap.APIPorts()
	if snap.Service.Kind != wire.ServiceKindConnectProxy {
		settings, invalid := proxy.GatewayOf(snap.Service.Proxy.Config)
		_, unusable := settings.Forwarding()
		problems = append(problems, invalid, unusable)
	}
	if err := errors.Join(append(snap.BuiltIn().Problems, problems...)...); err != nil {
		s.Problem, s.Disabled = err.Error(), proxy.Refusals(err)
	}
	return s
}

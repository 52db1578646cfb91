package grpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/hashicorp/consul/proto-public/pbacl"
	"github.com/hashicorp/consul/proto-public/pbconnectca"
	"github.com/hashicorp/consul/proto-public/pbdataplane"
	"github.com/hashicorp/consul/proto-public/pbdns"
	"github.com/hashicorp/consul/proto-public/pbserverdiscovery"
	"go.uber.org/zap"
	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/reflection"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// services implements the gRPC methods, which run on the library's goroutines.
type services struct {
	pbacl.UnimplementedACLServiceServer
	pbconnectca.UnimplementedConnectCAServiceServer
	pbdataplane.UnimplementedDataplaneServiceServer
	pbdns.UnimplementedDNSServiceServer
	pbserverdiscovery.UnimplementedServerDiscoveryServiceServer

	cfg    Config
	log    *zap.Logger
	health *health.Server
	calls  listener.InFlight // unary calls only
	builds buildSlots
	limits *admission

	builtInProxies atomic.Int64  // the open snapshot streams
	reportRate     *rate.Limiter // of their traffic reports

	leaving chan struct{} // closed when clients must move to other servers
	leave   func()        // closes it
}

func newServices(cfg Config, log *zap.Logger) *services {
	s := &services{cfg: cfg, log: log, health: health.NewServer(), builds: newBuildSlots(), limits: newAdmission(cfg, log), leaving: make(chan struct{})}
	s.reportRate = rate.NewLimiter(maxReportRate, maxReportRate)
	s.leave = sync.OnceFunc(func() {
		close(s.leaving)
		s.health.Shutdown()
	})
	return s
}

// register registers the services.
func (s *services) register(server *grpc.Server) {
	r := registrar{server, s}
	if s.cfg.Connect {
		discovery.RegisterAggregatedDiscoveryServiceServer(r, s)
		r.RegisterService(&snapshotService, s)
		s.registerEnvoyReports(r)
	}
	pbdns.RegisterDNSServiceServer(r, s)
	if s.cfg.Server {
		pbacl.RegisterACLServiceServer(r, s)
		pbconnectca.RegisterConnectCAServiceServer(r, s)
		pbdataplane.RegisterDataplaneServiceServer(r, s)
		pbserverdiscovery.RegisterServerDiscoveryServiceServer(r, s)
		r.RegisterService(&peerStreams, s)
	}
	healthpb.RegisterHealthServer(r, s.health)
	reflection.Register(r)
}

// Methods lists the methods that a server offers, except for gRPC's health and reflection services.
func Methods() (all []string) {
	r := grpc.NewServer()
	newServices(Config{Server: true, Connect: true}, nil).register(r)
	for service, info := range r.GetServiceInfo() {
		for _, m := range info.Methods {
			if !strings.HasPrefix(service, "grpc.") {
				all = append(all, "/"+service+"/"+m.Name)
			}
		}
	}
	return all
}

// tokenKey is the metadata key for the ACL token.
const tokenKey = "x-consul-token"

// secretOf returns the client's token, or "".
func secretOf(ctx context.Context) string {
	if all := metadata.ValueFromIncomingContext(ctx, tokenKey); len(all) > 0 {
		return all[0]
	}
	return ""
}

// access returns a dispatcher that acts with the client's token.
func (s *services) access(ctx context.Context) dispatch.Access {
	access := s.cfg.Invoker.As(acl.Token(secretOf(ctx))).Until(ctx)
	if c, ok := ctx.Value(callKey{}).(*call); ok {
		return access.Sharing(c.share)
	}
	return access
}

// needsToken returns an error unless the client has a valid token other than the anonymous one.
func needsToken(a dispatch.Access) error {
	if err := a.May(acl.AnyToken); errors.Is(err, endpoint.ErrTokenUnchecked) {
		return statusOf(err)
	} else if err != nil {
		return status.Error(codes.Unauthenticated, err.Error())
	}
	if g, ok := a.Rights().(*acl.Grant); ok && g.Anonymous {
		return status.Errorf(codes.Unauthenticated, "An ACL token must be provided (via the `%s` metadata field) to call this endpoint", tokenKey)
	}
	return nil
}

// countCall wraps each unary call, so that a drain can wait for it.
func (s *services) countCall(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	s.calls.Enter()
	defer s.calls.Leave()
	return handler(ctx, req)
}

// serve wraps every call and converts the result of handle to a status.
func (s *services) serve(method string, stream grpc.ServerStream, handle func(context.Context) error) (err error) {
	s.cfg.Served.Count()
	ctx := stream.Context()
	if err := cmp.Or(mayCall(ctx, method), noTenancyInMetadata(ctx)); err != nil {
		return err
	}
	defer s.recoverPanic(method, &err)
	return s.finish(ctx, method, handle(ctx))
}

// recoverPanic confines a panic to its call.
func (s *services) recoverPanic(method string, err *error) {
	if p := recover(); p != nil {
		panics.Log(s.log, "a call made the listener panic", p, zap.String("method", method))
		*err = status.Error(codes.Internal, "this server has a fault; its log has the details")
	}
}

// maxErrorText limits the message of a status, in bytes. An error may quote the request, and a status does not count towards the budget.
const maxErrorText = 4 << 10

// finish logs a failed call and returns its status.
func (s *services) finish(ctx context.Context, method string, err error) error {
	if err == nil {
		return nil
	}
	result := status.Convert(statusOf(err))
	if text := result.Message(); len(text) > maxErrorText {
		result = status.New(result.Code(), strings.ToValidUTF8(text[:maxErrorText], "")+"…")
	}
	if ctx.Err() == nil {
		from := zap.Skip()
		if p, ok := peer.FromContext(ctx); ok {
			from = zap.Stringer("from", p.Addr)
		}
		s.log.Debug("a call failed", zap.String("method", method), from, zap.Stringer("code", result.Code()), zap.String("error", result.Message()))
	}
	return result.Err()
}

// mayCall restricts a client that connected with the peering server name to the peering service, because it did not have to
// present a certificate.
func mayCall(ctx context.Context, method string) error {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return nil
	}
	info, ok := p.AuthInfo.(credentials.TLSInfo)
	if ok && identity.IsPeeringSNI(info.State.ServerName) && !strings.HasPrefix(method, "/"+wire.PeerStreamService+"/") {
		return status.Errorf(codes.PermissionDenied, "the server name %s is for cluster peers only: use another one to call %s", info.State.ServerName, method)
	}
	return nil
}

// unknown rejects methods that this agent does not implement.
func (s *services) unknown(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	return s.serve(method, stream, func(context.Context) error {
		return status.Errorf(codes.Unimplemented, "this agent has no method %.200s", method)
	})
}

// errLeaving ends the streams of a leaving server. ResourceExhausted tells clients to use another server.
var errLeaving = status.Error(codes.ResourceExhausted, "this server is leaving or stopping: use another one")

// noTenancy rejects namespaces and partitions, which are Consul Enterprise features.
func noTenancy(namespace, partition string) error {
	for _, t := range []struct{ what, name string }{{"namespace", namespace}, {"partition", partition}} {
		if !identity.IsDefault(t.name) {
			return status.Error(codes.InvalidArgument, fmt.Sprintf("there is no %s %q: %ss are a Consul Enterprise feature", t.what, t.name, t.what))
		}
	}
	return nil
}

// noTenancyInMetadata is noTenancy for a call's metadata, where consul-dataplane names the tenant of its DNS queries.
func noTenancyInMetadata(ctx context.Context) (err error) {
	for _, namespace := range metadata.ValueFromIncomingContext(ctx, "x-consul-namespace") {
		err = cmp.Or(err, noTenancy(namespace, ""))
	}
	for _, partition := range metadata.ValueFromIncomingContext(ctx, "x-consul-partition") {
		err = cmp.Or(err, noTenancy("", partition))
	}
	return err
}

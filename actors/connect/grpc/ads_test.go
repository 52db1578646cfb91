package grpc

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/actors/connect/grpc/envoy"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// envoys connects proxies to the actor. The test supplies their snapshots.
type envoys struct {
	*fixture
	mesh   *actortest.Probe
	client discovery.AggregatedDiscoveryServiceClient
	lost   atomic.Bool // the token "lost" does not exist
	down   atomic.Bool // no token can be resolved
}

func newEnvoys(t *testing.T, tweaks ...func(*Config)) *envoys {
	e := &envoys{fixture: newFixture(t)}
	for _, tweak := range tweaks {
		tweak(&e.cfg)
	}
	rights := func(c acl.Caller) acl.Rights {
		secret, _ := c.Secret()
		if secret == "unknown" || secret == "lost" && e.lost.Load() {
			return &acl.Unresolved{Err: wire.ErrACLNotFound}
		}
		if e.down.Load() {
			return &acl.Unresolved{Err: messages.ErrNoLeader}
		}
		if secret == "anonymous" {
			return &acl.Grant{Rights: acl.Everything, Anonymous: true}
		}
		if secret == "weak" {
			return &acl.Grant{Rights: new(acl.Unresolved), Accessor: "weak"}
		}
		return acl.Everything
	}
	e.cfg.Invoker = dispatch.New(dispatch.Config{Datacenter: "dc1", View: e.store.View, Status: &messages.Published[messages.RaftStatus]{}, Rights: rights})
	sys := actortest.System(t)
	e.mesh = actortest.NewProbe(t, sys, "mesh")
	e.cfg.Mesh = e.mesh.Address[messages.Mesh](sys)
	e.start()
	actortest.Next[*messages.Ready](t, e.parent)
	e.client = discovery.NewAggregatedDiscoveryServiceClient(e.dial(plain, insecure.NewCredentials()))
	return e
}

// connect opens a stream with a token, and sends the first request.
func (e *envoys) connect(token string, first *discovery.DeltaDiscoveryRequest) discovery.AggregatedDiscoveryService_DeltaAggregatedResourcesClient {
	e.t.Helper()
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(e.t.Context(), tokenKey, token), time.Minute)
	e.t.Cleanup(cancel)
	stream, err := e.client.DeltaAggregatedResources(ctx)
	if err != nil {
		e.t.Fatal(err)
	}
	if err := stream.Send(first); err != nil && !errors.Is(err, io.EOF) { // EOF: the server has already ended the stream, and Recv returns why
		e.t.Fatal(err)
	}
	return stream
}

// first returns the first request of an Envoy 1.MINOR.
func first(minor uint32) *discovery.DeltaDiscoveryRequest {
	return &discovery.DeltaDiscoveryRequest{TypeUrl: envoy.Cluster.TypeURL(), Node: &corev3.Node{
		Id: "web-proxy", UserAgentName: "envoy",
		UserAgentVersionType: &corev3.Node_UserAgentBuildVersion{UserAgentBuildVersion: &corev3.BuildVersion{Version: &typev3.SemanticVersion{MajorNumber: 1, MinorNumber: minor}}},
	}}
}

// snapshot returns the config snapshot of web's proxy.
func snapshot() *proxy.Snapshot {
	service := &wire.NodeService{Kind: wire.ServiceKindConnectProxy, ID: "web-proxy", Service: "web-sidecar-proxy", Port: 21000}
	service.Proxy.DestinationServiceName = "web"
	return &proxy.Snapshot{
		Node: &wire.Node{Node: "a"}, Service: service, Datacenter: "dc1", Roots: &wire.IndexedCARoots{TrustDomain: "x.consul"}, Tokens: &proxy.JWTProviders{},
		Inbound: []*proxy.Inbound{{Service: "web", Leaf: &wire.IssuedCert{}, Intentions: &proxy.Intentions{}}},
	}
}

// TestStreamEnds checks how and when a stream ends.
func TestStreamEnds(t *testing.T) {
	e := newEnvoys(t)
	for _, tt := range []struct {
		name, token string
		first       *discovery.DeltaDiscoveryRequest
		update      *proxy.Update // nil if the stream ends before that
		want        codes.Code
		text        string
	}{
		{"unknown token", "unknown", first(40), nil, codes.Unauthenticated, "unauthenticated: ACL not found"},
		{"no type", "", &discovery.DeltaDiscoveryRequest{Node: &corev3.Node{Id: "web-proxy"}}, nil, codes.InvalidArgument, "type URL is required for ADS"},
		{"no node", "", &discovery.DeltaDiscoveryRequest{TypeUrl: envoy.Cluster.TypeURL()}, nil, codes.InvalidArgument, "node.id"},
		{"old Envoy", "", first(22), nil, codes.InvalidArgument, "Envoy 1.22.0 is too old and is not supported by Consul"},
		{"token of another service", "weak", first(40), &proxy.Update{Snapshot: snapshot()}, codes.PermissionDenied, "Permission denied: token with AccessorID 'weak' lacks permission 'service:write'"},
		{"deleted token", "", first(40), &proxy.Update{Err: wire.ErrACLNotFound}, codes.Aborted, "xDS stream terminated due to an irrecoverable error, please try again"},
		{"too many proxies", "", first(40), &proxy.Update{Err: messages.ErrTooManyProxies}, codes.ResourceExhausted, "this server has too many xDS streams open, please try another"},
		{"no proxy", "", first(40), &proxy.Update{Err: messages.ErrNoProxy}, codes.Internal, "failed to watch proxy service: service must be a sidecar proxy or gateway"},
	} {
		t.Run(strings.ReplaceAll(tt.name, " ", "_"), func(t *testing.T) {
			stream := e.connect(tt.token, tt.first)
			if tt.update != nil {
				actortest.Next[*proxy.WatchProxy](t, e.mesh).Deliver(*tt.update)
			}
			r, err := stream.Recv()
			if status.Code(err) != tt.want || !strings.Contains(status.Convert(err).Message(), tt.text) {
				t.Errorf("the stream has sent %v and ends with %v, want %v %s", r, err, tt.want, tt.text)
			}
		})
	}
}

// TestStream serves a proxy through a NACK and a restart of the mesh actor, until its token is deleted.
func TestStream(t *testing.T) {
	e := newEnvoys(t)
	stream := e.connect("lost", first(40))
	follow := actortest.Next[*proxy.WatchProxy](t, e.mesh)
	if follow.ID != "web-proxy" || follow.Token != "lost" || follow.Stream.Load().EnvoyVersion != "1.40.0" {
		t.Errorf("the stream follows %+v", follow)
	}
	follow.Deliver(proxy.Update{Unknown: []string{"x"}, Partial: true}) // the proxy gets nothing and keeps waiting
	follow.Deliver(proxy.Update{Err: messages.ErrCrashed})
	again := actortest.Next[*proxy.WatchProxy](t, e.mesh)
	if follow.Until.Err() == nil {
		t.Error("the proxy is followed twice")
	}
	again.Deliver(proxy.Update{Snapshot: snapshot()})
	r, err := stream.Recv()
	if err != nil || r.GetTypeUrl() != envoy.Cluster.TypeURL() || len(r.GetResources()) == 0 {
		t.Fatalf("the proxy gets %v, %v", r, err)
	}

	e.lost.Store(true)
	reason := &discovery.DeltaDiscoveryRequest{TypeUrl: r.GetTypeUrl(), ResponseNonce: r.GetNonce(), ErrorDetail: &statuspb.Status{Message: "local_app is bad"}}
	if err := stream.Send(reason); err != nil {
		t.Fatal(err)
	}
	if r, err := stream.Recv(); status.Code(err) != codes.Unauthenticated {
		t.Errorf("with a deleted token, the proxy gets %v, %v", r, err)
	}
}

// TestNACKIsReported makes a proxy NACK its cluster.
func TestNACKIsReported(t *testing.T) {
	e := newEnvoys(t)
	stream := e.connect("", first(40))
	follow := actortest.Next[*proxy.WatchProxy](t, e.mesh)
	follow.Deliver(proxy.Update{Snapshot: snapshot()})
	r, err := stream.Recv()
	if err != nil {
		t.Fatal(err)
	}
	for _, next := range []*discovery.DeltaDiscoveryRequest{
		{TypeUrl: r.GetTypeUrl(), ResponseNonce: r.GetNonce(), ErrorDetail: &statuspb.Status{Message: "local_app is bad"}},
		{TypeUrl: envoy.Listener.TypeURL()}, // the response to this shows that the NACK was processed
	} {
		if err := stream.Send(next); err != nil {
			t.Fatal(err)
		}
	}
	if r, err = stream.Recv(); err != nil || r.GetTypeUrl() != envoy.Listener.TypeURL() {
		t.Fatalf("after the refusal, the proxy gets %v, %v", r, err)
	}
	published := follow.Stream.Load()
	if last := published.LastRefusal; last == nil || last.Reason != "local_app is bad" || len(last.Resources) != 1 || last.Resources[0] != "local_app" || published.Described.IsZero() || !published.Refusing || published.Service == "" {
		t.Errorf("the stream is shown as %+v", published)
	}
}

// A change makes the agent send a rejected listener again. Envoy keeps refusing traffic until it has accepted that listener.
func TestProblemLastsUntilEnvoyResponds(t *testing.T) {
	e := newEnvoys(t)
	subscribe := first(40)
	subscribe.TypeUrl = envoy.Listener.TypeURL()
	stream := e.connect("", subscribe)
	watch := actortest.Next[*proxy.WatchProxy](t, e.mesh)
	send := func(r *discovery.DeltaDiscoveryRequest) {
		if err := stream.Send(r); err != nil {
			t.Fatal(err)
		}
	}
	receive := func() *discovery.DeltaDiscoveryResponse {
		r, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	respond := func(to *discovery.DeltaDiscoveryResponse, nack *statuspb.Status) {
		send(&discovery.DeltaDiscoveryRequest{TypeUrl: to.GetTypeUrl(), ResponseNonce: to.GetNonce(), ErrorDetail: nack})
	}
	var secrets []string
	wantRefusal := func(when string, want bool) {
		t.Helper()
		send(&discovery.DeltaDiscoveryRequest{TypeUrl: envoy.Secret.TypeURL(), ResourceNamesSubscribe: secrets})
		r := receive() // so the agent has processed all earlier requests
		if s := watch.Stream.Load(); (s.Problem != "") != want || (s.Disabled != nil) != want {
			t.Errorf("%s, the problem is %q, and the refusals are %q", when, s.Problem, s.Disabled)
		}
		secrets = []string{r.GetResources()[0].GetName()}
		respond(r, nil)
	}

	watch.Deliver(proxy.Update{Snapshot: snapshot()})
	respond(receive(), &statuspb.Status{Message: "bad listener"})
	fallback := receive()
	wantRefusal("after the NACK", true)
	respond(fallback, nil)

	changed := snapshot()
	changed.Service.Proxy.LocalServicePort = 8081
	watch.Deliver(proxy.Update{Snapshot: changed})
	retry := receive()
	wantRefusal("during the retry", true)
	respond(retry, nil)
	wantRefusal("after the ACK", false)
}

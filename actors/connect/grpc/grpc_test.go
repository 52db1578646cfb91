package grpc

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/consul/proto-public/pbserverdiscovery"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fixture is the actor of server a on real sockets.
type fixture struct {
	t      *testing.T
	store  *state.Store
	index  uint64
	cfg    Config
	actor  ask.Address[messages.GRPC]
	parent *actortest.Probe
	pool   *actortest.Probe
	leave  *actortest.Probe
	sys    *actor.ActorSystem
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{t: t, store: state.NewStore(), index: 1}
	for _, name := range []string{"a", "b"} {
		f.register(name)
	}
	raft := &messages.Published[messages.RaftStatus]{}
	raft.Publish(&messages.RaftStatus{State: messages.Leader, Ready: true, LeaderID: "a"})
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	inv := dispatch.New(dispatch.Config{Features: operations.WithoutActors(), Datacenter: "dc1", View: f.store.View, Status: raft, Follow: func(q *querycache.Query) { go q.Follow(ctx) }})
	f.cfg = Config{
		Defaults: defaults.New(defaults.Settings{ACLs: true, DenyRequests: true}),

		Logger: zap.NewNop(), Plain: Port{Listeners: []messages.Listener{{Network: "tcp", Address: "127.0.0.1:0"}}},
		Server: true, NodeName: "a", NodeID: idOf("a"), Datacenter: "dc1", Connect: true,
		Invoker: inv, Watches: watch.New(inv), DNS: &messages.Published[messages.DNSResponder]{}, Bound: &messages.Published[[2][]net.Addr]{},
	}
	return f
}

func idOf(name string) string { return "00000000-0000-0000-0000-00000000000" + name }

// register adds a server to the catalog.
func (f *fixture) register(name string) {
	f.t.Helper()
	f.index++
	err := f.store.Update(f.index, time.Time{}, func(tx *state.Tx) error {
		return tx.EnsureRegistration(&wire.RegisterRequest{
			Datacenter: "dc1", ID: idOf(name), Node: name, Address: "10.0.0.1", TaggedAddresses: map[string]string{"wan": "192.0.2.1"},
			Service: &wire.NodeService{ID: wire.ConsulServiceID, Service: wire.ConsulServiceName, Port: 8300, Meta: map[string]string{"version": "1.2.3"}},
		})
	})
	if err != nil {
		f.t.Fatal(err)
	}
}

// start starts the actor.
func (f *fixture) start() {
	f.t.Helper()
	sys := actortest.System(f.t)
	f.pool, f.leave = actortest.NewProbe(f.t, sys, "pool"), actortest.NewProbe(f.t, sys, "leave")
	f.cfg.Pools = []ask.Address[messages.Gossip]{f.pool.Address[messages.Gossip](sys)}
	f.actor, f.parent = actortest.Parent[messages.GRPC](f.t, sys, New(f.cfg), Name)
	f.sys = sys
}

// dial returns a connection to one of the ports.
func (f *fixture) dial(port int, creds credentials.TransportCredentials) *grpc.ClientConn {
	f.t.Helper()
	conn, err := grpc.NewClient((*f.cfg.Bound.Load())[port][0].String(), grpc.WithTransportCredentials(creds))
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { conn.Close() })
	return conn
}

// TestLeave watches the servers until this one leaves. A client that only connects must not delay that.
func TestLeave(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	f := newFixture(t)
	f.start()
	actortest.Next[*messages.Ready](t, f.parent)
	if tags := actortest.Next[*messages.SetTags](t, f.pool); tags.Set["grpc_port"] == "" {
		t.Errorf("the other agents are told %+v", tags)
	}
	conn := f.dial(plain, insecure.NewCredentials())
	if response, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{}); err != nil || response.GetStatus() != healthpb.HealthCheckResponse_SERVING {
		t.Errorf("the health is %v, %v", response, err)
	}
	silent, err := net.Dial("tcp", conn.Target())
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()

	stream, err := pbserverdiscovery.NewServerDiscoveryServiceClient(conn).WatchServers(ctx, &pbserverdiscovery.WatchServersRequest{Wan: true})
	if err != nil {
		t.Fatal(err)
	}
	next := func(want ...string) {
		t.Helper()
		list, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		if len(list.GetServers()) != len(want) {
			t.Fatalf("the servers are %v, want %v", list, want)
		}
		for i, s := range list.GetServers() {
			if s.GetId() != idOf(want[i]) || s.GetAddress() != "192.0.2.1" || s.GetVersion() != "1.2.3" {
				t.Errorf("server %v, want %s", s, want[i])
			}
		}
	}
	next("a", "b")
	f.register("c")
	next("a", "b", "c")

	f.sys.Root.RequestWithCustomSender(f.actor.PID(), &messages.Drain{Step: 3, Budget: time.Minute}, f.leave.PID())
	next("b", "c")
	if _, err := stream.Recv(); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("the stream ends with %v", err)
	}
	if done := actortest.Next[*messages.StepDone](t, f.leave); done.Step != 3 || done.Err != nil {
		t.Errorf("the leave step ends with %+v", done)
	}
}

// TestTaken starts the actor on an address that is in use.
func TestTaken(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for _, explicit := range []bool{false, true} {
		f := newFixture(t)
		f.cfg.Plain = Port{Listeners: []messages.Listener{{Network: "tcp", Address: taken.Addr().String()}}, Explicit: explicit}
		f.start()
		if explicit {
			if failed := actortest.Next[*messages.StartFailed](t, f.parent); failed.Err == nil {
				t.Error("there is no reason")
			}
			continue
		}
		actortest.Next[*messages.Ready](t, f.parent)
		if tags := actortest.Next[*messages.SetTags](t, f.pool); len(tags.Delete) != 1 || tags.Delete[0] != "grpc_port" {
			t.Errorf("the other agents are told %+v", tags)
		}
	}
}

// TestPeer calls the server as a cluster peer does. Peers are sent to another server, and may call nothing else.
func TestPeer(t *testing.T) {
	const cluster = "11111111-2222-3333-4444-555555555555"
	root, secret, err := connectca.New(&wire.CAConfiguration{ClusterID: cluster}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	key, csr, err := connectca.RequestForServer(cluster+".consul", "dc1")
	if err != nil {
		t.Fatal(err)
	}
	signed, err := connectca.Sign(csr, secret, cluster+".consul", "dc1", time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair([]byte(signed.CertPEM), []byte(key))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	f := newFixture(t)
	f.cfg.Secure = f.cfg.Plain
	f.cfg.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, NextProtos: []string{"h2"}}
	f.start()
	actortest.Next[*messages.Ready](t, f.parent)

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(root.RootCert))
	peer := f.dial(secure, credentials.NewTLS(&tls.Config{RootCAs: roots, ServerName: "server.dc1.peering." + cluster + ".consul"}))
	other := f.dial(plain, insecure.NewCredentials())
	const peerStream = "/" + wire.PeerStreamService + "/" + wire.PeerStreamMethod // peering is turned off
	open := wire.Opaque(wire.PeerMessageFormat.Marshal(&wire.PeerMessage{Open: &wire.PeerOpen{}}))
	for _, tt := range []struct {
		conn   *grpc.ClientConn
		method string
		want   codes.Code
	}{
		{peer, peerStream, codes.FailedPrecondition},
		{peer, "/hashicorp.consul.dataplane.DataplaneService/GetSupportedDataplaneFeatures", codes.PermissionDenied},
		{peer, "/x/y", codes.PermissionDenied},
		{other, peerStream, codes.FailedPrecondition},
		{other, "/x/y", codes.Unimplemented},
	} {
		stream, err := tt.conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, tt.method)
		if err != nil {
			t.Fatal(err)
		}
		n := 1
		if tt.want == codes.FailedPrecondition {
			n = 1 + subscriptions
		}
		for range n {
			if err := stream.SendMsg(open); err != nil && !errors.Is(err, io.EOF) { // on EOF, the status has already arrived
				t.Errorf("%s: a peer cannot write its first messages: %v", tt.method, err)
			}
		}
		if n == 1 {
			if err := stream.CloseSend(); err != nil {
				t.Fatal(err)
			}
		}
		if err := stream.RecvMsg(&emptypb.Empty{}); status.Code(err) != tt.want {
			t.Errorf("%s: %v, want %v", tt.method, err, tt.want)
		}
	}
}

package http

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/go-metrics"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/serf/coordinate"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/agent/certs"
	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/connect/authority"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("net/http.(*conn).closeWriteAndWait")) // it sleeps for half a second
}

const (
	nodeName = "n1"
	nodeID   = "11111111-2222-3333-4444-555555555555"
)

// testAgent is a server that is alone in its cluster. State and endpoints are the real ones. A
// fake raft actor applies each entry at once, and probes stand in for the other actors.
type testAgent struct {
	sys  *actor.ActorSystem
	fsm  *catalog.FSM
	cfg  Config
	logs *observer.ObservedLogs

	index  uint64 // of the last log entry; only the raft probe uses it
	status messages.Published[messages.RaftStatus]
	lan    messages.Published[messages.PoolView]
	wan    messages.Published[messages.PoolView]
	local  *fakeLocal
	events messages.Published[messages.EventView]

	firedIn string // the datacenter of the last user event; only the event probe uses it

	handlers map[string]func(actor.Context) bool // by actor: how its probe handles a message
}

// newTestAgent returns a testAgent that is the leader.
func newTestAgent(t testing.TB) *testAgent {
	t.Helper()
	core, logs := observer.New(zap.DebugLevel)
	s := &testAgent{sys: actortest.System(t), fsm: catalog.NewFSM(), logs: logs, index: 1, handlers: map[string]func(actor.Context) bool{}}
	raft := actortest.NewProbeFunc(t, s.sys, "raft", s.raft).Address[messages.Raft](s.sys)
	s.lead()
	s.publishPools()
	s.local = newFakeLocal()
	s.handlers["local"], s.handlers["health"] = s.local.handle, s.local.handle
	s.handlers["session"] = answerRenewSession
	s.cfg = Config{
		Logger: zap.New(core),
		Invoker: dispatch.New(dispatch.Config{
			Features:   operations.WithoutActors(),
			Datacenter: "dc1", View: s.fsm.View, Status: &s.status, Raft: raft, WAN: &s.wan, QueryConfig: messages.QueryConfig{Hold: 50 * time.Millisecond},
			ACL: endpoint.ACLSettings{Enabled: true, DefaultPolicy: "deny", DownPolicy: "extend-cache", NodeName: nodeName}, // the routes need Defaults, too
			Authority: actortest.Spawn[messages.Authority](t, s.sys, authority.New(authority.Config{
				Logger: zap.NewNop(), Datacenter: "dc1", Raft: raft, Status: &s.status, View: s.fsm.View, Published: new(messages.Published[messages.CAHealth]),
			}), authority.Name),
			Sessions: s.probe[messages.Session](t, "session"), Follow: func(q *querycache.Query) { go q.Follow(t.Context()) },
		}),
		Raft:       raft,
		Certs:      s.certs(t),
		Event:      s.probe[messages.Event](t, "event"),
		GossipLAN:  s.probe[messages.Gossip](t, "gossip-lan"),
		GossipWAN:  s.probe[messages.Gossip](t, "gossip-wan"),
		Health:     s.probe[messages.Health](t, "health"),
		Leave:      s.probe[messages.Leave](t, "leave"),
		Local:      s.probe[messages.Local](t, "local"),
		Logs:       s.probe[messages.Logs](t, "logs"),
		Supervisor: s.probe[messages.Supervisor](t, "supervisor"),
		LANView:    &s.lan,
		WANView:    &s.wan,
		RaftStatus: &s.status,
		LocalView:  &s.local.view,
		Events:     &s.events,
		Facts: Facts{
			NodeName: nodeName, NodeID: nodeID, Datacenter: "dc1", Domains: []string{"consul."}, Server: true, Bootstrap: true,
			Version: "1.19.2", OwnVersion: "0.1.0", Revision: "abc", BuildDate: "2026-01-02T03:04:05Z",
		},
		Settings: messages.HTTPConfig{
			NodeMeta:    map[string]string{"consul-version": "1.19.2"},
			DebugConfig: func() (json.RawMessage, error) { return []byte(`{"SerfAdvertiseAddrLAN":"tcp://127.0.0.1:8301"}`), nil },
		},
		Limits:  DefaultLimits(),
		Metrics: fakeMetrics{},
	}
	return s
}

// certs starts the actor that has the certificates of services.
func (s *testAgent) certs(t testing.TB) ask.Address[messages.Certs] {
	at, _ := actortest.Parent[messages.Certs](t, s.sys, certs.New(certs.Config{
		Logger: zap.NewNop(), Keychain: certs.NewKeychain("dc1", "consul."),
		IssueLeaf: func(ctx context.Context, r *messages.GetLeaf) (*wire.IssuedCert, error) {
			return certs.IssueLeaf(ctx, s.cfg.Invoker.As(acl.Token(r.Token.Reveal())), r)
		},
		FollowRoots: func(ctx context.Context, datacenter string, deliver func(string, uint64, error)) {
			certs.FollowRoots(ctx, watch.New(s.cfg.Invoker), datacenter, deliver)
		},
	}), certs.Name)
	return at
}

// answerRenewSession stands in for the session actor.
func answerRenewSession(ctx actor.Context) bool {
	msg, ok := ctx.Message().(*messages.RenewSession)
	if ok {
		msg.Answer(true)
	}
	return ok
}

// fakeMetrics implements Metrics.
type fakeMetrics struct{ prometheus metric.Exporter }

func (fakeMetrics) DisplayMetrics(http.ResponseWriter, *http.Request) (any, error) {
	return map[string][]string{"Gauges": {}}, nil
}

// Stream encodes two intervals and then waits until ctx ends.
func (fakeMetrics) Stream(ctx context.Context, to metrics.Encoder) {
	for i := range 2 {
		if to.Encode(map[string]int{"Interval": i}) != nil {
			return
		}
	}
	<-ctx.Done()
}

func (f fakeMetrics) Prometheus() metric.Exporter { return f.prometheus }

// probe starts an actor that passes its messages to s.handlers[name].
func (s *testAgent) probe[P any](t testing.TB, name string) ask.Address[P] {
	return actortest.NewProbeFunc(t, s.sys, name, func(ctx actor.Context) bool {
		handle := s.handlers[name]
		return handle != nil && handle(ctx)
	}).Address[P](s.sys)
}

func (s *testAgent) raft(ctx actor.Context) bool {
	switch msg := ctx.Message().(type) {
	case *messages.ConfirmLeader:
		if !s.status.Load().Leads() {
			msg.Refuse(messages.ErrNotLeader)
			break
		}
		msg.Answer(messages.ReadIndex{Index: s.index})
	case *messages.AwaitEntries:
		msg.Answer(messages.Unit{})
	case *messages.ApplyEntry:
		s.index++
		result := s.fsm.Apply(&raft.Log{Index: s.index, Data: msg.Entry})
		msg.Answer(messages.Applied{Index: s.index, Result: result})
	case *messages.GetRaftConfiguration:
		msg.Answer(messages.RaftConfiguration{Index: 1, Servers: []messages.RaftServer{
			{ID: nodeID, Address: "127.0.0.1:8300", Voter: true},
			{ID: "other", Address: "127.0.0.2:8300"},
		}})
	default:
		if handle := s.handlers["raft"]; handle != nil {
			return handle(ctx)
		}
	}
	return true
}

// lead publishes that this server is the leader.
func (s *testAgent) lead() {
	s.status.Publish(&messages.RaftStatus{
		State: messages.Leader, LeaderID: nodeID, LeaderAddr: "127.0.0.1:8300", Ready: true,
		AppliedIndex: func() uint64 { return 7 },
		Stats:        func() map[string]string { return map[string]string{"state": "Leader"} },
	})
}

// follow publishes that another server is the leader.
func (s *testAgent) follow(lastContact time.Duration) {
	s.status.Publish(&messages.RaftStatus{
		State: messages.Follower, LeaderID: "other", LeaderAddr: "127.0.0.2:8300",
		LastContact: func() time.Time { return time.Now().Add(-lastContact) },
	})
}

// publishPools publishes a LAN pool with a failed client agent, and a WAN pool with a server of
// dc2.
func (s *testAgent) publishPools() {
	own := messages.Member{
		Name: nodeName, Addr: netip.MustParseAddr("127.0.0.1"), Port: 8301, Status: messages.MemberAlive,
		Tags:        map[string]string{"role": "consul", "dc": "dc1", "port": "8300", "raft_vsn": "3", "id": nodeID, "segment": ""},
		ProtocolMin: 1, ProtocolMax: 5, ProtocolCur: 2, DelegateMin: 2, DelegateMax: 5, DelegateCur: 4,
	}
	failed := messages.Member{Name: "n2", Addr: netip.MustParseAddr("127.0.0.2"), Port: 8301, Status: messages.MemberFailed, Tags: map[string]string{"role": "node"}}
	s.lan.Publish(&messages.PoolView{
		Pool: messages.LAN, Local: nodeName, Members: []messages.Member{own, failed},
		Stats: map[string]string{"members": "2"},
		Coordinate: func(name string) *coordinate.Coordinate {
			return coordinate.NewCoordinate(coordinate.DefaultConfig())
		},
	})
	own.Name += ".dc1"
	far := messages.Member{Name: "x.dc2", Addr: netip.MustParseAddr("127.0.0.9"), Port: 8302, Status: messages.MemberAlive, Tags: map[string]string{"role": "consul", "dc": "dc2"}}
	s.wan.Publish(&messages.PoolView{
		Pool: messages.WAN, Local: own.Name, Members: []messages.Member{own, far},
		Coordinate: func(name string) *coordinate.Coordinate {
			if name != own.Name {
				return nil
			}
			return coordinate.NewCoordinate(coordinate.DefaultConfig())
		},
	})
}

// api returns the http.Handler, for tests that need no socket.
func (s *testAgent) api(t testing.TB) *api {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	var settings messages.Published[messages.HTTPConfig]
	settings.Publish(&s.cfg.Settings)
	return newAPI(ctx, s.cfg, s.cfg.Logger, &settings)
}

// register sends body to /v1/catalog/register.
func (s *testAgent) register(t testing.TB, a http.Handler, body string) {
	t.Helper()
	if got := call(a, "PUT", "/v1/catalog/register", body); got.Code != http.StatusOK {
		t.Fatalf("register %s: %d %s", body, got.Code, got.Body)
	}
}

// registerSelf registers this node in the way the leader does.
func (s *testAgent) registerSelf(t testing.TB, a http.Handler) {
	t.Helper()
	s.register(t, a, `{"Node":"`+nodeName+`","ID":"`+nodeID+`","Address":"127.0.0.1",
		"Check":{"CheckID":"serfHealth","Name":"Serf Health Status","Status":"passing","Output":"Agent alive and reachable"}}`)
}

// call passes a request to the handler, without a socket. headers has names and values in turn.
func call(a http.Handler, method, target, body string, headers ...string) *httptest.ResponseRecorder {
	var in io.Reader
	if body != "" {
		in = strings.NewReader(body)
	}
	r := httptest.NewRequest(method, target, in)
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	return serveOne(a, r)
}

func serveOne(a http.Handler, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	a.ServeHTTP(w, r)
	return w
}

// statusAndBody returns an answer as text, such as "200 true".
func statusAndBody(got *httptest.ResponseRecorder) string {
	return fmt.Sprintf("%d %s", got.Code, got.Body)
}

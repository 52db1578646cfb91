package supervisor

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-metrics"
	"go.uber.org/goleak"
	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/agent/logs"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages"
)

// TestMain fails if goroutines are left after the tests. Two kinds may run for a few
// seconds after an agent has ended: the framework's log of dead letters, and calls of
// Serf that wait for a broadcast.
func TestMain(m *testing.M) {
	code := m.Run()
	const thread = "github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network.onThread" // of a network.Machine, which never exits
	var left error
	for range 30 {
		if left = goleak.Find(goleak.IgnoreAnyFunction(thread), goleak.IgnoreAnyFunction(thread+".func1")); left == nil { // each call waits for about 0.4 s
			os.Exit(code)
		}
	}
	fmt.Fprintln(os.Stderr, left)
	os.Exit(1)
}

// patience is the time limit for everything that these tests wait for. It is much longer
// than necessary, so that no test fails on a busy machine.
const patience = time.Minute

// site is a complete server agent for tests, with its data directory and real sockets.
// After it has ended, it can be started again.
type site struct {
	t    *testing.T
	cfg  Config
	addr map[string]netip.AddrPort // by name of the listener

	agent  *Agent
	events *eventLog
	log    *logBuffer
	trace  bool // log everything, requests included

	credentials *messages.Published[enroll.Credentials]

	follows bool // this server joins a cluster that has a leader
}

// newSite creates the configuration and the directories. The agent does not run yet.
func newSite(t *testing.T) *site {
	s := &site{t: t, addr: map[string]netip.AddrPort{}}
	s.takeAddresses("http", "rpc", "dns", "serverrpc", "lan", "wan")
	s.cfg = withAllActors(Config{
		Node: Node{
			Name: "site", ID: "6f6c1ae0-52b0-4b5e-8c8e-5a4e1d0f0a01", Datacenter: "dc1", PrimaryDatacenter: "dc1",
			Address: s.addr["lan"].Addr().String(),
		},
		Server:    true,
		DataDir:   t.TempDir(),
		LAN:       messages.PoolConfig{Bind: s.addr["lan"], Advertise: s.addr["lan"]},
		WAN:       messages.PoolConfig{Bind: s.addr["wan"], Advertise: s.addr["wan"]},
		ServerRPC: ServerRPC{Bind: s.at("serverrpc"), Advertise: s.at("serverrpc")},
		Raft:      messages.RaftConfig{Bootstrap: true},
		DNS:       DNS{Addrs: []string{s.at("dns")}, Domain: "consul."},
		HTTP:      HTTP{Addrs: []string{s.at("http")}, Metrics: noMetrics{}},
		RPC:       RPC{Listeners: []messages.Listener{{Network: "tcp", Address: s.at("rpc")}}, Explicit: true},
		Version:   Version{Compat: "1.19.2", Own: "0.0.0"},
	})
	return s
}

func (s *site) at(listener string) string { return s.addr[listener].String() }

// start starts the agent and waits until this server, if it is one, is the leader. Each function in mend
// may first change the children of the tree.
func (s *site) start(mend ...func([]child)) {
	s.t.Helper()
	s.events, s.log = newEventLog(), &logBuffer{requests: s.trace}
	level := zapcore.DebugLevel
	if s.trace {
		level = messages.TraceLevel
	}
	cfg := s.cfg
	cfg.Trace = s.events.record
	cfg.Logger, cfg.LogControl = logs.NewLogger(logs.Options{Level: level, Sinks: []io.Writer{s.log}})

	b := newBuilder(cfg, NewSystem(logs.Slog(cfg.Logger.Named("actor"))))
	children := b.tree()
	for _, change := range mend {
		change(children)
	}
	agent, err := b.start(s.t.Context(), children)
	if err != nil {
		s.t.Fatalf("start: %v\n%s", err, s.log)
	}
	s.agent, s.credentials = agent, &b.credentials
	s.t.Cleanup(func() {
		agent.Stop()
		<-agent.Done()
		if s.t.Failed() {
			s.t.Logf("the log of the agent:\n%s", s.log)
		}
	})
	s.await("a leader", func() bool { return !cfg.Server || s.follows || b.raft.Load().Leads() && b.raft.Load().Ready })
}

// stop stops the agent and checks that all actors stopped in time.
func (s *site) stop() {
	s.t.Helper()
	s.agent.Stop()
	s.awaitEnd()
	if err := s.agent.Err(); err != nil {
		s.t.Errorf("the agent ended with: %v", err)
	}
}

// awaitEnd waits until the agent has ended.
func (s *site) awaitEnd() {
	s.t.Helper()
	select {
	case <-s.agent.Done():
	case <-time.After(patience):
		s.t.Fatalf("the agent did not end; still running: %v\n%s", s.agent.Running(s.t.Context()), stacks())
	}
}

// tell sends a message to an actor.
func (s *site) tell(name string, msg any) {
	s.agent.actor(name).Tell(msg)
}

// actor returns the address of a child.
func (a *Agent) actor(name string) ask.Own {
	return ask.At[any](a.sys, a.sys.NewLocalPID(path(name)))
}

// actors returns the status of each actor by name.
func (s *site) actors() map[string]messages.ActorInfo {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	list, err := s.agent.Actors(ctx)
	if err != nil {
		s.t.Fatalf("list the actors: %v", err)
	}
	tree := map[string]messages.ActorInfo{}
	for _, info := range list {
		tree[info.Name] = info
	}
	return tree
}

// await waits until ok returns true.
func (s *site) await(what string, ok func() bool) {
	s.t.Helper()
	if !eventually(ok) {
		s.t.Fatalf("timed out waiting for %s; the tree: %+v", what, s.actors())
	}
}

func eventually(ok func() bool) bool {
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(patience); !ok(); <-tick.C {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// takeAddresses reserves an address for each listener.
func (s *site) takeAddresses(listeners ...string) {
	s.t.Helper()
	for _, name := range listeners {
		s.addr[name] = agenttest.FreeAddr(s.t)
	}
}

// noMetrics is for an agent whose metrics are not read.
type noMetrics struct{}

func (noMetrics) DisplayMetrics(http.ResponseWriter, *http.Request) (any, error) {
	return metrics.MetricsSummary{}, nil
}
func (noMetrics) Stream(context.Context, metrics.Encoder) {}

func (noMetrics) Prometheus() metric.Exporter { return nil }

// eventLog records the events of a tree.
type eventLog struct {
	mu     sync.Mutex
	events []Event
}

func newEventLog() *eventLog { return &eventLog{} }

func (s *eventLog) record(e Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.events = append(s.events, e)
}

// lines returns the events of the given kinds as text, without their durations.
func (s *eventLog) lines(kinds ...EventKind) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []string
	for _, e := range s.events {
		if slices.Contains(kinds, e.Kind) {
			all = append(all, strings.TrimSpace(string(e.Kind)+" "+e.Actor))
		}
	}
	return all
}

// stopEvents returns the events that belong to the end of an agent.
func (s *eventLog) stopEvents() []string { return s.lines(Stopping, Stopped, Overdue, Lost, Ended) }

// count returns the number of events of a kind for an actor.
func (s *eventLog) count(kind EventKind, actor string) (n int) {
	for _, line := range s.lines(kind) {
		if line == strings.TrimSpace(string(kind)+" "+actor) {
			n++
		}
	}
	return n
}

// orderedStop returns the expected events when the actors stop in order. Those in late do
// not stop in time.
func orderedStop(children []child, late ...string) []string {
	var all []string
	for _, c := range slices.Backward(children) {
		end := Stopped
		if slices.Contains(late, c.name) {
			end = Overdue
		}
		all = append(all, string(Stopping)+" "+c.name, string(end)+" "+c.name)
	}
	return append(all, string(Ended))
}

// logBuffer keeps the log of an agent. It is printed if the test fails.
type logBuffer struct {
	requests bool // keep the lines about requests
	mu       sync.Mutex
	text     strings.Builder
}

func (l *logBuffer) Write(p []byte) (int, error) {
	if !l.requests && bytes.Contains(p, []byte("Request finished")) {
		return len(p), nil // the requests of the load would only hide the other lines
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// goroutines are the numbers of running goroutines, by the function that started them.
type goroutines map[string]int

func countGoroutines() goroutines {
	c := goroutines{}
	for g := range strings.SplitSeq(stacks(), "\n\n") {
		if strings.Contains(g, "runtime.Stack(") {
			continue // the goroutine that counts
		}
		_, by, _ := strings.Cut(g, "created by ")
		by, _, _ = strings.Cut(by, " in goroutine")
		c[by]++
	}
	return c
}

// increase returns the numbers by which there are more goroutines than before.
func (c goroutines) increase(before goroutines) goroutines {
	more := goroutines{}
	for by, n := range c {
		if n > before[by] {
			more[by] = n - before[by]
		}
	}
	return more
}

func stacks() string {
	buf := make([]byte, 4<<20)
	return string(buf[:runtime.Stack(buf, true)])
}

// awaitEnd waits until there are no more goroutines than in c.
func (c goroutines) awaitEnd(t *testing.T) {
	t.Helper()
	var more goroutines
	if !eventually(func() bool { more = countGoroutines().increase(c); return len(more) == 0 }) {
		t.Errorf("goroutines are left, started by %v\n%s", slices.Sorted(maps.Keys(more)), stacks())
	}
}

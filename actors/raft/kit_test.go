package raft

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// words is a state machine that stores each entry as a word. It panics on the word
// "bomb" and refuses "no".
type words struct {
	mu   sync.Mutex
	all  []string
	hold chan struct{} // if set, Apply waits until it is closed

	written uint64        // last index of the log at the start
	placed  atomic.Uint64 // index at which the last snapshot was restored
}

func (w *words) Apply(log *raft.Log) any {
	if w.hold != nil {
		<-w.hold
	}
	word := string(log.Data)
	switch word {
	case "bomb":
		panic("boom")
	case "no":
		return errors.New("refused")
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all = append(w.all, word)
	return len(w.all)
}

// SetReplayEnd records the last index of the log at the start.
func (w *words) SetReplayEnd(index uint64) { w.written = index }

// SetRestoreIndex records the index at which a snapshot is restored.
func (w *words) SetRestoreIndex(index uint64) { w.placed.Store(index) }

func (w *words) get() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.all)
}

func (w *words) Snapshot() (raft.FSMSnapshot, error) { return wordsSnapshot(w.get()), nil }

func (w *words) Restore(r io.ReadCloser) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all = nil
	return gob.NewDecoder(r).Decode(&w.all)
}

type wordsSnapshot []string

func (s wordsSnapshot) Persist(sink raft.SnapshotSink) error {
	var b bytes.Buffer
	if err := gob.NewEncoder(&b).Encode([]string(s)); err != nil {
		return err
	}
	_, err := sink.Write(b.Bytes())
	return err
}

func (s wordsSnapshot) Release() {}

// testServer is a raft actor with all that it needs. It can be stopped and started
// again.
type testServer struct {
	t      testing.TB
	sys    *actor.ActorSystem
	cfg    Config
	words  *words
	status *messages.Published[messages.RaftStatus]
	leader *actortest.Probe // takes the place of the leader actor
	logs   *observer.ObservedLogs
	ln     net.Listener

	up     atomic.Bool
	addr   ask.Address[messages.Raft]
	parent *actortest.Probe
	stop   func()
}

// newServer returns a server that listens on a free port of the loopback interface.
// change may change its configuration.
func newServer(t testing.TB, id string, change func(*Config)) *testServer {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	core, logs := observer.New(zap.DebugLevel)
	s := &testServer{t: t, sys: actortest.System(t), logs: logs, ln: ln,
		status: &messages.Published[messages.RaftStatus]{}}
	s.leader = actortest.NewProbe(t, s.sys, "leader")
	s.cfg = Config{
		Logger:      zap.New(core),
		Library:     hclog.NewNullLogger(),
		NodeID:      id,
		Advertise:   ln.Addr().String(),
		Status:      s.status,
		Subscribers: []ask.Receiver{s.leader.Address[messages.LeaderActor](s.sys)},

		SegmentSize: 1 << 20,
		Probe:       probeServer,
	}
	if change != nil {
		change(&s.cfg)
	}
	address := ln.Addr().String()
	if strings.HasPrefix(s.cfg.Advertise, pipeHost) {
		address, _ = s.cfg.Advertise, ln.Close()
	}
	listening.Store(address, s)
	t.Cleanup(func() { listening.CompareAndDelete(address, s) })
	go s.listen()
	t.Cleanup(func() { _ = ln.Close() })
	return s
}

// listening maps addresses to their *testServer.
var listening sync.Map

func serverAt(address string) (*testServer, error) {
	if s, ok := listening.Load(address); ok && s.(*testServer).up.Load() && s.(*testServer).status.Load() != nil {
		return s.(*testServer), nil
	}
	return nil, errors.New("connection refused")
}

// probeServer responds as Status.RaftStats does.
func probeServer(_ context.Context, address string) (*wire.RaftStats, error) {
	s, err := serverAt(address)
	if err != nil {
		return nil, err
	}
	status := s.status.Load()
	own, p := status.Stats(), status.CurrentProgress()
	stats := &wire.RaftStats{
		LastContact: own["last_contact"], Problem: p.Problem, DiskLatency: p.DiskLatency, Opposes: p.Opposes, Hung: p.Hung, Leaving: p.Leaving,
		Self: &wire.ServerSelf{ID: s.cfg.NodeID, Cluster: status.ClusterID()},
	}
	stats.LastTerm, stats.LastIndex = messages.LastEntry(own)
	stats.CatchingUp, stats.PeersFile, stats.ChoosingID = p.CatchingUp, p.PeersFile, p.ChoosingID
	stats.Stopping, stats.KeepsVote = p.Stopping, p.KeepsVote
	stats.Peers = new(wire.RaftConfigurationResponse)
	for _, peer := range status.Peers() {
		stats.Peers.Servers = append(stats.Peers.Servers, &wire.RaftServer{ID: peer.ID, Address: peer.Address, Voter: peer.Voter})
	}
	return stats, nil
}

// listen accepts connections, as the serverrpc actor does.
func (s *testServer) listen() {
	for {
		conn, err := s.ln.Accept()
		if err != nil {
			return
		}
		var first [1]byte
		if _, err := io.ReadFull(conn, first[:]); err != nil || first[0] != firstByte || !s.up.Load() {
			_ = conn.Close()
			continue
		}
		s.address().Tell(&messages.RaftConnAccepted{Conn: conn})
	}
}

var addrLock sync.Mutex // guards testServer.addr, which changes when a server is started again

func (s *testServer) address() ask.Address[messages.Raft] {
	addrLock.Lock()
	defer addrLock.Unlock()
	return s.addr
}

// spawn starts the actor with an empty state machine.
func (s *testServer) spawn() {
	s.t.Helper()
	s.words = &words{}
	if s.cfg.FSM == nil {
		s.cfg.FSM = s.words
	} else if _, ok := s.cfg.FSM.(*words); ok {
		s.cfg.FSM = s.words
	}
	child := make(chan *actor.PID, 1)
	got := actortest.NewProbe(s.t, s.sys, "supervisor")
	props := actor.PropsFromFunc(func(ctx actor.Context) {
		switch msg := ctx.Message().(type) {
		case *actor.Started:
			pid, err := ctx.SpawnNamed(mailbox.Props(New(s.cfg)), Name)
			if err != nil {
				panic(err)
			}
			child <- pid
		case *messages.Ready, *messages.StartAdvanced, *messages.StartFailed:
			ctx.Send(got.PID(), msg)
		}
	})
	pid := s.sys.Root.SpawnPrefix(props, "parent")
	addrLock.Lock()
	s.addr = ask.At[messages.Raft](s.sys, <-child)
	addrLock.Unlock()
	s.parent = got
	s.up.Store(true)
	s.stop = sync.OnceFunc(func() {
		s.up.Store(false)
		_ = s.sys.Root.StopFuture(pid).Wait()
		_ = s.sys.Root.StopFuture(got.PID()).Wait()
	})
	s.t.Cleanup(s.stop)
}

// start starts the actor and waits until it is ready.
func (s *testServer) start() *testServer {
	s.t.Helper()
	s.spawn()
	actortest.AwaitReady(s.t, s.parent)
	return s
}

// startError starts the actor, which must fail, and returns the error.
func (s *testServer) startError() string {
	s.t.Helper()
	s.spawn()
	msg := actortest.Next[*messages.StartFailed](s.t, s.parent)
	s.stop()
	return msg.Err.Error()
}

// leads waits until the server leads. Then it does what the leader actor would do: it
// waits until all earlier entries are applied, and reports the leader as ready.
func (s *testServer) leads() *testServer {
	s.t.Helper()
	s.awaitLeader()
	if err := s.barrier(); err != nil {
		s.t.Fatalf("barrier: %v", err)
	}
	s.addr.Tell(&messages.LeaderReady{Term: s.status.Load().Term})
	await(s.t, "the leader is ready", func() bool { return s.status.Load().Ready })
	return s
}

// awaitLeader waits until the server leads.
func (s *testServer) awaitLeader() *testServer {
	s.t.Helper()
	await(s.t, s.cfg.NodeID+" leads", func() bool { return s.status.Load().Leads() })
	return s
}

func (s *testServer) barrier() error {
	_, err := do(s, &messages.Barrier{})
	return err
}

func (s *testServer) put(word string) error {
	_, err := do(s, &messages.ApplyEntry{Entry: []byte(word)})
	return err
}

func (s *testServer) mustPut(words ...string) {
	s.t.Helper()
	for _, w := range words {
		if err := s.put(w); err != nil {
			s.t.Fatalf("put %s: %v", w, err)
		}
	}
}

func do[R any](s *testServer, req messages.Request[messages.Raft, R]) (R, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	return ask.Do(ctx, s.addr, req)
}

// errorLines returns the log lines at level ERROR that contain text.
func (s *testServer) errorLines(text string) []string {
	var lines []string
	for _, e := range s.logs.FilterLevelExact(zap.ErrorLevel).All() {
		if strings.Contains(e.Message, text) {
			lines = append(lines, e.Message)
		}
	}
	return lines
}

// await waits until holds returns true. After 30 s it fails the test.
func await(t testing.TB, what string, holds func() bool) {
	t.Helper()
	deadline := time.After(30 * time.Second)
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for !holds() {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("not within 30s: %s", what)
		}
	}
}

// copyDir copies the files of a running server. The copy is what a kill at this moment
// would leave.
func copyDir(t testing.TB, from string) string {
	t.Helper()
	to := t.TempDir()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	return to
}

// segments returns the paths of the log segments, oldest first.
func segments(t testing.TB, dir string) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "raft", "wal", "*.wal"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no segments in %s: %v", dir, err)
	}
	slices.Sort(paths)
	return paths
}

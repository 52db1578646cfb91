package serverrpc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/yamux"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/serverrpc/client"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience is how long a test waits for something that must happen.
const patience = 30 * time.Second

// testServer is the actor under test on a real socket, with a real state store. A probe takes the
// place of the raft actor.
type testServer struct {
	sys      *actor.ActorSystem
	actor    ask.Address[messages.ServerRPC]
	parent   *actortest.Probe
	raft     *actortest.Probe
	logLines chan string // each line of the actor's own log
	pool     *client.Pool

	store      *state.Store
	status     messages.Published[messages.RaftStatus]
	routes     messages.Published[messages.Routes]
	bound      messages.Published[net.Addr]
	raftIndex  uint64      // of the last entry that the probe has applied
	silentRaft atomic.Bool // the probe does not answer ConfirmLeader

	savedArchive []byte        // the answer to SaveSnapshot
	restoreBegan chan struct{} // has a value for each RestoreSnapshot
	restored     chan restored // has the archive of each RestoreSnapshot
}

// spawnServer starts a server, with a configuration that tweak may change. It does not wait until
// the server is ready.
func spawnServer(t *testing.T, tweak func(*Config)) *testServer {
	return spawnServerIn(t, "dc1", tweak)
}

// spawnServerIn is spawnServer in a datacenter.
func spawnServerIn(t *testing.T, datacenter string, tweak func(*Config)) *testServer {
	t.Helper()
	s := newTestServer(t)
	cfg := s.config(datacenter)
	if tweak != nil {
		tweak(&cfg)
	}
	s.spawn(t, cfg)
	return s
}

// newTestServer returns a testServer whose actor is not started yet.
func newTestServer(t *testing.T) *testServer {
	t.Helper()
	s := &testServer{sys: actortest.System(t), logLines: make(chan string, 1000), store: state.NewStore(), raftIndex: 1, restoreBegan: make(chan struct{}, 20), restored: make(chan restored, 20)}
	s.raft = actortest.NewProbeFunc(t, s.sys, "raft", s.handleRaft)
	s.pool = client.NewPool(client.Config{Logger: zap.NewNop()})
	t.Cleanup(s.pool.Close)
	s.becomeLeader("127.0.0.1:1")
	return s
}

// spawn starts the actor.
func (s *testServer) spawn(t *testing.T, cfg Config) {
	s.actor, s.parent = actortest.Parent[messages.ServerRPC](t, s.sys, panicsOnDemand(New(cfg)), Name)
}

// startServer starts a server and waits until it is ready.
func startServer(t *testing.T, tweak func(*Config)) *testServer {
	return startServerIn(t, "dc1", tweak)
}

// startServerIn is startServer in a datacenter.
func startServerIn(t *testing.T, datacenter string, tweak func(*Config)) *testServer {
	t.Helper()
	s := spawnServerIn(t, datacenter, tweak)
	actortest.AwaitReady(t, s.parent)
	return s
}

func (s *testServer) config(datacenter string) Config {
	return Config{
		Logger:     zap.New(zapcore.NewNopCore(), zap.WrapCore(func(zapcore.Core) zapcore.Core { return &logCore{s.logLines} })),
		Addr:       "127.0.0.1:0",
		Raft:       s.raft.Address[messages.Raft](s.sys),
		Status:     &s.status,
		Datacenter: datacenter,
		Bound:      &s.bound,
		Invoker:    dispatch.New(s.invokeConfig(datacenter)),
	}
}

func (s *testServer) invokeConfig(datacenter string) dispatch.Config {
	return dispatch.Config{
		Features:   operations.WithoutActors(),
		Datacenter: datacenter, View: s.store.View, Status: &s.status, Raft: s.raft.Address[messages.Raft](s.sys),
		Routes: &s.routes, Call: s.pool.Call, Snapshot: s.pool.Snapshot, Failed: s.raft.Address[messages.Router](s.sys),
	}
}

func (s *testServer) addr() string { return (*s.bound.Load()).String() }

func (s *testServer) becomeLeader(addr string) {
	s.status.Publish(&messages.RaftStatus{State: messages.Leader, Ready: true, LeaderID: "me", LeaderAddr: addr, Stats: func() map[string]string {
		return map[string]string{"last_contact": "0", "last_log_term": "3", "last_log_index": "42"}
	}})
}

func (s *testServer) becomeFollower(leader string) {
	s.status.Publish(&messages.RaftStatus{State: messages.Follower, LeaderID: "other", LeaderAddr: leader})
}

// restored is an archive that the raft actor received, and the error of reading it.
type restored struct {
	content []byte
	err     error
}

// handleRaft answers the messages of the raft actor. It applies writes of the KV store at once.
// Messages that it does not answer are kept by the probe, such as new connections.
func (s *testServer) handleRaft(ctx actor.Context) bool {
	isLeader := s.status.Load().Leads()
	switch msg := ctx.Message().(type) {
	case *messages.ConfirmLeader:
		switch {
		case s.silentRaft.Load():
			return false
		case !isLeader:
			msg.Refuse(messages.ErrNotLeader)
		default:
			msg.Answer(messages.ReadIndex{Index: s.raftIndex})
		}
	case *messages.ApplyEntry:
		msg.Answer(s.apply(msg.Entry))
	case *messages.GetRaftConfiguration:
		msg.Answer(messages.RaftConfiguration{Servers: []messages.RaftServer{{ID: "a", Address: "10.0.0.1:8300"}, {ID: "b", Address: "10.0.0.2:8300"}}})
	case *messages.SaveSnapshot:
		msg.Answer(&messages.SnapshotSaved{Index: 9, Size: int64(len(s.savedArchive)), Archive: io.NopCloser(bytes.NewReader(s.savedArchive))})
	case *messages.RestoreSnapshot:
		s.restoreBegan <- struct{}{}
		go func() {
			content, err := io.ReadAll(msg.Archive)
			s.restored <- restored{content, err}
			msg.Settle(messages.SnapshotRestored{Index: 9}, err)
		}()
	case *messages.RemovePeer:
		if !isLeader {
			msg.Refuse(messages.ErrNotLeader)
		}
		msg.Settle(messages.Unit{}, removalErrors[msg.ID])
		return false
	case *messages.TransferLeadership:
		msg.Answer(messages.Unit{})
		return false
	default:
		return false
	}
	return true
}

func (s *testServer) apply(entry []byte) messages.Applied {
	_, body, err := wire.Split(entry)
	if err != nil {
		panic(err)
	}
	var req wire.KVSRequest
	if err := wire.Decode(body, 1<<20, &req); err != nil {
		panic(err)
	}
	s.raftIndex++
	err = s.store.Update(s.raftIndex, time.Now(), func(tx *state.Tx) error {
		tx.KVSSet(&req.DirEnt)
		return nil
	})
	if err != nil {
		return messages.Applied{Index: s.raftIndex, Result: err}
	}
	return messages.Applied{Index: s.raftIndex, Result: true}
}

// put sets the key k through the server at addr, and get reads a key.
func (s *testServer) put(ctx context.Context, addr, value string) error {
	return s.pool.Call(ctx, addr, "KVS.Apply", &wire.KVSRequest{
		Datacenter: "dc1", Op: wire.KVSet, DirEnt: wire.DirEntry{Key: "k", Value: []byte(value)},
	}, new(bool))
}

func (s *testServer) get(ctx context.Context, addr, key string, opts wire.QueryOptions) (string, error) {
	var reply wire.IndexedDirEntries
	err := s.pool.Call(ctx, addr, "KVS.Get", &wire.KeyRequest{Datacenter: "dc1", Key: key, QueryOptions: opts}, &reply)
	if err != nil || len(reply.Entries) == 0 {
		return "", err
	}
	return string(reply.Entries[0].Value), nil
}

// logCore is a zap core that sends each line to a channel.
type logCore struct{ lines chan<- string }

func (c *logCore) Enabled(zapcore.Level) bool        { return true }
func (c *logCore) With([]zapcore.Field) zapcore.Core { return c }
func (c *logCore) Sync() error                       { return nil }

func (c *logCore) Check(e zapcore.Entry, ce *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	return ce.AddCore(e, c)
}

func (c *logCore) Write(e zapcore.Entry, fields []zapcore.Field) error {
	text := e.Level.CapitalString() + " " + e.LoggerName + ": " + e.Message
	for _, f := range fields {
		switch v := f.Interface.(type) {
		case error:
			text += " error=" + v.Error()
		case fmt.Stringer:
			text += " " + f.Key + "=" + v.String()
		}
	}
	select {
	case c.lines <- text:
	default:
	}
	return nil
}

// awaitLog waits for a log line that contains the text.
func (s *testServer) awaitLog(t *testing.T, text string) string {
	t.Helper()
	deadline := time.After(patience)
	for {
		select {
		case got := <-s.logLines:
			if strings.Contains(got, text) {
				return got
			}
		case <-deadline:
			t.Fatalf("no log line with %q", text)
		}
	}
}

// drainLog returns the log lines so far, without those at DEBUG.
func (s *testServer) drainLog() (all []string) {
	for {
		select {
		case got := <-s.logLines:
			if !strings.HasPrefix(got, "DEBUG") {
				all = append(all, got)
			}
		default:
			return all
		}
	}
}

// panicNow is the message that makes an actor of panicsOnDemand panic.
type panicNow struct{}

// panicsOnDemand wraps the actors of a producer, so that a test can restart them with panicNow.
func panicsOnDemand(produce actor.Producer) actor.Producer {
	return func() actor.Actor {
		inner := produce()
		return actor.ReceiveFunc(func(ctx actor.Context) {
			if _, ok := ctx.Message().(*panicNow); ok {
				panic("as the test wants")
			}
			inner.Receive(ctx)
		})
	}
}

// dial opens a connection and sends its first bytes, if there are any. The connection is closed
// when the test ends.
func (s *testServer) dial(t testing.TB, first ...byte) net.Conn {
	t.Helper()
	nc, err := net.Dial("tcp", s.addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	_ = nc.SetDeadline(time.Now().Add(patience))
	write(t, nc, string(first))
	return nc
}

// mux opens a multiplexed connection, with the library that Consul's agents use.
func (s *testServer) mux(t testing.TB, kind frame.Kind) *yamux.Session {
	t.Helper()
	mux, err := yamux.Client(s.dial(t, byte(kind)), quietYamux())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = mux.Close() })
	return mux
}

func quietYamux() *yamux.Config {
	conf := yamux.DefaultConfig()
	conf.LogOutput = io.Discard
	return conf
}

// stream opens a stream of a multiplexed connection.
func (s *testServer) stream(t testing.TB, kind frame.Kind) net.Conn {
	t.Helper()
	nc, err := s.mux(t, kind).Open()
	if err != nil {
		t.Fatal(err)
	}
	_ = nc.SetDeadline(time.Now().Add(patience))
	return nc
}

func write(t testing.TB, nc net.Conn, text string) {
	t.Helper()
	if _, err := io.WriteString(nc, text); err != nil {
		t.Fatal(err)
	}
}

// wantClosed fails unless the server closes the connection without sending anything more.
func wantClosed(t testing.TB, nc net.Conn) {
	t.Helper()
	var b [100]byte
	n, err := nc.Read(b[:])
	var timeout net.Error
	if n > 0 || err == nil || errors.As(err, &timeout) && timeout.Timeout() {
		t.Errorf("the connection is still open: read %q, %v", b[:n], err)
	}
}

// encodeRequest returns the bytes of a request.
func encodeRequest(t testing.TB, seq uint64, method string, args any) string {
	t.Helper()
	b, err := frame.Marshal(&frame.RequestHeader{ServiceMethod: method, Seq: seq}, args)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// readAnswer reads an answer.
func readAnswer(t testing.TB, r *frame.Reader, reply any) frame.ResponseHeader {
	t.Helper()
	var resp frame.ResponseHeader
	if err := r.Header(&resp); err != nil {
		t.Fatal(err)
	}
	body, err := r.Body()
	if err == nil && resp.Error == "" {
		err = r.Decode(body, reply)
	}
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

func newReader(nc net.Conn) *frame.Reader { return frame.NewReader(nc, frame.ReplyLimits(1<<20)) }

func countLines(lines []string, text string) int {
	return len(slices.DeleteFunc(slices.Clone(lines), func(l string) bool { return !strings.Contains(l, text) }))
}

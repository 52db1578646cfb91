package serverrpc

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"net/rpc"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	msgpackrpc "github.com/hashicorp/net-rpc-msgpackrpc/v2"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestCallsOnTheWire compares the bytes of answers, on every kind of connection that carries calls.
func TestCallsOnTheWire(t *testing.T) {
	const ( // {Seq: 5, ServiceMethod: "Status.Leader"}, {Datacenter: "dc1"}
		request = "82a353657105ad536572766963654d6574686f64ad5374617475732e4c6561646572" + "81aa4461746163656e746572a3646331"
		answer  = "83a54572726f72a0a353657105ad536572766963654d6574686f64ad5374617475732e4c6561646572" + "ab3132372e302e302e313a31"
		// The same for "Status.Nobody", with nil for the arguments.
		unknownMethod = "82a353657106ad536572766963654d6574686f64ad5374617475732e4e6f626f6479" + "c0"
		refusal       = "83a54572726f72da0024" + "7270633a2063616e27742066696e64206d6574686f64205374617475732e4e6f626f6479" +
			"a353657106ad536572766963654d6574686f64ad5374617475732e4e6f626f6479" + "80"
	)
	s := startServer(t, nil)
	for name, dial := range map[string]func() net.Conn{
		"plain":        func() net.Conn { return s.dial(t, byte(frame.RPC)) },
		"multiplex":    func() net.Conn { return s.stream(t, frame.Multiplex) },
		"multiplex_v2": func() net.Conn { return s.stream(t, frame.MultiplexV2) },
		"stream_with_first_byte": func() net.Conn {
			nc := s.stream(t, frame.MultiplexV2)
			write(t, nc, string(rune(frame.RPC)))
			return nc
		},
	} {
		t.Run(name, func(t *testing.T) {
			nc := dial()
			for _, x := range [][2]string{{request, answer}, {unknownMethod, refusal}, {request, answer}} {
				b, err := hex.DecodeString(x[0])
				if err != nil {
					t.Fatal(err)
				}
				write(t, nc, string(b))
				got := make([]byte, len(x[1])/2)
				if _, err := io.ReadFull(nc, got); err != nil {
					t.Fatalf("%v after %x", err, got)
				}
				if hex.EncodeToString(got) != x[1] {
					t.Errorf("request %s\ngot     %x\nwant    %s", x[0], got, x[1])
				}
			}
		})
	}
}

// TestConsulsClient calls methods with net/rpc and Consul's codec.
func TestConsulsClient(t *testing.T) {
	s := startServer(t, nil)
	for name, nc := range map[string]net.Conn{"plain": s.dial(t, byte(frame.RPC)), "multiplex_v2": s.stream(t, frame.MultiplexV2)} {
		t.Run(name, func(t *testing.T) {
			c := rpc.NewClientWithCodec(msgpackrpc.NewCodecFromHandle(true, true, nc, wire.Handle))
			defer nc.Close() // the codec's own Close races with its reads
			set := &wire.KVSRequest{Datacenter: "dc1", Op: wire.KVSet, DirEnt: wire.DirEntry{Key: name, Value: []byte("v")}}
			if err := c.Call("KVS.Apply", set, new(bool)); err != nil {
				t.Fatal(err)
			}
			var all sync.WaitGroup
			for range 20 { // concurrently on one stream
				all.Go(func() {
					var reply wire.IndexedDirEntries
					err := c.Call("KVS.Get", &wire.KeyRequest{Datacenter: "dc1", Key: name}, &reply)
					if err != nil || len(reply.Entries) != 1 || string(reply.Entries[0].Value) != "v" {
						t.Errorf("read %+v, %v", reply, err)
					}
				})
			}
			all.Wait()
			if err := c.Call("KVS.Nothing", set, new(bool)); err == nil || err.Error() != "rpc: can't find method KVS.Nothing" {
				t.Errorf("a method that does not exist: %v", err)
			}
			if err := c.Call("KVS.Get", "text", new(bool)); err == nil || !strings.Contains(err.Error(), "malformed") {
				t.Errorf("arguments of another type: %v", err)
			}
		})
	}
}

func TestLocalMethods(t *testing.T) {
	s := startServer(t, nil)
	ctx, addr := t.Context(), s.addr()
	if err := s.pool.Check(ctx, addr, time.Minute, false); err != nil {
		t.Errorf("ping: %v", err)
	}
	var leader string
	if err := s.pool.Call(ctx, addr, "Status.Leader", &wire.DCSpecificRequest{}, &leader); leader != "127.0.0.1:1" || err != nil {
		t.Errorf("leader %q, %v", leader, err)
	}
	if peers, err := s.pool.AskPeers(ctx, addr); !slices.Equal(peers, []string{"10.0.0.1:8300", "10.0.0.2:8300"}) || err != nil {
		t.Errorf("peers %v, %v", peers, err)
	}
	if got, err := s.pool.RaftStats(ctx, addr); err != nil || *got != (wire.RaftStats{LastContact: "0", LastTerm: 3, LastIndex: 42}) {
		t.Errorf("stats %+v, %v", got, err)
	}
	full := *s.status.Load()
	full.Unwritable = func() error { return errors.New("no space left on device") }
	s.status.Publish(&full)
	if got, err := s.pool.RaftStats(ctx, addr); err != nil || got.LastIndex != 42 || got.Unwritable != "no space left on device" {
		t.Errorf("stats with a full disk %+v, %v", got, err)
	}
	if err := s.pool.RemovePeer(ctx, addr, "b"); err != nil {
		t.Errorf("remove: %v", err)
	}
	if got := actortest.Next[*messages.RemovePeer](t, s.raft); got.ID != "b" {
		t.Errorf("removed %q, want b", got.ID)
	}
	if err := s.pool.RemovePeer(ctx, addr, ""); err == nil {
		t.Error("no error for an empty ID")
	}
	var set wire.RaftConfigurationResponse
	if err := s.pool.Call(ctx, addr, "Operator.RaftGetConfiguration", &wire.DCSpecificRequest{}, &set); err != nil || len(set.Servers) != 2 {
		t.Errorf("peer set %+v, %v", set, err)
	}
	s.becomeFollower("")
	if err := s.pool.RemovePeer(ctx, addr, "b"); err == nil || err.Error() != messages.ErrNotLeader.Error() {
		t.Errorf("remove, sent to a follower: %v", err)
	}
	if got, err := s.pool.RaftStats(ctx, addr); err == nil {
		t.Errorf("stats before raft has published any: %+v", got)
	}
}

// TestForwardToDatacenter calls a local method for another datacenter.
func TestForwardToDatacenter(t *testing.T) {
	s := startServer(t, nil)
	other := startServerIn(t, "dc2", nil)
	other.becomeLeader("127.0.0.1:2")
	leader := func() (leader string, err error) {
		err = s.pool.Call(t.Context(), s.addr(), "Status.Leader", &wire.DCSpecificRequest{Datacenter: "dc2"}, &leader)
		return leader, err
	}
	if _, err := leader(); err == nil || err.Error() != dispatch.ErrNoPath.Error() {
		t.Errorf("err = %v, want %v", err, dispatch.ErrNoPath)
	}
	s.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{
		"dc2": {{Name: "o", Datacenter: "dc2", Addr: netip.MustParseAddrPort(other.addr())}},
	}})
	if got, err := leader(); got != "127.0.0.1:2" || err != nil {
		t.Errorf("leader %q, %v", got, err)
	}
}

// TestForwardToLeader sends requests to a follower, which forwards them to the leader.
func TestForwardToLeader(t *testing.T) {
	leader, follower := startServer(t, nil), startServer(t, nil)
	follower.becomeFollower(leader.addr())
	ctx := t.Context()
	if err := leader.put(ctx, follower.addr(), "v"); err != nil {
		t.Fatal(err)
	}
	if got, err := leader.get(ctx, follower.addr(), "k", wire.QueryOptions{}); got != "v" || err != nil {
		t.Errorf("read %q, %v through the follower", got, err)
	}
	if n := follower.store.View().LastIndex(); n != 0 {
		t.Errorf("the follower's own state is at %d", n)
	}
	// A blocking query through both servers.
	var first wire.IndexedDirEntries
	args := &wire.KeyRequest{Datacenter: "dc1", Key: "k"}
	if err := leader.pool.Call(ctx, follower.addr(), "KVS.Get", args, &first); err != nil {
		t.Fatal(err)
	}
	got := make(chan string, 1)
	go func() {
		v, err := leader.get(ctx, follower.addr(), "k", wire.QueryOptions{MinQueryIndex: first.Index})
		got <- v + errText(err)
	}()
	if err := leader.put(ctx, follower.addr(), "w"); err != nil {
		t.Fatal(err)
	}
	if v := receive(t, got); v != "w" {
		t.Errorf("the blocking query returned %q", v)
	}
}

func errText(err error) string {
	if err != nil {
		return err.Error()
	}
	return ""
}

// TestPanicInRequest calls a method that panics. Only this request fails, and the stream can still
// be used.
func TestPanicInRequest(t *testing.T) {
	s := startServer(t, func(cfg *Config) {
		cfg.Invoker = dispatch.New(dispatch.Config{Datacenter: "dc1", Status: cfg.Status}) // without View, a read panics
	})
	nc := s.dial(t, byte(frame.RPC))
	r := newReader(nc)
	write(t, nc, encodeRequest(t, 1, "KVS.Get", &wire.KeyRequest{QueryOptions: wire.QueryOptions{AllowStale: true}}))
	if got := readAnswer(t, r, nil); got.Error != messages.ErrCrashed.Error() || got.Seq != 1 {
		t.Errorf("answer %+v", got)
	}
	s.awaitLog(t, "ERROR consul.rpc: a request failed")
	write(t, nc, encodeRequest(t, 2, "Status.Ping", struct{}{}))
	if got := readAnswer(t, r, new(struct{})); got.Error != "" {
		t.Errorf("afterwards: %+v", got)
	}
}

// TestTooManyRequests sends more requests than a connection may have in flight.
func TestTooManyRequests(t *testing.T) {
	const maxRequests = 100
	s := startServer(t, func(cfg *Config) { cfg.MaxRequests = maxRequests })
	if err := s.put(t.Context(), s.addr(), "v"); err != nil {
		t.Fatal(err)
	}
	nc := s.dial(t, byte(frame.RPC))
	wait := wire.QueryOptions{MinQueryIndex: 1000}
	for i := range maxRequests {
		write(t, nc, encodeRequest(t, uint64(i), "KVS.Get", &wire.KeyRequest{Datacenter: "dc1", Key: "k", QueryOptions: wait}))
	}
	write(t, nc, encodeRequest(t, 1<<40, "KVS.Get", &wire.KeyRequest{Datacenter: "dc1", Key: "k"}))
	in := newReader(nc)
	if got := readAnswer(t, in, nil); got.Seq != 1<<40 || got.Error != errBusy.Error()+" (limit: rpc_requests, caller: address 127.0.0.1)" {
		t.Errorf("answer %+v, want %v", got, errBusy)
	}
	write(t, nc, encodeRequest(t, 1<<41, "Status.Ping", struct{}{}))
	if got := readAnswer(t, in, new(struct{})); got.Error != "" {
		t.Errorf("an urgent request is rejected: %+v", got)
	}
}

// TestRequestsEndWithTheirConnection closes the connections of requests that wait for raft. This
// cancels the requests. Otherwise the drain would wait for them for ever, because raft does not
// answer.
func TestRequestsEndWithTheirConnection(t *testing.T) {
	s := startServer(t, nil)
	s.silentRaft.Store(true)
	ask := encodeRequest(t, 1, "KVS.Get", &wire.KeyRequest{Datacenter: "dc1", Key: "k"})
	plain, stream, mux := s.dial(t, byte(frame.RPC)), s.stream(t, frame.MultiplexV2), s.mux(t, frame.MultiplexV2)
	other, err := mux.Open()
	if err != nil {
		t.Fatal(err)
	}
	for _, nc := range []net.Conn{plain, stream, other} {
		write(t, nc, ask)
		actortest.Next[*messages.ConfirmLeader](t, s.raft)
	}
	_, _, _ = plain.Close(), stream.Close(), mux.Close()
	if done := s.drain(t, 1); done.Err != nil {
		t.Errorf("drain: %v", done.Err)
	}
}

// drain starts a drain and waits for its end.
func (s *testServer) drain(t *testing.T, step messages.StepID) *messages.StepDone {
	t.Helper()
	leave := actortest.NewProbe(t, s.sys, fmt.Sprint("leave", step))
	s.sys.Root.RequestWithCustomSender(s.actor.PID(), &messages.Drain{Step: step}, leave.PID())
	return actortest.Next[*messages.StepDone](t, leave)
}

// TestDrain checks that a drain answers a blocking query with the present state, and refuses new
// requests and connections.
func TestDrain(t *testing.T) {
	s := startServer(t, nil)
	ctx, addr := t.Context(), s.addr()
	if err := s.put(ctx, addr, "v"); err != nil {
		t.Fatal(err)
	}
	idle := s.stream(t, frame.MultiplexV2)
	write(t, idle, encodeRequest(t, 1, "Status.Ping", struct{}{})) // otherwise the drain could close it before the server has accepted it
	readAnswer(t, newReader(idle), new(struct{}))
	nc := s.dial(t, byte(frame.RPC))
	wait := wire.QueryOptions{MinQueryIndex: 1000, AllowStale: true} // otherwise the drain could come while raft confirms the leader
	write(t, nc, encodeRequest(t, 1, "KVS.Get", &wire.KeyRequest{Datacenter: "dc1", Key: "k", QueryOptions: wait}))
	write(t, nc, encodeRequest(t, 2, "Status.Ping", struct{}{})) // when it is answered, the first request is in flight
	r := newReader(nc)
	readAnswer(t, r, new(struct{}))

	done := s.drain(t, 7)
	if done.Step != 7 || done.Err != nil || !strings.HasPrefix(done.Note, "answered ") { // one or two: the ping may still be counted
		t.Errorf("drain: %+v", done)
	}
	var reply wire.IndexedDirEntries
	if got := readAnswer(t, r, &reply); got.Seq != 1 || got.Error != "" || len(reply.Entries) != 1 {
		t.Errorf("the blocking query: %+v, %+v", got, reply)
	}
	write(t, idle, encodeRequest(t, 1, "Status.Ping", struct{}{}))
	if got := readAnswer(t, newReader(idle), nil); got.Error != "No cluster leader: the agent is leaving" {
		t.Errorf("afterwards: %+v, want an error that Consul's agents retry at another server", got)
	}
	if nc, err := net.Dial("tcp", addr); err == nil {
		_ = nc.Close()
		t.Error("new connections are accepted")
	}
	if done := s.drain(t, 8); done.Note != "no request was in flight" {
		t.Errorf("another drain: %+v", done)
	}
}

// TestRestart restarts the actor after a panic. It listens at the same address again, and the pool
// reconnects. The connection that was handed to raft stays open.
func TestRestart(t *testing.T) {
	s := startServer(t, func(cfg *Config) { cfg.Addr = agenttest.FreeAddr(t).String() })
	if err := s.pool.Check(t.Context(), s.addr(), time.Minute, false); err != nil {
		t.Fatal(err)
	}
	raft := s.dial(t, byte(frame.Raft))
	kept := actortest.Next[*messages.RaftConnAccepted](t, s.raft).Conn
	defer kept.Close()

	s.actor.Unchecked[any]().Tell(&panicNow{})
	actortest.AwaitReady(t, s.parent)
	var err error
	for range 5 { // the pool may first use its old connection, which fails
		if err = s.pool.Check(t.Context(), s.addr(), time.Minute, false); err == nil {
			break
		}
		var unsent *dispatch.Unsent
		if !errors.As(err, &unsent) {
			t.Fatalf("err = %v, want an Unsent", err)
		}
	}
	if err != nil {
		t.Errorf("after the restart: %v", err)
	}
	write(t, raft, "x")
	var b [1]byte
	if _, err := io.ReadFull(kept, b[:]); err != nil || b[0] != 'x' {
		t.Errorf("raft has read %q, %v", b, err)
	}
}

// TestPortTaken wants an error that names the address and the options to change it.
func TestPortTaken(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	s := spawnServer(t, func(cfg *Config) { cfg.Addr = ln.Addr().String() })
	text := actortest.Next[*messages.StartFailed](t, s.parent).Err.Error()
	for _, want := range []string{ln.Addr().String(), "ports.server", "-server-port", "address already in use"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q does not contain %q", text, want)
		}
	}
}

// TestPortBecomesFree frees the port while the actor tries to bind it.
func TestPortBecomesFree(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := spawnServer(t, func(cfg *Config) { cfg.Addr = ln.Addr().String() })
	_ = ln.Close()
	actortest.AwaitReady(t, s.parent)
	if err := s.pool.Check(t.Context(), s.addr(), time.Minute, false); err != nil {
		t.Error(err)
	}
}

func TestUnknownAddress(t *testing.T) {
	s := spawnServer(t, func(cfg *Config) { cfg.Addr = "192.0.2.1:8300" })
	if text := actortest.Next[*messages.StartFailed](t, s.parent).Err.Error(); !strings.Contains(text, "-bind") {
		t.Errorf("%q does not name -bind", text)
	}
}

// TestUnreachableLeader sends a write to a follower whose leader is unreachable. The follower has
// not sent the write, so it holds the write until there is a leader.
func TestUnreachableLeader(t *testing.T) {
	s := startServer(t, nil)
	s.becomeFollower("127.0.0.1:1")
	got := make(chan error, 1)
	go func() { got <- s.put(t.Context(), s.addr(), "v") }()
	if failed := actortest.Next[*messages.ServerFailed](t, s.raft); failed.Address != "127.0.0.1:1" {
		t.Errorf("ServerFailed names %s", failed.Address)
	}
	s.becomeLeader(s.addr())
	if err := receive(t, got); err != nil {
		t.Errorf("err = %v", err)
	}
}

// TestTooLargeRequest sends a value that is larger than the limit. The client gets the reason at once,
// although it is still sending when the server refuses the request, and can use the stream again.
func TestTooLargeRequest(t *testing.T) {
	s := startServer(t, nil)
	nc := s.stream(t, frame.MultiplexV2)
	r := newReader(nc)
	set := &wire.KVSRequest{Datacenter: "dc1", Op: wire.KVSet, DirEnt: wire.DirEntry{Key: "k", Value: make([]byte, 2*DefaultMaxRequest)}}
	write(t, nc, encodeRequest(t, 1, "KVS.Apply", set))
	if got := readAnswer(t, r, nil); !strings.Contains(got.Error, "too large") || !strings.Contains(got.Error, "kv_max_value_size") || got.Seq != 1 {
		t.Errorf("answer %+v", got)
	}
	write(t, nc, encodeRequest(t, 2, "Status.Ping", struct{}{}))
	if got := readAnswer(t, r, new(struct{})); got.Error != "" || got.Seq != 2 {
		t.Errorf("the next answer: %+v", got)
	}
}

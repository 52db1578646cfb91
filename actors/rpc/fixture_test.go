package rpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/agentrpc"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience is how long a test waits for something that must happen.
const patience = 30 * time.Second

// fixture is the actor under test on a real socket. Probes take the place of the actors that it
// sends messages to.
type fixture struct {
	sys      *actor.ActorSystem
	actor    ask.Address[messages.RPC]
	parent   *actortest.Probe
	bound    *messages.Published[[]net.Addr]
	logLines chan string // each line of the actor's own log

	lan, wan, leave, logs, supervisor *actortest.Probe

	subscriptions chan *messages.LogSubscription // the answers to SubscribeLogs, in their order
	leaveProgress chan messages.LeaveProgress    // the Progress in the answer to BeginLeave
	delivered     chan struct{}                  // has a value after the agent has called Delivered
}

// newFixture starts the actor, with a configuration that tweak may change.
func newFixture(t *testing.T, tweak func(*Config)) *fixture {
	t.Helper()
	s := &fixture{
		sys:           actortest.System(t),
		bound:         new(messages.Published[[]net.Addr]),
		logLines:      make(chan string, 1000),
		subscriptions: make(chan *messages.LogSubscription, 10),
		leaveProgress: make(chan messages.LeaveProgress, 10),
		delivered:     make(chan struct{}, 1),
	}
	s.lan = actortest.NewProbeFunc(t, s.sys, "lan", handleGossip(2, nil))
	s.wan = actortest.NewProbeFunc(t, s.sys, "wan", handleGossip(0, errors.New("nobody there")))
	s.supervisor = actortest.NewProbeFunc(t, s.sys, "super", handleSupervisor)
	s.leave = actortest.NewProbeFunc(t, s.sys, "leave", s.handleLeave)
	s.logs = actortest.NewProbeFunc(t, s.sys, "logs", s.handleLogs)

	cfg := s.config()
	if tweak != nil {
		tweak(&cfg)
	}
	s.actor, s.parent = actortest.Parent[messages.RPC](t, s.sys, panicsOnDemand(New(cfg)), Name)
	return s
}

func (s *fixture) config() Config {
	lan, wan := new(messages.Published[messages.PoolView]), new(messages.Published[messages.PoolView])
	lan.Publish(&messages.PoolView{Pool: messages.LAN, Members: []messages.Member{{
		Name: "n", Addr: netip.MustParseAddr("127.0.0.1"), Port: 8301,
		Tags: map[string]string{"role": "consul"}, Status: messages.MemberAlive,
		ProtocolMin: 1, ProtocolMax: 5, ProtocolCur: 2, DelegateMin: 2, DelegateMax: 5, DelegateCur: 4,
	}}})
	wan.Publish(&messages.PoolView{Pool: messages.WAN, Members: []messages.Member{{Name: "n.dc1"}}})
	log := zap.New(zapcore.NewNopCore(), zap.WrapCore(func(zapcore.Core) zapcore.Core { return &logCore{s.logLines} }))
	return Config{
		Logger:     log,
		Listeners:  []messages.Listener{{Network: "tcp", Address: "127.0.0.1:0"}},
		Server:     true,
		Datacenter: "dc1",
		Invoker:    dispatch.New(dispatch.Config{Datacenter: "dc1", GossipLAN: s.lan.Address[messages.Gossip](s.sys), GossipWAN: s.wan.Address[messages.Gossip](s.sys)}),
		LAN:        s.lan.Address[messages.Gossip](s.sys), WAN: s.wan.Address[messages.Gossip](s.sys),
		Leave: s.leave.Address[messages.Leave](s.sys), Supervisor: s.supervisor.Address[messages.Supervisor](s.sys), Logs: s.logs.Address[messages.Logs](s.sys),
		LANView: lan, WANView: wan,
		Stats: func(context.Context) map[string]map[string]string {
			return map[string]map[string]string{"agent": {"checks": "0"}}
		},
		Bound: s.bound,
	}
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
		if err, ok := f.Interface.(error); ok {
			text += " error=" + err.Error()
		}
	}
	select {
	case c.lines <- text:
	default:
	}
	return nil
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

// handleGossip returns a function that answers the messages of a gossip pool. The probe keeps the
// messages. A join of the address "later" is left for the test to answer.
func handleGossip(joined int, err error) func(actor.Context) bool {
	return func(ctx actor.Context) bool {
		switch m := ctx.Message().(type) {
		case *messages.JoinPool:
			if !slices.Contains(m.Addresses, "later") {
				m.Settle(joined, err)
			}
		case *messages.ForceLeave:
			m.Settle(struct{}{}, nil)
		case *messages.ChangeKeyring:
			m.Settle(messages.KeyringChanged{NumNodes: joined, Keys: map[string]int{"k": joined}}, err)
		}
		return false
	}
}

// handleSupervisor answers the messages of the supervisor.
func handleSupervisor(ctx actor.Context) bool {
	switch m := ctx.Message().(type) {
	case *messages.ListActors:
		m.Answer([]messages.ActorInfo{{Name: "raft", State: messages.ActorRunning}})
	case *messages.Reload:
		m.Answer(messages.ReloadReport{Applied: []string{"log_level"}, Unchanged: 3})
	}
	return false
}

func (s *fixture) handleLeave(ctx actor.Context) bool {
	if m, ok := ctx.Message().(*messages.BeginLeave); ok {
		m.Answer(messages.LeaveBegun{Progress: s.leaveProgress, Delivered: s.leaveDelivered})
	}
	return false
}

func (s *fixture) leaveDelivered() {
	select {
	case s.delivered <- struct{}{}:
	default:
	}
}

func (s *fixture) handleLogs(ctx actor.Context) bool {
	if m, ok := ctx.Message().(*messages.SubscribeLogs); ok {
		select {
		case sub := <-s.subscriptions:
			m.Answer(sub)
		default:
			m.Refuse(messages.ErrUnavailable)
		}
	}
	return false
}

// client is a connection to the actor under test.
type client struct {
	net.Conn
	t   *testing.T
	dec *agentrpc.Decoder
	enc *agentrpc.Encoder
	seq uint64
}

// connect opens a connection. It is closed when the test ends.
func (s *fixture) connect(t *testing.T) *client {
	t.Helper()
	return dial(t, s.addr(t))
}

func (s *fixture) addr(t *testing.T) string {
	t.Helper()
	bound := s.bound.Load()
	if bound == nil || len(*bound) == 0 {
		t.Fatal("the listener is not bound")
	}
	return (*bound)[0].String()
}

func dial(t *testing.T, addr string) *client {
	t.Helper()
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	_ = nc.SetDeadline(time.Now().Add(patience))
	return &client{Conn: nc, t: t, dec: agentrpc.NewDecoder(nc, agentrpc.MaxResponse), enc: agentrpc.NewEncoder(nc)}
}

// connectWithHandshake opens a connection and does the handshake.
func (s *fixture) connectWithHandshake(t *testing.T) *client {
	t.Helper()
	c := s.connect(t)
	c.send(agentrpc.Handshake, &agentrpc.HandshakeRequest{Version: 1})
	c.wantHeader("")
	return c
}

// send sends a request with or without a body.
func (c *client) send(cmd agentrpc.Command, body ...any) {
	c.t.Helper()
	c.seq++
	if err := c.enc.Encode(append([]any{&agentrpc.RequestHeader{Command: cmd, Seq: c.seq}}, body...)...); err != nil {
		c.t.Fatal(err)
	}
	if err := c.enc.Flush(); err != nil {
		c.t.Fatal(err)
	}
}

// wantHeader reads the header of the answer to the last request and compares its error.
func (c *client) wantHeader(want string) {
	c.t.Helper()
	c.wantHeaderOf(c.seq, want)
}

func (c *client) wantHeaderOf(seq uint64, want string) {
	c.t.Helper()
	var h agentrpc.ResponseHeader
	c.read(&h)
	if h.Seq != seq || h.Error != want {
		c.t.Fatalf("header %+v, want %d with %q", h, seq, want)
	}
}

func (c *client) read(v any) {
	c.t.Helper()
	if err := c.dec.Decode(v); err != nil {
		c.t.Fatal(err)
	}
}

// readLogLine reads a record of a monitor.
func (c *client) readLogLine(seq uint64) string {
	c.t.Helper()
	var r agentrpc.LogRecord
	c.wantHeaderOf(seq, "")
	c.read(&r)
	return r.Log
}

// wantClosed fails unless the server closes the connection without sending anything more.
func (c *client) wantClosed() {
	c.t.Helper()
	if b, err := c.dec.Next(); err == nil {
		c.t.Errorf("the connection is still open: read %q", bytes.Clone(b))
	} else if errors.Is(err, io.ErrUnexpectedEOF) {
		c.t.Errorf("the connection ends in the middle of a value: %v", err)
	}
}

// awaitLog waits for a log line with a prefix.
func (s *fixture) awaitLog(t *testing.T, begin string) string {
	t.Helper()
	deadline := time.After(patience)
	for {
		select {
		case got := <-s.logLines:
			if strings.HasPrefix(got, begin) {
				return got
			}
		case <-deadline:
			t.Fatalf("no log line %q", begin)
		}
	}
}

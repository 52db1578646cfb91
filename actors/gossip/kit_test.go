package gossip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// TestMain fails when a goroutine is left over. A call to Serf that waits for a broadcast
// may outlive the agent by its timeout of five seconds.
func TestMain(m *testing.M) {
	code := m.Run()
	var left error
	for range 30 {
		if left = goleak.Find(); left == nil { // Find itself waits for about a second
			os.Exit(code)
		}
	}
	fmt.Fprintln(os.Stderr, left)
	os.Exit(1)
}

// agent is a gossip actor under test, with the actors around it.
type agent struct {
	sys        *actor.ActorSystem
	actor      ask.Address[messages.Gossip]
	parent     *actortest.Probe
	events     *actortest.Probe         // receives MembersChanged and UserEventReceived
	unseen     *messages.MembersChanged // the part of a message that awaitChange has not looked at
	view       *messages.Published[messages.PoolView]
	log        *logBuffer
	rejoins    atomic.Int64 // counts PoolRejoined
	leaveCount int          // gives each leave a probe of its own
}

// config returns the configuration of a server of dc1, with fast timings and a port
// that the system chooses.
func config(name string) Config {
	return Config{
		Logger:        zap.NewNop(),
		Pool:          messages.LAN,
		NodeName:      name,
		NodeID:        "id-" + name,
		Datacenter:    "dc1",
		Tags:          map[string]string{"role": "consul", "dc": "dc1", "id": "id-" + name},
		EncryptConfig: messages.EncryptConfig{EncryptVerifyIncoming: true, EncryptVerifyOutgoing: true},
		Profile:       ProfileLocal,
		PoolConfig: messages.PoolConfig{
			Bind: netip.MustParseAddrPort("127.0.0.1:0"),
			Gossip: messages.GossipConfig{
				GossipInterval: 20 * time.Millisecond,
				ProbeInterval:  300 * time.Millisecond,
				ProbeTimeout:   200 * time.Millisecond,
				RetransmitMult: 4,
			},
		},
	}
}

// spawn starts an agent and does not wait for it.
func spawn(t *testing.T, cfg Config) *agent {
	t.Helper()
	sys := actortest.System(t)
	a := &agent{sys: sys, view: &messages.Published[messages.PoolView]{}, log: &logBuffer{}}
	a.events = actortest.NewProbeFunc(t, sys, "events", func(ctx actor.Context) bool {
		a.checkView(t, ctx.Message())
		return false
	})
	cfg.View, cfg.LogOutput = a.view, a.log
	cfg.Subscribers = []ask.Receiver{ask.Own{}, a.events.Address[any](sys)}
	cfg.Events = a.events.Address[messages.Event](sys)
	cfg.Local = actortest.NewProbeFunc(t, sys, "local", func(ctx actor.Context) bool {
		_, ok := ctx.Message().(*messages.PoolRejoined)
		if ok {
			a.rejoins.Add(1)
		}
		return ok
	}).Address[messages.Local](sys)
	a.actor, a.parent = actortest.Parent[messages.Gossip](t, sys, New(cfg), "gossip")
	return a
}

// checkView fails if a MembersChanged about a new member arrives before the view has it.
func (a *agent) checkView(t *testing.T, msg any) {
	if change, ok := msg.(*messages.MembersChanged); ok && change.Change == messages.Joined {
		for _, m := range change.Members {
			if _, known := a.view.Load().Member(m.Name); !known {
				t.Errorf("subscribers learned that %s has joined before the view had it", m.Name)
			}
		}
	}
}

// start starts an agent and waits until it is ready.
func start(t *testing.T, cfg Config) *agent {
	t.Helper()
	a := spawn(t, cfg)
	actortest.AwaitReady(t, a.parent)
	return a
}

// startFailure starts an agent that cannot start, and returns the error.
func startFailure(t *testing.T, cfg Config) string {
	t.Helper()
	a := spawn(t, cfg)
	err := actortest.Next[*messages.StartFailed](t, a.parent).Err
	if _, refused := do(t, a, &messages.JoinPool{}); !errors.Is(refused, messages.ErrUnavailable) {
		t.Errorf("a request to the agent: err = %v, want %v", refused, messages.ErrUnavailable)
	}
	return err.Error()
}

func do[R any](t *testing.T, a *agent, req messages.Request[messages.Gossip, R]) (R, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	return ask.Do(ctx, a.actor, req)
}

// address returns the address at which other agents reach this one.
func (a *agent) address() string {
	v := a.view.Load()
	self, _ := v.Member(v.Local)
	return address(self)
}

// status returns the status that the agent has for a member.
func (a *agent) status(name string) messages.MemberStatus {
	m, _ := a.view.Load().Member(name)
	return m.Status
}

func (a *agent) join(t *testing.T, b *agent) {
	t.Helper()
	if n, err := do(t, a, &messages.JoinPool{Addresses: []string{b.address()}}); n != 1 || err != nil {
		t.Fatalf("joined %d, %v; want 1", n, err)
	}
}

// awaitChange waits until the agent announces a change of a member.
func (a *agent) awaitChange(t *testing.T, change messages.MembershipChange, name string) {
	t.Helper()
	for {
		if a.unseen == nil || len(a.unseen.Members) == 0 {
			next := *actortest.Next[*messages.MembersChanged](t, a.events)
			a.unseen = &next
		}
		m := a.unseen.Members[0]
		a.unseen.Members = a.unseen.Members[1:]
		if a.unseen.Change == change && m.Name == name {
			return
		}
	}
}

// leave makes the agent leave the pool, and returns the note about it.
func (a *agent) leave(t *testing.T) string {
	t.Helper()
	a.leaveCount++
	leave := actortest.NewProbe(t, a.sys, fmt.Sprint("leave-", a.leaveCount))
	a.sys.Root.RequestWithCustomSender(a.actor.PID(), &messages.LeavePool{Step: 4, Budget: 30 * time.Second}, leave.PID())
	done := actortest.Next[*messages.StepDone](t, leave)
	if done.Step != 4 || done.Err != nil {
		t.Errorf("done: %+v, want step 4 without an error", done)
	}
	return done.Note
}

// kill stops the agent without a leave message.
func (a *agent) kill(t *testing.T) {
	t.Helper()
	actortest.Stop(t, a.sys, a.actor.PID())
}

// crash makes the actor panic, and waits until it is ready again.
func (a *agent) crash(t *testing.T) {
	t.Helper()
	a.actor.Unchecked[any]().Tell(&result[int]{}) // settling a result without a request panics
	actortest.AwaitReady(t, a.parent)
}

// logBuffer is a log that a test can read while it is written.
type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(p)
}

func (l *logBuffer) has(line string) bool { return strings.Contains("\n"+l.text(), "\n"+line+"\n") }

// await waits until a line has been written.
func (l *logBuffer) await(t *testing.T, line string) {
	t.Helper()
	eventually(t, func() bool { return l.has(line) }, func() string { return fmt.Sprintf("the log has no line %q:\n%s", line, l.text()) })
}

// eventually waits until done returns true. If that takes too long, the test fails with
// the text that failure returns.
func eventually(t *testing.T, done func() bool, failure func() string) {
	t.Helper()
	if !realtime.Poll(10*time.Millisecond, 30*time.Second, done) {
		t.Fatal(failure())
	}
}

// deregistered has the nodes that an agent has deregistered.
type deregistered chan string

// recordDeregistered gives an agent a catalog that records them.
func recordDeregistered(cfg *Config) deregistered {
	d := make(deregistered, 1)
	cfg.Deregister = func(_ context.Context, node string, _ secret.Text) (string, error) {
		d <- node
		return wire.HealthCritical, nil
	}
	return d
}

// await waits until the next node is deregistered, and checks its name.
func (d deregistered) await(t *testing.T, name string) {
	t.Helper()
	select {
	case node := <-d:
		if node != name {
			t.Errorf("deregistered %q, want %s", node, name)
		}
	case <-time.After(30 * time.Second):
		t.Error("no node was deregistered")
	}
}

func (l *logBuffer) text() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

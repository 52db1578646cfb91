// Package actortest has what the tests of actors share: an actor system that ends with
// the test, a probe that replaces another actor, and a parent that replaces the
// supervisor.
package actortest

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/work"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
)

// throttle is how long the framework's dead-letter log keeps a goroutine after the first
// dead letter. That goroutine outlives the system. A synctest bubble fails if a goroutine
// is left in it, so System waits for it.
const throttle = time.Millisecond

// System returns an actor system that is shut down when the test ends. Requests to an
// address without an actor are refused, as in the agent.
func System(t testing.TB) *actor.ActorSystem {
	t.Helper()
	quiet := slog.New(slog.DiscardHandler)
	sys := ask.NewSystem(
		actor.WithDeadLetterThrottleInterval(throttle),
		actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return quiet }),
	)
	work.Enable(sys)
	stop := ask.DeadLetters(sys)
	t.Cleanup(func() {
		stop()
		sys.Shutdown()
		time.Sleep(2 * throttle)
	})
	return sys
}

// Spawn starts an actor under name, and stops it when the test ends. Messages to the
// actor's parent are dropped; use Parent to read them.
func Spawn[P any](t testing.TB, sys *actor.ActorSystem, produce actor.Producer, name string) ask.Address[P] {
	t.Helper()
	addr, _ := Parent[P](t, sys, produce, name)
	return addr
}

// Parent starts an actor under name as the child of a probe, and stops both when the test
// ends. The probe keeps the messages that the actor sends to its supervisor (Ready,
// StartFailed). If the actor panics, it is restarted at once. Parent returns after the actor
// has handled Started, so the test may read whatever the actor's callbacks wrote then.
func Parent[P any](t testing.TB, sys *actor.ActorSystem, produce actor.Producer, name string) (ask.Address[P], *Probe) {
	t.Helper()
	p := &Probe{got: make(chan any, 1024)}
	child := make(chan *actor.PID, 1)
	started, markStarted := context.WithCancel(context.Background())
	afterMessage := actor.WithReceiverMiddleware(func(next actor.ReceiverFunc) actor.ReceiverFunc {
		return func(ctx actor.ReceiverContext, envelope *actor.MessageEnvelope) {
			defer markStarted() // Started is the first message
			next(ctx, envelope)
		}
	})
	props := actor.PropsFromFunc(func(ctx actor.Context) {
		switch msg := ctx.Message().(type) {
		case *actor.Started:
			pid, err := ctx.SpawnNamed(mailbox.Props(produce, afterMessage), name)
			if err != nil {
				panic(err)
			}
			child <- pid
		case *actor.Stopping, *actor.Stopped, *actor.Restarting, *actor.Terminated:
		default:
			p.got <- msg
		}
	})
	p.pid = sys.Root.SpawnPrefix(props, name+"-parent")
	pid := <-child
	t.Cleanup(func() {
		sys.Root.StopFuture(p.pid).Wait()
		awaitWork(t, sys, pid)
	})
	<-started.Done()
	return ask.At[P](sys, pid), p
}

// Stop stops an actor and waits for its background work, as the supervisor does.
func Stop(t testing.TB, sys *actor.ActorSystem, pid *actor.PID) {
	t.Helper()
	sys.Root.StopFuture(pid).Wait()
	awaitWork(t, sys, pid)
}

func awaitWork(t testing.TB, sys *actor.ActorSystem, pid *actor.PID) {
	t.Helper()
	tasks := work.At(sys, pid)
	select {
	case <-tasks.Close():
	case <-time.After(30 * time.Second):
		t.Errorf("30s after its stop, %s is still %q", pid.Id, tasks.Unfinished())
	}
}

// Probe is an actor that keeps the messages it receives.
type Probe struct {
	pid *actor.PID
	got chan any
}

// NewProbe spawns a probe under name.
func NewProbe(t testing.TB, sys *actor.ActorSystem, name string) *Probe {
	t.Helper()
	return NewProbeFunc(t, sys, name, func(actor.Context) bool { return false })
}

// NewProbeFunc spawns a probe that passes each message to answer first, and keeps those
// for which answer returns false. With it a test can answer requests in place of another
// actor.
func NewProbeFunc(t testing.TB, sys *actor.ActorSystem, name string, answer func(actor.Context) bool) *Probe {
	t.Helper()
	p := &Probe{got: make(chan any, 4096)}
	pid, err := sys.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
		switch msg := ctx.Message().(type) {
		case *actor.Started, *actor.Stopping, *actor.Stopped, *actor.Restarting:
		default:
			if !answer(ctx) {
				p.got <- msg
			}
		}
	}), name)
	if err != nil {
		t.Fatalf("spawn %s: %v", name, err)
	}
	p.pid = pid
	t.Cleanup(func() { sys.Root.StopFuture(pid).Wait() })
	return p
}

// Address returns the address of the probe, in place of an actor with protocol P.
func (p *Probe) Address[P any](sys *actor.ActorSystem) ask.Address[P] { return ask.At[P](sys, p.pid) }

// PID returns the probe's PID.
func (p *Probe) PID() *actor.PID { return p.pid }

// Messages removes and returns the messages received so far, the oldest first.
func (p *Probe) Messages() []any {
	var all []any
	for {
		select {
		case m := <-p.got:
			all = append(all, m)
		default:
			return all
		}
	}
}

// Got is Messages with each message as text. A *messages.NewLeader is "NewLeader{ID:a
// Address:b}".
func (p *Probe) Got() []string { return Texts(p.Messages()) }

// Await is Got after at least n messages have arrived. A probe that answers a request keeps it a
// moment later.
func (p *Probe) Await(t testing.TB, n int) []string {
	t.Helper()
	var first []any
	for range n {
		first = append(first, Next[any](t, p))
	}
	return Texts(append(first, p.Messages()...))
}

// markers matches the protocol markers in a printed message.
var markers = regexp.MustCompile(`To\w+:\{marker:\{\}\} ?`)

// Texts formats messages as Got does.
func Texts[M any](msgs []M) []string {
	var all []string
	for _, m := range msgs {
		v := reflect.Indirect(reflect.ValueOf(m))
		all = append(all, revealed(markers.ReplaceAllString(fmt.Sprintf("%s%+v", v.Type().Name(), v), ""), v))
	}
	return all
}

// revealed puts the secret fields of a message into its text, so that tests can compare them.
func revealed(text string, message reflect.Value) string {
	if message.Kind() != reflect.Struct {
		return text
	}
	for f, value := range message.Fields() {
		if f.Type == reflect.TypeFor[secret.Text]() {
			text = strings.Replace(text, f.Name+":"+secret.Hidden, f.Name+":"+value.String(), 1)
		}
	}
	return text
}

// Next waits for the next message of type M and drops those before it. It is for tests
// with real sockets; in virtual time, use synctest.Wait and Got. The test fails if no
// such message arrives within 30 seconds.
func Next[M any](t testing.TB, p *Probe) M {
	t.Helper()
	deadline := time.After(30 * time.Second)
	for {
		select {
		case m := <-p.got:
			if m, ok := m.(M); ok {
				return m
			}
		case <-deadline:
			t.Fatalf("no %T within 30s", *new(M))
		}
	}
}

// AwaitReady waits until the child of a Parent probe reports that it is ready. The test
// fails if the child reports that it cannot start.
func AwaitReady(t testing.TB, p *Probe) {
	t.Helper()
	deadline := time.After(30 * time.Second)
	for {
		select {
		case m := <-p.got:
			switch m := m.(type) {
			case *messages.Ready:
				return
			case *messages.StartFailed:
				t.Fatalf("the actor did not start: %v", m.Err)
			}
		case <-deadline:
			t.Fatal("the actor was not ready within 30s")
		}
	}
}

package supervisor

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
)

// TestDeferredMailbox sends messages to an actor as soon as its name is registered. The
// actor must get Started first, and then all messages in order.
func TestDeferredMailbox(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys := actortest.System(t)
		var heard []string
		props := actor.PropsFromFunc(func(ctx actor.Context) {
			heard = append(heard, fmt.Sprintf("%T", ctx.Message()))
			if text, ok := ctx.Message().(string); ok {
				heard[len(heard)-1] = text
			}
		},
			actor.WithMailbox(deferMessages(actor.Unbounded())),
			actor.WithOnInit(func(actor.Context) { // its PID is registered, but its mailbox is not connected yet
				sys.Root.Send(sys.NewLocalPID("early"), "first")
				sys.Root.Send(sys.NewLocalPID("early"), "second")
			}))
		pid, err := sys.Root.SpawnNamed(props, "early")
		if err != nil {
			t.Fatal(err)
		}
		sys.Root.Send(pid, "third")
		synctest.Wait()
		if want := []string{"*actor.Started", "first", "second", "third"}; !slices.Equal(heard, want) {
			t.Errorf("heard %q, want %q", heard, want)
		}
	})
}

// TestDeferredMailboxStop checks that an actor that is told to stop before it has started
// starts first, and then stops.
func TestDeferredMailboxStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys := actortest.System(t)
		var heard []string
		props := actor.PropsFromFunc(func(ctx actor.Context) { heard = append(heard, fmt.Sprintf("%T", ctx.Message())) },
			actor.WithMailbox(deferMessages(actor.Unbounded())),
			actor.WithOnInit(func(actor.Context) { sys.Root.Stop(sys.NewLocalPID("stopped")) }))
		if _, err := sys.Root.SpawnNamed(props, "stopped"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if want := []string{"*actor.Started", "*actor.Stopping", "*actor.Stopped"}; !slices.Equal(heard, want) {
			t.Errorf("heard %q, want %q", heard, want)
		}
	})
}

// TestStoppedActorFailsRequests sends a request without a deadline to a busy actor, which then stops or restarts.
func TestStoppedActorFailsRequests(t *testing.T) {
	for name, tt := range map[string]struct {
		policy restartPolicy
		crash  bool
		want   error
	}{
		"stopped":   {policy: oneForOne, want: messages.ErrUnavailable},
		"given_up":  {policy: noRestart, crash: true, want: messages.ErrUnavailable},
		"restarted": {policy: oneForOne, crash: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTestTree(t)
				a := w.startWith(child{name: "b", policy: tt.policy, produce: testActor{}.produce})
				w.at("b").Tell(&hang{time.Second})
				synctest.Wait()
				if tt.crash {
					w.at("b").Tell(&crash{"boom"})
				} else {
					a.Stop()
				}
				result := make(chan error, 1)
				go func() {
					_, err := ask.Do(t.Context(), w.at("b"), &echo{})
					result <- err
				}()
				select {
				case err := <-result:
					if !errors.Is(err, tt.want) {
						t.Errorf("the request returned %v, want %v", err, tt.want)
					}
				case <-time.After(time.Minute):
					t.Error("the request got no response")
				}
			})
		})
	}
}

package local

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// withdraw sends the request of the leave plan.
func (s *stage) withdraw(budget time.Duration) {
	s.sys.Root.RequestWithCustomSender(s.local.PID(), &messages.Withdraw{Step: 7, Budget: budget}, s.leave.PID())
}

// withdrawn returns the answer to a withdrawal.
func (s *stage) withdrawn(t *testing.T) *messages.StepDone {
	t.Helper()
	synctest.Wait()
	got := s.leave.Messages()
	if len(got) != 1 {
		t.Fatalf("the leave plan has received %v, want one answer", got)
	}
	done, ok := got[0].(*messages.StepDone)
	if !ok || done.Step != 7 {
		t.Fatalf("the leave plan has received %+v", got[0])
	}
	return done
}

func TestWithdraw(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		must(t, s, web("w", ttlCheck("a", "")))
		s.want(t, "registered", "node", "w+a")
		s.withdraw(3 * time.Second)
		if done := s.withdrawn(t); done.Err != nil || done.Note != "node 'n1', services: 1, checks: 1" {
			t.Errorf("answered %+v", done)
		}
		s.want(t, "after the withdrawal", "-node")
		if s.node() != nil || s.service("w") != nil {
			t.Error("the node is still in the catalog")
		}

		for _, err := range []error{mustFail(t, s, web("x")), mustFail(t, s, registerTTLCheck("", "x"))} {
			if !errors.Is(err, messages.ErrLeaving) {
				t.Errorf("err = %v, want %v", err, messages.ErrLeaving)
			}
		}
		must(t, s, result("a", wire.HealthPassing, ""))
		must(t, s, &messages.DeregisterService{ID: "w"})
		s.local.Tell(&messages.NewLeader{ID: "x"})
		s.local.Tell(&messages.Reconfigure{NodeMeta: map[string]string{"x": "y"}})
		s.crash()
		synctest.Wait()
		s.local.Tell(&messages.NewLeader{ID: "y"})
		time.Sleep(10 * syncInterval)
		s.want(t, "after several events that cause a sync")

		s.withdraw(3 * time.Second)
		if done := s.withdrawn(t); done.Err != nil {
			t.Errorf("the second withdrawal: %v", done.Err)
		}
		s.want(t, "after the second withdrawal", "-node")
	})
}

func TestWithdrawUnregisteredNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCatalog()
		c.readError = errors.New("not yet")
		s := newStageOn(t, c)
		s.withdraw(3 * time.Second)
		if done := s.withdrawn(t); done.Err != nil {
			t.Errorf("answered %v", done.Err)
		}
	})
}

func TestWithdrawFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.setWriteError(failWrites(wire.ErrNoLeader, "-node"))
		s.withdraw(3 * time.Second)
		if done := s.withdrawn(t); !errors.Is(done.Err, wire.ErrNoLeader) || !strings.Contains(done.Err.Error(), "deregister node 'n1' from the catalog") {
			t.Errorf("answered %v", done.Err)
		}
		time.Sleep(2 * syncInterval)
		s.want(t, "after the failure", "node")
	})
}

func TestWithdrawWhileLoading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.want(t, "at the start", "node")
		resumeDisk := s.hangDisk()
		s.crash()
		s.withdraw(3 * time.Second)
		if done := s.withdrawn(t); done.Err != nil {
			t.Errorf("answered %v", done.Err)
		}
		resumeDisk()
		time.Sleep(syncInterval)
		s.want(t, "after the withdrawal", "-node")
	})
}

// TestWithdrawDuringASync checks that a running write does not register the node again
// after it was deregistered.
func TestWithdrawDuringASync(t *testing.T) {
	const budget = 4 * time.Second
	tests := []struct {
		name   string
		during func(ctx context.Context) error // how the running write behaves
		took   time.Duration
		want   []string
		err    string
	}{
		{
			name:   "write_ends",
			during: func(context.Context) error { time.Sleep(time.Second); return nil },
			took:   time.Second, want: []string{"a", "-node"},
		},
		{
			name:   "write_fails",
			during: func(context.Context) error { time.Sleep(time.Second); return errors.New("no") },
			took:   time.Second, want: []string{"-node"},
		},
		{
			name:   "write_is_cancelled",
			during: func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
			took:   budget / 2, want: []string{"-node"},
		},
		{
			name:   "write_does_not_end",
			during: func(context.Context) error { time.Sleep(time.Hour); return errors.New("no") },
			took:   budget, err: "in-flight catalog write",
		},
	}
	for _, tt := range tests {
		for _, restart := range []bool{false, true} {
			if restart && tt.name == "write_is_cancelled" {
				continue // the restart already cancels the write
			}
			t.Run(fmt.Sprintf("%s/restart=%t", tt.name, restart), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newStage(t)
					s.want(t, "at the start", "node")
					s.setReadError(errors.New("not yet"))
					s.setWriteError(func(string) error { return wire.ErrNoServers })
					must(t, s, web("a"))
					must(t, s, web("b"))
					synctest.Wait()
					s.setBeforeWrite(func(ctx context.Context, what string) error {
						if what == "-node" {
							return nil
						}
						return tt.during(ctx)
					})
					s.setReadError(nil)
					s.setWriteError(nil)
					s.local.Tell(&messages.NewLeader{ID: "x"})
					synctest.Wait() // until the write of a is running
					if restart {
						s.crash()
						synctest.Wait()
					}
					began := time.Now()
					s.withdraw(budget)
					synctest.Wait()
					if got := s.takeWrites(); len(got) != 0 {
						t.Errorf("%q was written while another write was running", got)
					}
					time.Sleep(tt.took - time.Millisecond)
					synctest.Wait()
					if got := s.leave.Messages(); len(got) != 0 {
						t.Errorf("answered %v after %s", got[0], time.Since(began))
					}
					time.Sleep(2 * time.Millisecond)
					done := s.withdrawn(t)
					if (done.Err != nil) != (tt.err != "") || done.Err != nil && !strings.Contains(done.Err.Error(), tt.err) {
						t.Errorf("answered %v, want %q", done.Err, tt.err)
					}
					s.want(t, "after the withdrawal", tt.want...)
					time.Sleep(2 * time.Hour)
					s.want(t, "hours later")
					if tt.err == "" && s.node() != nil {
						t.Error("the node is still in the catalog")
					}
				})
			})
		}
	}
}

// TestWithdrawWithoutSender sends a withdrawal to which nobody expects an answer.
func TestWithdrawWithoutSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.want(t, "at the start", "node")
		before := s.view.Load()
		s.local.Tell(&messages.Withdraw{Budget: time.Second})
		s.want(t, "withdrawn", "-node")
		if after := s.view.Load(); before.Leaving || !after.Leaving {
			t.Errorf("Leaving is %t before and %t after", before.Leaving, after.Leaving)
		}
	})
}

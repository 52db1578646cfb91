package listener

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages"
)

func TestCauses(t *testing.T) {
	all := Causes{Taken: "taken", Absent: "absent", Denied: "denied", Other: "other"}
	some := Causes{Taken: "taken", Other: "other"}
	for errno, want := range map[syscall.Errno][2]string{
		syscall.EADDRINUSE:    {"taken", "taken"},
		syscall.EADDRNOTAVAIL: {"absent", "other"},
		syscall.EACCES:        {"denied", "other"},
		syscall.EINVAL:        {"other", "other"},
	} {
		err := &net.OpError{Op: "listen", Err: os.NewSyscallError("bind", errno)}
		if got := [2]string{all.Of(err), some.Of(err)}; got != want {
			t.Errorf("%v: %q, want %q", errno, got, want)
		}
	}
}

func TestCannotListen(t *testing.T) {
	tests := map[string]struct {
		errno syscall.Errno
		want  string
	}{
		"taken":  {syscall.EADDRINUSE, "the port is in use by another process, perhaps another agent; stop it, or choose another port with ports.http or -http-port"},
		"absent": {syscall.EADDRNOTAVAIL, "this machine does not have that address; set addresses.http or client_addr to a local address"},
		"denied": {syscall.EACCES, "ports below 1024 require privileges; choose another with ports.http or -http-port"},
		"other":  {syscall.EINVAL, "set ports.http or addresses.http to a value that is valid on this machine"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			err := CannotListen("the HTTP API", "127.0.0.1:8500", tt.errno, PortCauses("http", "-http-port", "another agent"))
			if want := "the HTTP API cannot listen on 127.0.0.1:8500: " + tt.errno.Error() + "; " + tt.want; err.Error() != want || !errors.Is(err, tt.errno) {
				t.Errorf("%q\nwant\n%q", err, want)
			}
		})
	}
}

func TestRetryAllows(t *testing.T) {
	r := AfterRestart()
	if r.allows(false, syscall.EADDRINUSE) {
		t.Error("a port that was never ours is waited for")
	}
	if r.allows(true, syscall.EADDRNOTAVAIL) {
		t.Error("what is wrong for another reason is tried again")
	}
	tries := 0
	for r.allows(true, syscall.EADDRINUSE) {
		tries++
	}
	if tries != r.Max {
		t.Errorf("%d tries, want %d", tries, r.Max)
	}
}

// TestSchedule has an actor try again, once for the newest schedule and not after a stop.
func TestSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys := actortest.System(t)
		r, begun := Retry{Every: time.Minute}, time.Now()
		tried := make(chan time.Duration, 3)
		pid := sys.Root.Spawn(mailbox.Props(func() actor.Actor {
			return actor.ReceiveFunc(func(ctx actor.Context) {
				switch ctx.Message().(type) {
				case *actor.Started:
					r.Schedule(ctx, new(string))
					r.Schedule(ctx, new(string))
				case *string:
					tried <- time.Since(begun)
					r.Schedule(ctx, new(string))
					r.Stop()
				}
			})
		}))
		time.Sleep(time.Hour)
		if err := sys.Root.StopFuture(pid).Wait(); err != nil {
			t.Fatal(err)
		}
		close(tried)
		if first, more := <-tried, len(tried); first != time.Minute || more != 0 {
			t.Errorf("tried first after %v, and %d times more, want once after a minute", first, more)
		}
	})
}

// TestInFlight drains while requests begin and end, and wants each drain to report when it
// may.
func TestInFlight(t *testing.T) {
	const drain, began, ended, closed = 'd', 'b', 'e', 'c'
	tests := map[string]struct {
		ops  string
		want string // the notes of the drains that end after each of them, separated by commas
	}{
		"nothing_to_do":      {"d", "no command was in flight"},
		"all_ended_before":   {"bebed", ",,,,no command was in flight"},
		"waits_for_one":      {"bde", ",,answered 1 command"},
		"waits_for_the_last": {"bbdee", ",,,,answered 2 commands"},
		"others_meanwhile":   {"bdbee", ",,,,answered 1 command"},
		"reports_once":       {"bdebe", ",,answered 1 command,,"},
		"asked_twice":        {"bdde", ",,,answered 1 command answered 1 command"},
		"asked_again_later":  {"dd", "no command was in flight,no command was in flight"},
		"closed":             {"bcdbe", ",,,,answered 1 command"}, // the second one is not let in
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			type waiting struct {
				n    int
				idle <-chan struct{}
			}
			var f InFlight
			var drains []waiting
			var got []string
			for _, op := range tt.ops {
				switch op {
				case drain:
					n, idle := f.Idle()
					drains = append(drains, waiting{n, idle})
				case began:
					f.Enter()
				case ended:
					f.Leave()
				case closed:
					f.Close()
				}
				var notes []string
				var still []waiting
				for _, d := range drains {
					select {
					case <-d.idle:
						notes = append(notes, Answered(d.n, "command"))
					default:
						still = append(still, d)
					}
				}
				drains, got = still, append(got, strings.Join(notes, " "))
			}
			if got := strings.Join(got, ","); got != tt.want {
				t.Errorf("%s reports %q, want %q", tt.ops, got, tt.want)
			}
			if f.Count() != 0 {
				t.Errorf("%d are still in flight", f.Count())
			}
		})
	}
}

func TestInFlightRefusesAfterClose(t *testing.T) {
	var f InFlight
	if !f.Enter() {
		t.Error("a request is refused before")
	}
	f.Close()
	if f.Enter() || f.Count() != 1 {
		t.Errorf("a request is let in after: %d in flight, want 1", f.Count())
	}
}

func TestSlots(t *testing.T) {
	s := make(Slots, 1)
	if !s.Take() || s.Take() {
		t.Error("want one slot")
	}
	if s.Release(); !s.Take() {
		t.Error("a slot that was given back is not free")
	}
}

// TestReport answers a drain after its message was handled, and none that nobody waits for.
func TestReport(t *testing.T) {
	sys := actortest.System(t)
	reports := make(chan Report, 1)
	pid := sys.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if msg, ok := ctx.Message().(*messages.Drain); ok {
			reports <- ReportOn(ctx, msg)
		}
	}))
	leave, failed := actortest.NewProbe(t, sys, "leave"), errors.New("too late")
	sys.Root.RequestWithCustomSender(pid, &messages.Drain{Step: 7}, leave.PID())
	(<-reports).Done("note", failed)
	if done := actortest.Next[*messages.StepDone](t, leave); done.Step != 7 || done.Note != "note" || !errors.Is(done.Err, failed) {
		t.Errorf("%+v", done)
	}
	sys.Root.Send(pid, &messages.Drain{Step: 8})
	(<-reports).Done("note", nil)
}

// brokenSocket accepts what results has: a connection, or an error for nil.
type brokenSocket struct {
	net.Listener
	results []net.Conn
}

func (s *brokenSocket) Accept() (net.Conn, error) {
	if len(s.results) == 0 {
		return nil, net.ErrClosed
	}
	next := s.results[0]
	s.results = s.results[1:]
	if next == nil {
		return nil, syscall.EMFILE
	}
	return next, nil
}

// TestAccept has the system refuse connections for a while, and then closes the socket.
func TestAccept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, other := net.Pipe()
		defer other.Close()
		defer conn.Close()
		core, logged := observer.New(zap.ErrorLevel)
		begun, admitted := time.Now(), []time.Duration(nil)
		Accept(t.Context(), &brokenSocket{results: []net.Conn{conn, nil, nil, conn, nil, conn}}, zap.New(core), func(net.Conn) {
			admitted = append(admitted, time.Since(begun))
		})
		if want := []time.Duration{0, 15 * time.Millisecond, 20 * time.Millisecond}; !slices.Equal(admitted, want) {
			t.Errorf("connections after %v, want %v", admitted, want)
		}
		if logged.Len() != 2 {
			t.Errorf("%d log lines, want one for each time that no connection could be accepted", logged.Len())
		}

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		Accept(ctx, &brokenSocket{results: make([]net.Conn, 1000)}, zap.NewNop(), nil)
		if took := time.Since(begun); took > time.Second {
			t.Errorf("went on for %v after the end of the server", took)
		}
	})
}

package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/supervisor"
)

const (
	// stopDeadline limits the whole time to leave and stop. Each step also has a limit of
	// its own; this one is for anything that has none.
	stopDeadline = 90 * time.Second
	// beginTimeout limits the wait for the leave actor to begin. If it hangs, the agent stops without the leave plan.
	beginTimeout = 10 * time.Second
	// blockedStartTimeout is how long a signal waits for the first steps of the start, which cannot be cancelled.
	blockedStartTimeout = 5 * time.Second
	// duplicateWindow is the time after the first signal in which a second one is ignored.
	// Programs that forward signals, such as timeout(1), may send the same one twice.
	duplicateWindow = 250 * time.Millisecond
	// statusTimeout limits the time to find out which actors still run, before the process
	// ends immediately.
	statusTimeout = 200 * time.Millisecond
)

// errStopped is the error of a start that a signal has cancelled.
var errStopped = errors.New("interrupted")

// signals has the channels for the signals that the process receives. They are caught until
// the process ends, so that a signal during the exit does not change the exit status.
type signals struct {
	stop   chan os.Signal // INT and TERM
	reload chan os.Signal // HUP

	abandon    chan os.Signal // also INT and TERM, for abandonBlockedStart
	supervised atomic.Bool    // the start has reached the supervisor, which has its own timeouts
}

func catchSignals() *signals {
	s := &signals{stop: make(chan os.Signal, 2), reload: make(chan os.Signal, 1), abandon: make(chan os.Signal, 1)}
	signal.Notify(s.abandon, os.Interrupt, syscall.SIGTERM)
	signal.Notify(s.stop, os.Interrupt, syscall.SIGTERM)
	signal.Notify(s.reload, syscall.SIGHUP)
	// The agent continues if the reader of its output ends. It does not ignore the signal:
	// the programs that it runs for checks would inherit that, and "yes | head" would fail.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	return s
}

// abandonBlockedStart returns the result of run. After INT or TERM, it returns early if run is still blocked in opening its files.
func (s *signals) abandonBlockedStart(run func() error) error {
	result := make(chan error, 1)
	go func() { result <- run() }()
	var timeout <-chan time.Time
	for abandon := s.abandon; ; {
		select {
		case err := <-result:
			return err
		case <-abandon:
			abandon, timeout = nil, time.After(blockedStartTimeout)
		case <-timeout:
			if !s.supervised.Load() {
				return fmt.Errorf("%w while blocked on the configuration, the data directory or the audit log; check their disks", errStopped)
			}
		}
	}
}

// untilStop returns a context that ends with INT or TERM.
func (s *signals) untilStop(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	go func() {
		select {
		case <-s.stop:
			cancel(errStopped)
		case <-ctx.Done():
		}
	}()
	return ctx, func() { cancel(nil) }
}

// signalOptions says how to react to signals.
type signalOptions struct {
	leaveOnInterrupt bool
	leaveOnTerminate bool
	manager          serviceManager
	log              *zap.Logger
}

// leaves reports whether the agent leaves the cluster before it stops on a signal.
func (o signalOptions) leaves(sig os.Signal) bool {
	if sig == os.Interrupt {
		return o.leaveOnInterrupt
	}
	return o.leaveOnTerminate
}

// begin returns the agent's method that a signal calls.
func (o signalOptions) begin(agent *supervisor.Agent, sig os.Signal) func(context.Context, string) (messages.LeaveBegun, error) {
	switch {
	case !o.leaves(sig):
		return agent.Drain
	case sig == os.Interrupt:
		return agent.Interrupt
	}
	return agent.Leave
}

// handleSignals reloads, leaves or stops a running agent as signals arrive, and returns when
// the agent has ended. The error is nil after a normal stop. Otherwise the agent has failed,
// did not stop in time, or was ended by a second signal.
func handleSignals(agent *supervisor.Agent, s *signals, o signalOptions) error {
	for {
		select {
		case <-agent.Done():
			return agent.Err()
		case <-s.reload:
			go reload(agent, o)
		case sig := <-s.stop:
			o.log.Info("caught signal: "+sig.String(), zap.Bool("leave", o.leaves(sig)), logfield.Reason(sig.String()))
			o.manager.stopping()
			go leave(agent, o.begin(agent, sig), sig, o.log)
			return awaitEnd(agent, s)
		}
	}
}

// leave starts the leave plan, or the part of it for a stop, and waits for its end. The leave actor logs each step.
func leave(agent *supervisor.Agent, begin func(context.Context, string) (messages.LeaveBegun, error), sig os.Signal, log *zap.Logger) {
	ctx, cancel := context.WithTimeout(context.Background(), beginTimeout)
	defer cancel()
	begun, err := begin(ctx, sig.String())
	if err != nil {
		log.Error("cannot leave or drain; stopping immediately", zap.Error(err))
		agent.Stop()
		return
	}
	for range begun.Progress { // wait for the end of the plan
	}
	begun.Delivered()
}

// awaitEnd waits until a stopping agent has ended. It returns early, with an error, after a
// second signal or the deadline.
func awaitEnd(agent *supervisor.Agent, s *signals) error {
	first := time.Now()
	deadline := time.NewTimer(stopDeadline)
	defer deadline.Stop()
	for {
		select {
		case <-agent.Done():
			return agent.Err()
		case <-s.reload: // ignored: the agent is stopping
		case sig := <-s.stop:
			if time.Since(first) > duplicateWindow {
				return notStopped(agent, fmt.Sprintf("caught a second signal (%s)", sig))
			}
		case <-deadline.C:
			return notStopped(agent, fmt.Sprintf("did not stop within %v", stopDeadline))
		}
	}
}

// notStopped returns the error for a process that ends before its agent has stopped. It lists
// the actors that still run.
func notStopped(agent *supervisor.Agent, reason string) error {
	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	running := agent.Running(ctx)
	if len(running) == 0 {
		return fmt.Errorf("%s; all actors had already stopped", reason)
	}
	return fmt.Errorf("%s; not stopped: %s", reason, strings.Join(running, ", "))
}

func reload(agent *supervisor.Agent, o signalOptions) {
	o.manager.reloading()
	defer o.manager.ready() // also with the old configuration
	ctx, cancel := context.WithTimeout(context.Background(), stopDeadline)
	defer cancel()
	_, _ = agent.Reload(ctx) // the supervisor logs the result
}

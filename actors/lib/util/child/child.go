// Package child runs a user's command for `consul lock`, `consul watch`, the agent's watch handlers and `consul exec`. Neither the
// command nor its descendants outlive this process, or a deadline that this process must keep extending.
//
//	this process ──deadlines──▶ guard ──▶ command ──▶ descendants
//	             ◀──reports────
//
// A process that is killed or suspended cannot stop its children, so on Unix a guard does that. The guard is this same binary, which
// the package's init function takes over. It has its own session, so signals for this process's group miss it. The command stays in
// that group, and can therefore use the terminal. On Linux the guard is a subreaper, and also finds descendants that have detached.
// Windows needs no guard, because a job object ends with the process that owns it.
package child

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"time"
)

// outputDelay is how long Wait waits for the rest of the output. A daemon that the command has started may keep it open.
const outputDelay = time.Second

// Command describes a command to run.
type Command struct {
	Args   []string  // the program and its arguments; required
	Env    []string  // added to this process's environment
	Input  io.Reader // nil: none
	Output io.Writer // receives both streams until Wait returns; nil: this process's standard output and standard error

	Grace    time.Duration // between SIGTERM and SIGKILL
	Deadline Instant       // for SIGTERM, unless it is extended; zero: none

	// Daemons lets descendants keep running after the command has exited, until this process exits. Otherwise they are stopped
	// before Wait returns.
	Daemons bool

	// Forward lists the signals that reach this process if the command sends them to its parent.
	Forward []os.Signal
}

// Exit describes how a command has exited.
type Exit struct {
	Code    int    // as a shell reports it: 128 plus the number of a fatal signal
	Signal  string // the fatal signal, if any
	Stopped bool   // the command was still running at its deadline, or when it was told to stop

	Leftovers bool // it exited by itself, but some descendants had to be stopped
}

// Err returns nil if the exit code is 0.
func (e Exit) Err() error {
	switch {
	case e.Code == 0:
		return nil
	case e.Signal != "":
		return fmt.Errorf("signal: %s", e.Signal)
	default:
		return fmt.Errorf("exit status %d", e.Code)
	}
}

// Process is a started command with its descendants. It is safe for concurrent use.
type Process struct {
	setDeadline func(Instant)
	exit        Exit
	exited      chan struct{} // closed when exit is set
}

// The processes that StopAll must stop.
var (
	exiting, beginExit = context.WithCancel(context.Background())
	running            sync.WaitGroup
)

// StopAll stops all commands and their descendants, and waits for them up to the timeout. Call it before this process exits. Otherwise
// they get only a moment to handle SIGTERM.
func StopAll(timeout time.Duration) {
	beginExit()
	gone := make(chan struct{})
	go func() { running.Wait(); close(gone) }()
	select {
	case <-gone:
	case <-time.After(timeout):
	}
}

// Run runs a command until it exits. It stops the command when ctx is canceled.
func Run(ctx context.Context, c Command) (Exit, error) {
	p, err := Start(c)
	if err != nil {
		return Exit{}, err
	}
	defer context.AfterFunc(ctx, p.Stop)()
	return p.Wait(), nil
}

// Start starts a command.
func Start(c Command) (*Process, error) {
	if err := exiting.Err(); err != nil {
		return nil, fmt.Errorf("this process is exiting: %w", err)
	}
	s, err := openStreams(c.Input, c.Output)
	if err != nil {
		return nil, err
	}
	t, err := launch(c, s.files)
	s.started()
	if err != nil {
		s.finish()
		return nil, err
	}
	p := &Process{setDeadline: t.setDeadline, exited: make(chan struct{})}
	running.Go(func() {
		defer context.AfterFunc(exiting, p.Stop)()
		t.wait(func(exit Exit) {
			s.finish()
			p.exit = exit
			close(p.exited)
		})
	})
	return p, nil
}

// Extend moves the deadline. It has no effect once the command is being stopped.
func (p *Process) Extend(deadline Instant) { p.setDeadline(deadline) }

// Stop sends SIGTERM to the command and its descendants, and SIGKILL after the grace period. It does not wait.
func (p *Process) Stop() { p.setDeadline(Now()) }

// Kill is like Stop without a grace period.
func (p *Process) Kill() { p.setDeadline(longAgo) }

// Wait waits until the command has exited. It also waits for the descendants, unless they may keep running as daemons.
func (p *Process) Wait() Exit {
	<-p.exited
	return p.exit
}

package automation

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/lib/platform"
)

// exitChild is the exit status of lock if the child has failed and -child-exit-code is set.
const exitChild = 2

// The exit statuses of a POSIX shell that could not start a command.
const shellCannotExecute, shellCannotFind = 126, 127

// lockCommand runs a program while it holds a lock.
type lockCommand struct {
	cli.HTTPCommand
	console                                  *cli.Console
	childExitCode, passStdin, shell, verbose bool
	holders, monitorRetry                    int
	session                                  string
	timeout                                  time.Duration

	started bool // the child has been started
}

func newLockCommand(ui cli.UI) cli.Command {
	console := cli.NewConsole(ui)
	c := &lockCommand{console: console, HTTPCommand: cli.NewHTTPCommand(console, cli.Usage{
		Name:     "lock",
		Operands: "PREFIX COMMAND...",
		Summary:  "Run a command while holding a lock",
		About: `
Acquires a lock under PREFIX in the KV store, runs COMMAND, and releases the
lock. If the lock is lost, COMMAND receives SIGTERM, followed by SIGKILL after
5 seconds. With -n, the lock is a semaphore; all holders must use the same -n.

COMMAND runs in a shell unless -shell=false is set, with CONSUL_LOCK_HELD=true
in its environment. On SIGINT, SIGQUIT, SIGHUP or SIGTERM, COMMAND is stopped
before the lock is released.`,
		Example: `
$ consul lock jobs/nightly ./nightly.sh

$ consul lock -n=3 -timeout=10s -child-exit-code jobs/convert convert in.png`,
	})}
	c.FlagsFirst = true // COMMAND has flags of its own
	c.ServerFlags()
	c.Flags.BoolVar(&c.childExitCode, "child-exit-code", false, "exit with status 2 if COMMAND fails")
	c.Flags.IntVar(&c.holders, "n", 1, "allow up to `N` concurrent holders")
	c.Flags.IntVar(&c.monitorRetry, "monitor-retry", 3, "retry server errors `N` times, one second apart, before treating the lock as lost")
	c.Flags.StringVar(&c.session, "name", "", "`NAME` of the lock's session (default derived from COMMAND)")
	c.Flags.BoolVar(&c.passStdin, "pass-stdin", false, "pass standard input to COMMAND")
	c.Flags.BoolVar(&c.shell, "shell", true, "run COMMAND in $SHELL")
	c.Flags.DurationVar(&c.timeout, "timeout", 0, "give up if the lock is not acquired within `DURATION`")
	c.Flags.DurationVar(&c.timeout, "try", 0, "same as -timeout=`DURATION`; deprecated")
	c.Flags.BoolVar(&c.verbose, "verbose", false, "print progress messages")
	return c
}

// lock is a lock or a semaphore of the official client.
type lock struct {
	acquire  func(stop <-chan struct{}) (lost <-chan struct{}, err error)
	release  func() error
	destroy  func() error // deletes the key; fails with errInUse while other clients use the lock
	errInUse error
	end      func() // ends the session, and with it whatever the lock still holds
}

// Run implements cli.Command.
func (c *lockCommand) Run(args []string) int {
	defer c.console.Flush()
	agent, operands, ok := c.ParseAndConnect(args, 2, -1)
	switch {
	case !ok:
		return 1
	case c.holders < 1:
		return c.UsageError(fmt.Errorf("-n must be at least 1, got %d", c.holders))
	case c.monitorRetry < 0:
		return c.UsageError(fmt.Errorf("-monitor-retry cannot be negative, got %d", c.monitorRetry))
	case c.timeout < 0:
		return c.UsageError(fmt.Errorf("-timeout cannot be negative, got %s", c.timeout))
	}
	prefix, child := cli.KeyOf(operands), operands[1:]
	if child[0] == "--" {
		child = child[1:]
	}
	if len(child) == 0 || strings.HasPrefix(child[0], "-") {
		return c.UsageError(errors.New("needs a COMMAND after PREFIX; flags must come before PREFIX"))
	}
	if c.session == "" {
		c.session = fmt.Sprintf("Consul lock for '%s' at '%s'", strings.Join(child, " "), prefix)
	}
	if _, err := agent.Agent().NodeName(); err != nil {
		return c.RequestFailed("querying Consul agent", err)
	}
	l, err := c.newLock(agent, prefix)
	if err != nil {
		return c.Failed("Lock setup failed: %s", err)
	}
	defer l.end()
	return c.runLocked(l, child)
}

// newLock prepares a lock below a prefix, or a semaphore if several clients may hold it.
// Both use the same key, so that a lock and a semaphore with one prefix exclude each other.
func (c *lockCommand) newLock(agent *api.Client, prefix string) (*lock, error) {
	behavior := api.SessionBehaviorRelease
	if c.holders > 1 {
		behavior = api.SessionBehaviorDelete // of the entry that says who waits
	}
	session, end, err := cli.NewSession(context.Background(), agent, c.session, behavior)
	if err != nil {
		return nil, fmt.Errorf("failed to create session: %w", c.HTTP.Explain(err))
	}
	l, err := c.lockOf(agent, prefix, session)
	if err != nil {
		end()
		return nil, err
	}
	l.end = end
	return l, nil
}

func (c *lockCommand) lockOf(agent *api.Client, prefix, session string) (*lock, error) {
	if c.holders > 1 {
		c.progress("Setting up semaphore (limit %d) at prefix: %s", c.holders, prefix)
		s, err := agent.SemaphoreOpts(&api.SemaphoreOptions{
			Prefix: prefix, Limit: c.holders, Session: session,
			MonitorRetries: c.monitorRetry, MonitorRetryTime: cli.MonitorRetryTime,
			SemaphoreTryOnce: c.timeout > 0, SemaphoreWaitTime: c.timeout,
		})
		if err != nil {
			return nil, err
		}
		return &lock{acquire: s.Acquire, release: s.Release, destroy: s.Destroy, errInUse: api.ErrSemaphoreInUse}, nil
	}
	key := path.Join(prefix, api.DefaultSemaphoreKey)
	c.progress("Setting up lock at path: %s", key)
	l, err := agent.LockOpts(&api.LockOptions{
		Key: key, Session: session,
		MonitorRetries: c.monitorRetry, MonitorRetryTime: cli.MonitorRetryTime,
		LockTryOnce: c.timeout > 0, LockWaitTime: c.timeout,
	})
	if err != nil {
		return nil, err
	}
	return &lock{acquire: l.Lock, release: l.Unlock, destroy: l.Destroy, errInUse: api.ErrLockInUse}, nil
}

// runLocked acquires the lock, runs the child, and releases the lock.
func (c *lockCommand) runLocked(l *lock, child []string) int {
	ctx, stop := cli.SignalContext()
	defer stop()
	c.progress("Attempting lock acquisition")
	lost, err := cli.AwaitLock(ctx, l.acquire)
	if err != nil {
		return c.Failed("Lock acquisition failed: %s", c.HTTP.Explain(err))
	}
	if lost == nil {
		return c.Failed("Shutdown triggered or timeout during lock acquisition")
	}
	failed := c.runChild(ctx, child, lost)
	if err := l.release(); err != nil {
		return c.Failed("Lock release failed: %s", c.HTTP.Explain(err))
	}
	switch err := l.destroy(); {
	case err == nil:
		c.progress("Cleanup succeeded")
	case errors.Is(err, l.errInUse):
		c.progress("Cleanup aborted, lock in use")
	default:
		return c.Failed("Lock cleanup failed: %s", c.HTTP.Explain(err))
	}
	if failed && c.childExitCode {
		return exitChild
	}
	if !c.started {
		return 1
	}
	return 0
}

// runChild runs the child until it ends. If the lock is lost or ctx ends, it kills the
// child. It reports whether the child has failed or was killed.
func (c *lockCommand) runChild(ctx context.Context, child []string, lost <-chan struct{}) (failed bool) {
	if ctx.Err() != nil {
		c.Failed("Shutdown triggered during lock acquisition")
		return false
	}
	cmd := childCommand(child, c.shell)
	cmd.Env = append(os.Environ(), "CONSUL_LOCK_HELD=true")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if c.passStdin {
		cmd.Stdin = os.Stdin
	}
	c.progress("Starting handler")
	group, err := platform.StartGroup(cmd, c.passStdin) // only a program in the foreground can read the terminal
	if err != nil {
		c.Failed("Error starting handler: %s", err)
		return true
	}
	c.started = true
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	var notice sync.WaitGroup // printing may stall, and must not delay the kill
	select {
	case err := <-ended:
		if err != nil {
			c.Failed("Error running handler: %s", err)
		}
		if status := cmd.ProcessState.ExitCode(); c.shell && (status == shellCannotExecute || status == shellCannotFind) {
			c.started = false
		}
		c.progress("Child terminated, releasing lock")
		return err != nil
	case <-lost:
		notice.Go(func() { c.UI.Warn("Lock lost, killing child") }) // also without -verbose: nothing else says why the child has ended
	case <-ctx.Done():
		notice.Go(func() { c.progress("Shutdown triggered, killing child") })
	}
	err = kill(group, ended)
	notice.Wait()
	if err != nil {
		c.Failed("Error stopping handler: %s", err)
	}
	return true
}

// progress prints a message if -verbose is set.
func (c *lockCommand) progress(format string, args ...any) {
	if c.verbose {
		c.UI.Info(fmt.Sprintf(format, args...))
		c.console.Flush() // the child writes to the same stream
	}
}

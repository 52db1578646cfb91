package automation

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/child"
	"github.com/actor-consul/consul/cmd/consul/cli"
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
}

func newLockCommand(ui cli.UI) cli.Command {
	console := cli.NewConsole(ui)
	c := &lockCommand{console: console, HTTPCommand: cli.NewHTTPCommand(console, cli.Usage{
		Name:     "lock",
		Operands: "PREFIX COMMAND...",
		Summary:  "Run a command while holding a lock",
		About: `
Acquires a lock under PREFIX in the KV store, runs COMMAND, releases the lock,
and exits with COMMAND's status. With -n, the lock is a semaphore; all holders
must use the same -n.

COMMAND runs in a shell unless -shell=false is set, with CONSUL_LOCK_HELD=true
in its environment. It is stopped with all processes that it has started before
another client can acquire the lock: if the lock is lost or cannot be confirmed,
or if this process is interrupted, killed or suspended for too long. They
receive SIGTERM, followed by SIGKILL after at most 5 seconds. Processes that
COMMAND leaves running are also stopped.`,
		Example: `
$ consul lock jobs/nightly ./nightly.sh

$ consul lock -n=3 -timeout=10s -child-exit-code jobs/convert convert in.png`,
	})}
	c.FlagsFirst = true // COMMAND has flags of its own
	c.ServerFlags()
	c.Flags.BoolVar(&c.childExitCode, "child-exit-code", false, "if COMMAND fails, exit with status 2 instead of its own status, or with 0 if set to false")
	c.Flags.IntVar(&c.holders, "n", 1, "allow up to `N` concurrent holders")
	c.Flags.IntVar(&c.monitorRetry, "monitor-retry", int(minTolerance.Seconds()), "stop COMMAND if the lock cannot be confirmed for `N` seconds, which is kept between 13 and 53")
	c.Flags.StringVar(&c.session, "name", "", "`NAME` of the lock's session (default derived from COMMAND)")
	c.Flags.BoolVar(&c.passStdin, "pass-stdin", false, "pass standard input to COMMAND")
	c.Flags.BoolVar(&c.shell, "shell", true, "run COMMAND in $SHELL")
	c.Flags.DurationVar(&c.timeout, "timeout", 0, "give up if the lock is not acquired within `DURATION`")
	c.Flags.DurationVar(&c.timeout, "try", 0, "same as -timeout=`DURATION`; deprecated")
	c.Flags.BoolVar(&c.verbose, "verbose", false, "print progress messages")
	return c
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
	prefix, command := cli.KeyOf(operands), operands[1:]
	if command[0] == "--" {
		command = command[1:]
	}
	if len(command) == 0 || strings.HasPrefix(command[0], "-") {
		return c.UsageError(errors.New("needs a COMMAND after PREFIX; flags must come before PREFIX"))
	}
	if c.session == "" {
		c.session = fmt.Sprintf("Consul lock for '%s' at '%s'", strings.Join(command, " "), prefix)
	}
	if _, err := cli.ReadAgentConfig(agent); err != nil {
		return c.RequestFailed("querying Consul agent", err)
	}
	if c.holders > 1 {
		c.progress("Setting up semaphore (limit %d) at prefix: %s", c.holders, prefix)
	} else {
		c.progress("Setting up lock at path: %s", path.Join(prefix, api.DefaultSemaphoreKey))
	}
	return c.runLocked(newContender(agent, prefix, c.holders, c.session, time.Duration(c.monitorRetry)*time.Second), command)
}

// runLocked acquires the lock, runs the command, and releases the lock.
func (c *lockCommand) runLocked(l *contender, command []string) int {
	ctx, stop := cli.SignalContext()
	defer stop()
	pipes := make(chan os.Signal, 1)
	signal.Notify(pipes, syscall.SIGPIPE) // a closed output must not prevent the release
	defer signal.Stop(pipes)
	var err error
	if l.session, err = l.newSession(ctx); err != nil {
		return c.Failed("Lock setup failed: failed to create session: %s", c.HTTP.Explain(err))
	}
	status := 1
	if deadline, ok := c.acquire(ctx, l); ok {
		status = c.runChild(ctx, l, command, deadline)
	}
	if err := l.release(); err != nil {
		c.Failed("Lock release failed, so the session remains until it expires: %s", c.HTTP.Explain(err))
	} else {
		c.progress("Cleanup succeeded")
	}
	return status
}

// acquire waits for the lock, and returns the command's first deadline. It prints the reason for a wait or a failure.
func (c *lockCommand) acquire(ctx context.Context, l *contender) (child.Instant, bool) {
	c.progress("Attempting lock acquisition")
	nameHolders := sync.OnceFunc(func() {
		for _, line := range l.describeHolders() {
			c.UI.Warn(line)
		}
	})
	requests, giveUp, blocked := ctx, ctx, nameHolders
	if c.timeout > 0 {
		var cancel context.CancelFunc
		requests, cancel = context.WithTimeout(ctx, c.timeout+minTolerance)
		defer cancel()
		giveUp, cancel = context.WithTimeout(ctx, c.timeout)
		defer cancel()
		blocked = func() {}
	}
	deadline, err := l.acquire(requests, giveUp, blocked)
	switch {
	case errors.Is(err, errNotAcquired), ctx.Err() != nil:
		c.Failed("Shutdown triggered or timeout during lock acquisition")
		nameHolders()
	case errors.Is(err, api.ErrLockConflict), errors.Is(err, api.ErrSemaphoreConflict):
		c.Failed("Lock acquisition failed: %s. Use the same -n as the other contenders, or another prefix.", err)
	case err != nil:
		c.Failed("Lock acquisition failed: %s", c.HTTP.Explain(err))
	default:
		return deadline, true
	}
	return 0, false
}

// runChild runs the command until it and its descendants have exited, and returns the exit status. It stops them when ctx is canceled.
func (c *lockCommand) runChild(ctx context.Context, l *contender, command []string, deadline child.Instant) int {
	cmd := childCommand(command, c.shell, "CONSUL_LOCK_HELD=true")
	cmd.Deadline = deadline
	if c.passStdin {
		cmd.Input = os.Stdin
	}
	c.progress("Starting handler")
	process, err := child.Start(cmd)
	if err != nil {
		c.Failed("Error starting handler: %s", err)
		return cmp.Or(c.failureStatus(1), 1)
	}
	defer context.AfterFunc(ctx, process.Stop)()
	keeping, stopKeeping := context.WithCancel(context.WithoutCancel(ctx))
	unconfirmed := make(chan error, 1)
	go func() { unconfirmed <- l.keep(keeping, process) }()
	exit := process.Wait()
	stopKeeping()
	return c.report(exit, <-unconfirmed, ctx.Err() != nil, l.tolerance)
}

// report prints how the command has exited, and returns the exit status.
func (c *lockCommand) report(exit child.Exit, unconfirmed error, interrupted bool, tolerance time.Duration) int {
	switch {
	case exit.Stopped && !interrupted:
		reason := fmt.Sprintf("it was not confirmed for %s", tolerance)
		if errors.Is(unconfirmed, errTaken) || errors.Is(unconfirmed, errDestroyed) {
			reason = unconfirmed.Error()
		} else if unconfirmed != nil {
			reason += ": " + c.HTTP.Explain(unconfirmed).Error()
		}
		c.Failed("Lock lost, so the child was stopped: %s", reason)
		return cmp.Or(c.failureStatus(exit.Code), 1)
	case exit.Stopped:
		c.progress("Shutdown triggered, killing child")
		return c.failureStatus(exit.Code)
	case exit.Leftovers:
		c.UI.Warn("Stopped the processes that the child left running; start daemons through a service manager")
	}
	status := 0
	if err := exit.Err(); err != nil {
		c.Failed("Error running handler: %s", err)
		status = c.failureStatus(exit.Code)
	}
	if c.shell && (exit.Code == shellCannotExecute || exit.Code == shellCannotFind) {
		status = cmp.Or(status, 1)
	}
	c.progress("Child terminated, releasing lock")
	return status
}

// failureStatus returns the exit status for a command that has failed or was stopped, as -child-exit-code selects it.
func (c *lockCommand) failureStatus(code int) int {
	if c.childExitCode {
		return exitChild
	}
	c.Flags.Visit(func(f *flag.Flag) {
		if f.Name == "child-exit-code" {
			code = 0
		}
	})
	return code
}

// progress prints a message if -verbose is set.
func (c *lockCommand) progress(format string, args ...any) {
	if c.verbose {
		c.UI.Info(fmt.Sprintf(format, args...))
		c.console.Flush() // the child writes to the same stream
	}
}

package health

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages/wire"
)

// script returns the probe that runs a program. As in Nagios, the check passes with
// exit code 0, warns with 1, and is critical with any other.
func script(cfg *Config, run *wire.CheckType) probe {
	return func(ctx context.Context) result {
		out := &outputTail{limit: outputLimit(cfg, run)}
		err := runGroup(ctx, run.ScriptArgs, out)
		switch {
		case ctx.Err() != nil:
			return failing("%s", timeoutOutput(definition.ProbeTimeout(run), out.String()))
		case err == nil:
			return result{wire.HealthPassing, out.String()}
		case out.total == 0:
			return result{exitStatus(err), err.Error()} // there is no output to show
		default:
			return result{exitStatus(err), out.String()}
		}
	}
}

func exitStatus(err error) string {
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.ExitCode() == 1 {
		return wire.HealthWarning
	}
	return wire.HealthCritical
}

// killGrace is how long to wait after a kill: for the rest of the output, and for the
// end of processes that have left the group.
const killGrace = time.Second

// runGroup runs a program in its own process group and waits for its end. Then, or when
// ctx ends, it kills the whole group, and on Linux the processes that have left it. It
// writes the output to out, and writes nothing after it has returned.
func runGroup(ctx context.Context, command []string, out io.Writer) error {
	from, to, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("make a pipe: %w", err)
	}
	defer from.Close()
	cmd := exec.Command(command[0], command[1:]...)
	// A pipe instead of a writer: with a writer, os/exec waits until every process that
	// has inherited the output closes it.
	cmd.Stdout, cmd.Stderr = to, to
	group, err := startGroup(cmd)
	to.Close()
	if err != nil {
		return err
	}
	copied := make(chan struct{})
	go func() {
		defer close(copied)
		_, _ = io.Copy(out, from) // until all writers have closed the pipe, or until the deadline
	}()
	err = group.wait(ctx)
	_ = from.SetReadDeadline(time.Now().Add(killGrace))
	<-copied
	return err
}

package job

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"syscall"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/child"
	"github.com/actor-consul/consul/messages/wire"
)

// killDelay is the time between SIGTERM and SIGKILL when the agent exits.
const killDelay = 2 * time.Second

// job is a program that runs for a `consul exec`. Its methods belong to its goroutine.
type job struct {
	order
	cfg *Config
	log *zap.Logger
	num int // of the next chunk of output
}

// run runs the program, and tells its output and its exit code to the client that has asked for it.
func (j *job) run(ctx context.Context) {
	s, err := j.fetch(ctx)
	if err == nil {
		err = j.write(ctx, nil, ackKey)
	}
	if err != nil {
		if ctx.Err() == nil {
			j.log.Warn("cannot run a consul exec job", zap.Error(err))
		}
		return
	}
	j.log.Info("running a consul exec command", zap.String("session", j.Session), zap.String("program", describe(&s)))
	code, err := j.execute(ctx, &s)
	if err == nil {
		err = j.write(ctx, []byte(strconv.Itoa(code)), exitKey)
	}
	if err != nil && ctx.Err() == nil {
		j.log.Warn("the consul exec client disconnected; the command ran anyway", zap.Error(err))
	}
}

// fetch reads the program. A server that does not have the job yet is no reason to leave it out.
func (j *job) fetch(ctx context.Context) (spec, error) {
	key := j.key(specKey)
	value, err := j.cfg.Read(ctx, key, true)
	if err == nil && value == nil {
		value, err = j.cfg.Read(ctx, key, false)
	}
	switch {
	case err != nil:
		return spec{}, fmt.Errorf("read key %s (the agent token needs key:read): %w", key, err)
	case value == nil:
		return spec{}, fmt.Errorf("key %s does not exist: the client has already exited", key)
	}
	s, err := decodeSpec(value)
	if err != nil {
		return s, fmt.Errorf("the job in the key %s is invalid: %w", key, err)
	}
	return s, nil
}

// write writes a key of this node.
func (j *job) write(ctx context.Context, value []byte, name ...string) error {
	key := j.key(append([]string{j.cfg.NodeName}, name...)...)
	if err := j.cfg.Write(ctx, j.Session, key, value); err != nil {
		return fmt.Errorf("write key %s (the agent token needs key:write): %w", key, err)
	}
	return nil
}

// describe returns the program for the log.
func describe(s *spec) string {
	switch {
	case len(s.Script) > 0:
		return fmt.Sprintf("a script of %d bytes", len(s.Script))
	case len(s.Args) > 0:
		return fmt.Sprintf("%q", s.Args)
	default:
		return s.Command
	}
}

// execute runs the program until it ends, and sends its output. It returns an error if the client is gone.
func (j *job) execute(ctx context.Context, s *spec) (code int, err error) {
	args, remove, err := command(s)
	if err != nil {
		return notStarted, j.send(ctx, []byte(err.Error()))
	}
	defer remove()
	lines, lost := make(chan []byte), make(chan struct{})
	process, err := child.Start(child.Command{
		Args: args, Output: &sender{lines, lost}, Grace: killDelay, Daemons: true, Forward: []os.Signal{syscall.SIGHUP},
	})
	if err != nil {
		return notStarted, j.send(ctx, fmt.Appendf(nil, "start %s: %s", args[0], err))
	}
	go func() {
		defer close(lines)
		process.Wait()
	}()
	if err = j.upload(ctx, lines, s.Wait); err != nil {
		close(lost) // the program goes on
	}
	exit := process.Wait()
	if exit.Signal != "" {
		return -1, err // as Consul reports it
	}
	return exit.Code, err
}

// command returns the program with its arguments, and a function that removes its script.
func command(s *spec) (args []string, remove func(), err error) {
	shell := os.Getenv("SHELL")
	switch {
	case len(s.Script) > 0:
		path, err := writeScript(s.Script)
		return wire.ShellCommand(shell, path), func() { os.Remove(path) }, err
	case len(s.Args) > 0:
		return s.Args, func() {}, nil
	default:
		return wire.ShellCommand(shell, s.Command), func() {}, nil
	}
}

// writeScript writes a script to a temporary file, which only the user of the agent can read and run.
func writeScript(script []byte) (path string, err error) {
	f, err := os.CreateTemp("", "rexec")
	if err != nil {
		return "", err
	}
	_, err = f.Write(script)
	if err = errors.Join(err, f.Chmod(0o700), f.Close()); err != nil {
		return "", errors.Join(err, os.Remove(f.Name()))
	}
	return f.Name(), nil
}

// sender passes on what a program prints. Once the client is gone, it drops that.
type sender struct {
	to   chan<- []byte
	lost <-chan struct{}
}

// Write implements io.Writer.
func (s *sender) Write(text []byte) (int, error) {
	select {
	case s.to <- slices.Clone(text):
	case <-s.lost:
	}
	return len(text), nil
}

// upload sends output until there is no more, and a sign of life whenever there is none for a while.
func (j *job) upload(ctx context.Context, lines <-chan []byte, wait time.Duration) error {
	var out output
	for {
		timer := time.NewTimer(out.delay(time.Now(), wait))
		select {
		case text, more := <-lines:
			timer.Stop()
			if !more {
				return j.sendRest(ctx, &out)
			}
			for _, chunk := range out.add(text, time.Now()) {
				if err := j.send(ctx, chunk); err != nil {
					return err
				}
			}
		case <-timer.C:
			if err := j.send(ctx, out.take()); err != nil {
				return err
			}
		case <-ctx.Done():
			timer.Stop()
			return ctx.Err()
		}
	}
}

func (j *job) sendRest(ctx context.Context, out *output) error {
	if rest := out.take(); len(rest) > 0 {
		return j.send(ctx, rest)
	}
	return nil
}

// send writes the next chunk of output. An empty one is a sign of life.
func (j *job) send(ctx context.Context, chunk []byte) error {
	err := j.write(ctx, chunk, outputKey, fmt.Sprintf("%05x", j.num))
	j.num++
	return err
}

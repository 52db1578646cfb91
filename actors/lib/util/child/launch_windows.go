package child

import (
	"os"
	"os/exec"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/platform"
)

var epoch = time.Now()

// Now returns the current instant.
func Now() Instant { return Instant(time.Since(epoch)) }

// tree is a command with its descendants, in a job object.
type tree struct {
	group     *platform.Group
	limits    limits
	deadlines chan Instant
	exited    chan Exit
	gone      chan struct{} // closed when no process is left
}

func launch(c Command, files [3]*os.File) (*tree, error) {
	t := &tree{limits: limitsOf(c), deadlines: make(chan Instant), exited: make(chan Exit, 1), gone: make(chan struct{})}
	if Now() >= t.limits.Deadline {
		return nil, errExpired
	}
	cmd := exec.Command(c.Args[0], c.Args[1:]...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = append(os.Environ(), c.Env...), files[0], files[1], files[2]
	var err error
	// Only a command in the foreground can read the console, and only one in the background can be sent Ctrl-Break.
	if t.group, err = platform.StartGroup(cmd, c.Input == os.Stdin); err != nil {
		return nil, err
	}
	go func() {
		defer close(t.gone)
		_ = cmd.Wait() // the exit code says more
		t.exited <- Exit{Code: cmd.ProcessState.ExitCode()}
		for t.group.Running() {
			<-time.After(clockInterval)
		}
	}()
	return t, nil
}

func (t *tree) setDeadline(deadline Instant) {
	select {
	case t.deadlines <- deadline:
	case <-t.gone:
	}
}

// wait calls exited once, and returns when no process is left.
func (t *tree) wait(exited func(Exit)) { supervise(t, t.limits, t.deadlines, exited) }

func (t *tree) terminate() { _ = t.group.Terminate() } // kill follows

func (t *tree) kill() { _ = t.group.Kill() } // it is repeated

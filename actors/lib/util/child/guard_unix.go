//go:build unix

package child

import (
	"encoding/gob"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// guardName is a guard's whole command line. It does not contain "consul", so that `pkill -9 consul` leaves the guards to clean up.
const guardName = "child-guard"

// signalGrace lets a guard forward a signal that the command has sent just before its end. Go cannot wait for pending signals: another
// thread may be in the middle of receiving one.
const signalGrace = 250 * time.Millisecond

// init turns the process into a guard. Unlike a call from main, that also works in tests and in programs that embed the agent, and it
// skips the initialization of most other packages.
func init() {
	if len(os.Args) == 1 && os.Args[0] == guardName {
		guard(os.Stdin)
		syscall.Exit(0) // os.Exit would wait a second under the race detector
	}
}

// guard runs one command for the parent at the other end of conn. A failed report means that the parent has died, which the next read
// also shows.
func guard(conn *os.File) {
	orders, reports := gob.NewDecoder(conn), gob.NewEncoder(conn)
	var o order
	var t *tree
	files, err := receiveFiles(conn)
	if err == nil {
		err = orders.Decode(&o)
	}
	if err == nil {
		forwardSignals(o.Forward)
		t, err = startTree(&o, files)
	}
	if err != nil {
		_ = reports.Encode(report{Error: err.Error()})
		return
	}
	_ = reports.Encode(report{})
	deadlines := make(chan Instant)
	go func() {
		defer close(deadlines)
		for deadline := longAgo; orders.Decode(&deadline) == nil; {
			deadlines <- deadline
		}
	}()
	supervise(t, o.Limits, deadlines, func(exit Exit) { _ = reports.Encode(report{Exited: true, Exit: exit}) })
	_ = reports.Encode(report{Gone: true})
	if o.Limits.Daemons { // nobody waits for the guard of such a command, except at the parent's exit
		<-time.After(signalGrace)
	}
}

func receiveFiles(conn *os.File) (files [3]*os.File, err error) {
	control := make([]byte, unix.CmsgSpace(4*len(files)))
	_, n, _, _, err := unix.Recvmsg(int(conn.Fd()), make([]byte, 1), control, 0)
	if err != nil {
		return files, fmt.Errorf("receive the standard streams: %w", err)
	}
	var fds []int
	if messages, _ := unix.ParseSocketControlMessage(control[:n]); len(messages) == 1 {
		fds, _ = unix.ParseUnixRights(&messages[0]) // the length is checked below
	}
	if len(fds) != len(files) {
		return files, errors.New("the guard process did not receive the standard streams; check the open file limit")
	}
	for i, fd := range fds {
		unix.CloseOnExec(fd)
		files[i] = os.NewFile(uintptr(fd), "stream")
	}
	return files, nil
}

// forwardSignals keeps signals from ending the guard, and sends the listed ones to its parent. An ignored signal stays ignored, so that
// the command inherits that, as under nohup.
func forwardSignals(forward []syscall.Signal) {
	parent, received := os.Getppid(), make(chan os.Signal, 1)
	for _, sig := range []os.Signal{unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM} {
		if !signal.Ignored(sig) {
			signal.Notify(received, sig)
		}
	}
	go func() {
		for sig := range received {
			if sig, ok := sig.(syscall.Signal); ok && slices.Contains(forward, sig) && os.Getppid() == parent {
				_ = unix.Kill(parent, sig) // it may have just exited
			}
		}
	}()
}

// tree is a guard's command with its descendants.
type tree struct {
	*family
	exited chan Exit
	gone   chan struct{} // closed when no process is left
}

func startTree(o *order, files [3]*os.File) (*tree, error) {
	cmd := &exec.Cmd{Path: o.Path, Args: o.Args, Env: append(os.Environ(), o.Env...), Stdin: files[0], Stdout: files[1], Stderr: files[2]}
	if Now() >= o.Limits.Deadline {
		return nil, errExpired
	}
	f, err := startFamily(cmd)
	if err != nil {
		return nil, err
	}
	// The command has inherited the parent's process group, so the guard can now leave it. Another group in the same session would
	// change whether the kernel regards that group as orphaned, and cause a SIGHUP.
	_, _ = unix.Setsid() // it fails only for a group leader
	for _, file := range files {
		file.Close()
	}
	t := &tree{family: f, exited: make(chan Exit, 1), gone: make(chan struct{})}
	go t.reap(cmd.Process.Pid)
	return t, nil
}

// reap reaps the command and the orphans that the guard inherits.
func (t *tree) reap(command int) {
	defer close(t.gone)
	for {
		var status syscall.WaitStatus
		switch pid, err := syscall.Wait4(-1, &status, 0, nil); {
		case errors.Is(err, unix.ECHILD):
			for t.hasStrays() {
				<-time.After(clockInterval)
			}
			return
		case pid == command && status.Signaled():
			command = 0 // a descendant may reuse the PID
			t.exited <- signalExit(status.Signal())
		case pid == command:
			command = 0
			t.exited <- Exit{Code: status.ExitStatus()}
		}
	}
}

// terminate also sends SIGCONT, because a suspended process cannot handle SIGTERM.
func (t *tree) terminate() { t.signal(unix.SIGTERM, unix.SIGCONT) }

func (t *tree) kill() { t.signal(unix.SIGKILL) }

func (t *tree) signal(signals ...syscall.Signal) {
	for _, pid := range t.members() {
		for _, sig := range signals {
			_ = unix.Kill(pid, sig) // it may have exited, or belong to another user
		}
	}
}

// descendants returns the roots, followed by their children, their grandchildren and so on. It consumes the map of children.
func descendants(children map[int][]int, roots ...int) []int {
	found := slices.Clone(roots)
	for i := 0; i < len(found); i++ {
		found = append(found, children[found[i]]...)
		delete(children, found[i]) // a reused PID must not cause a cycle
	}
	return found
}

// Now returns the current instant.
func Now() Instant {
	var now unix.Timespec
	_ = unix.ClockGettime(clock, &now) // every supported system has this clock
	return Instant(now.Nano())
}

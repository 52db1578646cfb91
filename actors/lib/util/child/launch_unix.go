//go:build unix

package child

import (
	"crypto/rand"
	"encoding/gob"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// The parent first sends the command's three files, then an order, and then deadlines. The guard sends reports.
type (
	order struct {
		Path    string
		Args    []string
		Env     []string
		Forward []syscall.Signal
		Limits  limits
	}
	report struct {
		Error  string // in the first report, if the command could not start
		Exited bool
		Exit   Exit
		Gone   bool // no process is left
	}
)

// guarded is the parent's connection to a guard.
type guarded struct {
	guard   *exec.Cmd
	conn    *os.File
	reports *gob.Decoder
	marker  string // an environment variable that identifies the command's processes if the guard is killed

	mu     sync.Mutex
	orders *gob.Encoder
}

func launch(c Command, files [3]*os.File) (*guarded, error) {
	path, err := exec.LookPath(c.Args[0])
	if err != nil {
		return nil, err
	}
	g, err := startGuard(files)
	if err != nil {
		return nil, fmt.Errorf("start the guard process: %w", err)
	}
	o := order{Path: path, Args: c.Args, Env: append([]string{g.marker}, c.Env...), Limits: limitsOf(c)}
	for _, sig := range c.Forward {
		if sig, ok := sig.(syscall.Signal); ok {
			o.Forward = append(o.Forward, sig)
		}
	}
	var first report
	if err = g.orders.Encode(o); err == nil {
		err = g.reports.Decode(&first)
	}
	switch {
	case err != nil:
		killMarked(g.marker)
		err = fmt.Errorf("the guard process exited early: %w", err)
	case first.Error != "":
		err = errors.New(first.Error)
	default:
		return g, nil
	}
	g.close()
	return nil, err
}

// startGuard starts a guard with a socket as its standard input. Further descriptors would hide the ones that the command inherits.
func startGuard(files [3]*os.File) (*guarded, error) {
	binary, err := ownBinary()
	if err != nil {
		return nil, err
	}
	syscall.ForkLock.RLock()
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err == nil {
		unix.CloseOnExec(pair[0])
		unix.CloseOnExec(pair[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, err
	}
	err = errors.Join(
		unix.Sendmsg(pair[0], []byte{0}, unix.UnixRights(int(files[0].Fd()), int(files[1].Fd()), int(files[2].Fd())), nil, 0),
		unix.SetNonblock(pair[0], true), // a waiting goroutine then needs no thread
	)
	runtime.KeepAlive(files)
	ours, theirs := os.NewFile(uintptr(pair[0]), "guard"), os.NewFile(uintptr(pair[1]), "parent")
	defer theirs.Close()
	guard := &exec.Cmd{Path: binary, Args: []string{guardName}, Stdin: theirs}
	if err == nil {
		err = guard.Start()
	}
	if err != nil {
		ours.Close()
		return nil, err
	}
	return &guarded{guard: guard, conn: ours, reports: gob.NewDecoder(ours), orders: gob.NewEncoder(ours), marker: "CONSUL_CHILD_" + rand.Text() + "=1"}, nil
}

// ownBinary returns a path of the running binary. On Linux it stays valid when an upgrade replaces the file.
func ownBinary() (string, error) {
	const running = "/proc/self/exe"
	if _, err := os.Stat(running); err == nil {
		return running, nil
	}
	if path, err := os.Executable(); err == nil {
		return path, nil
	}
	return exec.LookPath(os.Args[0])
}

func (g *guarded) setDeadline(deadline Instant) {
	g.mu.Lock()
	defer g.mu.Unlock()
	_ = g.guard.Process.Signal(unix.SIGCONT) // a suspended guard would enforce nothing
	_ = g.orders.Encode(deadline)            // wait notices if the guard has exited
}

// wait calls exited once, and returns when no process is left.
func (g *guarded) wait(exited func(Exit)) {
	defer g.close()
	for reported := false; ; {
		var r report
		if g.reports.Decode(&r) != nil { // the guard was killed
			killMarked(g.marker)
			r = report{Exited: !reported, Exit: signalExit(unix.SIGKILL), Gone: true}
		}
		if r.Exited {
			reported = true
			exited(r.Exit)
		}
		if r.Gone {
			return
		}
	}
}

func (g *guarded) close() {
	g.conn.Close()
	_ = g.guard.Wait() // the reaper of script checks may have been faster
}

func signalExit(sig syscall.Signal) Exit { return Exit{Code: 128 + int(sig), Signal: sig.String()} }

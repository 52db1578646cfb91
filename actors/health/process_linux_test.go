package health

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages/wire"
)

// alive reports whether the process whose PID is in the file still runs after ten
// seconds.
func alive(t *testing.T, file string) bool {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		t.Fatal(err)
	}
	fd, err := unix.PidfdOpen(pid, 0)
	if errors.Is(err, unix.ESRCH) {
		return false
	}
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	for {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int((10 * time.Second).Milliseconds()))
		if !errors.Is(err, unix.EINTR) {
			return n == 0
		}
	}
}

// runWithPIDFile runs a script that writes a PID to the file $F. A short timeout expires only after that.
func runWithPIDFile(t *testing.T, script, file string, within time.Duration) result {
	t.Helper()
	run := wire.CheckType{ScriptArgs: wire.ShellCommand("", "export F="+file+"; "+script)}
	if within != shortTimeout {
		return runProbe(t, run, within)
	}
	return runProbeUntil(t, run, func() {
		realtime.Poll(time.Millisecond, longTimeout, func() bool {
			info, err := os.Stat(file)
			return err == nil && info.Size() > 0
		})
	})
}

// TestProcessGroupIsKilled runs programs that start other processes. These are killed
// when the program times out, and when it ends before them.
func TestProcessGroupIsKilled(t *testing.T) {
	setReaperTimes(t, time.Minute)
	for name, tt := range map[string]struct {
		script string
		within time.Duration
		want   result
	}{
		"hangs":            {"sleep 1000 & echo $! > $F; wait", shortTimeout, result{"critical", "Timed out (300ms) running check"}},
		"ignores_signals":  {"trap '' TERM INT HUP; sleep 1000 & echo $! > $F; wait", shortTimeout, result{"critical", "Timed out (300ms) running check"}},
		"leaves_a_process": {"sleep 1000 & echo $! > $F; echo fine", longTimeout, result{"passing", "fine\n"}},
		"grandchild":       {"(sleep 1000 & echo $! > $F) ; exit 1", longTimeout, result{"warning", "exit status 1"}},
		"holds_pipe":       {"sh -c 'sleep 1000; echo late' & echo $! > $F; exit 3", longTimeout, result{"critical", "exit status 3"}},
		"many":             {"for i in 1 2 3 4 5 6 7 8; do sleep 1000 & done; echo $! > $F", longTimeout, result{"passing", ""}},
		"nohup":            {"nohup sleep 1000 >/dev/null 2>&1 & echo $! > $F", longTimeout, result{"passing", ""}},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "pid")
			got := runWithPIDFile(t, tt.script, file, tt.within)
			if got != tt.want {
				t.Errorf("%+v, want %+v", got, tt.want)
			}
			if alive(t, file) {
				t.Error("a process that it has started is still running")
			}
			wantNoChildren(t)
		})
	}
}

// setReaperTimes sets the times of the reaper for one test. Killed processes get as
// long as they need, and scans are repeated after the interval.
func setReaperTimes(t *testing.T, interval time.Duration) {
	t.Helper()
	set := func(waitLimit, interval time.Duration) {
		checkReaper.mu.Lock()
		defer checkReaper.mu.Unlock()
		checkReaper.waitLimit, checkReaper.interval = waitLimit, interval
		if checkReaper.nextScan != nil {
			checkReaper.nextScan.Stop()
			checkReaper.nextScan = nil
		}
	}
	set(longTimeout, interval)
	t.Cleanup(func() { set(killGrace, time.Minute) })
}

// wantNoChildren fails the test if this process still has children, zombies included.
func wantNoChildren(t *testing.T) {
	t.Helper()
	if err := unix.Waitid(unix.P_ALL, 0, nil, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil); !errors.Is(err, unix.ECHILD) {
		t.Errorf("there are children left: %v", err)
	}
}

// TestProcessesOutsideTheGroupAreKilled runs programs that start processes outside of
// their group. The program waits until the process has left the group and written its
// PID to F.
func TestProcessesOutsideTheGroupAreKilled(t *testing.T) {
	setReaperTimes(t, time.Minute)
	const left = `until [ -s $F ]; do :; done; `
	for name, tt := range map[string]struct {
		script string
		within time.Duration
		want   result
	}{
		"leaves_a_process":  {`setsid sh -c 'echo $$ > $F; exec sleep 1000' & ` + left + `echo fine`, longTimeout, result{"passing", "fine\n"}},
		"hangs":             {`setsid sh -c 'echo $$ > $F; exec sleep 1000' & wait`, shortTimeout, result{"critical", "Timed out (300ms) running check"}},
		"ignores_signals":   {`setsid sh -c 'trap "" TERM INT HUP; echo $$ > $F; sleep 1000; sleep 1000' & ` + left + `exit 1`, longTimeout, result{"warning", "exit status 1"}},
		"has_children":      {`setsid sh -c 'sleep 1000 & echo $! > $F; sleep 1000' & ` + left, longTimeout, result{"passing", ""}},
		"nested":            {`setsid sh -c 'setsid sh -c "setsid sleep 1000 & echo \$! > $F; sleep 1000" & sleep 1000' & ` + left, longTimeout, result{"passing", ""}},
		"daemon":            {`(setsid sh -c '(setsid sleep 1000 & echo $! > $F) & exit 0' &) ; ` + left, longTimeout, result{"passing", ""}},
		"clean_environment": {`setsid sh -c 'env -i sleep 1000 & echo $! > $F; sleep 1000' & ` + left, longTimeout, result{"passing", ""}},
		"many":              {`for i in 1 2 3 4 5 6 7 8; do setsid sleep 1000 & done; echo $! > $F`, longTimeout, result{"passing", ""}},
		"has_ended":         {`setsid sh -c 'echo $$ > $F' & ` + left, longTimeout, result{"passing", ""}},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "pid")
			got := runWithPIDFile(t, tt.script, file, tt.within)
			if got != tt.want {
				t.Errorf("%+v, want %+v", got, tt.want)
			}
			if alive(t, file) {
				t.Error("a process that it has started is still running")
			}
			wantNoChildren(t)
		})
	}
}

// TestUnknownProcessesAreLeftAlone starts a process that cannot be recognised as one of
// a check. It is not killed, and it is reaped when it ends although no other program
// runs.
func TestUnknownProcessesAreLeftAlone(t *testing.T) {
	setReaperTimes(t, time.Millisecond)
	file := filepath.Join(t.TempDir(), "pid")
	script := "env -i setsid sh -c 'echo $$ > " + file + "; exec sleep 1000' & until [ -s " + file + " ]; do :; done"
	wantResult(t, runProbe(t, wire.CheckType{ScriptArgs: wire.ShellCommand("", script)}, longTimeout), "passing", "")
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.Kill(pid, unix.SIGKILL); err != nil {
		t.Fatalf("it was killed: %v", err)
	}
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(longTimeout); !errors.Is(unix.Kill(pid, 0), unix.ESRCH); <-tick.C {
		if time.Now().After(end) {
			t.Fatal("it was not reaped")
		}
	}
	wantNoChildren(t)
}

// TestReadableProcessIsNotAwaited scans a process whose environment could not be read once, as
// happens while it starts. Now it shows that no check has started it, so no check waits for it.
func TestReadableProcessIsNotAwaited(t *testing.T) {
	cmd := exec.Command("sleep", "1000")
	cmd.Env, cmd.SysProcAttr = []string{"A=b"}, &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}()
	for p, _ := inspect(cmd.Process.Pid); p.envHidden; p, _ = inspect(cmd.Process.Pid) { // it is still starting
		runtime.Gosched()
	}
	r := newReaper()
	r.pending[cmd.Process.Pid] = true
	if again, left := r.scan(map[int]bool{}); again || !left {
		t.Errorf("scan again soon: %v, later: %v; want only later", again, left)
	}
}

// TestOtherChildrenAreNotReaped runs many programs that leave processes behind, while
// this process waits for a child of its own. Every waiter must get the exit code of its
// child.
func TestOtherChildrenAreNotReaped(t *testing.T) {
	own := exec.Command("sh", "-c", "exit 7")
	if err := own.Start(); err != nil {
		t.Fatal(err)
	}
	setReaperTimes(t, time.Minute)
	var all sync.WaitGroup
	for i := range 40 {
		all.Go(func() {
			script := fmt.Sprintf("(setsid sleep 1000 &); (true &); setsid true & exit %d", i%4)
			cmd := exec.Command("sh", "-c", script)
			group, err := startGroup(cmd)
			if err != nil {
				t.Error(err)
				return
			}
			if _ = group.wait(t.Context()); cmd.ProcessState.ExitCode() != i%4 {
				t.Errorf("%v, want the code %d", cmd.ProcessState, i%4)
			}
		})
	}
	all.Wait()
	if _ = own.Wait(); own.ProcessState.ExitCode() != 7 {
		t.Errorf("the child that is no check has ended with %v", own.ProcessState)
	}
	wantNoChildren(t)
}

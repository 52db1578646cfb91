package child

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// parentVariable makes the test binary a parent that runs the variable's script, and then hangs.
const parentVariable = "CHILD_TEST_SCRIPT"

func TestMain(m *testing.M) {
	if script := os.Getenv(parentVariable); script != "" {
		_ = os.Remove(os.Args[0]) // as an upgrade does
		if _, err := Start(Command{Args: shell(script), Grace: time.Hour, Daemons: true}); err == nil {
			_, _ = io.Copy(io.Discard, os.Stdin)
		}
		os.Exit(1)
	}
	os.Exit(m.Run())
}

func shell(script string) []string { return []string{"sh", "-c", script} }

// daemon detaches itself, ignores SIGTERM, and keeps a FIFO open until it is killed.
type daemon struct{ fifo string }

func newDaemon(t *testing.T) daemon {
	d := daemon{filepath.Join(t.TempDir(), "fifo")}
	if err := syscall.Mkfifo(d.fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	return d
}

func (d daemon) script() string {
	return `(setsid sh -c 'trap "" TERM; echo $$; exec sleep 600' >` + d.fifo + ` 2>&1 &); `
}

// await waits until the daemon is running. Its output ends when it is killed.
func (d daemon) await(t *testing.T) (proc string, output io.Reader) {
	f, err := os.Open(d.fifo)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	pid, _ := bufio.NewReader(f).ReadString('\n')
	return "/proc/" + strings.TrimSpace(pid) + "/cwd", f
}

func isRunning(proc string) bool {
	_, err := os.Stat(proc)
	return err == nil
}

func start(t *testing.T, c Command) *Process {
	t.Helper()
	p, err := Start(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	return p
}

func TestExit(t *testing.T) {
	for script, want := range map[string]Exit{"true": {}, "exit 3": {Code: 3}, "kill -9 $$": {Code: 137, Signal: "killed"}} {
		if got, err := Run(t.Context(), Command{Args: shell(script)}); got != want || err != nil {
			t.Errorf("%s: %+v, %v", script, got, err)
		}
	}
	if _, err := Start(Command{Args: shell("true"), Deadline: Now()}); err == nil {
		t.Error("a command has started after its deadline")
	}
}

// TestStreams also checks that the command shares this process's group, which lets it use the terminal.
func TestStreams(t *testing.T) {
	var output bytes.Buffer
	start(t, Command{
		Args: shell(`cat; echo $NAME >&2; [ $(cut -d' ' -f5 /proc/$$/stat) = $(cut -d' ' -f5 /proc/$(cut -d' ' -f4 /proc/$PPID/stat)/stat) ] && echo same`),
		Env:  []string{"NAME=web"}, Input: strings.NewReader("input\n"), Output: &output,
	}).Wait()
	if got := output.String(); got != "input\nweb\nsame\n" {
		t.Errorf("output %q", got)
	}
}

func TestStopIncludesDetachedDescendants(t *testing.T) {
	for name, stop := range map[string]func(*Process){
		"stop":     (*Process).Stop,
		"kill":     (*Process).Kill,
		"deadline": func(p *Process) { p.Extend(Now().Add(10 * time.Millisecond)) },
	} {
		t.Run(name, func(t *testing.T) {
			d := newDaemon(t)
			p := start(t, Command{Args: shell(d.script() + "sleep 600"), Grace: 10 * time.Millisecond, Daemons: true})
			proc, _ := d.await(t)
			stop(p)
			if exit := p.Wait(); !exit.Stopped || isRunning(proc) {
				t.Errorf("%+v; the daemon is running: %t", exit, isRunning(proc))
			}
		})
	}
}

func TestStoppedCommandCanCleanUp(t *testing.T) {
	d := newDaemon(t)
	p := start(t, Command{Args: shell(`trap "exit 7" TERM; echo $$ >` + d.fifo + `; while :; do sleep 0.01; done`), Grace: time.Hour, Output: io.Discard})
	d.await(t)
	p.Stop()
	if exit := p.Wait(); exit != (Exit{Code: 7, Stopped: true}) {
		t.Errorf("%+v", exit)
	}
}

func TestLeftoversAreStopped(t *testing.T) {
	tier.Long(t)
	d := newDaemon(t)
	input, finish := io.Pipe()
	p := start(t, Command{Args: shell(d.script() + "cat"), Input: input})
	proc, _ := d.await(t)
	finish.Close()
	if exit := p.Wait(); exit != (Exit{Leftovers: true}) || isRunning(proc) {
		t.Errorf("%+v; the daemon is running: %t", exit, isRunning(proc))
	}
}

func TestDaemonSurvivesItsCommand(t *testing.T) {
	d := newDaemon(t)
	p := start(t, Command{Args: shell(d.script()), Daemons: true})
	proc, _ := d.await(t)
	if exit := p.Wait(); exit != (Exit{}) || !isRunning(proc) {
		t.Errorf("%+v; the daemon is running: %t", exit, isRunning(proc))
	}
}

func TestNothingOutlivesTheParent(t *testing.T) {
	binary, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	for name, rest := range map[string]string{"running": "sleep 600", "exited": "true"} {
		t.Run(name, func(t *testing.T) {
			d, parent := newDaemon(t), exec.Command(filepath.Join(t.TempDir(), "parent"))
			parent.Env, parent.SysProcAttr = append(os.Environ(), parentVariable+"="+d.script()+rest), &syscall.SysProcAttr{Setpgid: true}
			if err := os.WriteFile(parent.Path, binary, 0o700); err != nil {
				t.Fatal(err)
			}
			if _, err := parent.StdinPipe(); err != nil || parent.Start() != nil {
				t.Fatal("cannot start the parent", err)
			}
			_, output := d.await(t)
			_ = parent.Process.Kill()
			_ = parent.Wait()
			_, _ = io.Copy(io.Discard, output) // hangs if the daemon survives
		})
	}
}

func TestKilledGuard(t *testing.T) {
	d := newDaemon(t)
	input, finish := io.Pipe()
	p := start(t, Command{Args: shell(d.script() + "cat; kill -9 $PPID; sleep 600"), Input: input})
	_, output := d.await(t)
	finish.Close()
	if exit := p.Wait(); exit.Err() == nil {
		t.Errorf("%+v", exit)
	}
	_, _ = io.Copy(io.Discard, output) // hangs if the daemon survives
}

func TestSignalForTheParent(t *testing.T) {
	received := make(chan os.Signal, 1)
	signal.Notify(received, syscall.SIGHUP)
	defer signal.Stop(received)
	start(t, Command{Args: shell("kill -HUP $PPID; sleep 600"), Forward: []os.Signal{syscall.SIGHUP}})
	<-received
}

// The guard ends with the command's last process, which must not overtake a signal that the process has just sent.
func TestLastSignalIsForwarded(t *testing.T) {
	received := make(chan os.Signal, 1)
	signal.Notify(received, syscall.SIGHUP)
	defer signal.Stop(received)
	for i := range tier.Size(50, 100) {
		if _, err := Run(t.Context(), Command{Args: shell("kill -HUP $PPID"), Daemons: true, Forward: []os.Signal{syscall.SIGHUP}}); err != nil {
			t.Fatal(err)
		}
		select {
		case <-received:
		case <-time.After(30 * time.Second):
			t.Fatalf("the signal of run %d is lost", i)
		}
	}
}

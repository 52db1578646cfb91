package manual

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// shellArg makes the test binary set up its new namespaces and become the shell.
const shellArg = "become-shell"

// A shell is a bash process in its own network and host name namespaces, so examples can use the default ports.
type shell struct {
	in      io.Writer
	status  *bufio.Reader
	dir     string   // the working directory
	logs    string   // the directory for scripts and their output
	jobs    []string // the output files of background commands
	running []int    // the indexes of the jobs that were not interrupted
}

// An isolation says whether a shell also has its own PID and mount namespaces.
type isolation int

const (
	sharedProcesses isolation = iota
	ownProcesses              // daemons that leave the process group, and their mounts, end with the shell
)

func startShell(t *testing.T, dir string, level isolation) *shell {
	t.Helper()
	self, err := os.Executable()
	check(t, err)
	cmd := exec.Command(self, shellArg)
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "TMPDIR=" + t.TempDir(), "PYTHONUNBUFFERED=1", "GORACE=atexit_sleep_ms=0"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNET | unix.CLONE_NEWUTS, Setpgid: true}
	if level == ownProcesses {
		cmd.SysProcAttr.Cloneflags |= unix.CLONE_NEWPID
		cmd.SysProcAttr.Unshareflags = unix.CLONE_NEWNS // unlike Cloneflags, this also makes all mounts private
	}
	if os.Getuid() != 0 {
		cmd.SysProcAttr.Cloneflags |= unix.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
	in, err := cmd.StdinPipe()
	check(t, err)
	out, err := cmd.StdoutPipe()
	check(t, err)
	s := &shell{in: in, status: bufio.NewReader(out), dir: dir, logs: t.TempDir()}
	if err := cmd.Start(); err != nil {
		agenttest.Require(t, fmt.Errorf("cannot create a network namespace: %w; run as root, or allow user namespaces", err))
	}
	t.Cleanup(func() {
		syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) //nolint:errcheck // the shell may have exited
		cmd.Wait()                                      //nolint:errcheck // it was killed
	})
	// The trap stops the background commands if the test is killed. The binary is already built, so make must not build it.
	if !s.send(`trap 'kill -9 0' EXIT; make() { command make -o build "$@"; }`) {
		agenttest.Require(t, errors.New("cannot set up a network namespace; run as root, or allow user namespaces"))
	}
	return s
}

// send runs a line in the shell and reports whether it succeeded.
func (s *shell) send(line string) bool {
	fmt.Fprintf(s.in, "%s\necho $?\n", line)
	status, _ := s.status.ReadString('\n') // empty if the shell has exited
	return status == "0\n"
}

// run runs a command in the shell itself, so that variables and jobs persist. It returns the file that receives the output.
func (s *shell) run(t *testing.T, command string, background bool) (output string, succeeded bool) {
	t.Helper()
	if command == interrupt {
		return s.interrupt(t), true
	}
	if command == interruptAgent {
		latest := s.running[len(s.running)-1]
		s.running = s.running[:len(s.running)-1]
		s.interrupt(t)
		return s.jobs[latest], s.send(fmt.Sprintf("wait $job%d", latest))
	}
	name := filepath.Join(s.logs, fmt.Sprint(len(s.jobs)))
	if background && (strings.HasPrefix(command, "consul monitor") || strings.HasPrefix(command, "consul watch")) {
		command = "(trap - INT; exec " + command + ")" // bash makes its jobs ignore SIGINT, which only an agent overrides
	}
	if background {
		command += fmt.Sprintf(" & job%d=$!", len(s.jobs))
		s.running = append(s.running, len(s.jobs))
		s.jobs = append(s.jobs, name+".out")
	}
	check(t, os.WriteFile(name+".sh", []byte(command+"\n"), 0o600))
	return name + ".out", s.send(fmt.Sprintf("source '%[1]s.sh' >'%[1]s.out' 2>&1 </dev/null", name))
}

// interrupt sends SIGINT to the latest background command, waits until it has exited, and returns its output file.
func (s *shell) interrupt(t *testing.T) (output string) {
	t.Helper()
	if len(s.running) == 0 {
		t.Fatal("the page presses Ctrl-C, but no command is running")
	}
	job := s.running[len(s.running)-1]
	s.running = s.running[:len(s.running)-1]
	succeeded := s.send(fmt.Sprintf("kill -INT $job%[1]d && wait $job%[1]d", job))
	if !succeeded {
		t.Fatalf("a command failed after Ctrl-C:\n%s", readFile(t, s.jobs[job]))
	}
	return s.jobs[job]
}

// jobLogs returns the last lines of each background command's output, and of the log files that commands redirect it to.
func (s *shell) jobLogs(t *testing.T) string {
	var all strings.Builder
	redirected, err := filepath.Glob(filepath.Join(s.dir, "*.log"))
	check(t, err)
	for _, file := range slices.Concat(s.jobs, redirected) {
		lines := strings.SplitAfter(readFile(t, file), "\n")
		fmt.Fprintf(&all, "--- %s:\n%s", filepath.Base(file), strings.Join(lines[max(0, len(lines)-10):], ""))
	}
	return all.String()
}

// becomeShell names the host, brings up the loopback interface, and executes bash.
func becomeShell() error {
	if own, _ := os.Readlink("/proc/self/ns/net"); own == parentNamespace() {
		return fmt.Errorf("%s is only for a process in a new namespace", shellArg)
	}
	if err := unix.Sethostname([]byte("alder")); err != nil {
		return fmt.Errorf("set the host name: %w", err)
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	loopback, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	loopback.SetUint16(unix.IFF_UP | unix.IFF_RUNNING)
	if err := unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, loopback); err != nil {
		return fmt.Errorf("bring up the loopback interface: %w", err)
	}
	bash, err := exec.LookPath("bash")
	if err != nil {
		return err
	}
	signal.Notify(make(chan os.Signal, 1), os.Interrupt) // bash cannot restore a signal that it inherits as ignored
	return unix.Exec(bash, []string{"bash", "--norc"}, os.Environ())
}

func parentNamespace() string {
	name, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/net", os.Getppid())) // unreadable from a new user namespace
	return name
}

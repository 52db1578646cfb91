package child

import (
	"bytes"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// clock also counts the time during which the machine is suspended.
const clock = unix.CLOCK_BOOTTIME

// family finds a command's processes. They all remain descendants of the guard, which is their subreaper.
type family struct{ command *os.Process }

func startFamily(cmd *exec.Cmd) (*family, error) {
	_ = os.WriteFile("/proc/self/comm", []byte(guardName), 0) // otherwise ps shows "exe"
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)   // some emulators lack it
	// This signal is tied to the calling thread, which lasts because init functions run on the main thread.
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: unix.SIGKILL}
	err := cmd.Start()
	return &family{cmd.Process}, err
}

// members returns the PIDs. Without /proc it finds only the command.
func (f *family) members() []int {
	children := map[int][]int{}
	eachProcess("stat", func(pid int, stat []byte) {
		// The state and the parent follow the name, which may contain anything.
		if fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:]); len(fields) > 1 {
			parent, _ := strconv.Atoi(string(fields[1])) // the kernel writes a number
			children[parent] = append(children[parent], pid)
		}
	})
	if len(children) == 0 && f.command.Signal(syscall.Signal(0)) == nil {
		return []int{f.command.Pid}
	}
	return descendants(children, os.Getpid())[1:]
}

// hasStrays reports whether processes remain although the guard has no children.
func (*family) hasStrays() bool { return false }

// killMarked kills the processes that have inherited an environment variable, and waits until they have exited.
func killMarked(variable string) {
	for found := true; found; <-time.After(killInterval) {
		found = false
		eachProcess("environ", func(pid int, environment []byte) {
			if bytes.Contains(environment, []byte(variable)) && unix.Kill(pid, unix.SIGKILL) == nil {
				found = true
			}
		})
	}
}

// eachProcess calls f with a file of each process. It finds none without this PID namespace's /proc.
func eachProcess(file string, f func(pid int, content []byte)) {
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) {
		return
	}
	entries, _ := os.ReadDir("/proc") // Readlink has just used it
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		if content, err := os.ReadFile("/proc/" + entry.Name() + "/" + file); err == nil { // otherwise it has exited
			f(pid, content)
		}
	}
}

//go:build unix && !linux

package child

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

const clock = unix.CLOCK_MONOTONIC

// family finds a command's processes without a subreaper. It follows the parents that ps reports, and remembers the processes that it
// has seen. Without a terminal, the command gets its own process group, which also reveals orphans.
type family struct {
	group int // the command's PID

	mu    sync.Mutex
	known []int
}

func startFamily(cmd *exec.Cmd) (*family, error) {
	terminal, err := os.Open("/dev/tty")
	terminal.Close()
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: err != nil}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return &family{group: cmd.Process.Pid, known: []int{cmd.Process.Pid}}, nil
}

// members returns the PIDs. Without ps it returns the known processes, and the group as a negative number.
func (f *family) members() []int {
	f.mu.Lock()
	defer f.mu.Unlock()
	table, _ := exec.Command("/bin/ps", "-ax", "-o", "pid=", "-o", "ppid=", "-o", "pgid=").Output() // reap may take its exit status
	if len(table) == 0 {
		return append([]int{-f.group}, f.known...)
	}
	var roots []int
	children := map[int][]int{}
	for line := range strings.Lines(string(table)) {
		var pid, parent, group int
		switch _, err := fmt.Sscan(line, &pid, &parent, &group); {
		case err != nil:
		case group == f.group || slices.Contains(f.known, pid):
			roots = append(roots, pid)
		default:
			children[parent] = append(children[parent], pid)
		}
	}
	f.known = descendants(children, roots...)
	return slices.Clone(f.known)
}

// hasStrays reports whether processes remain although the guard has no children.
func (f *family) hasStrays() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.known = slices.DeleteFunc(f.known, func(pid int) bool { return unix.Kill(pid, 0) != nil })
	return len(f.known) > 0 || unix.Kill(-f.group, 0) == nil
}

// killMarked needs Linux.
func killMarked(string) {}

//go:build !windows

package platform

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The errors that the agent distinguishes.
const (
	ErrAddrInUse    = syscall.EADDRINUSE    // another socket has the address
	ErrAddrNotAvail = syscall.EADDRNOTAVAIL // this machine does not have the address
	ErrAccess       = syscall.EACCES        // no permission
	ErrConnRefused  = syscall.ECONNREFUSED  // no program listens there
	ErrConnReset    = syscall.ECONNRESET    // the other side has ended the connection
	ErrBrokenPipe   = syscall.EPIPE         // the same, for a write
	ErrMessageSize  = syscall.EMSGSIZE      // on Windows, also a received datagram that was truncated
	ErrProcessFiles = syscall.EMFILE        // this process has too many open files
	ErrSystemFiles  = syscall.ENFILE        // this machine has too many open files
	ErrNoSpace      = syscall.ENOSPC        // the disk is full
	ErrQuota        = syscall.EDQUOT        // the user's part of the disk is full
	ErrReadOnly     = syscall.EROFS         // the file system is read-only
	ErrNotDir       = syscall.ENOTDIR       // a part of the path is no directory
)

// NotListening reports whether an error of accept means that the listening socket is unusable.
func NotListening(errno syscall.Errno) bool {
	return errno == syscall.EINVAL || errno == syscall.EBADF || errno == syscall.ENOTSOCK
}

// ReportClosedPort makes a read fail after the peer has rejected a datagram. Unix always does that.
func ReportClosedPort(*net.UDPConn) error { return nil }

// Rename is os.Rename.
func Rename(from, to string) error { return os.Rename(from, to) }

// Remove removes a file, if it exists.
func Remove(path string) error {
	err := os.Remove(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

// Lock locks a file until it is closed.
func Lock(f *os.File) error {
	err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

// OpenLog opens a file for appending, and creates it if it does not exist. The open file can be
// renamed.
func OpenLog(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o640)
}

// IsDeleted reports whether an open file is known to have no name in any directory.
func IsDeleted(f *os.File) bool {
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stat.Nlink == 0
}

// Monotonic returns the time of the monotonic clock of the system, as systemd has it.
func Monotonic() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // every system has this clock
	return time.Duration(now.Nano())
}

// Group is a running program with the processes that it has started.
type Group struct{ target int } // as kill(2) has it: a PID, or the negative ID of a process group

// StartGroup starts a program in a process group of its own: Ctrl-C in the terminal does not
// reach it. In the foreground it shares the group of this process, because no other one can
// read the terminal; then Terminate and Kill reach only the program itself.
func StartGroup(cmd *exec.Cmd, foreground bool) (*Group, error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: !foreground}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	if foreground {
		return &Group{cmd.Process.Pid}, nil
	}
	return &Group{-cmd.Process.Pid}, nil
}

// Terminate asks the group to end. It is no error if the group has ended.
func (g *Group) Terminate() error { return g.signal(syscall.SIGTERM) }

// Kill ends the group immediately. It is no error if the group has ended.
func (g *Group) Kill() error { return g.signal(syscall.SIGKILL) }

// Running reports whether the group still has a process.
func (g *Group) Running() bool { return syscall.Kill(g.target, 0) == nil }

func (g *Group) signal(sig syscall.Signal) error {
	if err := syscall.Kill(g.target, sig); err != nil && !errors.Is(err, syscall.ESRCH) {
		return err
	}
	return nil
}

// FreeSpace returns how many bytes this user may still write to the file system of a directory.
func FreeSpace(dir string) (uint64, error) {
	var stat unix.Statfs_t
	err := unix.Statfs(dir, &stat)
	return uint64(max(stat.Bavail, 0)) * uint64(stat.Bsize), err
}

package platform

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"github.com/rogpeppe/go-internal/robustio"
	"golang.org/x/sys/windows"
)

// The errors that the agent distinguishes.
const (
	ErrAddrInUse    = windows.WSAEADDRINUSE
	ErrAddrNotAvail = windows.WSAEADDRNOTAVAIL
	ErrAccess       = windows.WSAEACCES
	ErrConnRefused  = windows.WSAECONNREFUSED
	ErrConnReset    = windows.WSAECONNRESET
	ErrBrokenPipe   = windows.WSAECONNABORTED
	ErrMessageSize  = windows.WSAEMSGSIZE
	ErrProcessFiles = windows.WSAEMFILE
	ErrSystemFiles  = windows.WSAENOBUFS
	ErrNoSpace      = windows.ERROR_DISK_FULL
	ErrQuota        = windows.ERROR_DISK_QUOTA_EXCEEDED
	ErrReadOnly     = windows.ERROR_WRITE_PROTECT
	ErrNotDir       = windows.ERROR_DIRECTORY
)

// NotListening reports whether an error of accept means that the listening socket is unusable.
func NotListening(errno syscall.Errno) bool {
	return errno == windows.WSAEINVAL || errno == windows.WSAEBADF || errno == windows.WSAENOTSOCK
}

// ReportClosedPort makes a read fail after the peer has rejected a datagram. Go disables that on Windows.
func ReportClosedPort(conn *net.UDPConn) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	on, returned := uint32(1), uint32(0)
	closed := raw.Control(func(fd uintptr) {
		err = windows.WSAIoctl(windows.Handle(fd), windows.SIO_UDP_CONNRESET, (*byte)(unsafe.Pointer(&on)), uint32(unsafe.Sizeof(on)), nil, 0, &returned, nil, 0)
	})
	return errors.Join(closed, err)
}

// Rename is os.Rename, but retries for up to two seconds while another program, such as a virus scanner, has a file open.
func Rename(from, to string) error {
	err := os.Rename(from, to)
	if err == nil || errors.Is(err, os.ErrNotExist) { // robustio would also wait for a missing file
		return err
	}
	return robustio.Rename(from, to)
}

// Remove removes a file, if it exists. It retries like Rename.
func Remove(path string) error {
	info, err := os.Lstat(path)
	if err == nil && info.IsDir() {
		return os.Remove(path) // robustio would also remove its content
	}
	return robustio.RemoveAll(path)
}

// Lock locks a file until it is closed. The locked byte is far behind the content, because no
// other process can read a locked byte.
func Lock(f *os.File) error {
	at := &windows.Overlapped{OffsetHigh: 1}
	err := windows.LockFileEx(windows.Handle(f.Fd()), windows.LOCKFILE_EXCLUSIVE_LOCK|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, at)
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrLocked
	}
	return err
}

// IsDeleted reports whether an open file is known to have no name in any directory.
func IsDeleted(f *os.File) bool {
	var info windows.ByHandleFileInformation
	err := windows.GetFileInformationByHandle(windows.Handle(f.Fd()), &info)
	return err == nil && info.NumberOfLinks == 0
}

// OpenLog opens a file for appending, and creates it if it does not exist. The open file can be
// renamed, unlike one of os.OpenFile.
func OpenLog(path string) (*os.File, error) {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	handle, err := windows.CreateFile(name, windows.FILE_APPEND_DATA|windows.FILE_READ_ATTRIBUTES|windows.SYNCHRONIZE,
		windows.FILE_SHARE_READ|windows.FILE_SHARE_WRITE|windows.FILE_SHARE_DELETE, nil, windows.OPEN_ALWAYS, windows.FILE_ATTRIBUTE_NORMAL, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(handle), path), nil
}

// Monotonic returns 0: only systemd asks for this time.
func Monotonic() time.Duration { return 0 }

// Group is a running program with the processes that it has started. They are in one job
// object, also those whose parents have ended. They are killed when this process exits, or the Group is garbage collected.
type Group struct {
	job    windows.Handle
	breaks uint32 // the process group that gets Ctrl-Break; 0: none
}

var resumeProcess = windows.NewLazySystemDLL("ntdll.dll").NewProc("NtResumeProcess")

// StartGroup starts a program. Ctrl-C in the terminal does not reach it, unless it runs in the
// foreground.
func StartGroup(cmd *exec.Cmd, foreground bool) (*Group, error) {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return nil, fmt.Errorf("create a job object: %w", err)
	}
	g := &Group{job: job}
	runtime.AddCleanup(g, func(job windows.Handle) { _ = windows.CloseHandle(job) }, job)
	limits := windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION{}
	limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE
	if _, err := windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation, uintptr(unsafe.Pointer(&limits)), uint32(unsafe.Sizeof(limits))); err != nil {
		return nil, fmt.Errorf("tie a job object to this process: %w", err)
	}
	// The program is suspended until it is in the job, so that it starts no process outside.
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: shellLine(cmd.Args), CreationFlags: windows.CREATE_SUSPENDED}
	if !foreground {
		cmd.SysProcAttr.CreationFlags |= windows.CREATE_NEW_PROCESS_GROUP
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	if !foreground {
		g.breaks = uint32(cmd.Process.Pid)
	}
	noHandle := cmd.Process.WithHandle(func(process uintptr) {
		if err = windows.AssignProcessToJobObject(job, windows.Handle(process)); err != nil {
			return
		}
		if status, _, _ := resumeProcess.Call(process); status != 0 {
			err = windows.NTStatus(status)
		}
	})
	if err = errors.Join(noHandle, err); err != nil {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		return nil, fmt.Errorf("start a process in a job object: %w", err)
	}
	return g, nil
}

// shellLine returns the command line for cmd.exe, which reads it by rules of its own: the last
// argument is passed as it is. For all other programs it returns "", and os/exec quotes the
// arguments.
func shellLine(args []string) string {
	if len(args) != 3 || !strings.EqualFold(filepath.Base(args[0]), "cmd.exe") || args[1] != "/c" {
		return ""
	}
	return syscall.EscapeArg(args[0]) + ` /s /c "` + args[2] + `"`
}

// Terminate sends Ctrl-Break, which the program can handle. Where that is not possible, it kills
// the group. It is no error if the group has ended.
func (g *Group) Terminate() error {
	if g.breaks != 0 && windows.GenerateConsoleCtrlEvent(windows.CTRL_BREAK_EVENT, g.breaks) == nil {
		return nil
	}
	return g.Kill()
}

// Kill ends the group immediately. It is no error if the group has ended.
func (g *Group) Kill() error {
	defer runtime.KeepAlive(g) // the cleanup closes the handle
	return windows.TerminateJobObject(g.job, 1)
}

// Running reports whether the group still has a process.
func (g *Group) Running() bool {
	defer runtime.KeepAlive(g)
	var info struct { // JOBOBJECT_BASIC_ACCOUNTING_INFORMATION
		_      [4]int64
		_      [2]uint32
		active uint32
		_      uint32
	}
	err := windows.QueryInformationJobObject(g.job, windows.JobObjectBasicAccountingInformation, uintptr(unsafe.Pointer(&info)), uint32(unsafe.Sizeof(info)), nil)
	return err == nil && info.active > 0
}

// FreeSpace returns how many bytes this user may still write to the file system of a directory.
func FreeSpace(dir string) (free uint64, err error) {
	name, err := windows.UTF16PtrFromString(dir)
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(name, &free, nil, nil)
	}
	return free, err
}

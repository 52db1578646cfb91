package network

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Machine is a host whose processes' system calls can be delayed, for example to simulate a slow disk. The kernel suspends each
// selected call until the test lets it continue; see seccomp_unotify(2). Unlike tracing, this does not slow down other calls.
type Machine struct {
	*Host

	thread chan func() // runs a function on the thread whose children inherit the seccomp filter
	hold   atomic.Pointer[func(call uint32)]
}

// Intercept returns a Machine that can delay the system calls with these numbers. It needs Linux 5.19.
func (h *Host) Intercept(t testing.TB, calls ...uint32) (*Machine, error) {
	m := &Machine{Host: h, thread: make(chan func())}
	installed := make(chan error)
	go func() {
		installed <- h.within(func() error {
			listener, err := installFilter(calls)
			if err != nil {
				return fmt.Errorf("cannot intercept system calls: %w; run the test as root on Linux 5.19 or later", err)
			}
			t.Cleanup(func() { listener.Close() })
			go m.serve(listener)
			installed <- nil
			// The filter cannot be removed, so the thread must not be reused. It must not exit either, because that would
			// kill any process that it started earlier for another host.
			for {
				(<-m.thread)()
			}
		})
	}()
	return m, <-installed
}

// Start starts a command on the machine.
func (m *Machine) Start(cmd *exec.Cmd) error {
	started := make(chan error)
	m.thread <- func() { started <- startChild(cmd) }
	return <-started
}

// Delay delays each intercepted call by the result of by. end releases the waiting calls, and returns how many were delayed.
func (m *Machine) Delay(by func(call uint32) time.Duration) (end func() int64) {
	ctx, cancel := context.WithCancel(context.Background())
	var delayed atomic.Int64
	m.hold.Store(new(func(call uint32) {
		if d := by(call); d > 0 {
			delayed.Add(1)
			select {
			case <-time.After(d):
			case <-ctx.Done():
			}
		}
	}))
	return func() int64 {
		m.hold.Store(nil)
		cancel()
		return delayed.Load()
	}
}

// installFilter installs a seccomp filter on the calling thread, and returns the file that reports the suspended calls.
func installFilter(calls []uint32) (*os.File, error) {
	code := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // loads the call's number
	for _, call := range calls {
		code = append(code,
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: call, Jf: 1},
			unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF})
	}
	code = append(code, unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW})
	program := unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]}
	// As with a real disk, ordinary signals do not interrupt a waiting call.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return nil, errno
	}
	if err := unix.SetNonblock(int(fd), true); err != nil {
		return nil, err
	}
	return os.NewFile(fd, "seccomp"), nil
}

// notification is the kernel's struct seccomp_notif.
type notification struct {
	id   uint64
	_    [8]byte
	call uint32
	_    [60]byte
}

// response is the kernel's struct seccomp_notif_resp.
type response struct {
	id    uint64
	_     [12]byte
	flags uint32
}

// serve lets each suspended call continue after its delay, until the listener is closed. The ioctls fail only if the caller was
// interrupted or killed, and then it needs no response.
func (m *Machine) serve(listener *os.File) {
	conn, err := listener.SyscallConn()
	if err != nil {
		return
	}
	resume := func(n notification) {
		if hold := m.hold.Load(); hold != nil {
			(*hold)(n.call)
		}
		r := response{id: n.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
		_ = conn.Control(func(fd uintptr) { ioctl(fd, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&r)) })
	}
	_ = conn.Read(func(fd uintptr) (done bool) {
		for hasNotification(fd) {
			if n := new(notification); ioctl(fd, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(n)) {
				go resume(*n)
			}
		}
		return false
	})
}

// hasNotification reports whether a call is waiting. Receiving blocks otherwise, even on a non-blocking file.
func hasNotification(fd uintptr) bool {
	for {
		files := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		if _, err := unix.Poll(files, 0); err == nil && files[0].Revents&unix.POLLERR == 0 { // a signal causes either error
			return files[0].Revents&unix.POLLIN != 0
		}
	}
}

func ioctl(fd, request uintptr, arg unsafe.Pointer) (ok bool) {
	for {
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, request, uintptr(arg)); errno != unix.EINTR {
			return errno == 0
		}
	}
}

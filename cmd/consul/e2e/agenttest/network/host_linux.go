package network

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// Host is a simulated machine on the network.
type Host struct {
	IP string // its address for other hosts; the test uses Dial, with 127.0.0.1

	namespace *os.File
	tun       *os.File
}

// New creates a network with a number of hosts, which exists until the test ends. It returns
// an error if the test lacks a permission.
func New(t testing.TB, hosts int) (*Network, error) {
	t.Helper()
	n := &Network{links: map[[2]int]*link{}}
	for i := range hosts {
		h, err := newHost(i)
		if err != nil {
			return nil, fmt.Errorf("cannot create a network for the test: %w; run the test as root, where namespaces and TUN devices are permitted", err)
		}
		n.Hosts = append(n.Hosts, h)
		t.Cleanup(h.close)
	}
	for i, h := range n.Hosts {
		go n.listen(i, h)
	}
	return n, nil
}

// newHost creates a namespace with a TUN device.
func newHost(i int) (h *Host, err error) {
	h = &Host{IP: address(i).String()}
	err = onThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("make a network namespace: %w", err)
		}
		if h.namespace, err = os.Open("/proc/thread-self/ns/net"); err != nil {
			return err
		}
		if h.tun, err = openTUN(); err != nil {
			h.namespace.Close()
			return err
		}
		if err = bringUp(address(i)); err != nil {
			h.close()
		}
		return err
	})
	return h, err
}

// onThread calls f on an operating system thread of its own, so that f may change the
// thread's namespace. The thread returns to its old namespace afterwards.
func onThread(f func() error) error {
	failed := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		old, err := os.Open("/proc/thread-self/ns/net")
		if err != nil {
			failed <- err
			return
		}
		defer old.Close()
		failed <- f()
		if unix.Setns(int(old.Fd()), unix.CLONE_NEWNET) == nil {
			runtime.UnlockOSThread() // without this, the thread ends with the goroutine
		}
	}()
	return <-failed
}

const device = "eth0"

func openTUN() (*os.File, error) {
	const path = "/dev/net/tun"
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	req, err := unix.NewIfreq(device)
	if err == nil {
		req.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, req)
	}
	if err != nil {
		unix.Close(fd) //nolint:errcheck // nothing was written
		return nil, fmt.Errorf("make a TUN device: %w", err)
	}
	return os.NewFile(uintptr(fd), path), nil // only after TUNSETIFF: before, the runtime cannot poll the file
}

// bringUp sets the address of the TUN device, and brings it and the loopback device up, in the
// namespace of the thread.
func bringUp(ip net.IP) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd) //nolint:errcheck // nothing was written
	set := func(name string, ioctl uint, fill func(*unix.Ifreq) error) {
		req, e := unix.NewIfreq(name)
		if e == nil {
			e = fill(req)
		}
		if e == nil {
			e = unix.IoctlIfreq(fd, ioctl, req)
		}
		if e != nil && err == nil {
			err = fmt.Errorf("set up %s: %w", name, e)
		}
	}
	up := func(req *unix.Ifreq) error { req.SetUint16(unix.IFF_UP | unix.IFF_RUNNING); return nil }
	set("lo", unix.SIOCSIFFLAGS, up)
	set("lo:1", unix.SIOCSIFADDR, func(req *unix.Ifreq) error { return req.SetInet4Addr(net.ParseIP(PublicIP).To4()) })
	set(device, unix.SIOCSIFADDR, func(req *unix.Ifreq) error { return req.SetInet4Addr(ip) })
	set(device, unix.SIOCSIFNETMASK, func(req *unix.Ifreq) error { return req.SetInet4Addr(net.CIDRMask(24, 32)) })
	set(device, unix.SIOCSIFMTU, func(req *unix.Ifreq) error { req.SetUint32(mtu); return nil })
	set(device, unix.SIOCSIFFLAGS, up)
	return err
}

// Start starts a command on this host. The kernel kills the process if the test process ends,
// even if the test cannot clean up.
func (h *Host) Start(cmd *exec.Cmd) error {
	return h.within(func() error { return startChild(cmd) })
}

// startChild starts a process that is killed when the calling thread exits.
func startChild(cmd *exec.Cmd) error {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	return cmd.Start()
}

// within calls f on a thread in this host's namespace. The processes that f starts and the
// sockets that it creates belong to the host, unless f does so on another goroutine.
func (h *Host) within(f func() error) error {
	return onThread(func() error {
		if err := unix.Setns(int(h.namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("enter the namespace of %s: %w", h.IP, err)
		}
		return f()
	})
}

// Dial connects to an address from this host. It can be used in http.Transport.
func (h *Host) Dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = h.within(func() error {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// Listen opens a TCP listener on this host.
func (h *Host) Listen(address string) (listener net.Listener, err error) {
	err = h.within(func() error {
		listener, err = net.Listen("tcp", address)
		return err
	})
	return listener, err
}

// listen forwards the packets that the host sends, until the device is closed.
func (n *Network) listen(i int, h *Host) {
	packet := make([]byte, mtu)
	for {
		size, err := h.tun.Read(packet)
		if err != nil {
			return
		}
		n.forward(i, packet[:size])
	}
}

// deliver sends a packet to the host. If the host's queue is full, the packet is lost, as in a
// real network.
func (h *Host) deliver(packet []byte) { _, _ = h.tun.Write(packet) }

func (h *Host) close() {
	h.tun.Close()
	h.namespace.Close()
}

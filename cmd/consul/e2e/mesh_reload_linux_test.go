package e2e

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/actor-consul/consul/messages"
)

var (
	proxyRestarts = flag.Int("proxy-restarts", 2, "how often TestProxyReload and TestProxyRestart replace the proxy's process")
	proxyRedis    = flag.Bool("proxy-redis", false, "add load from redis-benchmark to TestProxyReload")
)

// proxyUnit runs `consul connect proxy -all` as systemd does: it keeps the sockets that the proxy stores, and passes them to
// the next process.
type proxyUnit struct {
	*mesh
	dir    string
	notify *net.UnixConn
	cmd    *exec.Cmd

	mu      sync.Mutex
	store   map[string]*os.File
	mainPID int
}

func (m *mesh) proxyUnit() *proxyUnit {
	u := &proxyUnit{mesh: m, dir: m.t.TempDir(), store: map[string]*os.File{}}
	var err error
	u.notify, err = net.ListenUnixgram("unixgram", &net.UnixAddr{Name: u.path("notify")})
	m.must(err)
	m.t.Cleanup(func() {
		u.notify.Close()
		if m.t.Failed() {
			m.t.Log(u.log())
		}
	})
	go u.receive()
	u.install("consul")
	return u
}

func (u *proxyUnit) path(name string) string { return filepath.Join(u.dir, name) }

func (u *proxyUnit) log() string {
	text, _ := os.ReadFile(u.path("log"))
	return string(text)
}

// install replaces the unit's binary.
func (u *proxyUnit) install(program string) {
	path, err := exec.LookPath(program)
	u.must(err)
	_ = os.Remove(u.path("consul"))
	u.must(os.Symlink(path, u.path("consul")))
}

// receive handles the messages of sd_notify(3).
func (u *proxyUnit) receive() {
	text, control := make([]byte, 4096), make([]byte, 4096)
	for {
		n, controlSize, _, _, err := u.notify.ReadMsgUnix(text, control)
		if err != nil {
			return
		}
		said := map[string]string{}
		for line := range strings.SplitSeq(string(text[:n]), "\n") {
			key, value, _ := strings.Cut(line, "=")
			said[key] = value
		}
		u.mu.Lock()
		name := said["FDNAME"]
		if old := u.store[name]; old != nil {
			old.Close()
			delete(u.store, name)
		}
		if all, _ := syscall.ParseSocketControlMessage(control[:controlSize]); len(all) == 1 && said["FDSTORE"] == "1" {
			fds, _ := syscall.ParseUnixRights(&all[0])
			u.store[name] = os.NewFile(uintptr(fds[0]), name)
		}
		if said["READY"] == "1" {
			u.mainPID, _ = strconv.Atoi(said["MAINPID"])
		}
		u.mu.Unlock()
	}
}

func (u *proxyUnit) main() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.mainPID
}

// start starts a process with the stored sockets, and waits until it is ready.
func (u *proxyUnit) start() {
	log, err := os.OpenFile(u.path("log"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	u.must(err)
	defer log.Close()
	cmd := exec.Command("sh", "-c", `LISTEN_PID=$$ exec "$@"`, "sh", u.path("consul"), "connect", "proxy", "-all", "-http-addr", u.agent.HTTPAddr, "-pid-file", u.path("pid"))
	var names []string
	u.mu.Lock()
	for name, file := range u.store {
		names, cmd.ExtraFiles = append(names, name), append(cmd.ExtraFiles, file)
	}
	cmd.Env = append(cmd.Environ(), "NOTIFY_SOCKET="+u.path("notify"), fmt.Sprint("LISTEN_FDS=", len(names)), "LISTEN_FDNAMES="+strings.Join(names, ":"))
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, &syscall.SysProcAttr{Setpgid: true}
	err = cmd.Start()
	u.mu.Unlock()
	u.must(err)
	u.cmd = cmd
	u.t.Cleanup(func() {
		if cmd.ProcessState == nil {
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // with its successors
			_ = cmd.Wait()
		}
	})
	u.agent.Await("see the proxy become ready", func() bool { return u.main() == cmd.Process.Pid })
}

// exited reports whether a process has exited, even if its parent has not collected it.
func exited(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err != nil || strings.Contains(string(stat), ") Z ")
}

// TestProxyReload reloads the proxies under load. No request may fail, and a TCP connection must survive all reloads. The full run is
//
//	go test ./cmd/consul/e2e -v -run 'TestProxyRe(load|start)' -args -proxy-restarts=20 -proxy-redis
func TestProxyReload(t *testing.T) {
	t.Parallel()
	m := startMesh(t)
	u, load := m.proxyUnit(), m.proxyLoad()
	load.addHTTP()
	load.addGRPC()
	load.addTCP()
	if *proxyRedis {
		load.addRedis()
	}
	u.start()
	load.start()

	first := u.main()
	u.install("false")
	m.must(syscall.Kill(first, syscall.SIGUSR2))
	m.agent.Await("see the reload fail", func() bool { return strings.Contains(u.log(), "the reload failed") })
	load.awaitProgress()

	u.install("consul")
	var replaced []int
	for range *proxyRestarts {
		old := u.main()
		m.must(syscall.Kill(old, syscall.SIGUSR2))
		m.agent.Await("see a new process take over", func() bool { return u.main() != old })
		load.awaitProgress()
		replaced = append(replaced, old)
	}
	if pid, _ := os.ReadFile(u.path("pid")); string(pid) != fmt.Sprintln(u.main()) {
		t.Errorf("the PID file has %q, want %d", pid, u.main())
	}
	load.finish()
	for _, pid := range replaced {
		m.agent.Await("see an old process exit", func() bool { return exited(pid) })
	}
	var proxies []messages.ConnectedProxy
	m.agent.Await("list the proxies of the new process", func() bool {
		_, err := m.agent.Client().Raw().Query("/v1/agent/proxies", &proxies, nil)
		return err == nil && len(proxies) == load.proxies && proxies[0].BuiltIn
	})
}

// TestProxyRestart stops and starts the proxies under load. The socket store must keep every connection from being refused.
func TestProxyRestart(t *testing.T) {
	t.Parallel()
	m := startMesh(t)
	u, load := m.proxyUnit(), m.proxyLoad()
	load.addHTTP()
	load.addGRPC()
	load.mayFail = true
	u.start()
	load.start()
	for range *proxyRestarts {
		m.must(u.cmd.Process.Signal(syscall.SIGTERM))
		m.must(u.cmd.Wait())
		u.start()
		load.awaitProgress()
	}
	load.finish()
}

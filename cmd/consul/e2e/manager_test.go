package e2e

import (
	"fmt"
	"net"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestManager starts an agent as systemd does for Type=notify-reload with a watchdog. The agent must report that it is
// ready even if it has not joined any other agent.
func TestManager(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(t.TempDir(), "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	received, signs := make(chan string, 10), make(chan struct{}, 1)
	go func() {
		for buf := make([]byte, 100); ; {
			n, err := conn.Read(buf)
			if err != nil {
				return
			}
			if text := string(buf[:n]); text != "WATCHDOG=1" {
				received <- text
				continue
			}
			select {
			case signs <- struct{}{}:
			default:
			}
		}
	}()

	a := agenttest.Start(t, agenttest.Options{
		Env:  []string{"NOTIFY_SOCKET=" + socket, "WATCHDOG_USEC=1000000"},
		Args: []string{"-retry-join", "127.0.0.1:1"},
	})
	if got := <-received; got != "READY=1" {
		t.Errorf("the first notification is %q", got)
	}
	for range 2 {
		<-signs
	}

	before := platform.Monotonic()
	a.Signal(syscall.SIGHUP)
	var usec int64
	if got := <-received; !scan(got, "RELOADING=1\nMONOTONIC_USEC=%d", &usec) || usec < before.Microseconds() || usec > platform.Monotonic().Microseconds() {
		t.Errorf("the notification after SIGHUP at %v is %q", before, got)
	}
	if got := <-received; got != "READY=1" {
		t.Errorf("the notification after the reload is %q", got)
	}

	a.Terminate()
	if got := <-received; got != "STOPPING=1" {
		t.Errorf("the notification after SIGTERM is %q", got)
	}
	a.Wait()
}

func scan(text, format string, to ...any) bool {
	n, err := fmt.Sscanf(text, format, to...)
	return err == nil && n == len(to)
}

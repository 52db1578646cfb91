package agent

import (
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/supervisor"
)

// startExtension is the time that systemd allows for the next step of a long start. It is longer
// than the supervisor waits for an actor that does not advance.
const startExtension = 90 * time.Second

// notifyTimeout limits the wait for a service manager that does not read its socket.
const notifyTimeout = 5 * time.Second

// serviceManager is the service manager that has started this process, if it expects
// notifications about the agent's state. systemd does so for units with Type=notify, as in
// Consul's packages, and kills a service that is not ready within 90 seconds. The zero value
// means that there is no such service manager. See sd_notify(3).
type serviceManager struct {
	socket   string
	watchdog time.Duration // systemd restarts an agent that sends no sign of life for so long; 0: it does not
}

// findServiceManager reads the environment. It removes the variables, so that the programs of
// checks cannot send notifications in the agent's name.
func findServiceManager() serviceManager {
	take := func(name string) string {
		defer os.Unsetenv(name)
		return os.Getenv(name)
	}
	m := serviceManager{socket: take("NOTIFY_SOCKET")}
	usec, err := strconv.ParseInt(take("WATCHDOG_USEC"), 10, 64)
	if pid := take("WATCHDOG_PID"); err == nil && usec > 0 && (pid == "" || pid == strconv.Itoa(os.Getpid())) {
		m.watchdog = time.Duration(usec) * time.Microsecond
	}
	return m
}

func (m serviceManager) ready() { m.notify("READY=1") }

func (m serviceManager) stopping() { m.notify("STOPPING=1") }

// reloading must be followed by ready. With Type=notify-reload, systemd waits for both, and
// needs the time to distinguish this reload from earlier ones.
func (m serviceManager) reloading() {
	m.notify(fmt.Sprintf("RELOADING=1\nMONOTONIC_USEC=%d", platform.Monotonic().Microseconds()))
}

// stillStarting makes systemd wait longer for ready.
func (m serviceManager) stillStarting() {
	m.notify(fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", startExtension.Microseconds()))
}

// signsOfLife sends signs of life until the agent ends, while the supervisor reports no hung actor.
func (m serviceManager) signsOfLife(agent *supervisor.Agent, log *zap.Logger) {
	if m.socket == "" || m.watchdog == 0 {
		return
	}
	interval := m.watchdog / 2 // as sd_watchdog_enabled(3) recommends
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		ctx, cancel := context.WithTimeout(context.Background(), interval)
		stuck := agent.Unresponsive(ctx)
		cancel()
		if len(stuck) == 0 {
			m.notify("WATCHDOG=1")
		} else {
			log.Error("actors are not handling their messages; if this continues, systemd restarts the agent",
				zap.String("actors", strings.Join(stuck, ", ")), zap.Duration("watchdog", m.watchdog))
		}
		select {
		case <-tick.C:
		case <-agent.Done():
			return
		}
	}
}

// notify sends the state once and ignores errors: the agent also runs without systemd.
func (m serviceManager) notify(state string) {
	if m.socket == "" {
		return
	}
	conn, err := net.Dial("unixgram", m.socket)
	if err != nil {
		return
	}
	defer conn.Close()
	_ = conn.SetWriteDeadline(time.Now().Add(notifyTimeout))
	conn.Write([]byte(state)) //nolint:errcheck // as above
}

package automation

import (
	"bytes"
	"fmt"
	"net/http/httptest"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"testing"

	hcli "github.com/hashicorp/cli"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
)

// runLock runs lock at a fake agent, and returns the exit status, the output and the requests that change something.
func runLock(t *testing.T, agent *clitest.LockAgent, child string) (status int, stderr string, changes []string) {
	t.Helper()
	agent.Closed = make(chan struct{})
	server := httptest.NewServer(agent)
	defer server.Close()
	defer close(agent.Closed)
	var out, err bytes.Buffer
	status = Commands.Run([]string{"lock", "-http-addr=" + server.URL, "jobs", child}, &out, &err)
	agent.Mu.Lock()
	defer agent.Mu.Unlock()
	return status, err.String(), slices.Clone(agent.Changes)
}

// TestLockSignals ends the command while it waits for the lock, and while its child holds it.
func TestLockSignals(t *testing.T) {
	heard := make(chan os.Signal, 1)
	signal.Notify(heard, cli.EndSignals...) // else those that the caller ignores, as nohup does with HUP, would end nothing
	defer signal.Stop(heard)
	for name, sig := range map[string]syscall.Signal{"HUP": syscall.SIGHUP, "QUIT": syscall.SIGQUIT, "TERM": syscall.SIGTERM} {
		t.Run("waiting_"+name, func(t *testing.T) {
			agent := &clitest.LockAgent{Taken: true, Waiting: func() { clitest.SignalSelf(sig) }} //nolint:errcheck // the test would hang
			status, stderr, changes := runLock(t, agent, "true")
			if status != 1 || stderr != "Shutdown triggered or timeout during lock acquisition\n" {
				t.Errorf("exit status %d, stderr %q", status, stderr)
			}
			if want := []string{"/v1/session/create?", "/v1/session/destroy/s1?"}; !slices.Equal(changes, want) {
				t.Errorf("requests %q, want %q", changes, want)
			}
		})
		t.Run("holding_"+name, func(t *testing.T) {
			status, stderr, changes := runLock(t, &clitest.LockAgent{}, fmt.Sprintf("kill -%s %d; sleep 600; true", name, os.Getpid()))
			if status != 0 || stderr != "" {
				t.Errorf("exit status %d, stderr %q", status, stderr)
			}
			if len(changes) < 3 || !strings.Contains(changes[2], "release=s1") || changes[len(changes)-1] != "/v1/session/destroy/s1?" {
				t.Errorf("requests %q, want the lock released and the session ended", changes)
			}
		})
	}
}

// TestLockLost ends the child when the lock is lost, and says so.
func TestLockLost(t *testing.T) {
	ui := hcli.NewMockUi()
	c := newLockCommand(ui).(*lockCommand) //nolint:forcetypeassert // the constructor says so
	lost := make(chan struct{})
	close(lost)
	if failed := c.runChild(t.Context(), []string{"sleep 600"}, lost); !failed {
		t.Error("the child counts as successful")
	}
	if got := ui.ErrorWriter.String(); got != "Lock lost, killing child\n" {
		t.Errorf("stderr %q", got)
	}
}

// stalledUI blocks warnings until resume is closed.
type stalledUI struct {
	hcli.Ui
	resume <-chan struct{}
}

func (s stalledUI) Warn(string) { <-s.resume }

// TestLockLostWithStalledOutput must kill the child although standard error is not being read.
func TestLockLostWithStalledOutput(t *testing.T) {
	c := newLockCommand(stalledUI{hcli.NewMockUi(), t.Context().Done()}).(*lockCommand)
	lost := make(chan struct{})
	close(lost)
	if failed := c.runChild(t.Context(), []string{"sleep 600"}, lost); !failed {
		t.Error("the child counts as successful")
	}
}

//go:build unix

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
	"golang.org/x/sys/unix"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// fullPipe returns a pipe in which every write blocks.
func fullPipe(t *testing.T) *os.File {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close(); w.Close() })
	fd := int(w.Fd())
	for err = unix.SetNonblock(fd, true); err == nil; {
		_, err = unix.Write(fd, []byte{'\n'})
	}
	if err := unix.SetNonblock(fd, false); err != nil {
		t.Fatal(err)
	}
	return w
}

// TestStalledLog runs an agent with one stalled destination. The other one must receive the log up to its last line.
func TestStalledLog(t *testing.T) {
	t.Parallel()
	for _, stalled := range []string{"stdout", "file"} {
		t.Run(stalled, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "consul.log")
			o := agenttest.Options{Args: agenttest.Bootstrap("-log-file", file, "-log-level", "debug")}
			if stalled == "stdout" {
				pipe := fullPipe(t)
				o.Launch = func(cmd *exec.Cmd) { cmd.Stdout, cmd.Stderr = pipe, pipe }
			} else if err := unix.Mkfifo(file, 0o600); err != nil {
				t.Fatal(err)
			}
			a := agenttest.Launch(t, o)
			web := &api.AgentServiceRegistration{Name: "web", Check: &api.AgentServiceCheck{TTL: "1s", Status: api.HealthPassing}}
			a.Await("the registration", func() bool { return a.Client().Agent().ServiceRegister(web) == nil })
			a.Await("the expired check in the catalog", func() bool {
				checks, _, err := a.Client().Health().Checks("web", nil)
				return err == nil && checks.AggregatedStatus() == api.HealthCritical
			})
			if err := a.Client().Agent().Reload(); err != nil {
				t.Error(err)
			}
			a.Terminate()
			if status := a.Wait(); status != 0 {
				t.Errorf("exit status %d", status)
			}
			log := a.Output()
			if stalled == "stdout" {
				text, _ := os.ReadFile(file)
				log = string(text)
			}
			if !strings.Contains(log, "all actors have stopped") {
				t.Errorf("the working destination lacks the last line:\n%s", log)
			}
		})
	}
}

package secure

import (
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// On a slow disk, the first commands arrive before the leader has stored the management token.
func TestFirstCommandsOnSlowDisk(t *testing.T) {
	t.Parallel()
	for name, args := range map[string][]string{
		"default":    nil,
		"two tokens": {"-hcl", `acl { tokens { initial_management = "another token" } }`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newClusterOn(t, 1, args...)
			m := c.newMachine()
			disk, err := m.host.Intercept(t, unix.SYS_FSYNC, unix.SYS_FDATASYNC)
			agenttest.Require(t, err)
			defer disk.Delay(func(uint32) time.Duration { return 100 * time.Millisecond })()
			m.launcher = disk
			m.launch("s1", "-server", "-bootstrap", "-secure").AwaitOutput("Consul agent running!")
			c.useToken(m.read("secure/management.token"))

			var running sync.WaitGroup
			for _, command := range [][]string{{"join-token", "create"}, {"kv", "put", "a", "b"}, {"members"}, {"info"}, {"reload"}} {
				running.Go(func() {
					if _, err := m.consul(command...); err != nil {
						t.Error(err)
					}
				})
			}
			running.Wait()
		})
	}
}

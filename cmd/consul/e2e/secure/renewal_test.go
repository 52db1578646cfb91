package secure

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

// shortTTL leaves six seconds between a certificate's renewal and its expiry, which is enough for a failover on a busy machine.
const shortTTL = 15 * time.Second

// TestRenewalUnderLoad renews certificates, rotates the gossip key and the CA, and kills the leader during the CA's rotation.
func TestRenewalUnderLoad(t *testing.T) {
	t.Parallel()
	ttl, renewals := shortTTL, 4
	if *long {
		ttl, renewals = time.Minute, 10
	}
	c := startCluster(t, 3, 2, append(certTTL(ttl), "-hcl", "performance { raft_multiplier = 1 }")...)
	old := c.currentKeys()
	l := startLoad(c, c.servers[0].read("secure/ca.pem"))
	earlierLog := map[*machine]string{}
	renewed := func(m *machine) int {
		return strings.Count(earlierLog[m]+m.Output(), "renewed this agent's certificate")
	}
	awaitRenewals := func(n int) {
		for _, m := range c.all() {
			for done := renewed(m); done < n; done++ {
				m.Await("renew its certificate", func() bool { return renewed(m) > done })
			}
		}
	}

	awaitRenewals(renewals / 5)
	c.consul("credentials", "rotate-gossip-key")
	awaitRenewals(renewals / 2)
	c.consul("credentials", "rotate-ca", "-detach")
	killed := c.leader()
	l.avoiding(killed, func() {
		killed.Await("distribute the new CA", func() bool {
			step := c.credentialStatus().Rotation.Step
			return step == credentialrpc.Activate || step == credentialrpc.Retire
		})
		l.killLeader(killed)
		earlierLog[killed] = killed.Output()
		c.resumeRotationWith(killed)
	})
	awaitRenewals(renewals + 1) // the CA's rotation caused one
	c.awaitWorking()
	c.awaitClean()
	l.stop()

	for _, m := range c.all() {
		t.Logf("%s: %d renewals", m.Name, renewed(m))
		for _, failed := range regexp.MustCompile(`EventMemberFailed: (\S+)`).FindAllStringSubmatch(earlierLog[m]+m.Output(), -1) {
			if failed[1] != killed.Name {
				t.Errorf("%s saw %s fail", m.Name, failed[1])
			}
		}
		if n := len(m.certificate().Certificate); n != 4 {
			t.Errorf("%s has a chain of %d certificates, want its own, two CAs and the last one for GnuTLS", m.Name, n)
		}
	}
	c.expectRetired(old)
}

// resumeRotationWith checks that the CA's rotation waits for a dead server, and finishes when that server restarts.
func (c *cluster) resumeRotationWith(dead *machine) {
	client, finished := c.clients[0], make(chan error, 1)
	go func() {
		_, err := client.run([]string{"CONSUL_HTTP_TOKEN=" + c.token}, "sh", "-c", "exec consul credentials rotate-ca >progress 2>&1")
		finished <- err
	}()
	client.AwaitOutput("EventMemberFailed: " + dead.Name)
	client.Await("report that the rotation waits for "+dead.Name, func() bool {
		progress, _ := os.ReadFile(filepath.Join(client.dir, "progress")) // it may not exist yet
		return strings.Contains(string(progress), "Waiting for "+dead.Name+" (failed)")
	})
	dead.Restart()
	if err := <-finished; err != nil {
		c.Fatal(err, client.shell("cat progress"))
	}
}

func (c *cluster) awaitRotationBlockedBy(machines ...*machine) {
	c.Helper()
	agenttest.Retry(c, "the rotation does not wait for exactly the stopped nodes", func() error {
		status := c.credentialStatus()
		for _, n := range status.Nodes {
			if n.Awaited != slices.ContainsFunc(machines, func(m *machine) bool { return m.Name == n.Node }) {
				return fmt.Errorf("%+v", status)
			}
		}
		return nil
	})
}

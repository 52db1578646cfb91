package e2e

import (
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// TestOKToStop runs the command through a client agent, immediately after a server has failed.
func TestOKToStop(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const management = "0c70570b-0000-4000-8000-000000000000"
	options := agenttest.Options{Token: management, Args: agenttest.ACLs(management, "agent")}
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 3, Clients: 1, Options: options})
	agenttest.AwaitVoters(c.Servers...)
	leader := c.Leader()
	leader.AwaitRegistered(3)
	policy, _, err := leader.Manager().ACL().PolicyCreate(&api.ACLPolicy{Name: "operator", Rules: `operator = "read"`}, nil)
	agenttest.Check(t, err)
	token, _, err := leader.Manager().ACL().TokenCreate(&api.ACLToken{Policies: []*api.ACLLink{{ID: policy.ID}}}, nil)
	agenttest.Check(t, err)
	run := func(args ...string) (string, int) {
		stdout, stderr, status := c.Clients[0].Consul(append([]string{"operator", "ok-to-stop", "-token", token.SecretID}, args...)...)
		return stdout + stderr, status
	}
	victim, next := c.Others(leader)[0], c.Others(leader)[1]
	c.Clients[0].Await("allow a server to stop", func() bool { _, status := run(next.Name); return status == 0 })
	victim.Kill()
	c.Clients[0].Await("name the failed server", func() bool {
		out, status := run(next.Name)
		if status == 0 {
			t.Errorf("after %s was killed: %s", victim.Name, out)
		}
		return status == 2 && strings.Contains(out, victim.Name+" does not count")
	})
	victim.Relaunch()
	out, status := run("-wait", agenttest.Patience.String(), next.Name)
	if status != 0 {
		t.Errorf("exit %d after the restart: %s", status, out)
	}
}

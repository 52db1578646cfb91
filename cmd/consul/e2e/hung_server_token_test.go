package e2e

import (
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// TestIdleTokensWhileServersHang pauses the leader, which every lookup of a deleted token reaches, and then all servers.
func TestIdleTokensWhileServersHang(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const root = "11111111-1111-1111-1111-111111111111"
	args := append(agenttest.ACLs(root, "agent"), "-hcl", `acl { token_ttl = "1s" }`)
	cluster := agenttest.StartCluster(t, agenttest.Spec{Servers: 3, Clients: 1, Options: agenttest.Options{Token: root, Args: args}})
	leader := cluster.Leader()
	use := func(token *api.ACLToken) error {
		_, err := cluster.Clients[0].Client().Agent().ServicesWithFilterOpts("", &api.QueryOptions{Token: token.SecretID})
		return err
	}
	create := func() *api.ACLToken {
		token, _, err := leader.Manager().ACL().TokenCreate(new(api.ACLToken), nil)
		agenttest.Check(t, err)
		agenttest.Check(t, use(token))
		return token
	}
	deleted, valid, idle := create(), create(), create()
	_, err := leader.Manager().ACL().TokenDelete(deleted.AccessorID, nil)
	agenttest.Check(t, err)
	realtime.Sleep(2 * time.Second) // the cached tokens must outlive their TTL

	leader.Pause()
	defer leader.Resume()
	if use(deleted) == nil {
		t.Error("a deleted token works although two servers respond")
	}
	agenttest.Check(t, use(valid))
	for _, s := range cluster.Servers {
		s.Pause()
		defer s.Resume()
	}
	agenttest.Check(t, use(idle))
}

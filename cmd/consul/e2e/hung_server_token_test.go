package e2e

import (
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// idleTokens has tokens that a client agent has cached for longer than their TTL.
type idleTokens struct {
	client         *agenttest.Agent
	deleted, valid []string
}

func shortTokenTTL(args ...string) agenttest.Options {
	const root = "11111111-1111-1111-1111-111111111111"
	args = append(args, "-hcl", `acl { token_ttl = "1s" }`, "-hcl", `primary_datacenter = "dc1"`)
	return agenttest.Options{Token: root, Args: append(args, agenttest.ACLs(root, "agent")...)}
}

func newIdleTokens(t *testing.T, server, client *agenttest.Agent) *idleTokens {
	t.Helper()
	tokens := &idleTokens{client: client}
	create := func() *api.ACLToken {
		token, _, err := server.Manager().ACL().TokenCreate(new(api.ACLToken), nil)
		agenttest.Check(t, err)
		agenttest.Check(t, tokens.use(token.SecretID))
		return token
	}
	for range 3 {
		deleted := create()
		_, err := server.Manager().ACL().TokenDelete(deleted.AccessorID, nil)
		agenttest.Check(t, err)
		tokens.deleted, tokens.valid = append(tokens.deleted, deleted.SecretID), append(tokens.valid, create().SecretID)
	}
	realtime.Sleep(2 * time.Second) // the cached tokens must outlive their TTL
	return tokens
}

func (i *idleTokens) use(secret string) error {
	_, err := i.client.Client().Agent().ServicesWithFilterOpts("", &api.QueryOptions{Token: secret})
	return err
}

// TestIdleTokensWhileServersHang pauses the leader, which every lookup of a deleted token reaches, and then the other servers one by one.
func TestIdleTokensWhileServersHang(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	cluster := agenttest.StartCluster(t, agenttest.Spec{Servers: 3, Clients: 1, Options: shortTokenTTL()})
	leader := cluster.Leader()
	tokens := newIdleTokens(t, leader, cluster.Clients[0])

	leader.Pause()
	defer leader.Resume()
	if tokens.use(tokens.deleted[0]) == nil {
		t.Error("a deleted token works although two servers respond")
	}
	first := slices.Index(cluster.Servers, leader)
	for i, valid := range tokens.valid {
		s := cluster.Servers[(first+i)%len(cluster.Servers)]
		s.Pause()
		defer s.Resume()
		agenttest.Check(t, tokens.use(valid))
	}
}

// TestIdleTokensInSecondaryDatacenter runs without token replication, so every lookup needs a server of each datacenter.
func TestIdleTokensInSecondaryDatacenter(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	primary := agenttest.StartCluster(t, agenttest.Spec{Servers: 3, Options: shortTokenTTL()})
	secondary := agenttest.StartCluster(t, agenttest.Spec{
		Servers: 3, Clients: 1, Options: shortTokenTTL("-datacenter", "dc2"), ServerArgs: []string{"-retry-join-wan", primary.Leader().WANAddr},
	})
	var tokens *idleTokens
	for _, cluster := range []*agenttest.Cluster{secondary, primary} {
		tokens = newIdleTokens(t, primary.Leader(), secondary.Clients[0])
		for i, s := range cluster.Servers {
			s.Pause()
			err := tokens.use(tokens.deleted[i])
			s.Resume()
			if err == nil {
				t.Errorf("a deleted token works while only %s hangs; in the primary datacenter: %t", s.Name, cluster == primary)
			}
		}
	}
	for _, s := range primary.Servers {
		s.Pause()
		defer s.Resume()
	}
	agenttest.Check(t, tokens.use(tokens.valid[0]))
}

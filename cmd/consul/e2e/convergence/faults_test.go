package convergence

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// faults maps names to functions that inject a fault, end it, and describe what they did. Writes run concurrently.
var faults = map[string]func(*cluster, *rand.Rand) string{
	"transfer": (*cluster).transferLeadership,
	"kill":     (*cluster).killServers,
	"restart":  (*cluster).restartCopy,
	"partition-server": func(c *cluster, r *rand.Rand) string {
		return c.partition(r, pick(r, c.leader(), pick(r, c.servers...)))
	},
	"partition-copy":    func(c *cluster, r *rand.Rand) string { return c.partition(r, pick(r, c.client, c.secondary, c.peer)) },
	"backup":            func(c *cluster, _ *rand.Rand) string { c.backUp(); return "saved a snapshot of each datacenter" },
	"restore":           func(c *cluster, _ *rand.Rand) string { return c.restore(c.servers[0]) },
	"restore-copy":      func(c *cluster, r *rand.Rand) string { return c.restore(pick(r, c.secondary, c.peer)) },
	"recover":           (*cluster).recoverWithoutQuorum,
	"rebuild":           (*cluster).rebuildFromBackup,
	"dns-token":         (*cluster).changeDNSToken,
	"replication-token": (*cluster).interruptReplicationToken,
}

// hold lets a fault last for a while.
func hold(r *rand.Rand) {
	realtime.Sleep(time.Duration(300+r.IntN(1500)) * time.Millisecond) // from less than an election timeout to a gossip failure
}

func (c *cluster) transferLeadership(*rand.Rand) string {
	from := c.leader()
	c.retry(from, http.MethodPost, "operator/raft/transfer-leader", "")
	return "from " + from.Name
}

func (c *cluster) killServers(r *rand.Rand) string {
	victims := pick(r, []*member{c.leader()}, []*member{c.leader()}, c.servers)
	c.kill(victims...)
	hold(r)
	c.restart(victims...)
	return fmt.Sprintf("%d of the servers, including the leader", len(victims))
}

func (c *cluster) restartCopy(r *rand.Rand) string {
	m := pick(r, c.client, c.secondary, c.peer, pick(r, c.servers...))
	c.kill(m)
	c.restart(m)
	return m.Name
}

func (c *cluster) partition(r *rand.Rand, m *member) string {
	reconnect := c.isolate(m)
	hold(r)
	reconnect()
	return "isolated " + m.Name
}

// needsNetwork reports whether a selected fault calls isolate.
func needsNetwork(t *testing.T) bool {
	return slices.ContainsFunc(selectedFaults(t), func(name string) bool { return strings.HasPrefix(name, "partition-") || name == "recover" })
}

// isolate cuts a member off from all others.
func (c *cluster) isolate(m *member) (reconnect func()) {
	m.down.Store(true)
	for other := range c.members {
		c.network.Partition([]int{slices.Index(c.members, m)}, []int{other})
	}
	return func() { c.network.Heal(); m.down.Store(false) }
}

func (c *cluster) backUp() {
	for _, m := range []*member{c.servers[0], c.secondary, c.peer} {
		c.backups[m] = c.retry(m, http.MethodGet, "snapshot", "")
	}
}

func (c *cluster) restore(m *member) string {
	if m == c.servers[0] {
		defer c.locks.rollback()()
	}
	c.put(m, "snapshot", c.backups[m])
	return "the latest backup, through " + m.Name
}

// recoverWithoutQuorum loses two servers for good. The survivor lacks their last writes, which other copies may already have.
func (c *cluster) recoverWithoutQuorum(r *rand.Rand) string {
	defer c.locks.rollback()()
	survivor := pick(r, c.servers...)
	lost := slices.DeleteFunc(slices.Clone(c.servers), func(s *member) bool { return s == survivor })
	reconnect := c.isolate(survivor)
	hold(r)
	c.kill(lost...)
	reconnect()
	c.await("the recovery of "+survivor.Name, func() error {
		plan, _ := survivor.send(http.MethodPut, "operator/raft/recovery", "")
		if err := survivor.get("catalog/nodes", new([]api.Node)); err != nil {
			return fmt.Errorf("%w; the plan is %s", err, plan)
		}
		return nil
	})
	c.restartEmpty(lost...)
	return survivor.Name + " survived"
}

// rebuildFromBackup loses all servers for good, and restores the latest backup on new ones.
func (c *cluster) rebuildFromBackup(*rand.Rand) string {
	defer c.locks.rollback()()
	c.kill(c.servers...)
	c.restartEmpty(c.servers...)
	c.joinServers()
	return "new servers restored " + c.restore(c.servers[0])
}

// changeDNSToken takes away the permissions that the client agent needs for its replica. In half of the cases it gives them back.
func (c *cluster) changeDNSToken(r *rand.Rand) string {
	policy := pick(r, "dns-some", "dns-some", "")
	c.setDNSPolicy(policy)
	hold(r)
	if r.IntN(2) == 0 {
		return fmt.Sprintf("policy %q", policy)
	}
	c.setDNSPolicy("dns-all")
	return fmt.Sprintf("policy %q and back", policy)
}

// setDNSPolicy gives the DNS token of all agents one policy. The empty name deletes the token.
func (c *cluster) setDNSPolicy(name string) {
	token := toJSON(api.ACLToken{AccessorID: dnsAccessor, SecretID: dnsToken, Policies: []*api.ACLLink{{Name: name}}})
	c.await("a change of the DNS token", func() error {
		s := c.servers[0]
		var tokens []api.ACLTokenListEntry
		err := s.get("acl/tokens", &tokens)
		switch exists := slices.ContainsFunc(tokens, func(t api.ACLTokenListEntry) bool { return t.AccessorID == dnsAccessor }); {
		case err != nil:
		case exists && name == "":
			_, err = s.send(http.MethodDelete, "acl/token/"+dnsAccessor, "")
		case exists:
			_, err = s.send(http.MethodPut, "acl/token/"+dnsAccessor, token)
		case name != "":
			_, err = s.send(http.MethodPut, "acl/token", token)
		}
		return err
	})
}

func (c *cluster) interruptReplicationToken(r *rand.Rand) string {
	c.put(c.secondary, "agent/token/replication", toJSON(api.AgentToken{Token: clientToken}))
	hold(r)
	c.put(c.secondary, "agent/token/replication", toJSON(api.AgentToken{Token: rootToken}))
	return "one with too few permissions, and back"
}

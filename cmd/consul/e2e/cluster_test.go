package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestCluster tests three servers and a client agent: the cluster forms, its leader leaves,
// its leader is killed, and a leave that would cost the quorum is refused.
func TestCluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 31)
	c.forms()
	c.leaderLeaves()
	c.leavingAtOnceIsRefused()
	dead := c.leaderDies()
	c.leavingIsRefused(dead)
}

// forms checks that all agents see each other, and that the client agent forwards requests to
// the servers.
func (c *cluster) forms() {
	t := c.t
	for _, a := range c.Agents() {
		for _, b := range c.Agents() {
			c.awaitMember(b.Name, agenttest.Alive, a)
		}
	}
	agenttest.AwaitVoters(c.Servers...)
	if _, err := c.client.Client().KV().Put(&api.KVPair{Key: "through", Value: []byte("the client")}, nil); err != nil {
		t.Fatal(err)
	}
	for _, s := range c.Servers {
		if pair, _, err := s.Client().KV().Get("through", nil); err != nil || pair == nil || string(pair.Value) != "the client" {
			t.Errorf("%s has %v, %v", s.Name, pair, err)
		}
	}
	if err := c.Servers[1].Client().Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "web", Port: 80}); err != nil {
		t.Fatal(err)
	}
	c.client.Await("resolve a service of a server", func() bool {
		addrs, err := resolve(c.client, "web.service.consul.")
		return err == nil && slices.Equal(addrs, []string{c.Servers[1].Addr})
	})
}

// leaderLeaves checks that no write fails while the leader leaves, and that the server can
// rejoin afterwards.
func (c *cluster) leaderLeaves() {
	t := c.t
	leader := c.Leader()
	remain := c.Others(leader)
	end := c.write(remain[0])
	c.writeSome(remain[1]) // the load has begun
	began := time.Now()
	leader.Interrupt()
	c.awaitMember(leader.Name, agenttest.Left, remain...)
	if status := leader.Wait(); status != 0 {
		t.Errorf("exit status after Ctrl-C = %d", status)
	}
	t.Logf("%s is gone, after %v", leader.Name, rounded(time.Since(began)))
	agenttest.AwaitLeader(remain...)
	agenttest.AwaitVoters(remain...)
	c.writeSome(remain[1])
	c.report("writes while the leader leaves", end(), true)
	c.verify(remain...)

	leader.Restart()
	c.Leader()
	agenttest.AwaitVoters(c.Servers...)
	c.verify(leader)
}

// leaderDies kills the leader, and returns it. It checks that no acknowledged write is lost, and
// that stale reads and DNS queries do not fail meanwhile.
func (c *cluster) leaderDies() (dead *agenttest.Agent) {
	dead = c.Leader()
	remain := c.Others(dead)
	writes := c.write(remain[0])
	stale := [...]func() *load{c.readStale(remain[0]), c.readStale(remain[1])}
	lookups := c.lookUp("consul.service.consul.", c.client)
	c.writeSome(remain[1]) // the load has begun
	dead.Kill()
	agenttest.AwaitLeader(remain...)
	c.awaitMember(dead.Name, agenttest.Failed, append(remain, c.client)...)
	c.writeSome(c.client)
	for i, end := range stale {
		c.report("stale reads on "+remain[i].Name, end(), true)
	}
	c.report("DNS queries on the client", lookups(), true)
	c.report("writes while the leader is dead", writes(), false)
	c.verify(remain...)
	return dead
}

// leavingAtOnceIsRefused checks that a leave is also refused right after another server was
// killed, before gossip has detected that.
func (c *cluster) leavingAtOnceIsRefused() {
	t := c.t
	followers := c.Others(c.Leader())
	dead, leaver := followers[0], followers[1]
	dead.Kill()
	if _, stderr, status := leaver.Consul("leave"); status != 1 || !strings.Contains(stderr, "quorum") || !strings.Contains(stderr, dead.ServerAddr) {
		t.Errorf("consul leave: status %d, %q, want 1 and that %s is gone", status, stderr, dead.ServerAddr)
	}
	c.writeSome(leaver)
	dead.Restart()
	agenttest.AwaitVoters(c.Servers...)
	c.verify(c.Servers...)
}

// leavingIsRefused checks that a server can leave only with -force while one of three is dead,
// and that the cluster recovers when both are back.
func (c *cluster) leavingIsRefused(dead *agenttest.Agent) {
	t := c.t
	remain := c.Others(dead)
	leaver, last := remain[0], remain[1]
	const reason = "leaving would cost the datacenter its quorum"
	if _, stderr, status := leaver.Consul("leave"); status != 1 || !strings.Contains(stderr, reason) || !strings.Contains(stderr, dead.ServerAddr) {
		t.Errorf("consul leave: status %d, %q, want 1 and the reason: %s: %s", status, stderr, reason, dead.ServerAddr)
	}
	c.writeSome(leaver)
	if _, stderr, status := leaver.Consul("leave", "-force"); status != 0 {
		t.Errorf("consul leave -force: status %d, %s", status, stderr)
	}
	if status := leaver.Wait(); status != 0 {
		t.Errorf("exit status after consul leave -force = %d", status)
	}
	c.awaitMember(leaver.Name, agenttest.Left, last)

	dead.Restart()
	agenttest.AwaitLeader(dead, last)
	c.verify(dead, last)
	leaver.Restart()
	agenttest.AwaitVoters(c.Servers...)
	c.writeSome(leaver)
	c.verify(c.Servers...)
}

// TestClusterMovesUnderAClient restarts all servers at new addresses (hashicorp/consul#1580) while a client agent runs. The client
// knows only the old addresses of the servers, and gossips them to the servers. Memberlist
// alone accepts a new address only 30 seconds after it has detected the member as failed, so
// the agents would find each other after a minute. Then the client moves; its service must
// stay in the catalog throughout.
func TestClusterMovesUnderAClient(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 111)
	agenttest.AwaitVoters(c.Servers...)
	end := c.write(c.client)
	c.writeSome(c.client)
	c.awaitInSnapshots(c.client)
	c.move(121)
	began := time.Now()
	if !c.seesAllMoved(agenttest.Patience / 2) {
		t.Fatal("an agent does not see all new addresses")
	}
	t.Logf("all agents see the new addresses, after %v", rounded(time.Since(began)))
	c.Leader()
	agenttest.AwaitVoters(c.Servers...)
	c.client.Await("accept writes again", func() bool {
		_, err := c.client.Client().KV().Put(&api.KVPair{Key: "again"}, nil)
		return err == nil
	})
	c.report("writes through the client", end(), false)
	c.writeSome(c.client)
	c.verify(c.Servers...)
	c.knowsAddresses(c.client)
	c.clientMoves(141)
}

// clientMoves kills the client agent, which has a service, and starts it at 127.0.0.last with
// the same data. The service must stay in the catalog, and get the new address soon.
func (c *cluster) clientMoves(last int) {
	t := c.t
	if err := c.client.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "web", Port: 80}); err != nil {
		t.Fatal(err)
	}
	const node = "client.node.consul."
	serviceAt := func(want string) func() bool {
		return func() bool {
			found, _, err := c.Servers[0].Client().Catalog().Service("web", "", nil)
			addrs, dnsErr := resolve(c.Servers[0], node)
			return err == nil && len(found) == 1 && found[0].Address == want && dnsErr == nil && slices.Equal(addrs, []string{want})
		}
	}
	c.Servers[0].Await("have the service of the client", serviceAt(c.client.Addr))
	catalog := c.Servers[0].Client().Catalog()
	end := c.repeat(func(ctx context.Context, _ int) error {
		found, _, err := catalog.Service("web", "", (&api.QueryOptions{}).WithContext(ctx))
		if err == nil && len(found) != 1 {
			err = fmt.Errorf("%d instances", len(found))
		}
		return err
	})
	c.client.Kill()
	c.client = agenttest.Launch(t, agenttest.Options{Name: "client", Addr: loopback(last), DataDir: c.client.DataDir, Args: c.Join()})
	c.Clients[0] = c.client
	if !c.seesAllMoved(agenttest.Patience / 2) {
		t.Error("an agent does not see the new address of the client")
	}
	c.Servers[0].Await("have the service at the new address of the client", serviceAt(c.client.Addr))
	c.awaitMember(c.client.Name, agenttest.Alive, append(c.Servers, c.client)...)
	c.report("reads of the service", end(), true)
}

// seesAllMoved reports whether, within a time, every agent sees all agents alive at their
// current addresses.
func (c *cluster) seesAllMoved(within time.Duration) bool {
	all := c.Agents()
	for deadline := time.After(within); ; {
		if !slices.ContainsFunc(all, func(a *agenttest.Agent) bool { return !c.sees(a, all) }) {
			return true
		}
		select {
		case <-deadline:
			return false
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// sees reports whether an agent sees all given agents alive at their current addresses.
func (c *cluster) sees(a *agenttest.Agent, agents []*agenttest.Agent) bool {
	members, _ := a.Client().Agent().Members(false)
	return !slices.ContainsFunc(agents, func(s *agenttest.Agent) bool {
		i := slices.IndexFunc(members, func(m *api.AgentMember) bool { return m.Name == s.Name })
		return i < 0 || members[i].Status != agenttest.Alive || members[i].Addr != s.Addr
	})
}

// move kills the servers, and starts them with their data on addresses from 127.0.0.first on.
func (c *cluster) move(first int) {
	for _, s := range c.Servers {
		s.Kill()
	}
	keepData := func(i int, o *agenttest.Options) { o.DataDir = c.Servers[i].DataDir }
	c.Servers = agenttest.StartCluster(c.t, agenttest.Spec{Servers: 3, Options: agenttest.Options{Addr: loopback(first)}, Customize: keepData}).Servers
}

// knowsAddresses waits until an agent's DNS has the current addresses of all servers.
func (c *cluster) knowsAddresses(a *agenttest.Agent) {
	for _, s := range c.Servers {
		a.Await("resolve "+s.Name+" to its current address", func() bool {
			addrs, err := resolve(a, s.Name+".node.consul.")
			return err == nil && slices.Equal(addrs, []string{s.Addr})
		})
	}
}

// awaitInSnapshots waits until an agent is in the Serf snapshot of each server. Serf writes its
// snapshot only when the next event arrives, so each attempt fires one.
func (c *cluster) awaitInSnapshots(a *agenttest.Agent) {
	for _, s := range c.Servers {
		s.Await("have "+a.Name+" in its Serf snapshot", func() bool {
			_, _, fireErr := s.Client().Event().Fire(&api.UserEvent{Name: "noted"}, nil)
			snapshot, err := os.ReadFile(filepath.Join(s.DataDir, "serf", "local.snapshot"))
			return fireErr == nil && err == nil && bytes.Contains(snapshot, []byte("alive: "+a.Name+" "))
		})
	}
}

// TestClusterWAN joins two datacenters, and reads and writes the data of one through a client
// agent of the other.
func TestClusterWAN(t *testing.T) {
	if !*clusters {
		t.Skip("takes minutes: make cluster")
	}
	t.Parallel()
	c := startCluster(t, agenttest.Spec{Servers: 1, Clients: 1, Options: agenttest.Options{Addr: loopback(72)}})
	near, far := c.Servers[0], agenttest.StartServer(t, agenttest.Options{Name: "far", Addr: loopback(71), Args: []string{"-datacenter", "dc2"}})
	c.client.AwaitOutput(`Synced node info$`)
	if stdout, stderr, status := near.Consul("join", "-wan", far.WANAddr); status != 0 || !strings.HasPrefix(stdout, "Successfully joined cluster by contacting 1 nodes.") {
		t.Fatalf("consul join -wan: status %d, %q, %q", status, stdout, stderr)
	}
	near.Await("know both datacenters", func() bool {
		all, err := near.Client().Catalog().Datacenters()
		return err == nil && slices.Equal(all, []string{"dc1", "dc2"})
	})
	for _, a := range []*agenttest.Agent{near, far} {
		a.Await("show both servers in members -wan", func() bool {
			stdout, _, status := a.Consul("members", "-wan", "-status=alive")
			return status == 0 && strings.Contains(stdout, "s1.dc1 ") && strings.Contains(stdout, "far.dc2 ")
		})
	}

	kv := c.client.Client().KV()
	if _, err := kv.Put(&api.KVPair{Key: "k", Value: []byte("from afar")}, &api.WriteOptions{Datacenter: "dc2"}); err != nil {
		t.Fatal(err)
	}
	if pair, _, err := kv.Get("k", &api.QueryOptions{Datacenter: "dc2"}); err != nil || pair == nil || string(pair.Value) != "from afar" {
		t.Errorf("?dc=dc2 through the client: %v, %v", pair, err)
	}
	if pair, _, err := kv.Get("k", nil); err != nil || pair != nil {
		t.Errorf("it is in dc1 too: %v, %v", pair, err)
	}
	if pair, _, err := far.Client().KV().Get("k", nil); err != nil || pair == nil {
		t.Errorf("in dc2: %v, %v", pair, err)
	}
	for _, a := range []*agenttest.Agent{near, c.client} {
		_, _, err := a.Client().KV().Get("k", &api.QueryOptions{Datacenter: "nowhere"})
		var refusal api.StatusError
		if !errors.As(err, &refusal) || refusal.Code != http.StatusInternalServerError || !strings.HasPrefix(refusal.Body, "No path to datacenter") {
			t.Errorf("%s, of an unknown datacenter: %v", a.Name, err)
		}
	}
	c.serversFollow(far)
	c.datacenterFails(far)
}

// serversFollow checks that a server that joins the LAN pool also joins the WAN pool, and that
// the other datacenter sees it leave.
func (c *cluster) serversFollow(far *agenttest.Agent) {
	second := c.AddServer("")
	status := func(want string) func() bool {
		return func() bool {
			stdout, _, _ := far.Consul("members", "-wan", "-status="+want)
			return strings.Contains(stdout, "s2.dc1 ")
		}
	}
	began := time.Now()
	far.Await("have the second server in the WAN pool", status("alive"))
	c.t.Logf("a new server is in the WAN pool, after %v", rounded(time.Since(began)))
	second.Interrupt()
	if status := second.Wait(); status != 0 {
		c.t.Errorf("exit status after Ctrl-C = %d", status)
	}
	far.Await("see the second server leave the WAN pool", status("left"))
}

// datacenterFails checks that a datacenter whose servers have all failed stays in the list of
// datacenters, and that it is reachable again after they are back.
func (c *cluster) datacenterFails(far *agenttest.Agent) {
	near := c.Servers[0]
	far.Kill()
	began := time.Now()
	near.Await("regard the other datacenter as failed", func() bool {
		stdout, _, _ := near.Consul("members", "-wan", "-status=failed")
		return strings.Contains(stdout, "far.dc2 ")
	})
	c.t.Logf("the other datacenter has failed, after %v", rounded(time.Since(began)))
	for _, a := range []*agenttest.Agent{near, c.client} {
		_, _, err := a.Client().KV().Get("k", &api.QueryOptions{Datacenter: "dc2"})
		const want = "Remote DC has no server currently reachable: far ("
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "the server is marked as failed in the WAN pool") {
			c.t.Errorf("%s: %v, want %s...", a.Name, err, want)
		}
		if got, _ := code(c.t, a, "far.node.dc2.consul."); got != "SERVFAIL" {
			c.t.Errorf("%s: DNS answers %s, want SERVFAIL", a.Name, got)
		}
	}
	if all, err := near.Client().Catalog().Datacenters(); err != nil || !slices.Equal(all, []string{"dc1", "dc2"}) {
		c.t.Errorf("datacenters: %v, %v", all, err)
	}
	far.Restart()
	began = time.Now()
	c.client.Await("find the other datacenter again", func() bool {
		addrs, err := resolve(c.client, "far.node.dc2.consul.")
		return err == nil && slices.Equal(addrs, []string{far.Addr})
	})
	c.t.Logf("the other datacenter is back, after %v", rounded(time.Since(began)))
}

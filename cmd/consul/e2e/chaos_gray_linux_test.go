package e2e

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages/statusrpc"
)

const (
	// grayFaultTime lets gossip declare failures, and lets a session expire, which takes twice its TTL.
	grayFaultTime = 25 * time.Second
	// grayOvertime is how much longer a fault stays if the clients are not being served by then.
	grayOvertime = 20 * time.Second
)

// grayShortForm lists the cells that run without -chaos.
var grayShortForm = []string{"hung-disk/leader", "lan-both/leader", "slow-start/follower"}

// TestGrayMatrix partly breaks one machine in each cell, and checks that the clients of all other agents are still served. It
// prints a table of the results. See "Gray failures" in doc.go.
func TestGrayMatrix(t *testing.T) {
	var cells []*grayCell
	t.Cleanup(func() {
		table := "| Cell | Pause in writes | Elections | Failed requests | Status | Result |\n|---|---|---|---|---|---|\n"
		for _, c := range cells {
			table += c.row()
		}
		t.Log("\n" + table)
	})
	for _, f := range grayFaults {
		for _, role := range grayRoles {
			c := &grayCell{name: f.name + "/" + role}
			if role == "client" && (f.serversOnly || withEtcd()) || f.gossip && withEtcd() || !*chaosAll && !slices.Contains(grayShortForm, c.name) {
				continue
			}
			t.Run(c.name, func(t *testing.T) {
				cells = append(cells, c)
				t.Parallel()
				c.run(t, role, f.inject, !slices.Contains(f.unlisted, role))
			})
		}
	}
}

// grayCell is one fault at one victim.
type grayCell struct {
	*gray
	name               string
	writers, resolvers []*probe // at the healthy nodes
	elections          string
	causes             []string // that the status lists for the victim
	problems           []string
	aborted            string // the result if the test stops in its current phase
}

func (c *grayCell) run(t *testing.T, role string, inject injector, listed bool) {
	c.aborted = "not run"
	c.gray = newGray(t)
	victim := c.victim(role)
	clients := newLoops(t)
	checkClients := c.startClients(clients, victim)
	realtime.Sleep(2*time.Second + c.upTo(time.Second)) // the clients connect, and the fault begins at a random moment
	leader, before := c.leadership()
	t.Logf("%s: the victim is %s, the leader is %s", time.Now().Format(time.StampMilli), victim.Name, leader.Name)
	if (victim == leader) != (role == "leader") {
		t.Fatal("leadership changed before the fault; the machine may be overloaded")
	}

	c.aborted = "no recovery"
	repair := inject(c.gray, victim)
	realtime.Sleep(grayFaultTime) // the duration of the fault
	writers, resolvers := watchProgress(c.writers), watchProgress(c.resolvers)
	realtime.Poll(100*time.Millisecond, grayOvertime, func() bool { return len(writers())+len(resolvers()) == 0 })
	c.report("writes stop", writers()...)
	c.report("DNS stops", resolvers()...)
	c.checkStatus(victim, listed)
	if !repair() {
		c.report("fault not proven", victim.Name)
	}
	t.Logf("%s: the fault has ended", time.Now().Format(time.StampMilli))

	realtime.Sleep(10 * time.Second) // the victim's return must also do no harm, for example with outdated gossip
	c.report("process exits", c.reviveExited()...)
	c.awaitHealthy()
	_, after := c.leadership()
	c.elections = fmt.Sprint(after - before)
	checkClients()
	if failures := sumOf(slices.Concat(c.writers, c.resolvers)).failures; len(failures) > 0 {
		t.Logf("failed requests:\n%v", firstErrors(failures))
	}
	c.aborted = ""
}

// checkStatus records the causes that a healthy server lists for the victim. Other binaries may lack the route.
func (c *grayCell) checkStatus(victim *grayNode, required bool) {
	required = required && cmp.Or(*grayEtcd, *agenttest.ConsulBinary, *agenttest.Binary) == ""
	if !realtime.Poll(250*time.Millisecond, grayOvertime, func() bool {
		var status statusrpc.Status
		_, _ = c.apis[(victim.index+1)%grayServers].Raw().Query(statusPath, &status, nil) // an error leaves it empty
		for _, p := range status.Problems {
			if slices.ContainsFunc(p.Entries, func(e statusrpc.Entry) bool { return e.Node == victim.Name || e.Subject == victim.Name }) {
				c.causes = append(c.causes, string(p.Cause))
			}
		}
		return len(c.causes) > 0 || !required
	}) {
		c.report("not in the status", victim.Name)
	}
}

// startClients starts the clients. finish stops them, and checks their locks, DNS responses and history.
func (c *grayCell) startClients(clients *loops, victim *grayNode) (finish func()) {
	const interval = 250 * time.Millisecond
	healthy := slices.Delete(slices.Clone(c.nodes), victim.index, victim.index+1)
	for _, n := range healthy {
		c.writers = append(c.writers, clients.writer(n.client(grayTimeout), interval))
	}
	// The victim also has work to do, which may fail.
	clients.writer(victim.client(grayTimeout), time.Second)
	clients.every(2*time.Second, func() { _ = c.disturb(victim) })
	if withEtcd() {
		return clients.stop
	}
	var locks []func() bool
	for _, n := range healthy {
		c.resolvers = append(c.resolvers, clients.resolver(n.client(grayTimeout), 2*interval, healthy))
		locks = append(locks, clients.holdLock(n))
	}
	c.load = newChaosLoad(c.chaos, pace{grayTimeout, grayTimeout + interval, 4 * interval})
	endHistory := sync.OnceFunc(c.load.begin())
	c.t.Cleanup(endHistory)
	return func() {
		for i, held := range locks {
			if !held() {
				c.report("lock lost", healthy[i].Name)
			}
		}
		clients.stop()
		endHistory()
		if missing := slices.DeleteFunc(sumOf(c.resolvers).failures, func(err error) bool { return !errors.Is(err, errNotInDNS) }); len(missing) > 0 {
			c.report("service leaves DNS", firstErrors(missing).Error())
		}
		c.checkReplicas()
		c.report("not linearizable", c.history.check(c.t.ArtifactDir())...)
	}
}

// report fails the cell if there are any instances of a problem.
func (c *grayCell) report(problem string, instances ...string) {
	c.t.Helper()
	if len(instances) == 0 {
		return
	}
	c.t.Errorf("%s: %s", problem, strings.Join(instances, ", "))
	if !slices.Contains(c.problems, problem) {
		c.problems = append(c.problems, problem)
	}
}

func (c *grayCell) row() string {
	problems := c.problems
	if c.aborted != "" {
		problems = append(problems, c.aborted)
	} else if len(problems) == 0 && c.t.Failed() {
		problems = []string{"failed"} // for example, an agent printed a stack trace
	}
	writes := sumOf(c.writers)
	return fmt.Sprintf("| %s | %.1f s | %s | %d | %s | %s |\n", c.name, writes.pause.Seconds(), cmp.Or(c.elections, "?"),
		len(writes.failures)+len(sumOf(c.resolvers).failures), strings.Join(c.causes, ", "), cmp.Or(strings.Join(problems, ", "), "ok"))
}

func firstErrors(errs []error) error { return errors.Join(errs[:min(len(errs), 20)]...) }

// TestGrayRestarts restarts servers with SIGTERM under heavy load; every other restart is the leader's. No request to a client
// agent may fail.
func TestGrayRestarts(t *testing.T) {
	if withEtcd() {
		t.Skip("etcd has no client agents: make gray")
	}
	restarts := 2
	if *chaosAll {
		restarts = 30
	}
	g, clients := newGray(t), newLoops(t)
	var probes []*probe
	for _, n := range g.nodes[grayServers:] {
		c, kv := n.client(agenttest.Patience), n.Client().KV()
		for range 8 {
			probes = append(probes, clients.writer(c, 2*time.Millisecond))
		}
		for _, path := range []string{"kv/c1", "kv/c1?consistent", "kv/c1?stale", "health/service/c1"} {
			probes = append(probes, clients.probe("GET "+path+" at "+n.Name, 2*time.Millisecond, func(int) error {
				_, err := c.send(http.MethodGet, "/v1/"+path, "")
				return err
			}))
		}
		for _, key := range []string{"c1", "s1"} { // the first changes constantly, the second rarely
			query := &api.QueryOptions{WaitTime: 5 * time.Second}
			probes = append(probes, clients.probe("blocking query at "+n.Name, 2*time.Millisecond, func(int) error {
				_, meta, err := kv.Get(key, query)
				if err == nil {
					query.WaitIndex = meta.LastIndex
				}
				return err
			}))
		}
		probes = append(probes, clients.resolver(c, 5*time.Millisecond, g.nodes[grayServers:]))
	}
	for i := range restarts {
		realtime.Sleep(time.Second) // load on the complete cluster
		victim, _ := g.leadership()
		if i%2 == 1 {
			victim = g.nodes[(victim.index+1+g.random.IntN(2))%grayServers]
		}
		t.Logf("%s: restarting %s", time.Now().Format(time.StampMilli), victim.Name)
		restartGracefully(g, victim)
		g.awaitHealthy()
		victim.awaitCaughtUp()
		for _, n := range g.nodes {
			n.AwaitMember(victim.Name, agenttest.Alive)
		}
	}
	clients.stop()
	sum := sumOf(probes)
	t.Logf("%d restarts: %d requests succeeded, %d failed", restarts, sum.successes, len(sum.failures))
	check(t, firstErrors(sum.failures))
}

// awaitCaughtUp waits until a server has applied all writes so far, as an operator does before restarting the next one.
func (n *grayNode) awaitCaughtUp() {
	var latest *api.KVPair
	n.Await("catch up", func() bool {
		if latest == nil {
			latest, _, _ = n.Client().KV().Get(n.Name, nil)
		}
		own, _, _ := n.Client().KV().Get(n.Name, &api.QueryOptions{AllowStale: true})
		return latest != nil && own != nil && own.ModifyIndex >= latest.ModifyIndex
	})
}

// TestGrayOverload makes all disks slow and all CPUs busy for -chaos-time. No server would be a better leader, so there must be no
// election, and no process may exit.
func TestGrayOverload(t *testing.T) {
	if !*chaosAll {
		t.Skip("occupies all CPUs: make gray")
	}
	g, clients := newGray(t), newLoops(t)
	_, before := g.leadership()
	for range 4 * runtime.NumCPU() {
		busy := exec.Command("sh", "-c", "while :; do :; done")
		check(t, g.network.Hosts[0].Start(busy))
		t.Cleanup(func() { _, _ = busy.Process.Kill(), busy.Wait() })
	}
	var writers []*probe
	var repairs []func() bool
	for _, n := range g.nodes {
		repairs = append(repairs, slowDisk(g, n))
		writers = append(writers, clients.writer(n.client(grayTimeout), 100*time.Millisecond), clients.writer(n.client(agenttest.Patience), 100*time.Millisecond))
		clients.every(5*time.Second, func() { _ = g.disturb(n) })
	}
	realtime.Sleep(*chaosTime) // the duration of the fault
	writes := sumOf(writers)
	for i, repair := range repairs {
		if !repair() {
			t.Errorf("no sync of %s was delayed", g.nodes[i].Name)
		}
	}
	exited := g.reviveExited()
	_, after := g.leadership()
	t.Logf("%v of overload: %d elections, %d exits; %d writes succeeded, %d failed or timed out", *chaosTime, after-before, len(exited), writes.successes, len(writes.failures))
	if after != before || len(exited) > 0 || writes.successes == 0 {
		t.Errorf("want no election, no exit and some writes; these nodes exited: %v", exited)
	}
	g.awaitHealthy()
}

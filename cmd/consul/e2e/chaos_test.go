package e2e

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

var (
	chaosAll     = flag.Bool("chaos", false, "run TestChaos and the TestGray tests in full, and TestStatusOfMistakes with the race detector")
	chaosSeed    = flag.Uint64("chaos-seed", 1, "the random seed of TestChaos; 0: a new one")
	chaosTime    = flag.Duration("chaos-time", 15*time.Second, "for how long TestGrayOverload and each scenario of TestChaos break things")
	chaosServers = flag.Int("chaos-servers", 0, "only the scenarios of TestChaos with this number of servers; 0: all")
	chaosOnly    = flag.String("chaos-only", "", "only the scenarios of TestChaos with this fault; empty: all")
)

// scenarios are the scenarios of TestChaos. Each runs with three servers and with five.
var scenarios = []struct {
	name   string
	faults []fault
	least  time.Duration // the scenario runs at least this long, whatever -chaos-time says
}{
	{name: "partition", faults: []fault{partition}},
	{name: "long-partition", faults: []fault{partLong}, least: longPart + time.Second},
	{name: "leader-alone", faults: []fault{leaderAlone}},
	{name: "one-way", faults: []fault{oneWay, leaderDeaf, leaderMute}},
	{name: "bridge", faults: []fault{bridge}},
	{name: "pause", faults: []fault{pauseLeader, pauseLeader, pauseOne, pauseMost}},
	{name: "long-pause", faults: []fault{pauseLong}, least: longPause},
	{name: "kill", faults: []fault{killOne, killLeader, killAll}},
	{name: "slow", faults: []fault{slowOne, slowLeader, slowAll}},
	{name: "clock", faults: []fault{clockOne, clockLeader, clockAll}},
	{name: "hand-over", faults: []fault{handOver}},
	{name: "mix", faults: mixture},
}

// TestChaos breaks the network between agents, suspends them, kills them and changes their clocks,
// while clients read and write keys through all of them. The requests and answers are recorded, and the
// history of each key must be linearizable: `default` and `consistent` reads return every write that was
// acknowledged before the read began, no value that was read disappears, and no write is executed twice.
// The same applies to health reads, which the client agent serves from its replica (see beginHealth).
// Access control is on: tokens are created, used and revoked all the time (see chaosTokens).
// After the last fault has ended, the servers must agree on a leader within ten seconds, and all agents
// must have the same keys.
//
// The seed repeats the faults and their times, but the processes may behave differently.
func TestChaos(t *testing.T) {
	if !*chaosAll {
		t.Parallel()
		c := newChaos(t, 3, 1)
		c.run([]fault{pauseLeader}, time.Second)
		return
	}
	selected := false
	for _, servers := range []int{3, 5} {
		for _, s := range scenarios {
			if *chaosServers != 0 && *chaosServers != servers || *chaosOnly != "" && *chaosOnly != s.name {
				continue
			}
			selected = true
			t.Run(fmt.Sprintf("%s/%d", s.name, servers), func(t *testing.T) {
				c := newChaos(t, servers, 2)
				c.run(s.faults, max(s.least, *chaosTime))
			})
		}
	}
	if !selected {
		t.Errorf("no scenario matches -chaos-servers %d -chaos-only %q", *chaosServers, *chaosOnly)
	}
}

// chaos is a cluster with faults, the clients that use it, and the history of their requests.
type chaos struct {
	t       *testing.T
	servers []*agenttest.Agent
	agents  []*agenttest.Agent // the servers, then the client agents
	apis    []*api.Client      // of agents
	network *network.Network   // agents[i] runs on host i; nil if the test lacks the permission for a network
	random  *rand.Rand         // for the test's goroutine only
	history *history
	load    *chaosLoad
	tokens  *chaosTokens
}

// recovery is the time for the servers to agree on a leader after the last fault.
const recovery = 10 * time.Second

// newChaos starts servers and a client agent, each on a host of its own if possible. clients is the
// number of clients for each agent.
func newChaos(t *testing.T, servers, clients int) *chaos {
	t.Helper()
	seed := *chaosSeed
	if seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("to repeat it: make linearizable ARGS='-chaos-servers %d -chaos-seed %d'", servers, seed)
	c := &chaos{t: t, random: rand.New(rand.NewPCG(seed, 0)), history: newHistory()}
	spec := agenttest.Spec{Servers: servers, Clients: 1, Options: agenttest.Options{Client: "127.0.0.1", Args: agenttest.ACLs(chaosManager, "agent", "default")}}
	spec.Options.Args = append(spec.Options.Args, "-hcl", `telemetry { prometheus_retention_time = "1h" }`)
	if hosts, err := network.New(t, servers+1); err == nil {
		c.network, spec.Hosts = hosts, hosts.Hosts
	} else if *chaosAll {
		t.Fatal(err) // the short form only pauses a server, which needs no network
	}
	if c.random.IntN(2) == 0 {
		t.Log("the servers make frequent snapshots, so a server that is behind receives one instead of log entries")
		spec.ServerArgs = frequentSnapshots
	}
	c.use(agenttest.StartCluster(t, spec))
	agenttest.AwaitLeader(c.servers...)
	paces := append(slices.Repeat([]pace{normalPace, shortTimeout, shortTimeout, shortTimeout}, clients), noTimeout)
	c.load, c.tokens = newChaosLoad(c, paces...), newChaosTokens(c)
	return c
}

func (c *chaos) use(started *agenttest.Cluster) {
	c.servers, c.agents = started.Servers, started.Agents()
	for _, a := range c.agents {
		c.apis = append(c.apis, a.Client())
	}
}

// run injects random faults, one after the other, for some time. Then it checks that the cluster
// recovers, and that the history is linearizable.
func (c *chaos) run(faults []fault, duration time.Duration) {
	c.t.Helper()
	end := c.load.begin()
	c.load.progress(100)
	endTokens := c.tokens.begin()
	endHealth := c.beginHealth()
	done := map[string]int{}
	for began := time.Now(); time.Since(began) < duration; {
		f := faults[c.random.IntN(len(faults))]
		done[f.name]++
		undo := f.do(c)
		c.wait(time.Second, f.lasts)
		undo()
		c.wait(0, f.rest)
	}
	c.checkRecovery()
	endHealth()
	endTokens()
	c.tokens.checkRevoked()
	end()
	c.checkReplicas()
	wrong := c.history.check(c.t.ArtifactDir())
	for _, w := range wrong {
		c.t.Error(w)
	}
	all, unknown := c.history.count()
	c.t.Logf("%v: %d operations on %d keys, %d of them with an unknown outcome, %d refused; longest gap %v, slowest answer of each agent %v",
		done, all, len(c.history.keys), unknown, c.load.refused.Load(), rounded(c.load.gap()), c.load.slow)
}

// wait waits for least, and a random time of up to more.
func (c *chaos) wait(least, more time.Duration) {
	realtime.Sleep(least + time.Duration(c.random.Int64N(int64(more)+1))) // the duration of a fault, or of the rest after it
}

// checkRecovery checks that the servers agree on a leader soon after the last fault, and waits until
// every agent serves requests.
func (c *chaos) checkRecovery() {
	c.t.Helper()
	began := time.Now()
	agenttest.AwaitLeader(c.servers...)
	agreed := time.Since(began)
	c.load.awaitAll()
	c.t.Logf("after the last fault, the servers agreed on a leader after %v, and all agents served after %v", rounded(agreed), rounded(time.Since(began)))
	if *chaosAll && agreed > recovery {
		c.t.Errorf("the servers agreed on a leader after %v, want it within %v", rounded(agreed), recovery)
	}
}

// leader returns the index of the leader, by the answers of a majority of the servers.
func (c *chaos) leader() int {
	c.t.Helper()
	votes := map[int]int{}
	var leader int
	c.agents[0].Await("have a leader", func() bool {
		clear(votes)
		for _, a := range c.apis[:len(c.servers)] {
			addr, _ := a.Status().Leader()
			i := slices.IndexFunc(c.servers, func(s *agenttest.Agent) bool { return s.ServerAddr == addr })
			if votes[i]++; i >= 0 && votes[i] > len(c.servers)/2 {
				leader = i
				return true
			}
		}
		return false
	})
	return leader
}

// checkReplicas waits until all agents have the same keys in their own copies. Then it reads all keys
// through each agent and adds the results to the history. The load must have ended.
func (c *chaos) checkReplicas() {
	c.t.Helper()
	list := func(i int, q *api.QueryOptions) string {
		pairs, _, err := c.apis[i].KV().List(chaosPrefix, q)
		if err != nil {
			return err.Error()
		}
		var text strings.Builder
		for _, p := range pairs {
			fmt.Fprintln(&text, p.Key, string(p.Value), p.CreateIndex, p.ModifyIndex)
		}
		return text.String()
	}
	for i, a := range c.agents {
		c.awaitEqual(a, func() (own, all string) {
			// Read both each time: a write whose client has given up may still be executed.
			return list(i, &api.QueryOptions{AllowStale: true}), list(0, &api.QueryOptions{RequireConsistent: true})
		})
	}
	for i, a := range c.agents {
		for _, q := range []*api.QueryOptions{nil, {RequireConsistent: true}} {
			from := c.history.now()
			pairs, _, err := c.apis[i].KV().List(chaosPrefix, q)
			if err != nil {
				c.t.Fatalf("%s: %v", a.Name, err)
			}
			to := c.history.now()
			values := map[string]string{}
			for _, p := range pairs {
				values[p.Key] = string(p.Value)
				c.history.saw(p.Key, string(p.Value), p.ModifyIndex)
			}
			for key := range c.history.keys {
				value, ok := values[key]
				if !ok {
					value = absent
				}
				c.history.add(key, -i, call{verb: getKey, how: "final read, " + a.Name}, from, outcome{value: value}, to)
			}
		}
	}
}

// awaitEqual waits until an agent's own copy equals the state of the leader. If that does not happen, it
// logs both, and the raft statistics of each server.
func (c *chaos) awaitEqual(a *agenttest.Agent, read func() (own, all string)) {
	c.t.Helper()
	own, all := read()
	defer func() {
		if own == all {
			return
		}
		c.t.Logf("agent %s has:\n%s\nthe others:\n%s", a.Name, own, all)
		for _, s := range c.servers {
			info, errs, _ := s.Consul("info")
			c.t.Logf("%s:\n%s%s", s.Name, info, errs)
		}
	}()
	a.Await("have in its own copy what the others have", func() bool {
		own, all = read()
		return own == all
	})
}

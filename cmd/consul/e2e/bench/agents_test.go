//go:build bench

package bench

import (
	"flag"
	"fmt"
	"math"
	"net/netip"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/consul/api"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/serverrpc/client"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

var (
	agentCounts  = flag.String("agents", "1000,10000", "the numbers of light agents for TestAgents")
	agentMembers = flag.Int("agents-members", 32, "how many members gossip by themselves, beside the crowd of light agents")
	agentServers = flag.String("agents-servers", "1,3", "the numbers of servers")
	agentACLs    = flag.Bool("agents-acls", false, "enable ACLs with the default policy allow, so that the agents check their tokens")
	steadyTime   = flag.Duration("agents-steady", 20*time.Second, "how long each steady state is measured")
)

const (
	partitionTime = 15 * time.Second
	herdPatience  = 2 * time.Minute
	// maxConnecting is how many agents connect at the same time. With more, the simulator itself would miss the time limits
	// of its handshakes, and do nothing but repeat them.
	maxConnecting = 256
	// simulatorMemory is the size at which the simulator begins to collect garbage.
	simulatorMemory = 8 << 30
)

// TestAgents measures servers with thousands of light agents: in the steady state, and when all come back at once. It fails only
// if a member that is well is taken for failed, or if agents do not come back. docs/reference/performance.md explains the table.
func TestAgents(t *testing.T) {
	// A collection of the stacks of all agents takes seconds, in which they fall behind.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(simulatorMemory))
	var all []*scaled
	for _, count := range numbers(t, *agentCounts) {
		s := &scaled{factor: float64(count) / 1000, size: population{nodes: count, instances: count}, values: map[string]float64{}}
		all = append(all, s)
		for _, servers := range numbers(t, *agentServers) {
			t.Run(fmt.Sprintf("%d_agents_%d_servers", count, servers), func(t *testing.T) {
				s.t = t
				runtime.GC() // the agents of the last run
				if d := newDatacenter(s, servers, count); servers == 1 {
					d.oneServer()
				} else {
					d.loseLeader()
				}
			})
		}
	}
	fmt.Println(scaleTable(all))
}

func numbers(t *testing.T, list string) (all []int) {
	for text := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(text)
		check(t, err)
		all = append(all, n)
	}
	return all
}

// datacenter has servers, light agents, and a LAN pool.
type datacenter struct {
	*scaled
	count   int
	servers []*agenttest.Agent
	alive   []messages.Server
	agents  []*lightAgent
	routers [60]lightRouter // divisible by any number of servers up to six
	before  float64         // the heap of the leader without agents, in MiB
	started uint64          // the index at which all agents had started

	reporting bool        // the servers accept status reports
	faulty    atomic.Bool // every agent has a condition

	running sync.WaitGroup
	system  *actor.ActorSystem
	empty   *state.Store

	unreachable           atomic.Bool   // no server can be reached
	connecting            chan struct{} // has a value for each agent that waits for the first answer on a connection
	begun, dials, reloads atomic.Int64  // agents with a first answer, attempts to connect, copies of the whole catalog
	responses             atomic.Int64  // received by all agents
	falseFailures         sync.Map      // names
	killed                atomic.Value  // the name of the server that the test has killed
}

func newDatacenter(s *scaled, servers, count int) *datacenter {
	d := &datacenter{scaled: s, count: count, system: actortest.System(s.t), empty: state.NewStore(), connecting: make(chan struct{}, maxConnecting)}
	args := []string{"-log-level", "warn", "-hcl", "enable_debug = true"}
	if *agentACLs {
		args = append(args, "-hcl", fmt.Sprintf(`acl { enabled = true, default_policy = "allow", tokens { initial_management = %q } }`, lightToken))
	}
	c := agenttest.StartCluster(s.t, agenttest.Spec{Servers: servers, Options: agenttest.Options{Addr: "127.0.0.1", Args: args}})
	d.servers, s.agent = c.Servers, c.Leader()
	for _, a := range d.servers {
		d.alive = append(d.alive, messages.Server{Name: a.Name, Datacenter: "dc1", Addr: netip.MustParseAddrPort(a.ServerAddr)})
	}
	s.t.Cleanup(func() {
		for _, a := range d.agents {
			d.running.Go(a.stop)
		}
		d.running.Wait()
		var names []any
		for name := range d.falseFailures.Range {
			names = append(names, name)
		}
		if len(names) > 0 {
			s.t.Errorf("%d members that are well were taken for failed, such as %v", len(names), names[0])
		}
	})
	d.gossip()
	d.register()
	if servers == 1 {
		d.pushPulls()
	}
	d.before = s.heap()
	d.startRouters()
	d.startAgents()
	return d
}

func (d *datacenter) startAgents() {
	began, index := time.Now(), d.mark()
	services := make([]uint64, d.count/lightInstances)
	health := d.agent.Client().Health()
	for i := range services {
		_, meta, err := health.Service(serviceName(i), "", false, nil)
		check(d.t, err)
		services[i] = meta.LastIndex
	}
	for len(d.agents) < d.count {
		for range min(500, d.count-len(d.agents)) {
			d.agents = append(d.agents, d.newLightAgent(len(d.agents), index, services))
		}
		d.agent.Await("answer new agents", func() bool { return d.begun.Load() == int64(len(d.agents)) })
	}
	d.started = d.mark()
	d.awaitAll(d.started)
	for _, a := range d.agents {
		a.startChores()
	}
	d.startReports()
	d.t.Logf("%d agents have started in %v", d.count, time.Since(began).Round(time.Second))
}

// scaledInterval returns an interval that grows by its own length with each doubling of the datacenter beyond a size, as those
// of anti-entropy and of push/pull do.
func (d *datacenter) scaledInterval(interval time.Duration, size int) time.Duration {
	return interval * time.Duration(max(1, 1+math.Ceil(math.Log2(float64(d.count)/float64(size)))))
}

// register puts the nodes of the agents into the catalog, with the check that the leader gives to members.
func (d *datacenter) register() {
	pool := client.NewPool(client.Config{Logger: zap.NewNop()})
	defer pool.Close()
	var writers sync.WaitGroup
	var next atomic.Int64
	for range 64 {
		writers.Go(func() {
			for n := int(next.Add(1)) - 1; n < d.count; n = int(next.Add(1)) - 1 {
				node := lightRegistration(n, false)
				node.Checks = append(node.Checks, &wire.HealthCheck{
					Node: node.Node, CheckID: wire.SerfCheckID, Name: wire.SerfCheckName, Status: wire.HealthPassing, Output: wire.SerfCheckAliveOutput,
				})
				if err := pool.Call(d.t.Context(), d.agent.ServerAddr, "Catalog.Register", node, new(struct{})); err != nil {
					d.t.Error(err)
				}
			}
		})
	}
	writers.Wait()
}

// mark changes the instance of markerService, and returns the index of the change.
func (d *datacenter) mark() (index uint64) {
	catalog := d.agent.Client().Catalog()
	marker := &api.CatalogRegistration{Node: markerService, Address: "10.255.0.1", Service: &api.AgentService{Service: markerService, Tags: []string{time.Now().Format("150405.000000")}}}
	d.agent.Await("accept a write", func() bool {
		if _, err := catalog.Register(marker, nil); err != nil {
			return false
		}
		found, _, _ := catalog.Service(markerService, "", nil)
		if len(found) > 0 {
			index = found[0].ModifyIndex
		}
		return index > 0
	})
	return index
}

// awaitAll waits until the replica and the query of each agent have a change.
func (d *datacenter) awaitAll(index uint64) {
	until := time.Now().Add(herdPatience)
	for _, a := range d.agents {
		if !realtime.Poll(10*time.Millisecond, time.Until(until), func() bool { return a.copied.Load() >= index && a.queried.Load() >= index }) {
			d.t.Fatalf("agent %d lacks change %d: its replica has %d, its query %d", a.number, index, a.copied.Load(), a.queried.Load())
		}
	}
}

// herd records how long it takes after an event until all agents have a change that is made after it, and what that costs.
func (d *datacenter) herd(what string, event func()) {
	dials, reloads := d.dials.Load(), d.reloads.Load()
	event()
	stop := d.profileUntil(fmt.Sprint(what, d.count))
	own, responses := agenttest.CPUTime(os.Getpid()), d.responses.Load()
	d.spend(what, func() { d.awaitAll(d.mark()) })
	d.record(what+", CPU of the simulator (s)", (agenttest.CPUTime(os.Getpid()) - own).Seconds())
	d.record(what+", responses to an agent", float64(d.responses.Load()-responses)/float64(d.count))
	stop()
	d.record(what+", attempts to connect of an agent", float64(d.dials.Load()-dials)/float64(d.count))
	d.record(what+", copies of the catalog", float64(d.reloads.Load()-reloads))
	d.checkNodes()
}

// checkNodes counts the members that the leader has taken for failed in the catalog, even if only for a while.
func (d *datacenter) checkNodes() {
	checks, _, err := d.agent.Client().Health().State(api.HealthAny, nil)
	check(d.t, err)
	for _, c := range checks {
		if c.CheckID == wire.SerfCheckID && c.ModifyIndex > d.started && d.killed.Load() != c.Node {
			d.falseFailures.Store(c.Node, true)
		}
	}
}

// steady records the CPU load while nothing changes.
func (d *datacenter) steady(what string) {
	stop := d.profile(fmt.Sprint(what, d.count))
	cpu, own := agenttest.CPUTime(d.agent.Pid()), agenttest.CPUTime(os.Getpid())
	realtime.Sleep(*steadyTime) // the measured period
	d.record(what+" (cores)", (agenttest.CPUTime(d.agent.Pid())-cpu).Seconds()/steadyTime.Seconds())
	d.record(what+", the simulator (cores)", (agenttest.CPUTime(os.Getpid())-own).Seconds()/steadyTime.Seconds())
	stop()
}

func (d *datacenter) oneServer() {
	d.record("heap for each agent (KiB)", (d.heap()-d.before)*1024/float64(d.count))
	d.steady("steady state")
	if *benchProfile != "" {
		d.saveProfile("heap", fmt.Sprint("heap", d.count))
	}
	d.record("resident (MiB)", d.memory())
	d.spend("a change reaches all", func() { d.awaitAll(d.mark()) })
	if d.reporting {
		d.steadyWithConditions()
	}

	d.herd("after a restart", func() {
		d.get("/v1/snapshot?token=" + lightToken) // the server starts from a snapshot that is newer than what the agents have
		d.unreachable.Store(true)
		d.kill(d.agent)
		began := time.Now()
		d.agent.Restart()
		d.record("a restart, until the server listens (s)", time.Since(began).Seconds())
		d.unreachable.Store(false)
	})
	d.herd("after a partition", func() {
		d.unreachable.Store(true)
		for _, a := range d.agents {
			a.cut()
		}
		realtime.Sleep(partitionTime) // the duration of the fault
		d.unreachable.Store(false)
	})
}

func (d *datacenter) loseLeader() {
	d.herd("after the death of the leader", func() {
		dead := slices.Index(d.servers, d.agent)
		d.kill(d.agent)
		d.agent = d.servers[(dead+1)%len(d.servers)]
		d.route(slices.Delete(slices.Clone(d.alive), dead, dead+1))
	})
}

func (d *datacenter) kill(a *agenttest.Agent) {
	d.killed.Store(a.Name)
	a.Kill()
}

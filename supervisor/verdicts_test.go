package supervisor

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/agent/coordinate"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

var verdictSeed = flag.Uint64("verdict-seed", 1, "the seed of the states that TestPageVerdicts generates")

var (
	verdictServices = []string{"s0", "s1", "s2"}
	externalNodes   = []string{"x0", "x1", "x2"} // the last one has no instances

	// stateMixes are the states to draw from, for instances and for nodes. In a mix with a single kind of fault, no worse one can mask it.
	stateMixes = []struct{ instances, nodes string }{
		{"passing", "passing"},
		{"warning", "passing"},
		{"passing", "warning"},
		{"passing warning", "passing"},
		{"passing maintenance", "passing"},
		{"passing", "passing maintenance"},
		{"passing critical", "passing"},
		{"passing warning critical maintenance", "passing warning critical maintenance"},
		{"passing passing warning critical maintenance", "passing passing passing warning critical maintenance"},
	}
)

// verdictCluster is three servers with generated instances. The first server shows the pages, and is the one that survives.
type verdictCluster struct {
	t        *testing.T
	random   *rand.Rand
	commands cli.Table
	servers  []*site
	client   *api.Client
}

// CheckVerdicts compares the pages with the API, DNS, `consul status` and `consul health` on generated states: in a healthy cluster,
// with a hung actor, and without a leader.
func CheckVerdicts(t *testing.T, commands cli.Table) {
	hung, release := context.WithCancel(t.Context())
	defer release()
	c := startVerdictCluster(hung, t, commands)
	c.awaitStatus("three working servers", func(s statusrpc.Status) bool { return s.FailureTolerance != nil && *s.FailureTolerance == 1 })
	c.compareMixes("healthy")

	c.servers[1].tell(coordinate.Name, &hang{})
	c.awaitStatus("the hung actor", func(s statusrpc.Status) bool { return countProblem(s, "actor-hung") == 1 })
	c.compareMixes("hung actor")
	release()

	c.generate("passing passing passing passing warning critical maintenance", "passing")
	c.compare("before the outage")
	c.servers[1].stop()
	c.servers[2].stop()
	c.awaitStatus("the outage", func(s statusrpc.Status) bool { return s.Leader == "" && countProblem(s, "server-failed") == 2 })
	c.compare("no leader")
}

// startVerdictCluster starts the servers. A hang of their coordinate actor lasts until hung is done.
func startVerdictCluster(hung context.Context, t *testing.T, commands cli.Table) *verdictCluster {
	hangable := func(tree []child) {
		c := &tree[slices.IndexFunc(tree, func(c child) bool { return c.name == coordinate.Name })]
		produce := c.produce
		c.produce = func() actor.Actor {
			inner := produce()
			return actor.ReceiveFunc(func(ctx actor.Context) {
				if _, ok := ctx.Message().(*hang); ok {
					<-hung.Done()
					return
				}
				inner.Receive(ctx)
			})
		}
	}
	c := &verdictCluster{t: t, random: rand.New(rand.NewPCG(*verdictSeed, 0)), commands: commands}
	for i := range 3 {
		s := newSite(t)
		s.cfg.Node.Name, s.cfg.Node.ID = fmt.Sprint("server", i), fmt.Sprint("6f6c1ae0-52b0-4b5e-8c8e-5a4e1d0f0c0", i)
		s.cfg.HTTP.UI.Path, s.cfg.HostMetrics = "/ui/", false // the machine's disk must not add a problem
		s.cfg.Settings.DNS.AllowStale, s.cfg.Settings.DNS.MaxStale = true, time.Hour
		s.cfg.Queries.Hold = time.Millisecond // every read of an outage waits this long
		if i > 0 {
			s.cfg.Raft.Bootstrap, s.follows = false, true
			s.cfg.Settings.RetryJoin = map[messages.Pool]messages.RetryJoin{messages.LAN: {Addresses: []string{c.servers[0].at("lan")}}}
		}
		s.start(hangable)
		c.servers = append(c.servers, s)
	}
	var err error
	c.client, err = api.NewClient(&api.Config{Address: c.servers[0].at("http")})
	agenttest.Check(t, err)
	return c
}

func countProblem(s statusrpc.Status, cause statusrpc.Cause) int {
	if i := slices.IndexFunc(s.Problems, func(p statusrpc.Problem) bool { return p.Cause == cause }); i >= 0 {
		return s.Problems[i].Count
	}
	return 0
}

func (c *verdictCluster) awaitStatus(what string, ok func(statusrpc.Status) bool) {
	c.t.Helper()
	c.servers[0].await(what, func() bool {
		var status statusrpc.Status
		_, err := c.client.Raw().Query("/v1/operator/status", &status, nil)
		return err == nil && ok(status)
	})
}

func (c *verdictCluster) compareMixes(stage string) {
	for _, mix := range stateMixes {
		c.generate(mix.instances, mix.nodes)
		c.compare(fmt.Sprint(stage, " ", mix))
	}
}

// generate replaces the instances, and the checks of the external nodes. Each instance has its own port, by which DNS identifies it.
func (c *verdictCluster) generate(instanceStates, nodeStates string) {
	draw := func(states string) string { all := strings.Fields(states); return all[c.random.IntN(len(all))] }
	for _, node := range externalNodes {
		c.put(c.servers[0], "/v1/catalog/deregister", `{"Node":%q}`, node)
		c.putExternal(node, "", draw(nodeStates), "null")
	}
	for i, name := range verdictServices {
		for j, node := range externalNodes[:c.random.IntN(len(externalNodes))] {
			c.putExternal(node, name, draw(instanceStates), fmt.Sprintf(`{"Service":%q,"Port":%d}`, name, 100*i+j+10))
		}
		server, state := c.servers[i], draw(instanceStates)
		c.put(server, "/v1/agent/service/register", `{"Name":%q,"Port":%d,"Check":{"TTL":"1h"}}`, name, 100*i+1)
		c.put(server, "/v1/agent/check/update/service:"+name, `{"Status":%q}`, strings.Replace(state, wire.HealthMaint, wire.HealthPassing, 1))
		c.put(server, fmt.Sprint("/v1/agent/service/maintenance/", name, "?enable=", state == wire.HealthMaint), "")
	}
}

// putExternal registers an external node or instance, with a check that gives it the state.
func (c *verdictCluster) putExternal(node, id, state, service string) {
	check := "check:" + id
	if state == wire.HealthMaint {
		check, state = wire.MaintenanceID(id), wire.HealthCritical
	}
	c.put(c.servers[0], "/v1/catalog/register", `{"Node":%q,"Address":"127.0.0.1","Service":%s,"Check":{"CheckID":%q,"Name":"check","ServiceID":%q,"Status":%q}}`,
		node, service, check, id, state)
}

func (c *verdictCluster) put(s *site, path, format string, args ...any) {
	if status, text := s.ask(c.t, http.MethodPut, path, fmt.Sprintf(format, args...), ""); status != http.StatusOK {
		c.t.Fatalf("PUT %s: %d %s", path, status, text)
	}
}

// compare waits until all sources agree, because they are read at different moments. After one failure, the test no longer waits.
func (c *verdictCluster) compare(stage string) {
	var differences []string
	eventually(func() bool {
		differences = c.differences()
		return differences == nil || c.t.Failed()
	})
	if differences != nil {
		c.t.Errorf("seed %d, %s:\n%s", *verdictSeed, stage, strings.Join(differences, "\n"))
	}
}

package e2e

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

var growthSize = flag.Int("growth", 60, "the smaller of the two sizes in TestGrowth")

// growth is work on a number of things.
type growth struct {
	args func(n int) []string                  // of the agent; optional
	do   func(a *agenttest.Agent, n int) error // nil: the start of the agent
	same bool                                  // do changes as much in both sizes, so it should cost the same
}

// TestGrowth does each kind of work with n and with 10 n things, and compares the processor time of the agent. Work whose cost
// grows with the square takes 100 times as much.
func TestGrowth(t *testing.T) {
	t.Parallel()
	for name, g := range map[string]growth{
		"start":    {args: definitions(t)},
		"reload":   {args: definitions(t), do: func(a *agenttest.Agent, _ int) error { return a.Client().Agent().Reload() }},
		"services": {do: registerServices},
		"reports": {args: definitions(t), same: true, do: func(a *agenttest.Agent, _ int) error {
			return repeat(100, func(i int) error {
				return a.Client().Agent().UpdateTTL(fmt.Sprint("c", i%*growthSize), fmt.Sprint(i), []string{api.HealthPassing, api.HealthWarning}[i/(*growthSize)%2])
			})
		}},
		"nodes": {do: func(a *agenttest.Agent, n int) error {
			return repeat(n, func(i int) error {
				node := &api.CatalogRegistration{Node: fmt.Sprint("n", i), Address: "10.0.0.1", Service: &api.AgentService{Service: "web"}}
				_, err := a.Client().Catalog().Register(node, nil)
				return err
			})
		}},
		"keys": {do: func(a *agenttest.Agent, n int) error {
			return repeat(n, func(i int) error {
				_, err := a.Client().KV().Put(&api.KVPair{Key: fmt.Sprint("a/", i)}, nil)
				return err
			})
		}},
		"resolvers behind a gateway": {do: writeResolvers},
		"intentions": {do: func(a *agenttest.Agent, n int) error {
			return repeat(n, func(i int) error {
				_, err := a.Client().Connect().IntentionUpsert(&api.Intention{SourceName: "web", DestinationName: fmt.Sprint("s", i), Action: "allow"}, nil)
				return err
			})
		}},
		"sessions": {do: func(a *agenttest.Agent, n int) error {
			return repeat(n, func(int) error {
				_, _, err := a.Client().Session().Create(&api.SessionEntry{TTL: "1h"}, nil)
				return err
			})
		}},
		"prepared queries": {do: func(a *agenttest.Agent, n int) error {
			return repeat(n, func(i int) error {
				_, _, err := a.Client().PreparedQuery().Create(&api.PreparedQueryDefinition{Name: fmt.Sprint("q", i), Service: api.ServiceQuery{Service: "web"}}, nil)
				return err
			})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			small, large := g.cost(t, *growthSize), g.cost(t, 10**growthSize)
			most := 25*small + time.Second // a start costs something, too, and a busy machine measures badly
			if g.same {
				most = 4*small + time.Second
			}
			t.Logf("%d: %v, %d: %v", *growthSize, small, 10**growthSize, large)
			if large > most {
				t.Errorf("%d cost %v of processor time, and %d cost %v", *growthSize, small, 10**growthSize, large)
			}
		})
	}
}

// cost returns the processor time of the agent for the work.
func (g growth) cost(t *testing.T, n int) time.Duration {
	args := agenttest.Bootstrap()
	if g.args != nil {
		args = append(args, g.args(n)...)
	}
	a := agenttest.Start(t, agenttest.Options{Name: "a", Args: args})
	defer a.Kill()
	a.AwaitLeader()
	wanted := 1 // the check of the node
	if g.args != nil {
		wanted += n
	}
	a.Await("all checks in the catalog", func() bool {
		checks, _, err := a.Client().Health().Node("a", nil)
		return err == nil && len(checks) >= wanted
	})
	if g.do == nil {
		return agenttest.CPUTime(a.Pid())
	}
	before := agenttest.CPUTime(a.Pid())
	if err := g.do(a, n); err != nil {
		t.Fatal(err)
	}
	return agenttest.CPUTime(a.Pid()) - before
}

// definitions returns the arguments for an agent with a number of services, each with a TTL check.
func definitions(t *testing.T) func(n int) []string {
	return func(n int) []string {
		var services []map[string]any
		for i := range n {
			services = append(services, map[string]any{"name": fmt.Sprint("s", i), "check": map[string]any{"id": fmt.Sprint("c", i), "ttl": "1h"}})
		}
		text, err := json.Marshal(map[string]any{"services": services})
		path := filepath.Join(t.TempDir(), "services.json")
		if err == nil {
			err = os.WriteFile(path, text, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		return []string{"-config-file", path}
	}
}

func registerServices(a *agenttest.Agent, n int) error {
	return repeat(n, func(i int) error {
		return a.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{Name: fmt.Sprint("s", i)})
	})
}

func writeResolvers(a *agenttest.Agent, n int) error {
	gateway := &api.IngressGatewayConfigEntry{Kind: api.IngressGateway, Name: "in"}
	for i := range n {
		behind := []api.IngressService{{Name: fmt.Sprint("s", i)}}
		gateway.Listeners = append(gateway.Listeners, api.IngressListener{Port: 1000 + i, Protocol: "tcp", Services: behind})
	}
	if _, _, err := a.Client().ConfigEntries().Set(gateway, nil); err != nil {
		return err
	}
	return repeat(n, func(i int) error {
		_, _, err := a.Client().ConfigEntries().Set(&api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: fmt.Sprint("s", i), ConnectTimeout: time.Second}, nil)
		return err
	})
}

func repeat(n int, do func(i int) error) error {
	for i := range n {
		if err := do(i); err != nil {
			return err
		}
	}
	return nil
}

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// TestStatusOfRejectedReload repairs the file with a watch that fails, and checks who may read that error's text.
func TestStatusOfRejectedReload(t *testing.T) {
	t.Parallel()
	const management = "6b1f4a52-0c3e-4f7a-9d18-2e5c7a90b3d4"
	file := filepath.Join(t.TempDir(), "web.hcl")
	agenttest.Check(t, os.WriteFile(file, nil, 0o600))
	c := agenttest.StartCluster(t, agenttest.Spec{
		Servers: 1, Clients: 1,
		Options: agenttest.Options{Token: management, Args: append(agenttest.ACLs(management, "agent", "default"), "-config-file", file)},
	})
	server, client := c.Leader(), c.Clients[0]
	awaitStatusText(t, client, 0, "No problems.")
	agenttest.Check(t, os.WriteFile(file, []byte("service {"), 0o600))
	if _, _, code := client.Consul("reload"); code == 0 {
		t.Fatal("the reload has succeeded")
	}
	awaitStatusText(t, server, 1, "[reload-rejected]")

	agenttest.Check(t, os.WriteFile(file, []byte(`watches = [{ type = "key", key = "port", args = ["/no/such/handler"] }]`), 0o600))
	client.Consul("reload")
	awaitStatusText(t, server, 0, "[errors-logged]", client.Name+", handler: watch handler failed", "/no/such/handler", "once")

	policy, _, err := server.Manager().ACL().PolicyCreate(&api.ACLPolicy{Name: "status", Rules: `operator = "read", node_prefix "" { policy = "read" }`}, nil)
	agenttest.Check(t, err)
	token, _, err := server.Manager().ACL().TokenCreate(&api.ACLToken{Policies: []*api.ACLLink{{ID: policy.ID}}}, nil)
	agenttest.Check(t, err)
	if out, _, _ := server.Consul("status", "-token", token.SecretID); strings.Contains(out, "/no/such/handler") || !strings.Contains(out, "lacks agent:read") {
		t.Errorf("without agent:read:\n%s", out)
	}
}

func TestStatusOfRejectedBootstrapEntry(t *testing.T) {
	t.Parallel()
	a := agenttest.StartServer(t, agenttest.Options{Args: []string{"-hcl",
		`config_entries { bootstrap = [{ kind = "service-splitter", name = "shop", splits = [{ weight = 100, service = "cart" }] }] }`}})
	awaitStatusText(t, a, 1, "[bootstrap-entry-rejected]", "service-splitter/shop")
	a.WriteConfig(t, &api.ProxyConfigEntry{Kind: api.ProxyDefaults, Name: api.ProxyConfigGlobal, Config: map[string]any{"protocol": "http"}})
	a.Consul("reload")
	awaitStatusText(t, a, 0, "No problems.")
}

func TestStatusOfServersThatDisagree(t *testing.T) {
	t.Parallel()
	const management = "6b1f4a52-0c3e-4f7a-9d18-2e5c7a90b3d4"
	c := agenttest.StartCluster(t, agenttest.Spec{
		Servers: 3, Options: agenttest.Options{Token: management, Args: agenttest.ACLs(management, "agent", "default")},
		Customize: func(i int, o *agenttest.Options) {
			if i == 2 {
				o.Args = append(o.Args, "-hcl", `acl { default_policy = "allow" }`)
			}
		},
	})
	awaitStatusText(t, c.Leader(), 1, "[servers-disagree]", "acl.default_policy: allow on s3; deny on s1, s2")
}

// TestOrdinaryEventsLogNoErrors has a rolling restart with each signal, bad requests and a failing check.
func TestOrdinaryEventsLogNoErrors(t *testing.T) {
	t.Parallel()
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 3, Clients: 1})
	client := c.Clients[0]
	agenttest.AwaitVoters(c.Servers...)
	for i, s := range c.Servers {
		[]func(){s.Terminate, s.Interrupt, s.Kill}[i]()
		s.Wait()
		agenttest.AwaitLeader(c.Others(s)...)
		s.Restart()
		agenttest.AwaitVoters(c.Servers...)
	}
	failing := &api.AgentServiceCheck{TCP: agenttest.FreeAddr(t).String(), Interval: "1s"}
	agenttest.Check(t, client.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "web", Check: failing}))
	if _, _, err := client.Client().Session().Create(&api.SessionEntry{Node: "unknown"}, nil); err == nil || !strings.Contains(err.Error(), "500") {
		t.Errorf("a session on an unknown node: %v", err)
	}
	awaitStatusText(t, client, 0)
	realtime.Sleep(6 * time.Second) // each agent could have reported an error by then
	if out := awaitStatusText(t, client, 0); strings.Contains(out, "errors-logged") {
		t.Errorf("the status:\n%s", out)
	}
}

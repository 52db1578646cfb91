package e2e

import (
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestRememberedQuery kills the only server. A client agent must still answer a prepared query over DNS with
// the last result, and with the new one after the server is back.
func TestRememberedQuery(t *testing.T) {
	t.Parallel()
	server := agenttest.Start(t, agenttest.Options{Name: "server", Addr: loopback(95), Args: agenttest.Bootstrap()})
	client := agenttest.Start(t, agenttest.Options{Name: "client", Addr: loopback(96), Args: agenttest.RetryJoin([]string{server.LANAddr})})
	for _, a := range []*agenttest.Agent{server, client} {
		a.AwaitLeader()
	}
	register := func(address string) {
		t.Helper()
		reg := &api.CatalogRegistration{Node: "elsewhere", Address: address, Service: &api.AgentService{Service: "web", Port: 80}}
		if _, err := server.Client().Catalog().Register(reg, nil); err != nil {
			t.Fatal(err)
		}
	}
	register("10.0.0.1")
	if _, _, err := server.Client().PreparedQuery().Create(&api.PreparedQueryDefinition{Name: "qw", Service: api.ServiceQuery{Service: "web"}}, nil); err != nil {
		t.Fatal(err)
	}
	answers := func(want string) func() bool {
		return func() bool {
			addrs, err := resolve(client, "qw.query.consul.")
			return err == nil && slices.Equal(addrs, []string{want})
		}
	}
	client.Await("answer the query", answers("10.0.0.1"))
	server.Kill()
	for range 20 {
		if !answers("10.0.0.1")() {
			t.Fatal("without servers, the agent does not answer the query")
		}
	}
	server.Restart()
	server.AwaitLeader()
	register("10.0.0.2")
	client.Await("answer with the new result", answers("10.0.0.2"))
}

// TestMaxStale kills the only server while a client agent has max_stale = "1s". After a second, the agent must
// answer with SERVFAIL until the server is back.
func TestMaxStale(t *testing.T) {
	t.Parallel()
	server := agenttest.Start(t, agenttest.Options{Name: "server", Addr: loopback(97), Args: agenttest.Bootstrap()})
	client := agenttest.Start(t, agenttest.Options{
		Name: "client", Addr: loopback(98), Args: append(agenttest.RetryJoin([]string{server.LANAddr}), "-hcl", `dns_config { max_stale = "1s" }`),
	})
	for _, a := range []*agenttest.Agent{server, client} {
		a.AwaitLeader()
	}
	answers := func(want string) func() bool {
		return func() bool { got, _ := code(t, client, "server.node.consul."); return got == want }
	}
	client.Await("resolve the server", answers("NOERROR"))
	server.Kill()
	client.Await("answer with SERVFAIL", answers("SERVFAIL"))
	client.AwaitOutput(`agent "server" .* seems to be down, suspecting it`) // the client agent notices that its connection was closed
	server.Restart()
	server.AwaitLeader()
	client.Await("answer again", answers("NOERROR"))
}

package e2e

import (
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestRenamed restarts a client agent under another name. When the member with the old name has failed, the node must
// still be in the catalog under the new name, with its services and sessions.
func TestRenamed(t *testing.T) {
	t.Parallel()
	server := agenttest.Start(t, agenttest.Options{Name: "server", Addr: loopback(99), Args: agenttest.Bootstrap()})
	join := agenttest.RetryJoin([]string{server.LANAddr})
	before := agenttest.Start(t, agenttest.Options{Name: "before", Addr: loopback(100), Args: join})
	before.AwaitLeader()
	if err := before.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "web"}); err != nil {
		t.Fatal(err)
	}
	before.Kill()
	after := agenttest.Start(t, agenttest.Options{Name: "after", Addr: loopback(101), Args: join, DataDir: before.DataDir})
	client := server.Client()
	instances := func() int {
		all, _, err := client.Catalog().Service("web", "", nil)
		if err != nil || len(all) != 1 || all[0].Node != "after" {
			return 0
		}
		return len(all)
	}
	after.Await("be in the catalog with its service", func() bool { return instances() == 1 })
	server.Await("have the check that a session needs", func() bool { // the leader writes it, independently of the agent's sync
		checks, _, err := client.Health().Node("after", nil)
		return err == nil && len(checks) == 1 && checks[0].Status == api.HealthPassing
	})
	session, _, err := client.Session().Create(&api.SessionEntry{Node: "after"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	server.Await("see the old name as failed", func() bool { return statusOf(t, server, "before") == agenttest.Failed })

	// The leader handles a new member after the failed one.
	agenttest.Start(t, agenttest.Options{Name: "next", Addr: loopback(102), Args: join})
	server.Await("have the new member in the catalog", func() bool {
		node, _, err := client.Catalog().Node("next", nil)
		return err == nil && node != nil
	})
	if instances() != 1 {
		t.Error("its service is gone")
	}
	if s, _, err := client.Session().Info(session, nil); err != nil || s == nil {
		t.Errorf("its session is gone: %v", err)
	}
	if old, _, err := client.Catalog().Node("before", nil); err != nil || old != nil {
		t.Errorf("the old name is %+v in the catalog, %v", old, err)
	}
}

// statusOf returns the status of a member in an agent's view, such as agenttest.Alive, or 0 if it is unknown.
func statusOf(t *testing.T, a *agenttest.Agent, name string) int {
	t.Helper()
	members, err := a.Client().Agent().Members(false)
	if err != nil {
		return 0
	}
	for _, m := range members {
		if m.Name == name {
			return m.Status
		}
	}
	return 0
}

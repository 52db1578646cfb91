package e2e

import (
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestRestartKeepsWhoDoesNotAnswer restarts the only server while a client agent is suspended. The
// client is then not in the pool, but its node and service must stay in the catalog as critical,
// until the client continues.
func TestRestartKeepsWhoDoesNotAnswer(t *testing.T) {
	t.Parallel()
	server := agenttest.StartServer(t, agenttest.Options{Name: "server"})
	client := agenttest.Start(t, agenttest.Options{Name: "client", Args: agenttest.RetryJoin([]string{server.LANAddr})})
	if err := client.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "web", Port: 80}); err != nil {
		t.Fatal(err)
	}
	health := func() string {
		all, _, err := server.Client().Health().Service("web", "", false, nil)
		if err != nil || len(all) != 1 {
			return "unknown"
		}
		return all[0].Checks.AggregatedStatus()
	}
	server.Await("have a healthy service", func() bool { return health() == api.HealthPassing })

	client.Pause()
	server.Restart()
	server.AwaitOutput(`\[INFO\] consul: member 'client' is not in the pool, marking health critical$`)
	server.Await("keep the service, critical", func() bool { return health() == api.HealthCritical })
	client.Resume()
	server.Await("have a healthy service again", func() bool { return health() == api.HealthPassing })
}

package e2e

import (
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// The IDs of a service's checks are longer than its own.
func TestChecksOfLongestServiceID(t *testing.T) {
	t.Parallel()
	a, id := agenttest.StartServer(t, agenttest.Options{}), strings.Repeat("a", 1024)
	local := a.Client().Agent()
	agenttest.Check(t, local.ServiceRegister(&api.AgentServiceRegistration{ID: id, Name: "web", Check: &api.AgentServiceCheck{TTL: "1m"}}))
	agenttest.Check(t, local.EnableServiceMaintenance(id, ""))
	a.Await("sync both checks", func() bool {
		checks, _, _ := a.Client().Health().Checks("web", nil)
		return len(checks) == 2
	})
}

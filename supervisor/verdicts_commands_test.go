package supervisor_test

import (
	"testing"

	"github.com/actor-consul/consul/cmd/consul/command/cluster"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/supervisor"
)

// TestPageVerdicts is in an external test package, because some commands import the supervisor.
func TestPageVerdicts(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	supervisor.CheckVerdicts(t, cluster.Commands)
}

package supervisor_test

import (
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/command/acl"
	"github.com/actor-consul/consul/cmd/consul/command/agent"
	"github.com/actor-consul/consul/cmd/consul/command/apply"
	"github.com/actor-consul/consul/cmd/consul/command/automation"
	"github.com/actor-consul/consul/cmd/consul/command/catalog"
	"github.com/actor-consul/consul/cmd/consul/command/cluster"
	"github.com/actor-consul/consul/cmd/consul/command/configentry"
	"github.com/actor-consul/consul/cmd/consul/command/credentials"
	"github.com/actor-consul/consul/cmd/consul/command/kv"
	"github.com/actor-consul/consul/cmd/consul/command/mesh"
	"github.com/actor-consul/consul/cmd/consul/command/operator"
	"github.com/actor-consul/consul/cmd/consul/command/peering"
	"github.com/actor-consul/consul/cmd/consul/command/snapshot"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/supervisor"
)

// The tests of commands are in an external test package, because some commands import the supervisor.
var commands = cli.Merge(
	acl.Commands, agent.Commands, apply.Commands, automation.Commands, catalog.Commands, cluster.Commands, configentry.Commands,
	credentials.Commands, kv.Commands, mesh.Commands, operator.Commands, peering.Commands, snapshot.Commands,
)

func TestReadsOnEveryAgent(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	supervisor.CheckReads(t, commands)
}

func TestJSONOutput(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	supervisor.CheckJSONOutput(t, commands)
}

package agent

import (
	"os"

	"github.com/actor-consul/consul/cmd/consul/agent"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/cmd/consul/container"
)

// agentCommand runs an agent until it is told to stop.
type agentCommand struct {
	cli.Base
	values *config.FlagValues
}

func newAgentCommand(ui cli.UI) cli.Command {
	c := &agentCommand{Base: cli.NewBase(ui, cli.Usage{
		Name:    "agent",
		Summary: "Run an agent",
		About: `
Starts an agent and runs it until it is interrupted. An agent is either a
server, which stores the datacenter's state, or a client, which registers the
local services and forwards requests to the servers.

Ctrl-C shuts the agent down gracefully; a second Ctrl-C stops it immediately.
SIGHUP reloads the configuration.`,
		Example: `$ consul agent -dev
(a single in-memory server, for development)

$ consul agent -server -bootstrap -data-dir /var/lib/consul
(the first server of a datacenter)

$ consul agent -data-dir /var/lib/consul -retry-join 10.0.0.10
(a client agent that joins that server)`,
	})}
	c.values = config.Flags(c.Flags)
	return c
}

// Run implements cli.Command.
func (c *agentCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	c.values.Local = container.Local(os.Getenv)
	console := cli.NewConsole(c.UI)
	defer console.Flush()
	if err := agent.Run(c.values, console); err != nil {
		console.Error("==> " + err.Error())
		return 1
	}
	return 0
}

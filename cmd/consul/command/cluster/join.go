package cluster

import (
	"fmt"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// joinCommand makes the agent join other agents.
type joinCommand struct {
	rpcOrHTTPCommand
	wan bool
}

func newJoinCommand(ui cli.UI) cli.Command {
	c := &joinCommand{rpcOrHTTPCommand: newRPCOrHTTPCommand(ui, cli.Usage{
		Name:     "join",
		Operands: "ADDRESS...",
		Summary:  "Join a cluster",
		About: `
Tells the agent to join the cluster of the agents at the given addresses. One
reachable agent is enough; the other members are discovered through gossip. An
address is a host or host:port. The default port is 8301, or 8302 with -wan.
Each address that fails is reported. The command exits with 1 if all fail.`,
		Example: `
$ consul join 10.0.0.1 10.0.0.2
Successfully joined cluster by contacting 2 nodes.`,
	})}
	c.Flags.BoolVar(&c.wan, "wan", false, "join servers in other datacenters through the WAN pool")
	return c
}

// Run implements cli.Command.
func (c *joinCommand) Run(args []string) int {
	addresses, ok := c.Parse(args, 1, -1)
	if !ok {
		return 1
	}
	agent, ok := c.dial()
	if !ok {
		return 1
	}
	defer agent.Close()
	n, err := agent.Join(addresses, c.wan)
	if err != nil {
		status := c.RequestFailed("joining the cluster", err)
		if n == 0 {
			return status
		}
	}
	c.UI.Output(fmt.Sprintf("Successfully joined cluster by contacting %d nodes.", n))
	return 0
}

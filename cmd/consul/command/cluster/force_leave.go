package cluster

import (
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// forceLeaveCommand moves a failed member to the state "left".
type forceLeaveCommand struct {
	rpcOrHTTPCommand
	prune, wan bool
}

func newForceLeaveCommand(ui cli.UI) cli.Command {
	c := &forceLeaveCommand{rpcOrHTTPCommand: newRPCOrHTTPCommand(ui, cli.Usage{
		Name:     "force-leave",
		Operands: "NODE",
		Summary:  `Force a failed member into the "left" state`,
		About: `
Marks a failed member as left, so that the cluster stops trying to reconnect
to it. A member that is still alive rejoins immediately; to remove it, run
"consul leave" on that member.`,
		Example: `
$ consul force-leave web-3`,
	})}
	c.Flags.BoolVar(&c.prune, "prune", false, "also remove the member from the member list immediately")
	c.Flags.BoolVar(&c.wan, "wan", false, "act only on the WAN pool; uses HTTP")
	c.onlyHTTP("wan")
	return c
}

// Run implements cli.Command.
func (c *forceLeaveCommand) Run(args []string) int {
	nodes, ok := c.Parse(args, 1, 1)
	if !ok {
		return 1
	}
	agent, ok := c.dial()
	if !ok {
		return 1
	}
	defer agent.Close()
	err := agent.ForceLeave(forceLeave{nodes[0], c.prune, c.wan})
	if err == nil {
		return 0
	}
	status := c.RequestFailed("force leaving", err)
	overHTTP, overRPC := wire.Matches(err, messages.ErrUnknownMember), wire.RemoteError(err.Error()).Is(messages.ErrUnknownMember)
	if overHTTP || overRPC {
		c.UI.Error("Check the name with `consul members`. If this agent has restarted since the failure, run the command on one that has not.")
	}
	return status
}

package peering

import (
	"context"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// peeringExportedCommand lists the services exported to a peer.
type peeringExportedCommand struct{ peeringCommand }

func newPeeringExportedCommand(ui cli.UI) cli.Command {
	c := &peeringExportedCommand{newPeeringBase(ui, cli.Usage{
		Name:     "peering exported-services",
		Required: "-name NAME",
		Summary:  "List the services exported to a peer",
		About: `
Lists the services that this cluster sends to a peer, one per line. The exit
status is 1 if the peering does not exist.`,
		Example: `
$ consul peering exported-services -name=west
db
web`,
	})}
	c.nameFlag()
	c.FormatFlag()
	return c
}

// Run implements cli.Command.
func (c *peeringExportedCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok || !c.given("name", c.name) {
		return 1
	}
	p, _, err := agent.Peerings().Read(context.Background(), c.name, c.Query())
	switch {
	case err != nil:
		return c.RequestFailed("reading peering", err)
	case p == nil:
		return c.Failed("No peering with name %s found.", c.name)
	case c.ShowJSON(p.StreamStatus.ExportedServices):
	default:
		for _, name := range p.StreamStatus.ExportedServices {
			c.UI.Output(cli.Printable(name))
		}
	}
	return 0
}

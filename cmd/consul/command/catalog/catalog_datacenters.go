package catalog

import (
	"github.com/actor-consul/consul/cmd/consul/cli"
)

// catalogDatacentersCommand lists datacenters.
type catalogDatacentersCommand struct{ cli.HTTPCommand }

func newCatalogDatacentersCommand(ui cli.UI) cli.Command {
	c := &catalogDatacentersCommand{cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "catalog datacenters",
		Summary: "List the known datacenters",
		About:   "Lists the known datacenters, one per line, nearest first.",
		Example: `
$ consul catalog datacenters
dc1
dc2`,
	})}
	c.ServerFlags()
	c.FormatFlag()
	return c
}

// Run implements cli.Command.
func (c *catalogDatacentersCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok {
		return 1
	}
	names, err := agent.Catalog().Datacenters()
	if err != nil {
		return c.RequestFailed("listing datacenters", err)
	}
	c.Show(names, cli.Lines(names, func(name string) string { return name }))
	return 0
}

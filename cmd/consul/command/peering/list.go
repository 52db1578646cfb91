package peering

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// peeringListCommand lists the peerings.
type peeringListCommand struct{ peeringCommand }

func newPeeringListCommand(ui cli.UI) cli.Command {
	c := &peeringListCommand{newPeeringBase(ui, cli.Usage{
		Name:    "peering list",
		Summary: "List peerings",
		About:   "Lists the clusters that are peered with this one.",
		Example: `
$ consul peering list
Name  State   Imported Svcs  Exported Svcs  Meta
west  ACTIVE  2              1              env=test`,
	})}
	c.FormatFlag()
	return c
}

// Run implements cli.Command.
func (c *peeringListCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok {
		return 1
	}
	all, _, err := agent.Peerings().List(context.Background(), c.Query())
	if err != nil {
		return c.RequestFailed("listing peerings", err)
	}
	slices.SortFunc(all, func(a, b *api.Peering) int { return cmp.Compare(a.Name, b.Name) })
	switch {
	case c.ShowJSON(all):
	case len(all) == 0:
		c.UI.Output("There are no peering connections.")
	default:
		c.UI.Output(cli.Align(peeringRows(all)))
		c.warnOfFailing(all)
	}
	return 0
}

// warnOfFailing says why peerings do not work that were established. It writes to the standard error, so that the table stays as it is.
func (c *peeringListCommand) warnOfFailing(all []*api.Peering) {
	explanations := c.explanations()
	for _, p := range all {
		if why := explanations[p.Name]; why != nil && p.State != api.PeeringStatePending {
			c.UI.Warn("\nPeering:      " + cli.Printable(p.Name) + "\n" + strings.TrimSuffix(formatExplanation(why), "\n"))
		}
	}
}

func peeringRows(all []*api.Peering) [][]string {
	rows := [][]string{{"Name", "State", "Imported Svcs", "Exported Svcs", "Meta"}}
	for _, p := range all {
		rows = append(rows, []string{
			cli.Printable(p.Name), cli.Printable(string(p.State)), strconv.Itoa(len(p.StreamStatus.ImportedServices)),
			strconv.Itoa(len(p.StreamStatus.ExportedServices)), cli.Printable(cli.JoinPairs(p.Meta, ",")),
		})
	}
	return rows
}

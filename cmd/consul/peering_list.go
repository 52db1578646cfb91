package main

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/cli"
	"github.com/hashicorp/consul/api"
)

// peeringListCommand lists the peerings.
type peeringListCommand struct{ peeringCommand }

func newPeeringListCommand(ui cli.Ui) cli.Command {
	c := &peeringListCommand{newPeeringBase(ui, usage{
		name:     "peering list",
		synopsis: "List peering connections",
		about: `
Lists the clusters with which this one shares services.`,
		example: `
$ consul peering list
Name  State   Imported Svcs  Exported Svcs  Meta
west  ACTIVE  2              1              env=test`,
	})}
	c.formatFlag()
	return c
}

// Run implements cli.Command.
func (c *peeringListCommand) Run(args []string) int {
	agent, _, ok := c.parseAndConnect(args, 0, 0)
	if !ok || !c.checkFormat() {
		return 1
	}
	all, _, err := agent.Peerings().List(context.Background(), c.query())
	if err != nil {
		return c.requestFailed("listing peerings", err)
	}
	slices.SortFunc(all, func(a, b *api.Peering) int { return cmp.Compare(a.Name, b.Name) })
	switch {
	case c.format == "json":
		c.ui.Output(toJSON(all))
	case len(all) == 0:
		c.ui.Output("There are no peering connections.")
	default:
		c.ui.Output(align(peeringRows(all)))
		c.warnOfFailing(all)
	}
	return 0
}

// warnOfFailing says why peerings do not work that were established. It writes to the standard error, so that the table stays as it is.
func (c *peeringListCommand) warnOfFailing(all []*api.Peering) {
	explanations := c.explanations()
	for _, p := range all {
		if why := explanations[p.Name]; why != nil && p.State != api.PeeringStatePending {
			c.ui.Warn("\nPeering:      " + printable(p.Name) + "\n" + strings.TrimSuffix(formatExplanation(why), "\n"))
		}
	}
}

func peeringRows(all []*api.Peering) [][]string {
	rows := [][]string{{"Name", "State", "Imported Svcs", "Exported Svcs", "Meta"}}
	for _, p := range all {
		rows = append(rows, []string{
			printable(p.Name), printable(string(p.State)), strconv.Itoa(len(p.StreamStatus.ImportedServices)),
			strconv.Itoa(len(p.StreamStatus.ExportedServices)), printable(joinPairs(p.Meta, ",")),
		})
	}
	return rows
}

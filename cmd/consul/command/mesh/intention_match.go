package mesh

import (
	"errors"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// intentionMatchCommand lists the intentions that concern a service.
type intentionMatchCommand struct {
	cli.HTTPCommand
	source, destination bool
}

func newIntentionMatchCommand(ui cli.UI) cli.Command {
	c := &intentionMatchCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "intention match",
		Operands: "SERVICE",
		Summary:  "List the intentions that match a service",
		About: `
Lists the intentions that apply to connections to SERVICE or, with -source,
from SERVICE. They are listed in evaluation order: the first match applies.`,
		Example: `
$ consul intention match db
web => db (allow)
* => db (deny)`,
	})}
	c.ServerFlags()
	c.FormatFlag()
	c.Flags.BoolVar(&c.destination, "destination", false, "match SERVICE as the destination (the default)")
	c.Flags.BoolVar(&c.source, "source", false, "match SERVICE as the source")
	return c
}

// Run implements cli.Command.
func (c *intentionMatchCommand) Run(args []string) int {
	agent, operands, ok := c.ParseAndConnect(args, 1, 1)
	switch {
	case !ok:
		return 1
	case c.source && c.destination:
		return c.UsageError(errors.New("takes -source or -destination, not both"))
	}
	match := &api.IntentionMatch{By: api.IntentionMatchDestination, Names: operands}
	if c.source {
		match.By = api.IntentionMatchSource
	}
	found, _, err := agent.Connect().IntentionMatch(match, c.Query())
	if err != nil {
		return c.RequestFailed("matching the connection", err)
	}
	list := found[operands[0]]
	c.Show(list, cli.Lines(list, func(i *api.Intention) string { return fullSource(i).String() }))
	return 0
}

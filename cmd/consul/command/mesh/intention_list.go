package mesh

import (
	"os"
	"strconv"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// intentionListCommand lists intentions.
type intentionListCommand struct{ cli.HTTPCommand }

func newIntentionListCommand(ui cli.UI) cli.Command {
	c := &intentionListCommand{cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "intention list",
		Summary: "List intentions",
		About: `
Lists all intentions in order of precedence. Most have no ID, and are
identified by their source and destination. On a terminal, the action of an
intention with HTTP permissions is shown as L7. The exit status is 2 if there
are no intentions.`,
		Example: `
$ consul intention list
ID  Source  Action  Destination  Precedence
    web     allow   db           9
    *       deny    db           8`,
	})}
	c.ServerFlags()
	c.FormatFlag()
	return c
}

// Run implements cli.Command.
func (c *intentionListCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok {
		return 1
	}
	list, _, err := agent.Connect().Intentions(c.Query())
	if err != nil {
		return c.RequestFailed("listing intentions", err)
	}
	if len(list) == 0 {
		c.ShowJSON(list)
		c.UI.Error("There are no intentions.")
		return cli.ExitNoMatch
	}
	c.Show(list, intentionsTable(list, isTerminal(os.Stdout)))
	warnOfLiteralPeers(c.UI, list...)
	c.WarnOfUnmatchable(agent, list...)
	return 0
}

// intentionsTable formats intentions. An L7 intention has no action: scripts get an empty cell, as from Consul, and markL7
// fills it for people.
func intentionsTable(list []*api.Intention, markL7 bool) string {
	rows := [][]string{{"ID", "Source", "Action", "Destination", "Precedence"}}
	for _, i := range list {
		action := string(i.Action)
		if markL7 && len(i.Permissions) > 0 {
			action = "L7"
		}
		rows = append(rows, []string{
			cli.Printable(i.ID), cli.Printable(fullSource(i).SourceString()), cli.Printable(action), cli.Printable(i.DestinationString()), strconv.Itoa(i.Precedence),
		})
	}
	return cli.Align(rows)
}

package mesh

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// intentionGetCommand shows an intention.
type intentionGetCommand struct{ cli.HTTPCommand }

func newIntentionGetCommand(ui cli.UI) cli.Command {
	c := &intentionGetCommand{cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "intention get",
		Operands: "SOURCE DESTINATION | ID",
		Summary:  "Show an intention",
		About:    "Shows an intention, identified by its source and destination or by its ID.",
		Example: `
$ consul intention get web db
Source:       web
Destination:  db
Action:       allow
Created At:   Wednesday, 04-Mar-26 05:06:07 UTC`,
	})}
	c.ServerFlags()
	c.FormatFlag()
	return c
}

// Run implements cli.Command.
func (c *intentionGetCommand) Run(args []string) int {
	agent, operands, ok := c.ParseAndConnect(args, 1, 2)
	if !ok {
		return 1
	}
	var i *api.Intention
	var err error
	if len(operands) == 1 {
		i, _, err = agent.Connect().IntentionGet(operands[0], c.Query()) //nolint:staticcheck // older intentions have IDs
	} else {
		i, _, err = agent.Connect().IntentionGetExact(operands[0], operands[1], c.Query())
	}
	switch {
	case err != nil:
		return c.RequestFailed("reading the intention", err)
	case i == nil && len(operands) == 1:
		return c.Failed("Intention not found with ID %q", operands[0])
	case i == nil:
		return c.Failed("Intention not found with source %q and destination %q", operands[0], operands[1])
	}
	c.Show(i, intentionText(fullSource(i)))
	warnOfLiteralPeers(c.UI, i)
	c.WarnOfUnmatchable(agent, i)
	return 0
}

// intentionText formats the fields of an intention that are set, one a line, and its permissions
// as JSON.
func intentionText(i *api.Intention) string {
	rows := [][]string{{"Source:", i.SourceString()}, {"Destination:", i.DestinationString()}}
	for _, field := range [][]string{{"Action:", string(i.Action)}, {"ID:", i.ID}, {"Description:", i.Description}} {
		if field[1] != "" {
			rows = append(rows, field)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(i.Meta)) {
		rows = append(rows, []string{fmt.Sprintf("Meta[%s]:", key), i.Meta[key]})
	}
	rows = append(rows, []string{"Created At:", i.CreatedAt.Local().Format(time.RFC850)})
	for _, row := range rows {
		row[0], row[1] = cli.Printable(row[0]), cli.Printable(row[1])
	}
	text := cli.Align(rows)
	if len(i.Permissions) > 0 {
		permissions, err := json.MarshalIndent(i.Permissions, "", "  ")
		if err != nil {
			panic("intention: " + err.Error()) // the type has no value that JSON cannot represent
		}
		text += "\nPermissions:\n" + string(permissions)
	}
	return text
}

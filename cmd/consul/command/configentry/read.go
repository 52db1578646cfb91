package configentry

import (
	"encoding/json"
	"errors"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// errEntryName is the usage error if -kind or -name is missing.
var errEntryName = errors.New("needs -kind and -name")

// configReadCommand shows a config entry.
type configReadCommand struct {
	cli.HTTPCommand
	entry entryName
}

func newConfigReadCommand(ui cli.UI) cli.Command {
	c := &configReadCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "config read",
		Summary: "Show a config entry",
		About: `
Prints a config entry as JSON, in the format that "consul config write"
accepts.`,
		Example: `
$ consul config read -kind=service-defaults -name=web
{
	"Kind": "service-defaults",
	"Name": "web",
	...
}`,
	})}
	c.ServerFlags()
	c.JSONOnlyFlag()
	c.entry.addFlags(&c.HTTPCommand)
	return c
}

// Run implements cli.Command.
func (c *configReadCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	switch {
	case !ok:
		return 1
	case c.entry.kind == "" || c.entry.name == "":
		return c.UsageError(errEntryName)
	}
	entry, _, err := agent.ConfigEntries().Get(c.entry.kind, c.entry.name, c.Query())
	if err != nil {
		return c.RequestFailed("reading config entry "+c.entry.String(), err)
	}
	text, err := json.MarshalIndent(entry, "", "\t")
	if err != nil {
		return c.Failed("Error showing config entry %s: %s", &c.entry, err)
	}
	c.UI.Output(string(text))
	return 0
}

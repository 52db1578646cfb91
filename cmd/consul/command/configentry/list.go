package configentry

import (
	"errors"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// configListCommand lists config entries.
type configListCommand struct {
	cli.HTTPCommand
	kind, filter string
}

func newConfigListCommand(ui cli.UI) cli.Command {
	c := &configListCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "config list",
		Summary: "List the config entries of a kind",
		About:   "Lists the names of the config entries of one kind, one per line. With -format=json, it prints the entries without their private keys.",
		Example: `
$ consul config list -kind=service-defaults
db
web`,
	})}
	c.ServerFlags()
	c.FormatFlag()
	c.Flags.StringVar(&c.filter, "filter", "", "filter `EXPRESSION`, such as 'Protocol == http'; for service-defaults")
	c.Flags.StringVar(&c.kind, "kind", "", "`KIND` of the config entries (required)")
	return c
}

// Run implements cli.Command.
func (c *configListCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	switch {
	case !ok:
		return 1
	case c.kind == "":
		return c.UsageError(errors.New("needs -kind"))
	}
	options := c.Query()
	options.Filter = c.filter
	entries, _, err := agent.ConfigEntries().List(c.kind, options)
	if err != nil {
		return c.RequestFailed("listing config entries of kind "+c.kind, err)
	}
	for _, e := range entries {
		if certificate, ok := e.(*api.InlineCertificateConfigEntry); ok {
			certificate.PrivateKey = wire.ACLHiddenSecret
		}
	}
	c.Show(entries, cli.Lines(entries, api.ConfigEntry.GetName))
	return 0
}

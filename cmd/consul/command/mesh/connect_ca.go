package mesh

import (
	"encoding/json"
	"errors"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

func newConnectCommand(ui cli.UI) cli.Command {
	return cli.NewGroup(ui, cli.Usage{
		Name:    "connect",
		Summary: "Run service mesh proxies and manage the CA",
		About: `
Runs service mesh proxies and gateways, exposes services through an ingress
gateway, and manages the certificate authority (CA).`,
		Example: `
$ consul connect envoy -sidecar-for=web`,
	})
}

func newConnectCACommand(ui cli.UI) cli.Command {
	return cli.NewGroup(ui, cli.Usage{
		Name:    "connect ca",
		Summary: "Manage the service mesh CA",
		About:   "Shows and changes the certificate authority (CA) that signs service certificates.",
		Example: `
$ consul connect ca status

$ consul connect ca get-config

$ consul connect ca set-config -config-file=ca.json
Configuration updated!`,
	})
}

// caGetCommand shows the configuration of the mesh's certificate authority.
type caGetCommand struct{ cli.HTTPCommand }

func newCAGetCommand(ui cli.UI) cli.Command {
	c := &caGetCommand{cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "connect ca get-config",
		Summary: "Show the CA configuration",
		About: `
Prints the CA configuration as JSON, in the format that "consul connect ca
set-config" accepts. Private keys and Vault credentials are omitted.`,
		Example: `
$ consul connect ca get-config
{
	"Provider": "consul",
	"Config": {
		"LeafCertTTL": "72h",
		...
	},
	...
}`,
	})}
	c.ServerFlags()
	c.JSONOnlyFlag()
	return c
}

// Run implements cli.Command.
func (c *caGetCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok {
		return 1
	}
	config, _, err := agent.Connect().CAGetConfig(c.Query())
	if err != nil {
		return c.RequestFailed("querying CA configuration", err)
	}
	text, err := json.MarshalIndent(config, "", "\t")
	if err != nil {
		return c.Failed("Error formatting CA configuration: %s", err)
	}
	c.UI.Output(string(text))
	return 0
}

// caSetCommand changes the configuration of the mesh's certificate authority.
type caSetCommand struct {
	cli.HTTPCommand
	file  string
	force bool
}

func newCASetCommand(ui cli.UI) cli.Command {
	c := &caSetCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "connect ca set-config",
		Summary: "Update the CA configuration",
		About: `
Sets the CA configuration from a JSON or HCL file. Changing the key rotates
the root certificate; the old root cross-signs the new one.`,
		Example: `
$ consul connect ca set-config -config-file=ca.json
Configuration updated!`,
	})}
	c.ServerFlags()
	c.Flags.StringVar(&c.file, "config-file", "", "configuration `FILE`, or - for standard input (required)")
	c.Flags.BoolVar(&c.force, "force-without-cross-signing", false, "proceed even if the old CA cannot cross-sign the new root certificate")
	return c
}

// Run implements cli.Command.
func (c *caSetCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	switch {
	case !ok:
		return 1
	case c.file == "":
		return c.UsageError(errors.New("needs -config-file"))
	}
	var config api.CAConfig
	if err := cli.ReadInto(c.file, &config); err != nil {
		return c.Failed("Error: %s", cli.PrintableLines(err.Error()))
	}
	config.State, config.ForceWithoutCrossSigning = nil, c.force // the state is part of what get-config prints, but cannot be set
	if _, err := agent.Connect().CASetConfig(&config, nil); err != nil {
		return c.RequestFailed("setting CA configuration", err)
	}
	c.UI.Output("Configuration updated!")
	return 0
}

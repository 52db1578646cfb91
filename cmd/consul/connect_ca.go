package main

import (
	"encoding/json"
	"errors"

	"github.com/hashicorp/cli"
	"github.com/hashicorp/consul/api"
)

func newConnectCommand(ui cli.Ui) cli.Command {
	return newGroupCommand(ui, usage{
		name:     "connect",
		synopsis: "Interact with Consul Connect",
		about: `
Starts the proxies of the service mesh, lets requests into it, and shows and changes
its certificate authority.`,
		example: `
$ consul connect envoy -sidecar-for=web`,
	})
}

func newConnectCACommand(ui cli.Ui) cli.Command {
	return newGroupCommand(ui, usage{
		name:     "connect ca",
		synopsis: "Interact with the Consul Connect Certificate Authority (CA)",
		about: `
Shows and changes the authority that signs the certificates of services.`,
		example: `
$ consul connect ca status

$ consul connect ca get-config

$ consul connect ca set-config -config-file=ca.json
Configuration updated!`,
	})
}

// caGetCommand shows the configuration of the mesh's certificate authority.
type caGetCommand struct{ httpCommand }

func newCAGetCommand(ui cli.Ui) cli.Command {
	c := &caGetCommand{newHTTPCommand(ui, usage{
		name:     "connect ca get-config",
		synopsis: "Display the current Connect Certificate Authority (CA) configuration",
		about: `
Prints the configuration as JSON, which "consul connect ca set-config" reads. It has
no private key, and no secret for Vault.`,
		example: `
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
	c.serverFlags()
	return c
}

// Run implements cli.Command.
func (c *caGetCommand) Run(args []string) int {
	agent, _, ok := c.parseAndConnect(args, 0, 0)
	if !ok {
		return 1
	}
	config, _, err := agent.Connect().CAGetConfig(c.query())
	if err != nil {
		return c.requestFailed("querying CA configuration", err)
	}
	text, err := json.MarshalIndent(config, "", "\t")
	if err != nil {
		return c.failed("Error formatting CA configuration: %s", err)
	}
	c.ui.Output(string(text))
	return 0
}

// caSetCommand changes the configuration of the mesh's certificate authority.
type caSetCommand struct {
	httpCommand
	file  string
	force bool
}

func newCASetCommand(ui cli.Ui) cli.Command {
	c := &caSetCommand{httpCommand: newHTTPCommand(ui, usage{
		name:     "connect ca set-config",
		synopsis: "Modify the current Connect CA configuration",
		about: `
Sets the configuration that a file holds, in JSON or HCL. With another key the
authority gets a new root certificate, which the old one signs.`,
		example: `
$ consul connect ca set-config -config-file=ca.json
Configuration updated!`,
	})}
	c.serverFlags()
	c.flags.StringVar(&c.file, "config-file", "", "read `FILE`, or standard input for -; required")
	c.flags.BoolVar(&c.force, "force-without-cross-signing", false, "go ahead if the old authority cannot sign the new root certificate")
	return c
}

// Run implements cli.Command.
func (c *caSetCommand) Run(args []string) int {
	agent, _, ok := c.parseAndConnect(args, 0, 0)
	switch {
	case !ok:
		return 1
	case c.file == "":
		return c.usageError(errors.New("needs -config-file"))
	}
	var config api.CAConfig
	if err := readInto(c.file, &config); err != nil {
		return c.failed("Error: %s", printableLines(err.Error()))
	}
	config.State, config.ForceWithoutCrossSigning = nil, c.force // the state is part of what get-config prints, but cannot be set
	if _, err := agent.Connect().CASetConfig(&config, nil); err != nil {
		return c.requestFailed("setting CA configuration", err)
	}
	c.ui.Output("Configuration updated!")
	return 0
}

package peering

import (
	"context"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// peeringGenerateTokenCommand makes the token with which another cluster connects to this one.
type peeringGenerateTokenCommand struct {
	peeringCommand
	addresses string
	meta      cli.Pairs
}

func newPeeringGenerateTokenCommand(ui cli.UI) cli.Command {
	c := &peeringGenerateTokenCommand{peeringCommand: newPeeringBase(ui, cli.Usage{
		Name:     "peering generate-token",
		Required: "-name NAME",
		Summary:  "Generate a peering token",
		About: `
Prints a token for "consul peering establish" in another cluster. Generating a
new token for the same name invalidates the previous one.`,
		Example: `
$ consul peering generate-token -name=west
eyJDQSI6...`,
	})}
	c.nameFlag()
	c.FormatFlag()
	c.Flags.Var(&c.meta, "meta", "add the metadata `KEY=VALUE`; can be repeated")
	c.Flags.StringVar(&c.addresses, "server-external-addresses", "", "comma-separated `ADDRESSES` for the other cluster to connect to, such as load balancers")
	return c
}

// Run implements cli.Command.
func (c *peeringGenerateTokenCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok || !c.given("name", c.name) {
		return 1
	}
	request := api.PeeringGenerateTokenRequest{PeerName: c.name, Meta: c.meta}
	if c.addresses != "" {
		request.ServerExternalAddresses = strings.Split(c.addresses, ",")
	}
	reply, _, err := agent.Peerings().GenerateToken(context.Background(), request, nil)
	switch {
	case err != nil:
		return c.RequestFailed("generating peering token for "+c.name, err)
	case c.ShowJSON(reply):
	default:
		c.UI.Output(cli.Printable(reply.PeeringToken))
	}
	return 0
}

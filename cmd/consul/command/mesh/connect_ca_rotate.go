package mesh

import (
	"errors"
	"net/http"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// caRotateCommand replaces the built-in CA's key and root.
type caRotateCommand struct{ cli.HTTPCommand }

func newCARotateCommand(ui cli.UI) cli.Command {
	c := &caRotateCommand{cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "connect ca rotate",
		Summary: "Rotate the built-in CA's root certificate",
		About: `
Makes the leader generate a new private key and root certificate. The old root
cross-signs the new one, so no connections are interrupted. The key never
leaves the servers, and all other CA settings stay unchanged.

It requires operator:write, and works in the primary datacenter. With Vault or
a root that you supplied, it changes nothing and explains what to do instead.`,
		Example: `
$ consul connect ca rotate
Rotated the root certificate. Agents now renew their services' certificates.`,
	})}
	c.DatacenterFlag()
	return c
}

// Run implements cli.Command.
func (c *caRotateCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok {
		return 1
	}
	_, err := agent.Raw().Write("/v1/connect/ca/rotate", nil, nil, nil)
	var response api.StatusError
	switch errors.As(err, &response); {
	case err == nil:
		c.UI.Output("Rotated the root certificate. Agents now renew their services' certificates.")
		return 0
	case response.Code == http.StatusConflict:
		return c.Failed("Error: %s", cli.Printable(response.Body))
	case response.Code == http.StatusNotFound || wire.IsUnknownMethod(err):
		return c.Failed("Error: this agent or its leader runs Consul. Upgrade it, or set a new PrivateKey with `consul connect ca set-config`")
	}
	return c.RequestFailed("rotating the root certificate", err)
}

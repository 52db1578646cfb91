package catalog

import (
	"cmp"
	"errors"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/config"
)

// servicesDeregisterCommand deregisters services from the agent.
type servicesDeregisterCommand struct {
	cli.HTTPCommand
	id, node string
}

func newServicesDeregisterCommand(ui cli.UI) cli.Command {
	c := &servicesDeregisterCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "services deregister",
		Operands: "[FILE_OR_DIRECTORY...]",
		Summary:  "Deregister services from an agent",
		About: `
Removes services and their checks from the agent: either the service with the
given -id, or the services defined in the given files. A service defined in
the agent's own configuration returns on the next reload. The command uses its
own token, and not the token or token_file in a file.

With -node, the service is deregistered from another node's agent in the same
datacenter. The command contacts that agent at its cluster address, on the
same port as the local agent. If that fails, it sends the request through the
catalog: clients stop finding the service immediately, and the agent removes
it within about a minute. If the node has no running agent, the service is
removed directly from the catalog.`,
		Example: `
$ consul services deregister -id=web-1
Deregistered service: web-1

$ consul services deregister web.hcl

$ consul services deregister -node=alder -id=web-1
Deregistered service: web-1`,
	})}
	c.ServerFlags()
	c.Flags.StringVar(&c.id, "id", "", "`ID` of the service")
	c.Flags.StringVar(&c.node, "node", "", "deregister from the agent on the node `NAME` instead of the local agent")
	return c
}

// Run implements cli.Command.
func (c *servicesDeregisterCommand) Run(args []string) int {
	agent, files, ok := c.ParseAndConnect(args, 0, -1)
	if !ok {
		return 1
	}
	if (c.id == "") == (len(files) == 0) {
		return c.UsageError(errors.New("needs either a file with definitions or -id"))
	}
	ids := []string{c.id}
	if c.id == "" {
		host := config.AnyHost()
		host.IgnoreTokens = true // the token files may be gone
		defined, _, ok := servicesIn(&c.HTTPCommand, host, files, "id")
		if !ok {
			return 1
		}
		ids = ids[:0]
		for _, s := range defined {
			ids = append(ids, cmp.Or(s.ID, s.Name))
		}
	}
	deregister, err := c.owner(agent)
	if err != nil {
		return c.Failed("Error deregistering services of %s: %s", c.node, c.HTTP.Explain(err))
	}
	for _, id := range ids {
		if err := deregister(id); err != nil {
			return c.Failed("Error deregistering service %q: %s%s", id, c.HTTP.Explain(err), c.whereElse(agent, id, err))
		}
		c.UI.Output("Deregistered service: " + cli.Printable(id))
	}
	return 0
}

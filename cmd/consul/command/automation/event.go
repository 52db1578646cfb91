package automation

import (
	"errors"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// eventCommand fires a user event.
type eventCommand struct {
	cli.HTTPCommand
	name               string
	node, service, tag cli.Pattern
}

func newEventCommand(ui cli.UI) cli.Command {
	c := &eventCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "event",
		Operands: "[PAYLOAD]",
		Summary:  "Fire a user event",
		About: `
Broadcasts an event to the agents of the datacenter over gossip, where watches
can react to it. No leader is required. Most agents receive the event within a
second, but delivery is not guaranteed. Keep the payload to about 100 bytes.`,
		Example: `
$ consul event -name=deploy 1609030
Event ID: 8e01d8a0-2a1b-3a3c-9a4d-5e6f70819293

$ consul event -name=restart -service=web -tag=v1`,
	})}
	c.DatacenterFlag()
	c.Flags.StringVar(&c.name, "name", "", "`NAME` of the event (required)")
	c.Flags.Var(&c.node, "node", "send only to nodes whose name matches `REGEXP`")
	c.Flags.Var(&c.service, "service", "send only to nodes with a service whose name or ID matches `REGEXP`")
	c.Flags.Var(&c.tag, "tag", "send only to nodes where that service has a tag that matches `REGEXP`; requires -service")
	return c
}

// Run implements cli.Command.
func (c *eventCommand) Run(args []string) int {
	agent, operands, ok := c.ParseAndConnect(args, 0, 1)
	switch {
	case !ok:
		return 1
	case c.name == "":
		return c.UsageError(errors.New("needs -name, the name of the event"))
	case c.tag.Re != nil && c.service.Re == nil:
		return c.UsageError(errors.New("Cannot provide tag filter without service filter."))
	}
	e := &api.UserEvent{
		Name: c.name, NodeFilter: c.node.String(), ServiceFilter: c.service.String(), TagFilter: c.tag.String(),
	}
	if len(operands) > 0 {
		e.Payload = []byte(operands[0])
	}
	id, _, err := agent.Event().Fire(e, nil)
	if err != nil {
		return c.RequestFailed("firing event", err)
	}
	c.UI.Output("Event ID: " + id)
	return 0
}

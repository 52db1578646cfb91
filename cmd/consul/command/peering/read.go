package peering

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// peeringReadCommand shows a peering.
type peeringReadCommand struct{ peeringCommand }

func newPeeringReadCommand(ui cli.UI) cli.Command {
	c := &peeringReadCommand{newPeeringBase(ui, cli.Usage{
		Name:     "peering read",
		Required: "-name NAME",
		Summary:  "Show a peering",
		About: `
Shows a peering's state and the number of shared services. If the peering is
failing, the output says why, since when, and how to fix it. The exit status
is 1 if the peering does not exist.`,
		Example: `
$ consul peering read -name=west
Name:         west
...
State:        ACTIVE
...`,
	})}
	c.nameFlag()
	c.FormatFlag()
	return c
}

// Run implements cli.Command.
func (c *peeringReadCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok || !c.given("name", c.name) {
		return 1
	}
	p, _, err := agent.Peerings().Read(context.Background(), c.name, c.Query())
	switch {
	case err != nil:
		return c.RequestFailed("reading peering", err)
	case p == nil:
		return c.Failed("No peering with name %s found.", c.name)
	case c.ShowJSON(p):
	default:
		c.UI.Output(formatPeering(p, c.explanations()[p.Name]))
	}
	return 0
}

func formatPeering(p *api.Peering, why *wire.PeeringExplanation) string {
	var b strings.Builder
	line := func(format string, args ...any) { b.WriteString(cli.Printable(fmt.Sprintf(format, args...)) + "\n") }
	line("Name:         %s", p.Name)
	line("ID:           %s", p.ID)
	if p.DeletedAt != nil {
		line("DeletedAt:    %s", p.DeletedAt.Format(time.RFC3339))
	}
	line("State:        %s", p.State)
	b.WriteString(formatExplanation(why))
	if len(p.Meta) > 0 {
		line("Meta:")
	}
	for _, key := range slices.Sorted(maps.Keys(p.Meta)) {
		line("    %s=%s", key, p.Meta[key])
	}
	line("")
	line("Peer ID:               %s", p.PeerID)
	line("Peer Server Name:      %s", p.PeerServerName)
	line("Peer CA Pems:          %d", len(p.PeerCAPems))
	if len(p.PeerServerAddresses) > 0 {
		line("Peer Server Addresses:")
	}
	for _, address := range p.PeerServerAddresses {
		line("    %s", address)
	}
	line("")
	line("Imported Services: %d", len(p.StreamStatus.ImportedServices))
	line("Exported Services: %d", len(p.StreamStatus.ExportedServices))
	line("")
	line("Last Heartbeat:    %v", p.StreamStatus.LastHeartbeat)
	line("Last Send:         %v", p.StreamStatus.LastSend)
	line("Last Receive:      %v", p.StreamStatus.LastReceive)
	line("")
	line("Create Index: %d", p.CreateIndex)
	line("Modify Index: %d", p.ModifyIndex)
	return b.String()
}

package snapshot

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/archive"
	"github.com/actor-consul/consul/messages/wire"
)

// snapshotActivateCommand ends the isolation of a snapshot that was restored from other servers.
type snapshotActivateCommand struct{ cli.HTTPCommand }

func newSnapshotActivateCommand(ui cli.UI) cli.Command {
	c := &snapshotActivateCommand{cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "snapshot activate",
		Summary: "End the isolation of a snapshot restored on new servers",
		About: `
Servers that restore a snapshot of other servers do not use it to contact cluster
peers, Vault or other datacenters' mesh gateways, because the original servers may
still be running. This command ends that isolation.

Run it after a disaster recovery or a migration, once the original servers are
stopped for good. Never run it in a rehearsal.`,
		Example: `
$ consul snapshot activate
Activated. The servers now contact the peer west and Vault`,
	})}
	c.ServerFlags()
	return c
}

// Run implements cli.Command.
func (c *snapshotActivateCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	agent, ok := c.Client()
	if !ok {
		return 1
	}
	var isolation wire.SnapshotIsolation
	if _, err := agent.Raw().Write("/v1/snapshot/activate", nil, &isolation, nil); err != nil {
		return c.Failed("Error activating the snapshot: %s", c.HTTP.Explain(err))
	}
	if systems := isolatedSystems(&isolation); systems != "" {
		c.UI.Output("Activated. The servers now contact " + systems)
	} else {
		c.UI.Output("Nothing was isolated")
	}
	return 0
}

// isolatedSystems names the systems in a sentence, or returns "".
func isolatedSystems(isolation *wire.SnapshotIsolation) string {
	var systems []string
	for _, peer := range isolation.Peers {
		systems = append(systems, "the peer "+cli.Printable(peer))
	}
	for _, datacenter := range isolation.Datacenters {
		systems = append(systems, "the datacenter "+cli.Printable(datacenter))
	}
	if isolation.Vault {
		systems = append(systems, "Vault")
	}
	if last := len(systems) - 1; last > 0 {
		return strings.Join(systems[:last], ", ") + " and " + systems[last]
	}
	return strings.Join(systems, "")
}

// isolationWarning returns the warning after a restore, or "". The restore may have replaced the caller's token; the servers then do
// not say whether they are isolated.
func isolationWarning(agent *api.Client, summary *archive.Summary) string {
	const remedy = "If these servers replace the original ones, run `consul snapshot activate`. In a rehearsal, do not."
	var isolation wire.SnapshotIsolation
	_, err := agent.Raw().Query("/v1/snapshot/isolation", &isolation, nil)
	if systems := isolatedSystems(&isolation); systems != "" {
		return fmt.Sprintf("The snapshot is from other servers, so these servers do not contact %s. %s", systems, remedy)
	}
	hasMesh := slices.ContainsFunc(summary.Types, func(u archive.Usage) bool { return wire.MessageType(u.Type) == wire.ConnectCARequestType })
	if hasMesh && wire.Matches(err, wire.ErrACLNotFound) {
		return "If the snapshot is from other servers, these servers do not contact its cluster peers, its Vault or its mesh gateways. " + remedy
	}
	return ""
}

package mesh

import (
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

func newIntentionCommand(ui cli.UI) cli.Command {
	return cli.NewGroup(ui, cli.Usage{
		Name:    "intention",
		Summary: "Manage service mesh intentions",
		About: `
Manages intentions, which control which services can connect to each other. A
source or destination is a service name, or * for all services. Write a source
in a cluster peer as peer:PEER/SERVICE.`,
		Example: `
$ consul intention create -deny '*' db
Created: * => db (deny)

$ consul intention check web db
Denied`,
	})
}

// fullSource returns a copy of an intention whose SourceName includes the peer, as operands do.
func fullSource(i *api.Intention) *api.Intention {
	full := *i
	full.SourceName, full.SourcePeer = wire.IntentionSource{Peer: i.SourcePeer, Name: i.SourceName}.String(), ""
	return &full
}

// warnOfLiteralPeers warns about each intention whose source only looks like a cluster peer's service.
func warnOfLiteralPeers(ui cli.UI, list ...*api.Intention) {
	for _, i := range list {
		if wire.HasPeerPrefix(i.SourceName) {
			ui.Error("Warning: " + cli.Printable(i.String()) + " has no effect, because its source is stored as a local service's name. Create it again, or delete it.")
		}
	}
}

package snapshot

import "github.com/actor-consul/consul/cmd/consul/cli"

func newSnapshotCommand(ui cli.UI) cli.Command {
	return cli.NewGroup(ui, cli.Usage{
		Name:    "snapshot",
		Summary: "Save, restore and inspect snapshots",
		About: `
Saves, restores and inspects snapshots of the servers' state, including the KV
store, the catalog and sessions. Snapshots are interchangeable with Consul's.`,
		Example: `
$ consul snapshot save backup.snap
Saved and verified snapshot to index 8419

$ consul snapshot inspect backup.snap`,
	})
}

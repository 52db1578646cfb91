package kv

import (
	"fmt"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

func newKVCommand(ui cli.UI) cli.Command {
	return cli.NewGroup(ui, cli.Usage{
		Name:    "kv",
		Summary: "Read and write the KV store",
		About: `
Reads, writes and deletes keys in the KV store, individually or by prefix, and
exports and imports them as JSON.

The servers record when and by whom each key was changed, but discard overwritten
and deleted values. To keep them under a prefix, so that the web interface can
undo a change, add this to every server's configuration, and restart them:

    limits { kv_history_prefixes = ["app/"] }`,
		Example: `
$ consul kv put app/port 8080
Success! Data written to: app/port

$ consul kv get app/port
8080`,
	})
}

// noStore returns an error if the program at the agent's address has no key-value store. The
// official client takes any answer 404 for "no such key", also that of a web server or a proxy
// that does not know the path. Only a key-value store sends an index with it.
func noStore(c *cli.HTTPCommand, meta *api.QueryMeta) error {
	if meta.LastIndex > 0 {
		return nil
	}
	return fmt.Errorf("there is no key-value store at %s: the response has no X-Consul-Index header; check the address and its path", c.HTTP.Address())
}

package condition

import (
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// The causes for a configuration that is not in effect.
var (
	ReloadRejected = define(Definition{
		Cause: "reload-rejected", Severity: statusrpc.Warning, Summary: "An agent cannot reload its configuration, and may not start again",
		Remedy: []statusrpc.Step{{Text: "On {node}, this command prints the error. Correct it, and run the command again:", Command: "consul reload"}},
	})
	BootstrapEntryRejected = define(Definition{
		Cause: "bootstrap-entry-rejected", Severity: statusrpc.Warning, Summary: "The leader cannot create an entry of config_entries.bootstrap",
		Needs: acl.ServiceReadAll,
		Remedy: []statusrpc.Step{
			{Text: "Correct or remove the entry in each server's configuration, or write the entries that it needs. Then run this on the leader:", Command: "consul reload"},
		},
	})
	ServersDisagree = define(Definition{
		Cause: "servers-disagree", Severity: statusrpc.Warning, Summary: "The servers differ in a setting that must be equal", Needs: acl.OperatorRead,
		Remedy: []statusrpc.Step{{Text: "Give {subject} the same value on all servers. Restart the changed ones, one at a time; for quotas, a reload is enough."}},
	})
)

// maxSettings limits a server's reported settings. Later releases may have more than this one.
const maxSettings = 32

// BoundSettings returns one server's settings, sanitized and within the limit.
func BoundSettings(all []statusrpc.Setting) (kept []statusrpc.Setting) {
	for _, s := range all[:min(len(all), maxSettings)] {
		kept = append(kept, statusrpc.Setting{Key: shortLine(s.Key), Value: shortLine(s.Value)})
	}
	return kept
}

package condition

import (
	"time"

	"github.com/actor-consul/consul/messages/statusrpc"
)

// The causes that concern an agent's services and checks.
var (
	ServiceTokenRejected = define(Definition{
		Cause: "service-token-rejected", Severity: statusrpc.Critical, After: 4 * time.Second,
		Summary: "A service's token is missing, deleted or lacks permission, so its registration cannot be updated",
		Remedy: []statusrpc.Step{
			{Text: "Create a token that does not expire:", Command: "consul acl token create -service-identity={service}"},
			useRegistrationToken,
		},
	})
	ServiceTokenExpiring = define(Definition{
		Cause: "service-token-expiring", Severity: statusrpc.Warning, Summary: "The token that registered a service expires soon",
		Remedy: Lookup(ServiceTokenRejected).Remedy,
	})
	CheckTokenRejected = define(Definition{
		Cause: "check-token-rejected", Severity: statusrpc.Warning, After: 4 * time.Second,
		Summary: "A node check's token is missing, deleted or lacks permission",
		Remedy: []statusrpc.Step{
			{Text: "Create a token that does not expire:", Command: "consul acl token create -node-identity={node}:{datacenter}"},
			useRegistrationToken,
		},
	})
	RegistrationRejected = define(Definition{
		Cause: "registration-rejected", Severity: statusrpc.Critical, Summary: "The servers reject a registration", After: 4 * time.Second,
		Remedy: []statusrpc.Step{{
			Text: "On {node}, correct {subject} as the error says. If it names mesh:write, add a policy with `mesh = \"write\"` to the service's token. " +
				"If it names a limit, raise that on the servers. The agent retries automatically.",
		}},
	})
	HealthUnreported = define(Definition{
		Cause: "health-unreported", Severity: statusrpc.Warning, After: 15 * time.Second,
		Summary: "An agent cannot sync and has too many instances to gossip, so failed or removed ones may be listed as healthy",
		Remedy: []statusrpc.Step{
			{Text: "Resolve the other problems of {node}, so that it can sync. Its log has the error."},
			{Text: "Until then, you can take all its instances out of service. On {node}:", Command: "consul maint -enable"},
		},
	})
	DNSOmitsInstances = define(Definition{
		Cause: "dns-omits-instances", Severity: statusrpc.Warning, Summary: "The catalog is out of date, so DNS omits the instances that are unreachable or failing",
		Remedy: []statusrpc.Step{
			{Text: "Repair the servers, or the network between them and {node}. DNS then returns to the catalog automatically."},
			thenReload("If the instances work and a firewall blocks only the agents' ports, add `dns_config { disable_gossip_health = true }` on {node}."),
		},
	})
	ServiceFileSkipped = define(Definition{
		Cause: "service-file-skipped", Severity: statusrpc.Warning, Summary: "An invalid or empty file of service definitions is skipped",
		Remedy: []statusrpc.Step{{Text: "On {node}, correct or remove {subject}, and reload. The command prints any remaining error:", Command: "consul reload"}},
	})
	RegistrationFileDamaged = define(Definition{
		Cause: "registration-file-damaged", Severity: statusrpc.Warning, Summary: "A saved service, check or tag update is damaged and has no usable copy",
		Remedy: []statusrpc.Step{
			{Text: "On {node}, register the missing service or check again, or repeat the update. Then end any maintenance that names the file:", Command: "consul maint"},
			{Text: "On {node}, delete the file:", Command: "rm -- {subject} && consul reload"},
		},
	})
)

// The causes that the leader derives from the min-instances of service-defaults.
var (
	TooFewInstances = define(Definition{
		Cause: "too-few-instances", Severity: statusrpc.Critical, Summary: "A service has fewer passing instances than it needs",
		Remedy: []statusrpc.Step{
			{Text: "Start the missing instances and their agents, or repair the failing ones:", Command: "consul health -datacenter={datacenter} {service}"},
			{Text: `If the service needs fewer, lower min-instances in the Meta of its service-defaults. If it does not run in {datacenter}, add "min-instances.{datacenter}" = "0".`},
		},
	})
	MinInstancesInvalid = define(Definition{
		Cause: "min-instances-invalid", Severity: statusrpc.Warning, Summary: "A service's min-instances is invalid, so it has no effect",
		Remedy: []statusrpc.Step{{Text: "Correct the Meta of this entry, and write it again:", Command: "consul config read -kind=service-defaults -name={service}"}},
	})
)

var useRegistrationToken = thenReload("On {node}, register {subject} again with the new SecretID, or set token in the file that defines it.")

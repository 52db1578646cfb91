package condition

import (
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// The causes that the leader derives from peerings and config entries.
var (
	PeeringFailing = define(Definition{
		Cause: "peering-failing", Severity: statusrpc.Critical, Summary: "A peering has failed, so its imported services keep their last health",
		After: 15 * time.Second, Needs: acl.PeeringRead, // either cluster may be electing a leader
		Remedy: []statusrpc.Step{
			{Text: "Show the reason and its remedy:", Command: "consul peering read -name={subject}"},
			{Text: "If the peer is permanently gone, delete the peering:", Command: "consul peering delete -name={subject}"},
		},
	})
	ChainInvalid = define(Definition{
		Cause: "discovery-chain-invalid", Severity: statusrpc.Warning, Summary: "Config entries are inconsistent, so new proxies cannot reach some services",
		After: 10 * time.Second, Needs: acl.ServiceReadAll, // tools write related entries one by one
		Remedy: []statusrpc.Step{{Text: "Correct the config entries of these services, or undo the last change to proxy-defaults."}},
	})
	RouteNotInEffect = define(Definition{
		Cause: "route-not-in-effect", Severity: statusrpc.Warning, Summary: "An API gateway route is not fully in effect", Needs: acl.MeshRead,
		Remedy: []statusrpc.Step{{Text: "Correct the config entry {subject}, or the gateway that it names."}},
	})
)

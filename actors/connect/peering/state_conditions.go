package peering

import (
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// Conditions returns a condition for each peering that the API lists as failing. streams is what the actor has published.
func Conditions(view *state.View, streams *map[string]wire.PeerStream) (all []statusrpc.Condition) {
	if streams == nil {
		return nil
	}
	for id, s := range *streams {
		p := view.Peering(id)
		if p == nil {
			continue
		}
		if shown, why := endpoint.ExplainPeering(&endpoint.Env{View: view}, p, s); shown == api.PeeringStateFailing {
			all = append(all, statusrpc.Condition{Cause: condition.PeeringFailing, Subject: p.Name, Detail: why.Reason, Since: s.Since})
		}
	}
	return all
}

package status

import (
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/mesh/apigateway"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// RouteConditions returns a condition for each API gateway route among entries that is not fully in effect.
func RouteConditions(entries []wire.ConfigEntry) (all []statusrpc.Condition) {
	for _, entry := range entries {
		var reasons []string
		switch e := wire.PlainEntry(entry).(type) {
		case *api.HTTPRouteConfigEntry:
			reasons = apigateway.RouteFaults(e.Parents, e.Status)
		case *api.TCPRouteConfigEntry:
			reasons = apigateway.RouteFaults(e.Parents, e.Status)
		}
		if len(reasons) > 0 {
			subject := entry.GetKind() + "/" + entry.GetName()
			all = append(all, statusrpc.Condition{Cause: condition.RouteNotInEffect, Subject: subject, Detail: strings.Join(reasons, "; ")})
		}
	}
	return all
}

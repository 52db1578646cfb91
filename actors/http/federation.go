package http

import (
	"net/http"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// federationStateResponse is one datacenter's federation state.
type federationStateResponse struct {
	State *federationStateJSON
	wire.QueryMeta
}

// The routes for federation states, which list each datacenter's mesh gateways.
var (
	federationStates = federationQuery(func(_ *request, reply *wire.IndexedFederationStates) (*answer, error) {
		all := make([]*federationStateJSON, len(reply.States))
		for i, s := range reply.States {
			all[i] = (*federationStateJSON)(s)
		}
		return jsonAnswer(all), nil
	})

	federationGateways = query[wire.DCSpecificRequest, wire.DatacenterIndexedCheckServiceNodes]{
		noConsistencyHeader: true, read: endpoint.FederationGateways, args: datacenterArgs,
		show: func(_ *request, reply *wire.DatacenterIndexedCheckServiceNodes) (*answer, error) {
			return jsonAnswer(reply.DatacenterNodes), nil
		},
	}.handle

	federationState = federationQuery(func(r *request, reply *wire.IndexedFederationStates) (*answer, error) {
		i := slices.IndexFunc(reply.States, func(s *wire.FederationState) bool { return s.Datacenter == r.pathSuffix })
		if i < 0 {
			return &answer{status: http.StatusNotFound, withoutMeta: true}, nil
		}
		meta := reply.QueryMeta
		meta.ConsistencyLevel = "" // as in Consul
		return jsonAnswer(federationStateResponse{(*federationStateJSON)(reply.States[i]), meta}), nil
	})
)

func federationQuery(show func(*request, *wire.IndexedFederationStates) (*answer, error)) handler {
	return query[wire.DCSpecificRequest, wire.IndexedFederationStates]{
		noConsistencyHeader: true, read: endpoint.FederationStateList, args: datacenterArgs, show: show,
	}.handle
}

// federationStateJSON is the API representation of a federation state. It omits an empty gateway list.
type federationStateJSON struct {
	Datacenter         string
	MeshGateways       wire.CheckServiceNodes `json:",omitempty"`
	UpdatedAt          time.Time
	PrimaryModifyIndex uint64
	wire.RaftIndex
}

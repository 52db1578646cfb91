package http

import (
	"net/http"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes below /v1/coordinate: https://developer.hashicorp.com/consul/api-docs/coordinate.
var (
	coordinateNodes = query[wire.DCSpecificRequest, wire.IndexedCoordinates]{
		read: endpoint.CoordinateListNodes, noConsistencyHeader: true, tenancy: refusePartition,
		args: func(r *request, args *wire.DCSpecificRequest) error {
			args.AcceptsJSON = args.AcceptsJSON && !r.has("segment") // servers do not select by it
			return datacenterArgs(r, args)
		},
		show: func(r *request, reply *wire.IndexedCoordinates) (*answer, error) {
			return jsonAnswer(inSegment(r, reply.Coordinates)), nil
		},
	}.list()

	coordinateNode = query[wire.NodeSpecificRequest, wire.IndexedCoordinates]{
		read: endpoint.CoordinateNode, noConsistencyHeader: true, tenancy: refusePartition, args: nodeArgs,
		show: func(r *request, reply *wire.IndexedCoordinates) (*answer, error) {
			found := inSegment(r, reply.Coordinates)
			if len(found) == 0 {
				return &answer{status: http.StatusNotFound}, nil
			}
			return jsonAnswer(found), nil
		},
	}.handle
)

// coordinateUpdate sends the network coordinate of a node to the leader.
var coordinateUpdate = operation[wire.CoordinateUpdateRequest, struct{}]{
	do: dispatch.CoordinateUpdate,
	args: func(r *request, args *wire.CoordinateUpdateRequest) error {
		if err := r.decode(args); err != nil {
			return err
		}
		r.audit(audited{Type: "node", Name: args.Node})
		args.Datacenter = r.datacenter()
		return nil
	},
	show: func(*request, *struct{}) (*answer, error) { return emptyAnswer, nil },
}.handle

// inSegment returns the coordinates of the network segment in ?segment, or all without it.
func inSegment(r *request, all wire.Coordinates) wire.Coordinates {
	if !r.has("segment") {
		return orEmpty(all)
	}
	found := wire.Coordinates{}
	for _, c := range all {
		if c.Segment == r.param("segment") {
			found = append(found, c)
		}
	}
	return found
}

// coordinateDatacenters lists the servers of each datacenter with their network coordinates in the
// WAN pool.
func coordinateDatacenters(r *request) (*answer, error) {
	var all []wire.DatacenterMap
	if err := dispatch.Do(r.Context(), r.access(), dispatch.DatacenterMaps, &wire.EmptyReadRequest{}, &all); err != nil {
		return nil, err
	}
	return jsonAnswer(orEmpty(all)), nil
}

package dispatch

import (
	"context"
	"errors"

	"github.com/hashicorp/serf/coordinate"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// CoordinateUpdate sends the coordinate of a node to the leader. It is answered before the
// coordinate is written.
var CoordinateUpdate = &Operation[wire.CoordinateUpdateRequest, struct{}]{Method: "Coordinate.Update", Traits: endpoint.Background, Run: updateCoordinate}

// The reasons for which a coordinate is refused, in Consul's words.
var (
	errInvalidCoordinate      = errors.New("invalid coordinate")
	errIncompatibleCoordinate = errors.New("incompatible coordinate")
)

// origin has the number of dimensions that every coordinate must have.
var origin = coordinate.NewCoordinate(coordinate.DefaultConfig())

func updateCoordinate(ctx context.Context, a Access, args *wire.CoordinateUpdateRequest, _ *struct{}) error {
	switch {
	case args.Node == "":
		return errors.New("Must provide node")
	case args.Coord == nil || !args.Coord.IsValid():
		return errInvalidCoordinate
	case !args.Coord.IsCompatibleWith(origin):
		return errIncompatibleCoordinate
	case !a.cfg.Status.Load().Leads():
		return messages.ErrNotLeader
	}
	known, err := endpoint.CheckCoordinateUpdate(a.Env(ctx), args.Node)
	if err != nil || !known { // an unknown node is no error: it may register in a moment
		return err
	}
	_, err = ask.Do(ctx, a.cfg.Coordinates, &messages.UpdateCoordinate{
		Coordinate: &wire.Coordinate{Node: args.Node, Segment: args.Segment, Coord: args.Coord},
	})
	return err
}

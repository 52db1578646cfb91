package messages

import "github.com/actor-consul/consul/messages/wire"

// UpdateCoordinate reports the network coordinate of a node in the LAN pool.
//
// From:  invoke
// Reply: Unit when the coordinate is accepted. It is written with others a moment
// later, unless the server loses leadership first. ErrOverloaded if too many
// coordinates wait to be written
type UpdateCoordinate struct {
	ToCoordinate
	Asked[Unit]
	Coordinate *wire.Coordinate // read only
}

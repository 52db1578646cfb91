package messages

import (
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// EstablishPeering asks to redeem a peering token's secret at the peer, and to store the peering.
//
//	From:  dispatch
//	Reply: Unit when the peering is stored. Its stream opens afterwards
type EstablishPeering struct {
	ToPeering
	Asked[Unit]
	Peering *wire.Peering
	Secret  secret.Text
}

// ServePeer hands over a stream that a peer has opened.
//
//	From:  grpc
//	Reply: Unit when the stream should end. An error is either ErrNotLeader, with the stream unused, or the status for the peer
type ServePeer struct {
	ToPeering
	Asked[Unit]
	Open   *wire.PeerOpen // the first message
	Stream PeerStream
	From   string // the address of the dialer, or of a gateway in between
}

// PeerStream carries encoded messages between two peered clusters. One goroutine may send while another one receives. After a
// *wire.PeerMessageSkipped from Receive, the stream is still usable.
type PeerStream interface {
	Send([]byte) error
	Receive() ([]byte, error)
}

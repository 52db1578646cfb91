package frame

import (
	"fmt"

	"github.com/actor-consul/consul/messages/wire"
)

// Kind is the first byte of a connection. It selects the protocol of the bytes that follow.
type Kind byte

// The kinds of connections. TLS records begin with a byte above 19, and Consul's kinds are
// smaller, so the first byte tells the two apart.
const (
	RPC            Kind = 0 // calls, without multiplexing
	Raft           Kind = 1 // the protocol of the raft library
	Multiplex      Kind = 2 // like MultiplexV2; before Consul 0.5 it was another protocol
	TLS            Kind = 3 // a TLS handshake, and inside TLS another first byte
	MultiplexV2    Kind = 4 // yamux; its streams carry calls
	Snapshot       Kind = 5
	Gossip         Kind = 6
	TLSInsecure    Kind = 7
	GRPC           Kind = 8
	RaftForwarding Kind = 9

	// NativeTLS is the first byte of a TLS handshake that no TLS byte precedes.
	NativeTLS Kind = 22
)

var kindNames = map[Kind]string{
	RPC: "RPC", Raft: "raft", Multiplex: "multiplex", TLS: "TLS", MultiplexV2: "multiplex v2",
	Snapshot: "snapshot", Gossip: "WAN gossip", TLSInsecure: "TLS without client certificate",
	GRPC: "gRPC", RaftForwarding: "raft forwarding", NativeTLS: "TLS",
}

// String implements fmt.Stringer.
func (k Kind) String() string {
	if name := kindNames[k]; name != "" {
		return name
	}
	return fmt.Sprintf("0x%02x", byte(k))
}

// Protocol returns the name that a kind has in a TLS handshake (ALPN), where no first byte can be sent. It is "" for a kind that never
// crosses mesh gateways.
func (k Kind) Protocol() string { return kindProtocols[k] }

var kindProtocols = map[Kind]string{RPC: "consul/rpc-single", MultiplexV2: "consul/rpc-multi", Snapshot: "consul/rpc-snapshot", GRPC: "consul/rpc-grpc"}

// BeginsRequest reports whether a RequestHeader can begin with b. A RequestHeader is a msgpack map.
func BeginsRequest(b byte) bool {
	e, _ := wire.ParseElement([]byte{b})
	return e.Kind == wire.MapElement
}

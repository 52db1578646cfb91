package proxy

import (
	"bytes"

	"github.com/actor-consul/consul/messages/wire"
)

// The gRPC method that streams snapshots to built-in proxies. Its messages are BytesValue, encoded by Encode: one WatchRequest
// from the client, and then each Snapshot from the agent. The names are part of the wire protocol.
const (
	ServiceName = "actorconsul.mesh.v1.Descriptions"
	WatchMethod = "Follow"
)

// WatchRequest identifies the proxy whose snapshots to stream.
type WatchRequest struct {
	ID   string // of a registered proxy
	Node string // its node in the catalog; "" for the agent's node
	// Service defines an unregistered proxy, which has no ID.
	Service *wire.NodeService
}

// Encode encodes a WatchRequest or a Snapshot.
func Encode(value any) ([]byte, error) {
	var buf bytes.Buffer
	err := wire.NewEncoder(&buf).Encode(value)
	return buf.Bytes(), err
}

// Decode decodes the result of Encode into out, which is a pointer. It is safe for untrusted input.
func Decode(data []byte, out any) error { return wire.Decode(data, len(data), out) }

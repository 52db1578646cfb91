package gossip

import (
	"fmt"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// otherProtocol matches the error of a join that reached another protocol, or that went to the default port of one. With encryption,
// only the port distinguishes this from a pool without a key.
var otherProtocol = lazyregexp.New(`invalid msgType|join \S+:(8300|8400|850[0-3]|8600): `)

// explainWrongPort adds advice to a join error that matches otherProtocol.
func explainWrongPort(err error) error {
	return fmt.Errorf("%w; this does not look like a gossip port: omit the port, or use that agent's ports.serf_lan (8301), or ports.serf_wan (8302) for the WAN", err)
}

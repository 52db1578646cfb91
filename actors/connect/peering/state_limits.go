package peering

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/actor-consul/consul/messages/wire"
)

// legacyDialerLimit is the largest message that a dialer accepts if it announces no limit, as Consul 1.16 does. A larger one would
// close the stream, again after each reconnect, so it is not sent.
const legacyDialerLimit = 8 << 20

// remote describes the software at the other end of a stream.
type remote struct {
	consul     bool // it sends a heartbeat only every 15 s, and does not know withheld resources
	maxMessage int  // bytes
}

// remoteOf identifies the peer by its first message. Only this agent starts a stream with a heartbeat.
func remoteOf(first *wire.PeerMessage, peerDials bool) remote {
	r := remote{consul: first.Heartbeat == nil, maxMessage: wire.MaxPeerMessage}
	switch {
	case !r.consul && first.Heartbeat.MaxMessage > 0:
		r.maxMessage = min(first.Heartbeat.MaxMessage, wire.MaxPeerMessage)
	case peerDials:
		r.maxMessage = legacyDialerLimit
	}
	return r
}

// resourceKey identifies a resource on a stream.
type resourceKey struct{ url, id string }

// problems holds the resources whose latest version has not reached the importer's state.
type problems map[resourceKey]*wire.PeeringExplanation

// maxProblems limits the size of problems.
const maxProblems = 100

func (p problems) add(key resourceKey, why *wire.PeeringExplanation) {
	if len(p) < maxProblems || p[key] != nil {
		p[key] = why
	}
}

// summary explains the first problem and counts the others. It returns nil if there is none.
func (p problems) summary() *wire.PeeringExplanation {
	if len(p) == 0 {
		return nil
	}
	first := *p[slices.MinFunc(slices.Collect(maps.Keys(p)), func(a, b resourceKey) int {
		return cmp.Or(cmp.Compare(a.url, b.url), cmp.Compare(a.id, b.id))
	})]
	if len(p) > 1 {
		first.Reason += fmt.Sprintf(" Other resources that are not up to date: %d.", len(p)-1)
	}
	return &first
}

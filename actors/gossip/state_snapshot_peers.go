package gossip

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages"
)

// snapshotPeers has the peers that this agent knew when its last process ended and that
// Serf does not know yet: their addresses by name.
//
// Serf joins the peers of its snapshot only once, when it starts. If all agents were
// down, the first to start would reach none of them then. The later ones do not look
// for it if they had detected its failure before they ended. So the first agent would
// stay alone.
type snapshotPeers map[string]string

// parseSnapshotPeers reads the peers from a snapshot as Serf does. After a leave the
// agent has no peers, unless it is configured to rejoin.
func parseSnapshotPeers(snapshot []byte, self string, rejoin bool) snapshotPeers {
	p := snapshotPeers{}
	for line := range bytes.Lines(snapshot) {
		text := strings.TrimSuffix(string(line), "\n")
		key, value, _ := strings.Cut(text, ": ")
		switch {
		case key == "alive":
			if i := strings.LastIndexByte(value, ' '); i > 0 && value[:i] != self {
				p[value[:i]] = value[i+1:]
			}
		case key == "not-alive":
			delete(p, value)
		case text == "leave" && !rejoin:
			clear(p)
		}
	}
	return p
}

// with returns these peers, and the other members that may be running at this agent's next start.
func (p snapshotPeers) with(members []messages.Member, self string) snapshotPeers {
	all := snapshotPeers{}
	for name, at := range p {
		_, all[name] = cutNodeName(at)
	}
	for _, m := range members {
		if m.Name != self && (m.Status == messages.MemberAlive || isServer(m) && mayReturn(m)) {
			all[m.Name] = address(m)
		}
	}
	return all
}

// encode returns the peers as lines of a snapshot.
func (p snapshotPeers) encode() (lines []byte) {
	for _, name := range slices.Sorted(maps.Keys(p)) {
		lines = fmt.Appendf(lines, "alive: %s %s\n", name, p[name])
	}
	return lines
}

// removeKnown removes the peers that Serf knows, whatever their status: Serf itself
// reconnects to failed members.
func (p snapshotPeers) removeKnown(members []messages.Member) {
	for _, m := range members {
		delete(p, m.Name)
	}
}

// removeAddress removes the peer at an address that was reached. If another agent has
// answered there, the peer is not at that address any more.
func (p snapshotPeers) removeAddress(address string) {
	for name, at := range p {
		if at == address {
			delete(p, name)
		}
	}
}

// sample returns the addresses of up to peerSample peers, in random order.
func (p snapshotPeers) sample() []string {
	var addrs []string
	for _, at := range p {
		if addrs = append(addrs, at); len(addrs) == peerSample {
			break
		}
	}
	return addrs
}

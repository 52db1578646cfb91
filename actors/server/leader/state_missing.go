package leader

import (
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// missingNodes records the nodes that have a serfHealth check in the catalog but no
// member in the pool. This happens when all servers restart, because gossip then forgets
// the members that had failed or were down. Such a node is marked critical when this server
// has rejoined the pool, and deregistered after timeout, as for a failed member.
type missingNodes struct {
	timeout time.Duration
	since   map[string]time.Time // when the node was first missing
	reaped  map[string]bool      // the pool has removed the member
}

func newMissingNodes(timeout time.Duration) *missingNodes {
	return &missingNodes{timeout: timeout, since: map[string]time.Time{}, reaped: map[string]bool{}}
}

// reap records members that the pool has removed, because they failed too long ago or
// because an operator forced them to leave.
func (n *missingNodes) reap(members []messages.Member) {
	for _, m := range members {
		n.reaped[m.Name] = true
	}
}

// expired reports whether a missing node must be deregistered.
func (n *missingNodes) expired(node string, now time.Time) bool {
	since, ok := n.since[node]
	if !ok {
		since = now
		n.since[node] = now
	}
	return n.reaped[node] || now.Sub(since) >= n.timeout
}

// remove forgets a node whose member is in the pool.
func (n *missingNodes) remove(node string) {
	delete(n.since, node)
	delete(n.reaped, node)
}

// reconcileMissing returns the writes for nodes that have a serfHealth check but no
// member in the pool. monitored has the names of all nodes with that check, and stored
// returns one of them.
func (s reconciler) reconcileMissing(members []messages.Member, monitored []string, stored func(node string) catalogNode, missing *missingNodes, now time.Time) []*change {
	known, alive := make(map[string]bool, len(members)), aliveByID(members)
	for _, m := range members {
		known[m.Name] = true
		missing.remove(m.Name)
	}
	var all []*change
	for _, node := range monitored {
		if known[node] || node == s.name {
			continue
		}
		if c := s.reconcileMissingNode(node, stored(node), alive, missing.expired(node, now)); c != nil {
			all = append(all, c)
		}
	}
	return all
}

// reconcileMissingNode returns the write for one such node, or nil. alive has the names
// of the alive members by node ID.
func (s reconciler) reconcileMissingNode(node string, stored catalogNode, alive map[string]string, expired bool) *change {
	if stored.node == nil || stored.serf == nil {
		return nil
	}
	gone := &change{deregister: &wire.DeregisterRequest{Datacenter: s.datacenter, Node: node}}
	now, renamed := alive[identity.Fold(stored.node.ID)]
	switch {
	case renamed && identity.Equal(now, node): // the catalog ignores case, so this is the member's node
		return nil
	case renamed && stored.node.ID != "":
		gone.logLine = "member '" + node + "' was renamed to '" + now + "', deregistering"
		return gone
	case expired:
		if stored.serf.Status != wire.HealthCritical {
			gone.failed = node
		}
		gone.logLine = "member '" + node + "' is no longer in the pool, deregistering"
		return gone
	case stored.serf.Status == wire.HealthCritical:
		return nil
	}
	return &change{check: critical(stored.node), failed: node, logLine: "member '" + node + "' is not in the pool, marking health critical"}
}

package leader

import (
	"cmp"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
)

// renameGrace is how long gossip may take to report the name under which an agent has registered itself.
const renameGrace = 10 * time.Second

// renames selects the members that may be written to the catalog while one node ID has several names.
//
// After an agent restarts under a new name, its old name stays alive in the pool for some seconds, and failed for days. Any
// registration of the old name would rename the node back and delete its services. The pool does not say which of two live names
// is current, so the leader waits until the agent has registered itself or one name has failed.
type renames struct {
	// waiting maps each postponed live member to the time when it was first postponed.
	waiting map[string]time.Time
}

// current returns the members to reconcile. self is the leader's name.
func (r *renames) current(members []messages.Member, self string, catalog Catalog, now time.Time) []messages.Member {
	liveNames := make(map[string]int, len(members))
	for _, m := range members {
		if id := nodeID(m); id != "" && m.Status == messages.MemberAlive {
			liveNames[id]++
		}
	}
	selected, waiting := make([]messages.Member, 0, len(members)), map[string]time.Time{}
	for _, m := range members {
		live := liveNames[nodeID(m)]
		if live == 0 || m.Name == self {
			selected = append(selected, m)
			continue
		}
		if m.Status != messages.MemberAlive {
			continue // a former name
		}
		if name, found := catalog.NodeName(m.Tags["id"]); !found || !identity.Equal(name, m.Name) {
			since := cmp.Or(r.waiting[m.Name], now)
			_, serf, _ := catalog.NodeEntry(name)
			if aheadOfGossip := found && serf == nil && now.Sub(since) < renameGrace; live > 1 || aheadOfGossip {
				waiting[m.Name] = since
				continue
			}
		}
		selected = append(selected, m)
	}
	r.waiting = waiting
	return selected
}

// nextReconcile returns the delay before the next reconciliation. No event reports that an agent has registered its new name, so
// the leader polls during a rename.
func (r *renames) nextReconcile() time.Duration {
	if len(r.waiting) > 0 {
		return retryInterval
	}
	return reconcileInterval
}

func nodeID(m messages.Member) string { return identity.Fold(m.Tags["id"]) }

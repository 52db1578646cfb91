package gossip

import (
	"slices"
	"sync/atomic"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/messages"
)

// pruneDelegate wraps Serf's delegate, and drops a prune of a member that is running. A prune can still be circulating when the member
// or its replacement joins. Serf would forget that member even if it refutes the leave, and would never add it again.
type pruneDelegate struct {
	memberlist.Delegate
	lib atomic.Pointer[library] // nil until Serf has started
}

// watch installs the delegate. See watchConflicts for when to call it.
func (d *pruneDelegate) watch(list *memberlist.Config) {
	d.Delegate, list.Delegate = list.Delegate, d
}

// NotifyMsg implements memberlist.Delegate.
func (d *pruneDelegate) NotifyMsg(buf []byte) {
	lib := d.lib.Load()
	member, live := lib.liveTarget(buf)
	if !live {
		d.Delegate.NotifyMsg(buf)
		return
	}
	buf = slices.Clone(buf) // memberlist reuses it
	go func() {
		if !lib.ping(member.Name, member.Addr, member.Port) {
			d.Delegate.NotifyMsg(buf)
		}
	}()
}

// liveTarget returns the member that a message prunes, if it is another member that has neither failed nor left. l may be nil.
func (l *library) liveTarget(buf []byte) (messages.Member, bool) {
	intent, ok := decodeLeaveIntent(buf)
	if l == nil || !ok || !intent.Prune {
		return messages.Member{}, false
	}
	for _, m := range membersOf(l.serf.Members()) {
		if m.Name == intent.Node {
			return m, m.Name != l.self.Name && announcedStatus(m.Status) == messages.MemberAlive
		}
	}
	return messages.Member{}, false
}

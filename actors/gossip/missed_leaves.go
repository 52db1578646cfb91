package gossip

import (
	"time"

	"github.com/hashicorp/memberlist"

	msgpack "github.com/actor-consul/consul/messages/wire"
)

// serfPushPull is the type byte of Serf's part of a push/pull sync.
const serfPushPull = 2

// leaveDelegate wraps Serf's delegate and reports the names of members that have left,
// as other members list them in push/pull syncs. Serf ignores such a name unless it
// knows the member, and a server does not know a member that left while the server was
// down. Memberlist calls the delegate on its own goroutines.
type leaveDelegate struct {
	memberlist.Delegate
	reported chan []string
}

// watchLeaves wraps Serf's delegate in a leaveDelegate. See watchConflicts for when to
// call it.
func watchLeaves(list *memberlist.Config, left chan []string) {
	list.Delegate = &leaveDelegate{Delegate: list.Delegate, reported: left}
}

// MergeRemoteState implements memberlist.Delegate. It drops the names when the actor is
// busy: the next sync has them again.
func (d *leaveDelegate) MergeRemoteState(buf []byte, join bool) {
	d.Delegate.MergeRemoteState(buf, join)
	if len(buf) == 0 || buf[0] != serfPushPull {
		return
	}
	var state struct{ LeftMembers []string }
	if msgpack.Decode(buf[1:], maxStreamBytes, &state) != nil || len(state.LeftMembers) == 0 {
		return
	}
	select {
	case d.reported <- state.LeftMembers:
	default:
	}
}

// leavesReported deregisters the nodes of members that left while no server was up.
// Otherwise a server that starts again would keep their nodes in the catalog as
// critical. The agent also stops retrying these members as peers of its previous process.
func (a *gossipActor) leavesReported(names []string) {
	for _, name := range names {
		delete(a.snapshotPeers, name)
	}
	if a.cfg.deregisters() && !a.shared.leaving {
		a.shared.deregistrations.report(names, a.cfg.View.Load(), time.Now())
		a.deregisterNext()
	}
}

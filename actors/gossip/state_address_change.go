package gossip

import (
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/actors/lib/util/throttle"
	"github.com/actor-consul/consul/messages"
)

const (
	// goneRounds is the number of rounds in a row without an answer from the known
	// address after which the member counts as gone from there.
	goneRounds = 2

	// maxRounds is the number of rounds after which a check ends without a result.
	maxRounds = 10

	// checkPause is the least time between two checks of the same member.
	checkPause = 2 * time.Second

	// maxChecks limits how many members are in recentChecks at a time.
	maxChecks = 16
)

// addressClaim is a gossip message that gives a member another address than the known
// one, with the same node ID or in a cutover.
//
// The node ID identifies a node, so a node may come back at another address. Memberlist
// identifies it by name, and accepts another address only half a minute after it has
// detected the failure of the member. If all servers moved at once, one agent that had
// not detected that yet spread the old addresses, and the servers did not find each
// other for a minute.
type addressClaim struct {
	known   messages.Member // with the known address
	claimed messages.Member // with the claimed address
	meta    []byte          // tags of claimed, as memberlist encodes them
}

// isMove reports whether a claim is about one node, and not about two nodes with the
// same name.
func (c addressClaim) isMove() bool {
	id := c.known.Tags["id"]
	return id != "" && id == c.claimed.Tags["id"] && !sameAddress(c.known, c.claimed)
}

// isCutover reports whether a claim is between two servers with one name, of which one was started to replace the other's cluster.
// The name goes to the server that runs, as in a move, because restored sessions would expire while memberlist reserves it. That also
// applies if the operator goes back.
func (c addressClaim) isCutover() bool {
	replaces := func(next, old messages.Member) bool {
		empty := clusterOf(old) == "" && old.Tags[messages.OwnTag] != "" // Consul's servers never have a cluster ID
		return next.Tags[AwaitRestoreTag] != "" && clusterOf(next) != "" && clusterOf(next) != clusterOf(old) && !empty
	}
	return isServer(c.known) && isServer(c.claimed) && !sameAddress(c.known, c.claimed) && !c.isMove() &&
		(replaces(c.claimed, c.known) || replaces(c.known, c.claimed))
}

// recentChecks has the members that are being checked, with a zero time, and those that
// were checked a moment ago, with the end of their pause. It limits the load of checks.
// A check that is left out does no harm, because memberlist finds out the same later.
type recentChecks map[string]time.Time

// begin reports whether to check the member now, and if so records the check.
func (r recentChecks) begin(name string, now time.Time) bool {
	for other, until := range r {
		if !until.IsZero() && !now.Before(until) {
			delete(r, other)
		}
	}
	if _, recent := r[name]; recent || len(r) >= maxChecks {
		return false
	}
	r[name] = time.Time{}
	return true
}

// end records the end of a check.
func (r recentChecks) end(name string, now time.Time) { r[name] = now.Add(checkPause) }

// newDuplicateWarnings rate-limits the warnings about members that answer at two
// addresses, by name. Serf and memberlist log the conflict more often, but not its
// cause.
func newDuplicateWarnings() throttle.Lines[string] {
	return throttle.Lines[string]{Every: time.Hour, Max: 1 << 16} // more than a pool has members
}

// addressResult is the result of an address check.
type addressResult int

const (
	undecided   addressResult = iota
	notMoved                  // the member answers at its known address only
	duplicate                 // it answers at both addresses; its data directory was probably copied
	moved                     // it answers at the claimed address only
	unreachable               // it answers at neither address
)

// addressCheck counts the rounds of a check so far.
type addressCheck int

// add evaluates one more round: whether the member has answered at its known and at its
// claimed address.
//
// An answer from the claimed address is required because a claim can be outdated: a
// member that does not know of a move still spreads the old address. Otherwise a member
// that is slow for a moment could be moved back to an old address.
func (c *addressCheck) add(known, claimed bool) addressResult {
	*c++
	switch {
	case known && claimed:
		return duplicate
	case known:
		return notMoved
	case claimed && *c >= goneRounds:
		return moved
	case *c >= maxRounds:
		return unreachable
	default:
		return undecided
	}
}

// nodeState is memberlist's state of a node, as push/pull syncs encode it.
type nodeState struct {
	Name        string
	Addr        []byte
	Port        uint16
	Meta        []byte
	Incarnation uint32
	State       memberlist.NodeStateType
	Vsn         []uint8
}

// isAt reports whether memberlist has the address of m for the node.
func (n nodeState) isAt(m messages.Member) bool {
	at, _ := netip.AddrFromSlice(n.Addr)
	return at.Unmap() == m.Addr && n.Port == m.Port
}

// updates returns the updates that make memberlist accept the new address of a member,
// in their order. The first says that the member has left, as sent by the member
// itself, which frees its name at once. The second says that it is alive at the new
// address. Serf has seen no leave intent, so it treats the first as a failure, and the
// leader does not deregister the node.
//
// Memberlist ignores a "left" message about a dead member. So an update before it says
// that such a member is alive.
//
// The incarnation number grows with the updates. When the member hears of the last
// update, it answers with a newer message that has its true state. If memberlist has a
// third address by now, the result is nil.
func (c addressClaim) updates(state nodeState) (updates []nodeState) {
	if !state.isAt(c.known) {
		return nil
	}
	add := func(status memberlist.NodeStateType) {
		state.State = status
		updates = append(updates, state)
	}
	switch state.State {
	case memberlist.StateLeft: // the name is free already
	case memberlist.StateDead:
		if c.isCutover() { // the join delegate would reject the old cluster's tags
			state.Meta = c.meta
		}
		state.Incarnation++
		add(memberlist.StateAlive)
		fallthrough
	default:
		add(memberlist.StateLeft)
	}
	state.Incarnation++
	state.Addr, state.Port, state.Meta = c.claimed.Addr.AsSlice(), c.claimed.Port, c.meta
	add(memberlist.StateAlive)
	return updates
}

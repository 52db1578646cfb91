package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
)

// conflictDelegate wraps Serf's conflict delegate. Memberlist calls it, on its own
// goroutines and under its lock, when a message gives a member another address than the
// known one. The delegate sends an addressClaim to the actor if both have the same node
// ID, or in a cutover. It drops the claim when too many are waiting, because the member
// repeats its message.
type conflictDelegate struct {
	memberlist.ConflictDelegate
	claims chan addressClaim
}

// maxWaitingClaims is how many claims can wait for the actor.
const maxWaitingClaims = 2 * maxChecks

// watchConflicts wraps Serf's conflict delegate. It has to run after Serf has set its
// delegates and before memberlist starts its first goroutine, so transport.beforeStart
// calls it.
func watchConflicts(list *memberlist.Config, claims chan addressClaim) {
	list.Conflict = &conflictDelegate{ConflictDelegate: list.Conflict, claims: claims}
}

// NotifyConflict implements memberlist.ConflictDelegate.
func (c *conflictDelegate) NotifyConflict(existing, other *memberlist.Node) {
	c.ConflictDelegate.NotifyConflict(existing, other)
	known, err := nodeMember(existing)
	if err != nil {
		return
	}
	claimed, err := nodeMember(other)
	if err != nil {
		return
	}
	claim := addressClaim{known: known, claimed: claimed, meta: bytes.Clone(other.Meta)}
	if !claim.isMove() && !claim.isCutover() {
		return
	}
	select {
	case c.claims <- claim:
	default:
	}
}

// checkAddress finds out whether the member of a claim has moved. If so, it updates the
// address in memberlist.
func (b *bridge) checkAddress(lib *library, c addressClaim) {
	go func() {
		result := lib.checkAddress(c, b.stop)
		var err error
		if result == moved {
			err = lib.relocate(c)
		}
		b.send(&addressChecked{b, c, result, err})
	}()
}

// checkAddress pings the member at both addresses until the result is clear.
func (l *library) checkAddress(c addressClaim, stop <-chan struct{}) addressResult {
	var check addressCheck
	for {
		result := check.add(l.pingBoth(c))
		if result != undecided {
			return result
		}
		select {
		case <-time.After(l.config.ProbeTimeout): // a busy member may answer in the next round
		case <-stop:
			return undecided
		}
	}
}

// pingBoth pings the member at both addresses of a claim. At the known address an
// answer by UDP or TCP is enough: a member that is reachable by either is still there.
// At the claimed address the member has to answer a UDP ping itself, with a key of the
// pool. If the member is this agent, its known address needs no ping.
func (l *library) pingBoth(c addressClaim) (known, claimed bool) {
	if c.known.Name == l.self.Name {
		return true, l.ping(c.known.Name, c.claimed.Addr, c.claimed.Port)
	}
	var all sync.WaitGroup
	var byStream bool
	all.Go(func() { claimed = l.ping(c.known.Name, c.claimed.Addr, c.claimed.Port) })
	all.Go(func() { byStream = l.pingStream(c.known, func([]byte) bool { return true }) })
	known = l.ping(c.known.Name, c.known.Addr, c.known.Port)
	all.Wait()
	return known || byStream, claimed
}

// isOtherProcess reports whether a member with this agent's name responds, and its address does not lead back to this agent.
func (l *library) isOtherProcess(m messages.Member) bool {
	responded, looped := l.echo([]messages.Member{m})
	return responded || !looped && l.pingStream(m, l.isAck)
}

// ping sends a ping by UDP. Only the member of that name answers it.
func (l *library) ping(name string, addr netip.Addr, port uint16) bool {
	_, err := l.serf.Memberlist().Ping(name, &net.UDPAddr{IP: addr.AsSlice(), Port: int(port)})
	return err == nil
}

// pingStream pings a member by TCP, and reports whether it sends a valid response. Another agent at its address closes the stream
// without a response.
func (l *library) pingStream(m messages.Member, valid func(response []byte) bool) bool {
	conn, err := l.connect(m)
	return err == nil && l.pingOn(conn, m, valid)
}

// pingOn is pingStream for an open connection, which it closes.
func (l *library) pingOn(conn net.Conn, m messages.Member, valid func(response []byte) bool) bool {
	defer conn.Close()
	encrypted, err := encryptStream(l.outgoingKeys(), encodePing(0, m.Name))
	if err != nil {
		return true // the member was not asked, so it does not count as gone
	}
	conn.SetDeadline(time.Now().Add(l.config.ProbeTimeout)) //nolint:errcheck // a TCP connection has deadlines
	if _, err := conn.Write(encrypted); err != nil {
		return false
	}
	response, _ := io.ReadAll(io.LimitReader(conn, maxHeader))
	return len(response) > 0 && valid(response)
}

// relocateTries limits the attempts to update an address. Between the two updates of an
// attempt, a message from a member that does not know of the move can bring back the
// old address.
const relocateTries = 3

// relocate updates the address of a member in memberlist. It does not for a member that
// is leaving: Serf would take the update for the end of the leave, and the leader would
// deregister its services.
func (l *library) relocate(c addressClaim) error {
	for tries := 0; ; tries++ {
		switch m := l.member(c.known.Name); {
		case sameAddress(m, c.claimed):
			return nil
		case m.Status == messages.MemberLeaving:
			return errors.New("the member is leaving")
		case tries == relocateTries:
			return errors.New("memberlist rejected the new address; see its log lines for the reason")
		}
		if err := l.tryRelocate(c); err != nil {
			return err
		}
	}
}

// tryRelocate makes one attempt to update the address.
func (l *library) tryRelocate(c addressClaim) error {
	state, err := l.nodeState(c.known.Name)
	if err != nil {
		return err
	}
	updates := c.updates(state)
	if updates == nil {
		return errors.New("memberlist has a third address for the member now")
	}
	_, err = l.transport.syncLocal(l.config.Keyring, updates)
	return err
}

// nodeState returns memberlist's state of a member.
func (l *library) nodeState(name string) (nodeState, error) {
	states, err := l.transport.syncLocal(l.config.Keyring, nil)
	if err != nil {
		return nodeState{}, err
	}
	i := slices.IndexFunc(states, func(n nodeState) bool { return n.Name == name })
	if i < 0 {
		return nodeState{}, errors.New("memberlist no longer knows the member")
	}
	return states[i], nil
}

// member returns Serf's state of a member, or the zero Member.
func (l *library) member(name string) messages.Member {
	for _, m := range l.serf.Members() {
		if m.Name == name {
			return memberOf(m)
		}
	}
	return messages.Member{}
}

// checkAddress starts the check of a claim, unless the member was checked a moment ago.
func (a *gossipActor) checkAddress(c addressClaim) {
	if !a.shared.leaving && a.addressChecks.begin(c.known.Name, time.Now()) {
		a.bridge.checkAddress(a.lib, c)
	}
}

// addressChecked logs that a member has moved or that there are two copies of it.
// Subscribers learn of a move from Serf's events. If the member has not moved,
// memberlist has logged the conflict.
func (a *gossipActor) addressChecked(msg *addressChecked) {
	a.addressChecks.end(msg.claim.known.Name, time.Now())
	member, to := describe(msg.claim.known), address(msg.claim.claimed)
	if msg.result == duplicate && msg.claim.isMove() {
		a.lib.reject(rejection{from: msg.claim.claimed.Addr, cause: condition.DuplicateNode, detail: member + " also responds at " + to})
		if _, ok := a.duplicates.Allow(msg.claim.known.Name, time.Now()); ok {
			a.logOf(msg.claim.claimed).Warn(fmt.Sprintf("%s %s also responds at %s; unless both addresses belong to one agent, two agents have the same node ID, probably from a copied data directory: "+
				"stop the copy, and start it with its own name and an empty data directory", a.cfg.logPrefix(), member, to))
		}
	}
	if msg.result != moved {
		return
	}
	if msg.err != nil {
		a.logOf(msg.claim.claimed).Warn(fmt.Sprintf("%s %s has moved to %s, but memberlist keeps its old address until the pool has detected that it is gone from there", a.cfg.logPrefix(), member, to), zap.Error(msg.err))
		return
	}
	a.logOf(msg.claim.claimed).Info(fmt.Sprintf("%s %s has moved to %s and no longer responds at its old address", a.cfg.logPrefix(), member, to))
}

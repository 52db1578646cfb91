package gossip

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/messages"
)

// connectionLost checks whether a server still runs after a connection to it was lost.
// This detects a killed server at once, while it may be seconds until the next probe.
func (a *gossipActor) connectionLost(msg *messages.ConnectionLost) {
	a.checkServersAt(msg.Address, (*library).isPortClosed)
	a.suspectRestart(msg.Address)
}

// foreignServerFound suspects a member whose process has been replaced by another cluster's. The new process responds to the
// old one's probes, and its own entry loses against the old one's higher incarnation, until it refutes the suspicion.
func (a *gossipActor) foreignServerFound(msg *messages.ForeignServerFound) {
	a.checkServersAt(msg.Address, func(_ *library, m messages.Member) bool { return clusterOf(m) != msg.Cluster })
}

// nameRequested probes a member out of turn, because its successor is waiting. Unlike a sweep, it needs no other member to respond,
// and does not spare a machine that refuses connections: a replaced autoscaling group may leave only this server in the pool.
// While memberlist probes at full speed, its own probes are better: they also find a member that this agent reaches only through others.
func (a *gossipActor) nameRequested(msg *messages.NameRequested) {
	if a.lib == nil || a.lib.serf.Memberlist().GetHealthScore() == 0 {
		return
	}
	m, _ := a.cfg.View.Load().Member(msg.Node)
	if m.Status == messages.MemberAlive || m.Status == messages.MemberLeaving {
		a.checkMember(m, (*library).isSilent)
	}
}

func (a *gossipActor) checkServersAt(address string, isGone func(*library, messages.Member) bool) {
	for _, m := range serversAt(a.cfg.View.Load().Members, address) {
		a.checkMember(m, isGone)
	}
}

func (a *gossipActor) checkMember(m messages.Member, isGone func(*library, messages.Member) bool) {
	if a.shared.leaving || a.lib == nil || m.Name == a.cfg.NodeName {
		return
	}
	due := a.crashChecks.begin(m.Name, time.Now())
	if due {
		a.bridge.checkCrash(a.lib, m, isGone)
	}
}

// serversAt returns the live servers that advertise an address for their port 8300.
// There can be two when one server has replaced another.
func serversAt(members []messages.Member, address string) (at []messages.Member) {
	for _, m := range members {
		if s, ok := m.Server(); ok && m.Status == messages.MemberAlive && s.Addr.String() == address {
			at = append(at, m)
		}
	}
	return at
}

// crashChecked logs that a member seems to be down. Memberlist only suspects it,
// so a member that restarts has time to refute that.
func (a *gossipActor) crashChecked(msg *crashChecked) {
	a.crashChecks.end(msg.member.Name, time.Now())
	switch member := describe(msg.member); {
	case msg.err != nil:
		a.logOf(msg.member).Warn(fmt.Sprintf("%s %s seems to be down, but memberlist could not be updated; the pool will detect the failure by its probes", a.cfg.logPrefix(), member), zap.Error(msg.err))
	case msg.suspect:
		a.logOf(msg.member).Info(fmt.Sprintf("%s %s seems to be down, suspecting it", a.cfg.logPrefix(), member), logfield.Status("suspect"))
	}
}

// checkCrash checks whether the process of a member is gone, and if so makes memberlist
// suspect the member.
func (b *bridge) checkCrash(lib *library, m messages.Member, isGone func(*library, messages.Member) bool) {
	go func() {
		result := &crashChecked{bridge: b, member: m}
		if isGone(lib, m) {
			suspects, err := lib.suspect(m)
			result.suspect, result.err = len(suspects) > 0, err
		}
		b.send(result)
	}()
}

// isPortClosed reports whether no process listens on the port of a member. Silence is
// not enough, because a busy member is silent too: the connection has to be refused.
// The two rounds take as long as a probe of memberlist's, so a member that restarts
// within that time is not suspected.
func (l *library) isPortClosed(m messages.Member) bool {
	for range goneRounds {
		if l.ping(m.Name, m.Addr, m.Port) || !l.refusesStream(m) {
			return false
		}
	}
	return true
}

// isSilent reports whether a member responds to neither UDP nor TCP. A terminated machine refuses no connection.
func (l *library) isSilent(m messages.Member) bool {
	for range goneRounds {
		if l.responds(m) {
			return false
		}
	}
	return true
}

// responds pings a member over UDP, and if necessary over TCP.
func (l *library) responds(m messages.Member) bool {
	return l.ping(m.Name, m.Addr, m.Port) || l.pingStream(m, l.isAck)
}

// refusesStream reports whether a TCP connection to a member is refused.
func (l *library) refusesStream(m messages.Member) bool {
	return errors.Is(l.dial(m), platform.ErrConnRefused)
}

func (l *library) connect(m messages.Member) (net.Conn, error) {
	return l.transport.DialAddressTimeout(memberlist.Address{Addr: address(m), Name: m.Name}, l.config.ProbeTimeout)
}

// dial opens a TCP connection to a member, and closes it.
func (l *library) dial(m messages.Member) error {
	conn, err := l.connect(m)
	if err == nil {
		conn.Close() //nolint:errcheck // nothing was sent
	}
	return err
}

// suspect makes memberlist suspect members, as after a failed probe. That starts a
// suspicion or confirms an existing one. It returns the members, except those about
// which memberlist has newer information.
func (l *library) suspect(members ...messages.Member) (suspects []messages.Member, err error) {
	states, err := l.transport.syncLocal(l.config.Keyring, nil)
	var updates []nodeState
	for _, m := range members {
		i := slices.IndexFunc(states, func(n nodeState) bool { return n.Name == m.Name })
		if i >= 0 && states[i].isAt(m) && (states[i].State == memberlist.StateAlive || states[i].State == memberlist.StateSuspect) {
			states[i].State = memberlist.StateSuspect
			suspects, updates = append(suspects, m), append(updates, states[i])
		}
	}
	if len(updates) > 0 {
		_, err = l.transport.syncLocal(l.config.Keyring, updates)
	}
	return suspects, err
}

package gossip

import (
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages"
)

// presenceDelegate wraps Serf's delegates, and records whether the pool treats this agent as a member. Memberlist calls it on its
// own goroutines, and the actor resets the flags.
type presenceDelegate struct {
	memberlist.Delegate
	memberlist.PingDelegate
	self string

	acked     atomic.Pointer[string] // the last member that responded to a probe over UDP
	probed    atomic.Bool
	dialed    atomic.Bool // a stream has arrived, which is how probes reach an agent without UDP
	forceLeft atomic.Bool

	refutedLeave atomic.Bool // a member has reported this agent as left or dead; only memberlist's log says so
}

// watch installs the delegate. See watchConflicts for when to call it.
func (d *presenceDelegate) watch(list *memberlist.Config) {
	d.Delegate, d.PingDelegate, d.self = list.Delegate, list.Ping, list.Name
	list.Delegate, list.Ping = d, d
}

// AckPayload implements memberlist.PingDelegate.
func (d *presenceDelegate) AckPayload() []byte {
	d.probed.Store(true)
	return d.PingDelegate.AckPayload()
}

// NotifyPingComplete implements memberlist.PingDelegate.
func (d *presenceDelegate) NotifyPingComplete(other *memberlist.Node, rtt time.Duration, payload []byte) {
	d.acked.Store(new(other.Name))
	d.PingDelegate.NotifyPingComplete(other, rtt, payload)
}

// NotifyMsg implements memberlist.Delegate.
func (d *presenceDelegate) NotifyMsg(buf []byte) {
	d.Delegate.NotifyMsg(buf)
	if intent, ok := decodeLeaveIntent(buf); ok && intent.Node == d.self {
		d.forceLeft.Store(true)
	}
}

// reconnectTried reports whether the agent has exchanged states with a member after an absence.
type reconnectTried struct {
	*bridge
	ok bool
}

// checkAbsence runs once per probe interval, and reconnects if the pool may have dropped this agent. While the agent is cut off,
// each attempt costs one UDP packet.
func (a *gossipActor) checkAbsence() {
	if a.shared.leaving {
		return
	}
	lib, b, members := a.lib, a.bridge, a.cfg.View.Load().Members
	a.startTimer(absenceTimer, tick.Align(lib.config.ProbeInterval))
	a.searchIfRebuilt()
	a.diagnose()
	a.sweepIfSlowed()
	a.rejoinServer()
	a.dropForeignMember(members)
	a.followInvitation()
	probed, dialed, udpBlocked := lib.presence.probed.Swap(false), lib.presence.dialed.Swap(false), a.diagnosis.cause == condition.UDPBlocked
	a.absence.observe(probed || udpBlocked && dialed, silenceLimit(len(members), lib.config.ProbeInterval), time.Now())
	if lib.presence.forceLeft.Swap(false) {
		a.absence.suspected = true
	}
	if lib.presence.refutedLeave.Swap(false) { // the leader may have deregistered the node for its previous process's leave
		a.cfg.Local.Tell(&messages.PoolRejoined{})
	}
	if !a.absence.suspected || a.reconnecting {
		return
	}
	ping, join, ok := reconnectTargets(members, a.cfg.NodeName, rand.N[int])
	if !ok {
		a.absence = absence{since: time.Now()}
		return
	}
	a.reconnecting = true
	tcpOnly := udpBlocked && a.absence.doublings == 0 // only once after a probe, or an agent that receives nothing would flap
	lib.joins.Go(func() {
		reachable := tcpOnly || lib.ping(ping.Name, ping.Addr, ping.Port)
		b.send(&reconnectTried{b, reachable && lib.exchangeStates(join, tcpOnly)})
	})
}

// exchangeStates joins a member, which also revokes a force-leave. A failure is refuted after a push/pull sync, so a second one must
// carry the refutation if the member has failed or this agent cannot gossip. The first bypasses Serf, where it could queue behind joins
// of unreachable servers.
func (l *library) exchangeStates(m messages.Member, tcpOnly bool) bool {
	addrs := []string{m.Name + "/" + address(m)}
	if m.Status == messages.MemberFailed || tcpOnly {
		_, _ = l.serf.Memberlist().Join(addrs)
	}
	n, _ := l.serf.Join(addrs, false) // memberlist logs the error
	return n > 0
}

func (a *gossipActor) reconnectTried(msg *reconnectTried) {
	a.reconnecting = false
	if msg.ok {
		a.log.Debug(a.cfg.logPrefix() + " reconnected, because the pool may have dropped this agent")
		a.absence.reconnected(time.Now())
		a.cfg.Local.Tell(&messages.PoolRejoined{})
	}
}

// checkRegistrable notifies the local actor when the servers are back, or when this agent's former name has failed.
func (a *gossipActor) checkRegistrable(members []messages.Member) {
	was := a.unregistrable
	if a.unregistrable = !registrable(a.self(), members); was && !a.unregistrable {
		a.cfg.Local.Tell(&messages.PoolRejoined{})
	}
}

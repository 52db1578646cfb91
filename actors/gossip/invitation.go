package gossip

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// An operator runs `consul join CLIENT` on a rebuilt server to bring back the client agents. They cannot tell that join from another
// cluster's reconnect, so the server also sends each of them an invitation. It works like a temporary entry in their join lists.

const (
	// invitationMsg is the type byte of an invitationMessage. Serf does not use it.
	invitationMsg = 200
	// invitationRetry is the delay between two joins of an invitation's address.
	invitationRetry = 5 * time.Second
)

type invitationMessage struct{ Address string }

// invitation holds the address of a server that has invited this agent.
type invitation struct {
	address      string
	due, expires time.Time
}

// invitationDelegate wraps Serf's delegate, and receives the invitations.
type invitationDelegate struct {
	memberlist.Delegate
	received chan string
}

// watch installs the delegate. See watchConflicts for when to call it.
func (d *invitationDelegate) watch(list *memberlist.Config) {
	d.Delegate, list.Delegate = list.Delegate, d
}

// NotifyMsg implements memberlist.Delegate.
func (d *invitationDelegate) NotifyMsg(buf []byte) {
	var msg invitationMessage
	if len(buf) == 0 || buf[0] != invitationMsg || wire.Decode(buf[1:], maxHeader, &msg) != nil {
		d.Delegate.NotifyMsg(buf)
		return
	}
	select {
	case d.received <- msg.Address:
	default:
	}
}

// invite sends this agent's address to the invitees in a pool that an operator has joined. It blocks.
func (l *library) invite(pool []messages.Member, addrs []string, own string) {
	list, msg := l.serf.Memberlist(), encode(invitationMsg, &invitationMessage{address(l.self)})
	lookup, cancel := context.WithTimeout(context.Background(), findTimeout)
	defer cancel()
	pool = othersAlive(pool, "")
	var joined []messages.Member
	for _, addr := range resolveAll(lookup, addrs, l.port) {
		if i := l.memberAt(pool, addr); i >= 0 {
			joined = append(joined, pool[i])
		}
	}
	clients := invitees(pool, joined, own)
	for share := range slices.Chunk(clients, 1+len(clients)/maxPoolReads) {
		go func() {
			for _, m := range share {
				_ = list.SendReliable(&memberlist.Node{Name: m.Name, Addr: m.Addr.AsSlice(), Port: m.Port}, msg) // a dead one needs none
			}
		}()
	}
}

// memberAt returns the index of the member at a resolved address, or -1. If no member advertises that address, it pings the few that are
// not established by name. Failing that, any established member that the agent there knows will do. It blocks.
func (l *library) memberAt(pool []messages.Member, addr string) int {
	_, hostPort := cutNodeName(addr)
	at, _ := netip.ParseAddrPort(hostPort) // it is resolved
	if i := slices.IndexFunc(pool, func(m messages.Member) bool { return address(m) == hostPort }); i >= 0 {
		return i
	}
	known, err := l.readPool(addr)
	if err != nil {
		return -1
	}
	if i := slices.IndexFunc(pool, func(m messages.Member) bool {
		return !isEstablished(m) && l.pingStream(messages.Member{Name: m.Name, Addr: at.Addr(), Port: at.Port()}, l.isAck)
	}); i >= 0 {
		return i
	}
	return slices.IndexFunc(pool, func(m messages.Member) bool {
		return isEstablished(m) && slices.ContainsFunc(known, func(n messages.Member) bool { return n.Name == m.Name && sameAddress(n, m) })
	})
}

// inviteIfEmpty follows up on an operator's join. An empty server rejects no pool, but client agents without servers ignore it.
func (a *gossipActor) inviteIfEmpty(joined []string) {
	lib, members := a.lib, a.cfg.View.Load().Members
	if isServer(lib.self) && clusterOf(a.self()) == "" {
		go func() {
			if lib.allSilent(slices.DeleteFunc(liveServers(members), func(m messages.Member) bool { return clusterOf(m) == "" })) {
				lib.invite(members, joined, "")
			}
		}()
	}
}

// followInvitation runs once per probe interval.
func (a *gossipActor) followInvitation() {
	invited, now := &a.shared.invitation, time.Now()
	if len(a.lib.invitations.received) > 0 {
		*invited = invitation{<-a.lib.invitations.received, now.Add(rand.N(a.searchSpread() + 1)), now.Add(failureWait)}
	}
	if now.Before(invited.expires) && !now.Before(invited.due) && a.clientCluster() != "" && a.lacksServers() {
		invited.due = now.Add(invitationRetry)
		a.contact(invitedJoin, []string{invited.address})
	}
}

package gossip

import (
	"math/rand/v2"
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
	// invitationRetry is the delay between two joins of an invitation's addresses.
	invitationRetry = 5 * time.Second
)

type invitationMessage struct{ Address string }

// invitation holds the addresses of an operator's recent join. After expires, it lasts only while new servers have no cluster ID yet.
type invitation struct {
	addrs        []string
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

// invite sends this agent's address to the client agents that have a different cluster.
func (a *gossipActor) invite(members []messages.Member) {
	own, list, msg := clusterOf(a.self()), a.lib.serf.Memberlist(), encode(invitationMsg, &invitationMessage{address(a.lib.self)})
	clients := slices.DeleteFunc(othersAlive(members, a.cfg.NodeName), func(m messages.Member) bool {
		return isServer(m) || clusterOf(m) == "" || clusterOf(m) == own
	})
	for share := range slices.Chunk(clients, 1+len(clients)/maxPoolReads) {
		go func() {
			for _, m := range share {
				_ = list.SendReliable(&memberlist.Node{Name: m.Name, Addr: m.Addr.AsSlice(), Port: m.Port}, msg) // a dead one needs none
			}
		}()
	}
}

// expectClusterID follows up on an operator's join of servers that have no cluster ID yet. They will create a new one if they were rebuilt.
func (a *gossipActor) expectClusterID(addrs []string) {
	members := a.cfg.View.Load().Members
	switch {
	case len(clustersOf(liveServers(members))) > 0:
	case isServer(a.lib.self):
		a.invite(members)
	default:
		a.acceptInvitation(addrs)
	}
}

func (a *gossipActor) acceptInvitation(addrs []string) {
	now := time.Now()
	a.shared.invitation = invitation{addrs, now.Add(rand.N(a.searchSpread() + 1)), now.Add(failureWait)}
}

// followInvitation runs once per probe interval.
func (a *gossipActor) followInvitation() {
	if len(a.lib.invitations.received) > 0 {
		a.acceptInvitation([]string{<-a.lib.invitations.received})
	}
	invited, now := &a.shared.invitation, time.Now()
	if len(invited.addrs) == 0 || now.Before(invited.due) {
		return
	}
	servers := liveServers(a.cfg.View.Load().Members)
	if a.clientCluster() != "" && a.lacksServers() {
		invited.due = now.Add(invitationRetry)
		a.contact(invitedJoin, invited.addrs)
	}
	if now.After(invited.expires) && (len(servers) == 0 || len(clustersOf(servers)) > 0) {
		*invited = invitation{}
	}
}

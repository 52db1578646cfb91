package gossip

import (
	"math/rand/v2"
	"slices"

	"github.com/actor-consul/consul/messages"
)

// A server that crashes before it has saved its peers restarts alone. If it is back within seconds, it still responds to probes, so no
// member detects that. Without another server to contact it, it would wait for a periodic sync, and meanwhile mark the client agents as
// failed. So a client agent that loses its connection to the only server joins that server again.

// serverRejoiners is how many client agents do that on average. One is enough, and thousands would overload the server.
const serverRejoiners = 8

// serverRejoin is the state of those attempts.
type serverRejoin struct {
	due, running bool
}

// serverRejoinTried reports whether the server has responded to a ping, after which it was joined.
type serverRejoinTried struct {
	*bridge
	reached bool
}

// onlyServer returns the only live server, unless that is the agent self.
func onlyServer(members []messages.Member, self string) (server messages.Member, ok bool) {
	servers := slices.DeleteFunc(slices.Clone(members), func(m messages.Member) bool {
		return !isServer(m) || m.Status != messages.MemberAlive
	})
	if len(servers) != 1 || servers[0].Name == self {
		return server, false
	}
	return servers[0], true
}

// suspectRestart records a lost connection if it led to the only server.
func (a *gossipActor) suspectRestart(address string) {
	members := a.cfg.View.Load().Members
	_, single := onlyServer(members, a.cfg.NodeName)
	if single && len(serversAt(members, address)) > 0 && rand.N(len(members)) < serverRejoiners {
		a.serverRejoin.due = true
	}
}

// rejoinServer runs once per probe interval. It gives up when the server has failed or left, because the router then contacts it.
func (a *gossipActor) rejoinServer() {
	if !a.serverRejoin.due || a.serverRejoin.running {
		return
	}
	server, ok := onlyServer(a.cfg.View.Load().Members, a.cfg.NodeName)
	a.serverRejoin = serverRejoin{running: ok}
	if !ok {
		return
	}
	lib, b := a.lib, a.bridge
	lib.joins.Go(func() {
		reached := lib.responds(server)
		if reached {
			lib.exchangeStates(server, false) // not retried: another cluster's server would reject it each time
		}
		b.send(&serverRejoinTried{b, reached})
	})
}

func (a *gossipActor) serverRejoinTried(msg *serverRejoinTried) {
	a.serverRejoin = serverRejoin{due: a.serverRejoin.due || !msg.reached}
}

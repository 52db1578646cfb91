package gossip

import (
	"slices"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

const (
	// Path tests begin after quietProbes probe intervals without a UDP ack. After eagerProbes, only every slowProbes-th interval has one.
	quietProbes, eagerProbes, slowProbes = 2, 10, 4
	// confirmTests is the number of consecutive path tests that must agree.
	confirmTests = 4
)

// pathTest is the result of pinging a few members in three ways.
type pathTest struct {
	acked  string            // a member whose UDP ack has arrived at the advertise address
	echoed bool              // a UDP ack has arrived at the ping's source address
	byTCP  []messages.Member // the members that respond over TCP

	inQuorum bool // the test included every other live server, and Raft works with some of them
	starved  bool // this agent was too slow, so a missing response proves nothing
	anyAck   bool // a UDP ack has arrived since the previous test, however late
}

// cause returns what an unacknowledged test shows. If a server has only one client to compare with, the client takes the blame.
func (t pathTest) cause(server bool) statusrpc.Cause {
	switch {
	case t.echoed:
		return condition.AdvertiseAddress
	case t.anyAck: // UDP packets queue up in an overloaded member, while its TCP streams are served concurrently
		return ""
	case len(t.byTCP) > 1, len(t.byTCP) == 1 && (!server || isServer(t.byTCP[0])):
		return condition.UDPBlocked
	case len(t.byTCP) == 0 && t.inQuorum:
		return condition.GossipBlocked
	default:
		return ""
	}
}

// reachability finds out why this agent's UDP probes fail. One ack from any member shows that the fault is elsewhere.
type reachability struct {
	lastAcked string // the member that sent the latest ack
	quiet     int    // probe intervals since then
	candidate statusrpc.Cause
	agreed    int
	cause     statusrpc.Cause
}

// tick records a probe interval, and reports whether a test is due. acked is a member that has sent an ack in it, or "".
func (r *reachability) tick(acked string) bool {
	if acked != "" {
		*r = reachability{lastAcked: acked}
		return false
	}
	r.quiet++
	return r.quiet >= quietProbes && (r.quiet <= eagerProbes || r.quiet%slowProbes == 0 || r.agreed < confirmTests)
}

func (r *reachability) record(t pathTest, server bool) {
	if t.acked != "" {
		r.tick(t.acked)
		return
	}
	if t.starved {
		return
	}
	if cause := t.cause(server); cause != r.candidate {
		r.candidate, r.agreed = cause, 0
	}
	if r.agreed++; r.agreed >= confirmTests {
		r.cause = r.candidate
	}
}

// witnesses selects the members for a test. It includes the last one that worked, in case most others are broken.
func (r *reachability) witnesses(members []messages.Member, self string, randomIndex func(n int) int) (chosen []messages.Member) {
	others := othersAlive(members, self)
	for len(others) > 0 && len(chosen) < peerSample {
		i := slices.IndexFunc(others, func(m messages.Member) bool { return m.Name == r.lastAcked })
		if i < 0 {
			i = randomIndex(len(others))
		}
		chosen = append(chosen, others[i])
		others = slices.Delete(others, i, i+1)
	}
	return chosen
}

// withServers adds all servers among others to the witnesses, which could otherwise be only clients that have really failed.
func withServers(witnesses, others []messages.Member) []messages.Member {
	servers := slices.DeleteFunc(others, func(m messages.Member) bool { return !isServer(m) })
	return append(slices.DeleteFunc(witnesses, isServer), servers...)
}

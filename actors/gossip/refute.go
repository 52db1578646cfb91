package gossip

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// refuteTime is how long a member usually takes to refute that it is leaving.
const refuteTime = 500 * time.Millisecond

// leavingPoll is how often the view is refreshed while a member is leaving. Serf has no event for a refutation.
const leavingPoll = time.Second

// checkLeaving finds members that have been leaving for longer than a leave takes, and
// asks them to refute it. See leavingMembers for the reason.
func (a *gossipActor) checkLeaving(members []messages.Member) {
	if a.shared.leaving {
		return
	}
	ask, more := a.leavingMembers.review(members, a.cfg.NodeName, time.Now())
	for _, m := range ask {
		if !a.leavingMembers[m.Name].unreachable {
			a.logOf(m).Info(fmt.Sprintf("%s %s is still listed as leaving; checking whether it is up", a.cfg.logPrefix(), describe(m)))
		}
		a.bridge.requestRefutation(a.lib.serf, m, nil)
	}
	if more && !a.timers[leavingTimer].Pending() {
		a.startTimer(leavingTimer, leavingPoll)
	}
}

// syncWithClients lets a server refute its previous process's leave, once after it has joined. If the other servers have restarted
// since, only client agents remember that leave. They would ignore the new process, and spread the leave with their next full sync.
func (a *gossipActor) syncWithClients() {
	if a.syncedClients || a.shared.leaving || !isServer(messages.Member{Tags: a.shared.tags}) {
		return
	}
	clients := slices.DeleteFunc(othersAlive(a.cfg.View.Load().Members, a.cfg.NodeName), isServer)
	a.syncedClients = len(clients) > 0
	list := a.lib.serf.Memberlist()
	for _, addr := range sampleAddresses(clients) {
		go func() { _, _ = list.Join([]string{addr}) }() // the periodic full sync is the fallback
	}
}

// requestRefutation sends a member the intent that says it is leaving. If the member is
// not leaving, it refutes that with a newer intent, which reaches this agent through the
// pool. The push/pull sync before it aligns the Lamport clocks of both: a member does not
// answer an intent that is older than its own clock.
func (b *bridge) requestRefutation(s *serf.Serf, m messages.Member, forceLeave *messages.ForceLeave) {
	go func() {
		_, err := s.Memberlist().Join([]string{m.Name + "/" + address(m)})
		b.send(&refutationRequested{b, m, forceLeave, err})
		if err != nil {
			return
		}
		sendLeaveIntent(s, m, leaveIntent{Node: m.Name}) // after a failure it is asked again
		b.send(&leaveIntentSent{b})
	}()
}

// sendLeaveIntent gives an intent the current Lamport time, and tries to send it over TCP. It blocks.
func sendLeaveIntent(s *serf.Serf, to messages.Member, intent leaveIntent) {
	clock, err := strconv.ParseUint(s.Stats()["member_time"], 10, 64)
	if err != nil {
		return
	}
	intent.LTime = clock
	_ = s.Memberlist().SendReliable(&memberlist.Node{Name: to.Name, Addr: to.Addr.AsSlice(), Port: to.Port}, encode(serfLeave, intent))
}

// serfLeave is the type byte of a leaveIntent.
const serfLeave = 0

// leaveIntent is Serf's message that a member is leaving.
type leaveIntent struct {
	LTime uint64 // Lamport time
	Node  string
	Prune bool
}

// decodeLeaveIntent returns false for any other message.
func decodeLeaveIntent(buf []byte) (intent leaveIntent, ok bool) {
	ok = len(buf) > 0 && buf[0] == serfLeave && wire.Decode(buf[1:], maxStreamBytes, &intent) == nil
	return intent, ok
}

// refutationRequested handles a member that seems to be leaving and cannot be reached.
// If an operator has forced it to leave, it counts as left at once. Otherwise it counts
// as left when memberlist has detected its failure.
func (a *gossipActor) refutationRequested(ctx actor.Context, msg *refutationRequested) {
	member, forced := describe(msg.member), msg.forceLeave != nil
	switch {
	case msg.err == nil:
		if forced && msg.forceLeave.Prune {
			a.logOf(msg.member).Warn(fmt.Sprintf("%s %s was not pruned because it is alive; prune it once it has failed or left", a.cfg.logPrefix(), member))
		}
		return
	case forced:
		a.logOf(msg.member).Info(fmt.Sprintf("%s %s is unreachable, marking it as left", a.cfg.logPrefix(), member), zap.Bool("prune", msg.forceLeave.Prune))
		a.forcedLeaves[msg.member.Name] = msg.forceLeave.Prune
		server, _ := msg.member.Server()
		a.deregisterLater(msg.forceLeave, server.ID)
	}
	a.refresh(ctx, nil)
	if tracked := a.leavingMembers[msg.member.Name]; forced && tracked != nil {
		tracked.unreachable = true // no backoff yet: the member's services are deregistered, and it may be back in a moment
	} else if a.leavingMembers.notReached(msg.member.Name) {
		a.logOf(msg.member).Info(fmt.Sprintf("%s %s is unreachable; it will be marked as left once the pool detects its failure", a.cfg.logPrefix(), member))
	}
}

package gossip

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages"
)

// leaveRequest is a LeavePool that is answered when the agent has left the pool.
type leaveRequest struct {
	requester ask.Address[messages.Leave]
	step      messages.StepID
	budget    time.Duration
}

// leave waits until a restarted actor is back in the pool, because the members would ignore its leave before that.
func (a *gossipActor) leave(ctx actor.Context, msg *messages.LeavePool) {
	a.leaveRequests = append(a.leaveRequests, leaveRequest{mailbox.Requester(ctx), msg.Step, msg.Budget})
	if !a.returning {
		a.resumeLeave(ctx)
	}
}

func (a *gossipActor) resumeLeave(ctx actor.Context) {
	a.returning = false
	switch {
	case len(a.leaveRequests) == 0:
		return
	case a.left:
		a.leaveFinished(ctx, &a.leaveResult)
		return
	case a.lib == nil:
		a.shared.leaving = true
		a.leaveFinished(ctx, &leaveFinished{note: "was not in the pool"})
		return
	case a.shared.leaving:
		return
	}
	delay := a.prepareReturn()
	a.shared.leaving = true
	others := othersAlive(a.cfg.View.Load().Members, a.cfg.NodeName)
	stay := propagationTime(len(others), a.lib.config.GossipInterval, a.lib.config.RetransmitMult)
	a.bridge.leavePool(a.lib, others, delay, stay, a.leaveRequests[0].budget)
}

func (a *gossipActor) leaveFinished(ctx actor.Context, msg *leaveFinished) {
	a.left, a.leaveResult = true, *msg
	a.refresh(ctx, nil)
	for _, req := range a.leaveRequests {
		req.reply(msg.note, msg.err)
	}
	a.leaveRequests = nil
}

func (req leaveRequest) reply(note string, err error) {
	req.requester.Tell(&messages.StepDone{Step: req.step, Note: note, Err: err})
}

// leavePool leaves the pool after a delay, and then stays up until other members know of it, for budget
// at most.
func (b *bridge) leavePool(lib *library, others []messages.Member, delay, stay, budget time.Duration) {
	go func() {
		deadline := time.After(budget)
		done := make(chan error, 1)
		time.AfterFunc(delay, func() { done <- lib.leave() })
		select {
		case err := <-done:
			if err != nil {
				b.send(&leaveFinished{b, "", err})
				return
			}
		case <-deadline:
			b.send(&leaveFinished{b, "", fmt.Errorf("the leave message was not sent within %s; other members may see this agent as failed", budget)})
			return
		}
		b.awaitPropagation(lib, others, stay, deadline)
		b.send(&leaveFinished{b, leaveNote(len(others)), nil})
	}()
}

// awaitPropagation waits until other members know that this agent has left.
//
// Serf announces a leave with a few packets, which can get lost or go to a failed member.
// So this agent also does a push/pull sync with a few members, which pass it on.
func (b *bridge) awaitPropagation(lib *library, others []messages.Member, stay time.Duration, deadline <-chan time.Time) {
	peers := sampleAddresses(others)
	synced := make(chan bool, len(peers))
	for _, peer := range peers {
		go func() {
			n, _ := lib.serf.Memberlist().Join([]string{peer}) // the error does not matter: several peers are tried
			synced <- n > 0
		}()
	}
	progress := leaveProgress{pending: len(peers), wholePool: len(peers) == len(others)}
	propagated := time.After(stay)
	for !progress.done() {
		select {
		case ok := <-synced:
			progress.syncEnded(ok)
		case <-propagated:
			progress.propagated = true
		case <-deadline:
			return
		case <-b.stop:
			return
		}
	}
}

// leave calls serf.Leave and keeps push/pull syncs away meanwhile; see
// transport.noStreams.
func (l *library) leave() (err error) {
	defer func() { // memberlist panics when it is shut down during Leave
		if p := recover(); p != nil {
			err = fmt.Errorf("stopped while leaving the pool: %v", p)
		}
	}()
	l.transport.noStreams.Store(true)
	defer l.transport.noStreams.Store(false)
	l.awaitJoins()
	return l.serf.Leave()
}

// joinPatience is how long a leave waits for attempts to join. Members in the same network answer
// much sooner.
const joinPatience = time.Second

// awaitJoins waits for the attempts to join that are under way. At its end, Serf announces that this
// agent is alive: after the announcement of the leave, that would revoke it, and the other members
// would take the agent for failed.
func (l *library) awaitJoins() {
	ended := make(chan struct{})
	go func() {
		l.joins.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-time.After(joinPatience):
	}
}

// sampleAddresses returns the addresses of peerSample random members, or of all if there
// are fewer.
func sampleAddresses(members []messages.Member) []string {
	var addrs []string
	for _, i := range rand.Perm(len(members)) {
		if addrs = append(addrs, address(members[i])); len(addrs) == peerSample {
			break
		}
	}
	return addrs
}

func leaveNote(others int) string {
	switch others {
	case 0:
		return "the pool has no other members"
	case 1:
		return "told 1 peer"
	default:
		return fmt.Sprintf("told %d peers", others)
	}
}

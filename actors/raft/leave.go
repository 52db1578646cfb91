package raft

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages"
)

// transferRetryInterval is the time until leadership is offered again. The other server
// may not have caught up yet, or another transfer may be in progress.
const transferRetryInterval = 100 * time.Millisecond

// defaultBudget bounds a handover or a leave for which no budget was set.
const defaultBudget = 10 * time.Second

// transferTimeoutText is the library's error when it stops waiting for the successor, whose election continues.
const transferTimeoutText = "leadership transfer timeout"

var errSlowElection = errors.New("the successor's election may still succeed; check `consul operator raft list-peers` before you try again")

// handover is a transfer of leadership. It is complete when another server leads.
type handover struct {
	id, address string // the new leader; empty: see node.successor
	retry       bool   // offer leadership again until another server leads
	done        func(leader string, err error)

	trying     bool          // a try is in progress
	lastErr    error         // error of the last failed try
	timeout    mailbox.Timer // ends the handover
	retryTimer mailbox.Timer // starts the next try
}

// Messages about a handover.
type (
	transferDone struct {
		h   *handover
		err error
	}
	retryHandover   struct{ h *handover }
	handoverTimeout struct{ h *handover }
)

// transfer hands over leadership because an operator has requested it.
func (a *raftActor) transfer(msg *messages.TransferLeadership) {
	if !a.role.leads() {
		msg.Refuse(messages.ErrNotLeader)
		return
	}
	a.startHandover(&handover{
		id:      msg.ID,
		address: msg.Address,
		done:    func(_ string, err error) { msg.Settle(messages.Unit{}, err) },
	}, max(defaultBudget, 3*a.node.electionTimeout()))
}

// handOver hands over leadership because this server leaves.
func (a *raftActor) handOver(ctx actor.Context, msg *messages.HandOver) {
	reply := replyTo(ctx, msg.Step)
	switch {
	case !a.role.leads():
		reply("this server does not lead", nil)
	case len(a.node.otherVoters()) == 0:
		reply("there is no other voter to transfer leadership to", nil)
	default:
		a.startHandover(&handover{retry: true, done: func(leader string, err error) {
			switch {
			case err != nil:
				reply("", err)
			case leader == "":
				reply("no other voter is running", nil)
			default:
				reply(leader+" leads now", nil)
			}
		}}, msg.Budget)
	}
}

func (a *raftActor) startHandover(h *handover, budget time.Duration) {
	if budget <= 0 {
		budget = defaultBudget
	}
	a.handovers = append(a.handovers, h)
	h.timeout.Set(a.owner, budget, &handoverTimeout{h})
	a.tryHandover(h)
}

func (a *raftActor) tryHandover(h *handover) {
	h.trying = true
	a.node.transfer(h, messages.RaftServer{ID: h.id, Address: h.address})
}

// transferring reports whether new entries must wait for the next leader.
func (a *raftActor) transferring() bool {
	return slices.ContainsFunc(a.handovers, func(h *handover) bool { return h.trying })
}

// transferDone handles the result of a try. Success only means that this server no
// longer leads. roleChanged learns which server leads instead.
func (a *raftActor) transferDone(msg *transferDone) {
	msg.h.trying = false
	switch {
	case !slices.Contains(a.handovers, msg.h):
	case msg.h.retry && a.node.aloneAmongVoters():
		a.endHandover(msg.h, "", nil)
	case msg.h.retry:
		msg.h.lastErr = msg.err
		msg.h.retryTimer.Set(a.owner, transferRetryInterval, &retryHandover{msg.h})
	case msg.err != nil && msg.err.Error() == transferTimeoutText:
		msg.h.lastErr = errSlowElection
	case msg.err != nil:
		a.endHandover(msg.h, "", msg.err)
	}
	a.completeHandovers()
}

// aloneAmongVoters reports whether all other voters are down, as when the whole cluster stops.
func (n *node) aloneAmongVoters() bool {
	return !slices.ContainsFunc(n.otherVoters(), func(p messages.RaftServer) bool { return !n.transport.contacts.refused(p.ID) })
}

func (a *raftActor) handoverTimeout(h *handover) {
	err := errors.New("timed out waiting for another server to become leader")
	if h.lastErr != nil {
		err = fmt.Errorf("%w: %w", err, h.lastErr)
	}
	a.endHandover(h, "", err)
}

// completeHandovers ends all handovers if another server leads.
func (a *raftActor) completeHandovers() {
	leader := a.role.leaderID
	if a.role.leads() || leader == "" {
		return
	}
	for _, h := range slices.Clone(a.handovers) {
		a.endHandover(h, leader, nil)
	}
}

func (a *raftActor) endHandover(h *handover, leader string, err error) {
	i := slices.Index(a.handovers, h)
	if i < 0 {
		return
	}
	a.handovers = slices.Delete(a.handovers, i, i+1)
	h.timeout.Stop()
	h.retryTimer.Stop()
	h.done(leader, err)
}

// transfer offers leadership to another server. It first waits for the entries in flight, whose outcome would otherwise be
// unknown to their clients.
func (n *node) transfer(h *handover, to messages.RaftServer) {
	drain := &messages.AwaitEntries{}
	drained := drain.Expect()
	n.enqueue(drain, 0)
	n.running.Go(func() {
		select {
		case <-drained:
		case <-time.After(max(drainBudget, n.electionTimeout())):
		}
		n.notify(&transferDone{h, n.transferTo(to)})
	})
}

// replyTo returns a function that reports the result of a step in the leave plan. Any
// goroutine may call it.
func replyTo(ctx actor.Context, step messages.StepID) func(note string, err error) {
	to := mailbox.Requester(ctx)
	return func(note string, err error) { to.Tell(&messages.StepDone{Step: step, Note: note, Err: err}) }
}

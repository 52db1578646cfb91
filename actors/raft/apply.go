package raft

import (
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages"
)

const (
	// maxInFlight and maxBytesInFlight bound the entries that are accepted and not yet
	// answered. Raft may write all of them at once, and they must fit into one segment
	// of the log, whose offsets have 32 bits.
	maxInFlight      = 4096
	maxBytesInFlight = 128 << 20
	// maxEntry bounds one entry. raft-wal cannot read entries of more than 64 MiB.
	maxEntry = 32 << 20
)

func (a *raftActor) apply(msg *messages.ApplyEntry) {
	switch {
	case a.writeErr != nil:
		msg.Refuse(a.writeErr)
	case a.transferring():
		msg.Refuse(messages.ErrNotLeader)
	case len(msg.Entry) > maxEntry:
		msg.Refuse(fmt.Errorf("the entry is %d bytes long, but the raft log accepts at most %d", len(msg.Entry), maxEntry))
	case !a.node.enqueue(msg, len(msg.Entry)):
		a.refuseOverloaded("raft_entries", "too many entries are waiting to be written to the raft log", msg)
	}
}

// refuseOverloaded refuses a request because a limit is reached, and logs that.
func (a *raftActor) refuseOverloaded(limit, reason string, msg messages.Refuser) {
	a.limits.Refused(limit, "refusing requests: "+reason)
	msg.Refuse(messages.ErrOverloaded)
}

func (a *raftActor) barrier(msg *messages.Barrier) {
	if !a.node.enqueue(msg, 0) {
		a.refuseOverloaded("raft_entries", "too many entries are waiting to be written to the raft log", msg)
	}
}

func (a *raftActor) awaitEntries(msg *messages.AwaitEntries) {
	switch {
	case a.node.inFlight.Load() == 0:
		msg.Answer(messages.Unit{})
	case a.writeErr != nil:
		msg.Refuse(a.writeErr)
	case !a.node.enqueue(msg, 0):
		a.refuseOverloaded("raft_entries", "too many entries are waiting to be written to the raft log", msg)
	}
}

// pending is an entry that was passed to raft and has no result yet.
type pending struct {
	future  raft.Future
	apply   *messages.ApplyEntry // either apply or barrier is set
	barrier *messages.Asked[messages.Unit]
}

// noEntry is the future of a request that only waits for those before it.
type noEntry struct{}

// Error implements raft.Future.
func (noEntry) Error() error { return nil }

func (p *pending) size() int {
	if p.apply == nil {
		return 0
	}
	return len(p.apply.Entry)
}

func (p *pending) settle(err error) {
	switch {
	case p.barrier != nil:
		p.barrier.Settle(messages.Unit{}, err)
	case err != nil:
		p.apply.Refuse(err)
	default:
		f := p.future.(raft.ApplyFuture)
		if _, crashed := f.Response().(*crash); crashed {
			p.apply.Refuse(messages.ErrCrashed)
			return
		}
		p.apply.Answer(messages.Applied{Index: f.Index(), Result: f.Response()})
	}
}

// enqueue reserves room for a request and queues it. It returns false when a limit is
// reached.
func (n *node) enqueue(msg any, bytes int) bool {
	entries, all := n.inFlight.Add(1), n.bytes.Add(int64(bytes))
	if entries > maxInFlight || all > maxBytesInFlight {
		n.release(bytes)
		return false
	}
	n.requests <- msg // never blocks: the channel has room for maxInFlight requests
	return true
}

func (n *node) release(bytes int) {
	n.inFlight.Add(-1)
	n.bytes.Add(-int64(bytes))
}

// submit passes the queued requests to raft. The library blocks while it is busy.
func (n *node) submit() {
	defer close(n.pending)
	for msg := range n.requests {
		switch msg := msg.(type) {
		case *messages.ApplyEntry:
			n.pending <- &pending{future: n.propose(msg), apply: msg}
		case *messages.Barrier:
			n.pending <- &pending{future: n.raft.Barrier(0), barrier: &msg.Asked}
		case *messages.AwaitEntries:
			n.pending <- &pending{future: noEntry{}, barrier: &msg.Asked}
		}
		if n.closed() { // complete may be waiting for a result that never comes
			n.failPending()
		}
	}
}

// closed reports whether the library is being shut down, after which it may never report a request's result.
func (n *node) closed() bool {
	select {
	case <-n.done:
		return true
	default:
		return false
	}
}

// propose passes an entry to raft, unless the term for which it was prepared is over.
func (n *node) propose(msg *messages.ApplyEntry) raft.Future {
	if msg.Term != 0 && msg.Term != n.raft.CurrentTerm() {
		return wrongTerm{}
	}
	return n.raft.Apply(msg.Entry, 0)
}

// wrongTerm is the future of an entry that propose has rejected.
type wrongTerm struct{}

// Error implements raft.Future.
func (wrongTerm) Error() error { return raft.ErrNotLeader }

// complete answers the requests in the order in which raft finishes them.
func (n *node) complete() {
	for p := range n.pending {
		n.current.Store(p)
		if n.closed() { // failPending may have missed this request
			p.settle(messages.ErrLeadershipLost)
		} else {
			p.settle(n.cfg.entryError(p.future.Error()))
		}
		n.release(p.size())
	}
	n.current.Store(nil)
}

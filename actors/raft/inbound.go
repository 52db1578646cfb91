package raft

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages"
)

// fence makes a follower reject a leader's heartbeats, entries and vote requests. The leader logs the reason as their error.
type fence struct {
	leader string
	term   uint64
	reason string
}

// rejects responds to a request if it comes from the fenced server. f may be nil.
func (f *fence) rejects(rpc raft.RPC) bool {
	req, ok := rpc.Command.(raft.WithRPCHeader)
	if f == nil || !ok || rpc.Reader != nil || string(req.GetRPCHeader().ID) != f.leader { // a snapshot has to be read to its end
		return false
	}
	rpc.Respond(nil, errors.New("the followers are electing another leader: "+f.reason))
	return true
}

// SetHeartbeatHandler implements raft.Transport. The library handles heartbeats beside its main loop, so that a slow disk does not
// delay them. A heartbeat that ends this server's term goes through the main loop instead: after a stalled write, the loop could
// otherwise still append entries as the leader, but under the new term.
func (e *electorate) SetHeartbeatHandler(handle func(raft.RPC)) {
	n := e.node
	e.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		req, ok := rpc.Command.(*raft.AppendEntriesRequest)
		switch {
		case n.fence.Load().rejects(rpc):
		case ok && n.journal.running.Load() && req.Term > n.raft.CurrentTerm():
			n.announce(&role{messages.Follower, req.Term, string(req.ID), string(e.DecodePeer(req.Addr))})
			e.deliver(rpc)
		default:
			handle(rpc)
		}
	})
}

// announce records the leader of a later term. The library follows that leader only after it has saved the term, which a server with
// a hung disk never does. Such a server can still forward requests.
func (n *node) announce(r *role) {
	n.announced.Store(r)
	select {
	case n.observations <- raft.Observation{}:
	default: // watchRole is about to run
	}
}

// pass forwards incoming requests to raft until the transport is closed.
func (e *electorate) pass() {
	for {
		select {
		case rpc := <-e.NetworkTransport.Consumer():
			_, preVote := rpc.Command.(*raft.RequestPreVoteRequest)
			switch {
			case e.node.fence.Load().rejects(rpc):
			case preVote && e.node.unwritable.Load() != nil: // the candidate would wait in vain for the real vote
				rpc.Respond(nil, messages.ErrLogUnwritable)
			default:
				e.admit(rpc.Command)
				e.deliver(rpc)
			}
		case <-e.node.stream.ctx.Done():
			return
		}
	}
}

var errMainLoopBusy = errors.New("the server is still handling an earlier request; its disk may hang")

// deliver passes a request to the library's main loop, or rejects it when the sender has given up. Each retry would otherwise
// hold another connection for as long as the disk hangs. A snapshot has a longer timeout.
func (e *electorate) deliver(rpc raft.RPC) {
	var expired <-chan time.Time
	if rpc.Reader == nil {
		expired = time.After(transportTimeout)
	}
	select {
	case e.requests <- rpc:
	case <-expired:
		rpc.Respond(nil, errMainLoopBusy)
	case <-e.node.stream.ctx.Done():
	}
}

package raft

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/rules/serverid"
	"github.com/actor-consul/consul/messages"
)

// fence makes a follower reject a leader's heartbeats, entries and vote requests. The leader logs the reason as their error.
type fence struct {
	leader string
	term   uint64
	reason string
}

// excludes reports whether the server with an ID is fenced off. f may be nil.
func (f *fence) excludes(id string) bool { return f != nil && f.leader == id }

// check returns an error if a request comes from the fenced server. f may be nil.
func (f *fence) check(rpc raft.RPC) error {
	req, ok := rpc.Command.(raft.WithRPCHeader)
	if !ok || rpc.Reader != nil || !f.excludes(string(req.GetRPCHeader().ID)) {
		return nil
	}
	return errors.New("the followers are electing another leader: " + f.reason)
}

// accept returns an error if the library must not see a request. It learns the cluster ID from the others.
func (n *node) accept(rpc raft.RPC) error {
	var to serverid.Server
	var term uint64
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		to, term = decodeAddressee(req.Leader), req.Term //nolint:staticcheck // see addressee.go
	case *raft.InstallSnapshotRequest:
		to, term = decodeAddressee(req.Leader), req.Term
	case *raft.RequestVoteRequest:
		to, term = decodeAddressee(req.Candidate), req.Term //nolint:staticcheck // see addressee.go
	case *raft.RequestPreVoteRequest:
		term = req.Term
		if n.unwritable.Load() != nil { // the candidate would wait in vain for the real vote
			return messages.ErrLogUnwritable
		}
	}
	self := serverid.Server{Cluster: n.clusterID(), ID: n.cfg.NodeID}
	if to.CrossesClusters(self) {
		n.foreign.Store(&foreignContact{to.Cluster, time.Now()})
		if req, fromLeader := rpc.Command.(*raft.AppendEntriesRequest); fromLeader {
			n.yieldTo(string(req.Addr))
		}
	}
	if err := cmp.Or(to.Check(self), n.fence.Load().check(rpc), n.rejectLost(rpc, term)); err != nil {
		return err
	}
	if to.ID == "" && n.isStranger(rpc) {
		return errStranger
	}
	if err := n.guardLostLog(rpc, to); err != nil {
		return err
	}
	n.learnCluster(to.Cluster)
	n.recordContact(rpc)
	return nil
}

// recordContact restarts the election timer when a leader's message arrives. The library waits until it has stored the entries.
func (n *node) recordContact(rpc raft.RPC) {
	req, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || req.Term < n.raft.CurrentTerm() {
		return
	}
	before := n.heard.Swap(&leaderMessage{time.Now(), req.Term})
	if before.term != req.Term || !n.assessment.Load().lostAt.IsZero() {
		n.checkRole()
	}
}

var errStranger = errors.New("this server belongs to a different cluster, whose peer set lacks the sender; " +
	"stop the sender's cluster, or start this server with an empty data directory and without -await-restore if it must join that cluster")

// isStranger reports whether a request comes from a server that is neither a peer nor known to run this program. Consul's leader adds
// every server in its gossip pool, and would overwrite the log of a cluster that has replaced it or is about to.
func (n *node) isStranger(rpc raft.RPC) bool {
	req, ok := rpc.Command.(raft.WithRPCHeader)
	if !ok {
		return false
	}
	sender, peers := string(req.GetRPCHeader().ID), n.peers()
	taken := n.cfg.AwaitRestore || n.clusterID() != "" && len(peers) > 0
	if sender == "" || !taken || slices.ContainsFunc(peers, func(p messages.RaftServer) bool { return p.ID == sender }) {
		return false
	}
	var members []messages.Member
	if n.cfg.Pool != nil && n.cfg.Pool.Load() != nil {
		members = n.cfg.Pool.Load().Members
	}
	return !slices.ContainsFunc(members, func(m messages.Member) bool { return m.Tags["id"] == sender && m.Tags[messages.OwnTag] != "" })
}

// reject responds with an error.
func reject(rpc raft.RPC, err error) {
	discardSnapshot(rpc)
	rpc.Respond(nil, err)
}

// skipSnapshot confirms a snapshot without installing it.
func (n *node) skipSnapshot(rpc raft.RPC) {
	discardSnapshot(rpc)
	rpc.Respond(&raft.InstallSnapshotResponse{Term: n.raft.CurrentTerm(), Success: true}, nil)
}

// discardSnapshot reads a request's snapshot to its end, which the transport expects before the response.
func discardSnapshot(rpc raft.RPC) {
	if rpc.Reader != nil {
		_, _ = io.Copy(io.Discard, rpc.Reader) // if this fails, the response fails as well
	}
}

// SetHeartbeatHandler implements raft.Transport. The library handles heartbeats beside its main loop, so that a slow disk does not
// delay them. A heartbeat that ends this server's term goes through the main loop instead: after a stalled write, the loop could
// otherwise still append entries as the leader, but under the new term.
func (e *electorate) SetHeartbeatHandler(handle func(raft.RPC)) {
	n := e.node
	e.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		req, ok := rpc.Command.(*raft.AppendEntriesRequest)
		err := n.accept(rpc)
		switch {
		case err != nil:
			reject(rpc, err)
		case ok && n.journal.running.Load() && req.Term > n.raft.CurrentTerm():
			n.announce(&role{messages.Follower, req.Term, string(req.ID), string(e.DecodePeer(req.Addr))})
			e.deliver(rpc)
		default:
			n.heartbeats.RLock()
			defer n.heartbeats.RUnlock()
			handle(rpc)
		}
	})
}

// announce records the leader of a later term. The library follows that leader only after it has saved the term, which a server with
// a hung disk never does. Such a server can still forward requests.
func (n *node) announce(r *role) {
	n.announced.Store(r)
	n.checkRole()
}

// pass forwards incoming requests to raft until the transport is closed.
func (e *electorate) pass() {
	for {
		select {
		case rpc := <-e.NetworkTransport.Consumer():
			if err := e.node.accept(rpc); err != nil {
				go reject(rpc, err)
				continue
			}
			switch req := rpc.Command.(type) {
			case *raft.AppendEntriesRequest:
				e.passEntries(rpc, req)
			case *raft.InstallSnapshotRequest:
				e.passSnapshot(rpc, req)
			case *raft.RequestPreVoteRequest:
				e.passPreVote(rpc, req)
			case *raft.TimeoutNowRequest:
				e.endCandidacy(req.RPCHeader)
				e.deliver(rpc)
			case *raft.RequestVoteRequest:
				e.node.notify(&voteRequested{req.Term, logEnd{term: req.LastLogTerm, index: req.LastLogIndex}})
				e.admit(req)
				e.deliver(rpc)
			default:
				e.deliver(rpc)
			}
		case <-e.node.stream.ctx.Done():
			return
		}
	}
}

func (e *electorate) passPreVote(rpc raft.RPC, req *raft.RequestPreVoteRequest) {
	candidate := string(req.ID)
	e.admit(req)
	result, running := e.exchange(req, nil)
	if !running {
		return
	}
	if resp, ok := result.Response.(*raft.RequestPreVoteResponse); ok && resp.Granted {
		e.node.notify(&preVoteGiven{candidate, req.Term})
	}
	rpc.Respond(result.Response, result.Error)
}

func (e *electorate) passEntries(rpc raft.RPC, req *raft.AppendEntriesRequest) {
	n := e.node
	if len(req.Entries) == 0 || req.Term < n.raft.CurrentTerm() {
		e.deliver(rpc)
		return
	}
	if n.replacesApplied(req.Entries) {
		n.diverged.Store(true)
	}
	if n.diverged.Load() || beginsLog(req) && n.hasOnlySnapshot() {
		rpc.Respond(&raft.AppendEntriesResponse{Term: req.Term, LastLog: 1}, nil) // the leader goes back to its first entry
		return
	}
	e.deliver(rpc)
}

func (e *electorate) passSnapshot(rpc raft.RPC, req *raft.InstallSnapshotRequest) {
	outdated := e.isOutdated(req)
	switch {
	case outdated:
		go e.node.skipSnapshot(rpc)
	case e.node.hasNewerSnapshot(req):
		go reject(rpc, errOlderSnapshot)
	case e.node.raft.LastIndex() >= req.LastLogIndex:
		e.replaceLongerLog(rpc, req)
	default:
		e.deliver(rpc)
	}
}

// isOutdated reports whether the log is past a snapshot, once the main loop has stored the entries that it has already received.
func (e *electorate) isOutdated(snapshot *raft.InstallSnapshotRequest) bool {
	e.awaitMainLoop(snapshot.RPCHeader)
	return e.node.journal.isPast(snapshot)
}

// awaitMainLoop reports whether the library's main loop has finished its earlier requests within transportTimeout. It takes one request
// at a time, and ignores this one because of its term.
func (e *electorate) awaitMainLoop(sender raft.RPCHeader) bool {
	return e.deliver(raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: sender}, RespChan: make(chan raft.RPCResponse, 1)})
}

var errMainLoopBusy = errors.New("the server is still handling an earlier request; its disk may hang")

// deliver passes a request to the library's main loop, or rejects it when the sender has given up. Each retry would otherwise
// hold another connection for as long as the disk hangs. A snapshot has a longer timeout.
func (e *electorate) deliver(rpc raft.RPC) (taken bool) {
	var expired <-chan time.Time
	if rpc.Reader == nil {
		expired = time.After(transportTimeout)
	}
	select {
	case e.requests <- rpc:
		return true
	case <-expired:
		rpc.Respond(nil, errMainLoopBusy)
	case <-e.node.stream.ctx.Done():
	}
	return false
}

// exchange delivers a request, and waits for the library's response. It returns false if the node stops.
func (e *electorate) exchange(request raft.WithRPCHeader, snapshot io.Reader) (raft.RPCResponse, bool) {
	responses := make(chan raft.RPCResponse, 1)
	e.deliver(raft.RPC{Command: request, Reader: snapshot, RespChan: responses})
	select {
	case resp := <-responses:
		return resp, true
	case <-e.node.stream.ctx.Done():
		return raft.RPCResponse{}, false
	}
}

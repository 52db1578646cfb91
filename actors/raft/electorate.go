package raft

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/messages"
)

// electorate is the transport that raft uses. It changes vote requests from candidates
// that are not voters in this server's peer set, so that raft does not refuse them.
//
// The library refuses to vote for such a candidate. That can prevent an election when
// this server has missed the log entry that made the candidate a voter. The entry is
// committed, so only candidates that have it can win, and this server refuses to vote for
// them. If one of three servers stops at that moment, the other two never elect a leader.
//
// In Raft a vote does not depend on the voter's own peer set (Ongaro's dissertation,
// 4.1). The other rules still hold: a candidate with an older log gets no vote, and
// neither does any candidate while there is a leader. The LAN pool shows whether the
// candidate is a server of this cluster.
type electorate struct {
	*raft.NetworkTransport
	node     *node
	requests chan raft.RPC
	early    *earlySender
	contacts *contacts
}

var _ raft.WithPreVote = (*electorate)(nil)

// Consumer implements raft.Transport.
func (e *electorate) Consumer() <-chan raft.RPC { return e.requests }

// RequestPreVote implements raft.WithPreVote. The raft library of Consul's servers, up to
// version 1.6, knows no pre-votes and closes the connection on which one arrives. That counts
// as a granted vote unless the server reports a leader. If it never counted, two servers of
// three would stay without a leader.
func (e *electorate) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if own := e.node.assessment.Load(); own.abstains || args.Term <= own.yieldedTerm || own.hung(time.Now()) {
		resp.Term, resp.Granted = args.Term, false
		return nil
	}
	var err error
	for range transportPool + 1 { // all idle connections may be old ones, which the peer may have closed for another reason
		err = e.call(id, target, args.Term, resp, func(route raft.ServerAddress) error {
			return e.NetworkTransport.RequestPreVote(id, route, args, resp)
		})
		if isNeverAnswered(err) {
			// A port mapping in front of a stopped server also closes connections. A vote request for term 0 has no effect, and
			// shows whether a server is there.
			err = e.requestVoteOnce(id, target, &raft.RequestVoteRequest{RPCHeader: args.RPCHeader}, &raft.RequestVoteResponse{})
			if err != nil {
				return err
			}
			stats := e.node.ask(e.node.stream.ctx, messages.RaftServer{ID: string(id), Address: string(target)}).stats
			resp.Term, resp.Granted = args.Term, !hearsLeader(stats, timingFor(e.node.cfg.RaftMultiplier).silence)
			e.node.log.Debug("a server does not support pre-vote", zap.String("id", string(id)), zap.Bool("granted", resp.Granted))
			return nil
		}
		if !errors.Is(err, io.EOF) {
			return err
		}
	}
	return err
}

// isNeverAnswered reports whether an error of the transport was caused by errNeverAnswered. The
// decoder wraps errors in a type without an Unwrap method.
func isNeverAnswered(err error) bool {
	var decoding interface{ Cause() error }
	return errors.Is(err, errNeverAnswered) || errors.As(err, &decoding) && errors.Is(decoding.Cause(), errNeverAnswered)
}

// admit changes a vote request so that raft checks only the candidate's log. The library does not know that its leader has timed out, and
// would vote only in a transfer or for that leader.
func (e *electorate) admit(request any) {
	switch req := request.(type) {
	case *raft.RequestVoteRequest:
		req.LeadershipTransfer = req.LeadershipTransfer || e.node.leaderTimedOut()
		if _, ok := e.unknownVoter(req.ID); ok {
			req.ID = nil // raft skips the check for requests without an ID, which old versions send
		}
	case *raft.RequestPreVoteRequest:
		if addr, id := e.node.raft.LeaderWithID(); addr != "" && e.node.leaderTimedOut() {
			req.Addr = e.EncodePeer(id, addr)
		}
		if voter, ok := e.unknownVoter(req.ID); ok {
			req.ID = []byte(voter) // raft uses the ID for this check only
		}
	}
}

// unknownVoter reports whether a candidate is a server of this cluster, but not a voter
// in this server's peer set. It also returns the ID of a voter of that peer set.
func (e *electorate) unknownVoter(candidate []byte) (voter string, is bool) {
	if len(candidate) == 0 || e.node.cfg.Pool == nil {
		return "", false
	}
	peers := e.node.peers()
	votes := func(p messages.RaftServer) bool { return p.Voter }
	known := func(p messages.RaftServer) bool { return p.Voter && p.ID == string(candidate) }
	i := slices.IndexFunc(peers, votes)
	if i < 0 || slices.ContainsFunc(peers, known) {
		return "", false
	}
	_, ours := addressOf(e.node.cfg.Pool.Load(), string(candidate))
	return peers[i].ID, ours
}

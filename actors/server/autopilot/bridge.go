package autopilot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/rules/serverid"
	"github.com/actor-consul/consul/messages"
)

// send sends the actor the result of one of its goroutines, unless the actor has
// stopped. After a restart, the new actor must not get results that the old one has
// asked for.
func send(actorCtx context.Context, self ask.Own, msg any) {
	if actorCtx.Err() == nil {
		self.Tell(msg)
	}
}

// fetchPeers returns the peer set, sorted by ID. It runs on a goroutine.
func fetchPeers(ctx context.Context, raft ask.Address[messages.Raft]) ([]messages.RaftServer, error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	set, err := ask.Do(ctx, raft, &messages.GetRaftConfiguration{})
	if err != nil {
		return nil, fmt.Errorf("read the peer set: %w", err)
	}
	return slices.SortedFunc(slices.Values(set.Servers), func(a, b messages.RaftServer) int { return cmp.Compare(a.ID, b.ID) }), nil
}

// applyChange changes the peer set, or returns messages.ErrNotLeader once the term has ended. A leadership transfer ends the term
// by succeeding, so its result is awaited for as long as the actor runs. It runs on a goroutine.
func applyChange(actorCtx, termCtx context.Context, raft ask.Address[messages.Raft], c change) error {
	if termCtx.Err() != nil { // ask.Do would still send the request
		return messages.ErrNotLeader
	}
	ctx := termCtx
	if c.handOver {
		ctx = actorCtx
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	var err error
	switch {
	case c.remove:
		_, err = ask.Do(ctx, raft, &messages.RemovePeer{ID: c.peer.ID})
	case c.handOver:
		_, err = ask.Do(ctx, raft, &messages.TransferLeadership{ID: c.peer.ID, Address: c.peer.Address})
	default:
		_, err = ask.Do(ctx, raft, &messages.PutPeer{Server: c.peer})
	}
	if errors.Is(err, context.Canceled) {
		return messages.ErrNotLeader
	}
	return err
}

// pollServers requests all servers' Raft stats concurrently, and each newcomer's peer set. It runs on a goroutine.
func pollServers(ctx context.Context, cfg Config, servers []messages.Server, peers []messages.RaftServer) pollResult {
	r := pollResult{stats: make(map[string]stats, len(servers)+1), claimed: map[string]netip.AddrPort{}}
	r.term, r.index = ownLog(cfg.Status.Load())
	own := cfg.Status.Load().CurrentProgress()
	r.stats[cfg.NodeID] = stats{term: r.term, index: r.index, err: ownFailure(cfg.Status.Load()), leaving: own.Leaving || own.Stopping}
	ctx, cancel := context.WithTimeout(ctx, statsTimeout)
	defer cancel()

	reports, atOld, answers := make([]stats, len(servers)), make([]stats, len(servers)), make([]peerSetAnswer, len(servers))
	var all sync.WaitGroup
	for i, s := range servers {
		inPeerSet := addressOf(peers, s.ID)
		if cfg.PeersOf != nil && inPeerSet == "" {
			all.Go(func() {
				peers, err := cfg.PeersOf(ctx, s)
				answers[i] = peerSetAnswer{peers: peers, err: networkCause(err)}
			})
		}
		atOld[i].err = errNotPolled
		if old, err := netip.ParseAddrPort(inPeerSet); err == nil && !sameAddress(inPeerSet, s.Addr) {
			all.Go(func() { atOld[i] = askServer(ctx, cfg, s.ID, old) })
		}
		all.Go(func() { reports[i] = askServer(ctx, cfg, s.ID, s.Addr) })
	}
	all.Wait()
	if cfg.PeersOf != nil {
		r.newcomerPeers = map[string]peerSetAnswer{}
	}
	for i, s := range servers {
		r.stats[s.ID], r.claimed[s.ID] = chooseReport(atOld[i], reports[i]), s.Addr
		if cfg.PeersOf != nil && addressOf(peers, s.ID) == "" {
			r.newcomerPeers[s.ID] = answers[i].explainedBy(s, reports[i], cfg.Status.Load().ClusterID(), cfg.AwaitsRestore != nil && cfg.AwaitsRestore())
		}
	}
	return r
}

// askServer requests the report of the server with an ID. It accepts another cluster's server, which the rules report. It blocks.
func askServer(ctx context.Context, cfg Config, id string, addr netip.AddrPort) stats {
	reply, err := serverid.Server{ID: id}.Stats(ctx, addr.String(), cfg.Stats)
	if err != nil {
		return stats{addr: addr, err: err}
	}
	r := stats{addr: addr, self: reply.Self, leaving: reply.Leaving || reply.Stopping, term: reply.LastTerm, index: reply.LastIndex, contact: -1}
	if d, err := time.ParseDuration(reply.LastContact); err == nil {
		r.contact = d
	}
	switch {
	case reply.Unwritable != "":
		r.err = fmt.Errorf("%w: %s", messages.ErrLogUnwritable, reply.Unwritable)
	case reply.Problem != "":
		r.err = fmt.Errorf("%w: %s", messages.ErrImpaired, reply.Problem)
	}
	return r
}

// emptyLog reports whether a server has answered that its log is empty. It has no peer
// set then, because a peer set is an entry of the log. This matters for servers of
// Consul: without a leader they do not answer which peer set they have.
func (s stats) emptyLog() bool { return responded(s.err) && s.term == 0 && s.index == 0 }

// responded reports whether Config.Stats has returned a server's figures.
func responded(err error) bool { return err == nil || errors.Is(err, messages.ErrImpaired) }

// ownLog returns the position of the last entry in the log of this server.
func ownLog(s *messages.RaftStatus) (term, index uint64) {
	if s == nil || s.Stats == nil {
		return 0, 0
	}
	return messages.LastEntry(s.Stats())
}

// ownFailure returns why this server cannot write its log or is impaired, or nil.
func ownFailure(s *messages.RaftStatus) error {
	if err := s.WhyUnwritable(); err != nil {
		return fmt.Errorf("%w: %w", messages.ErrLogUnwritable, err)
	}
	if problem := s.CurrentProgress().Problem; problem != "" {
		return fmt.Errorf("%w: %s", messages.ErrImpaired, problem)
	}
	return nil
}

// networkCause returns the cause of a network error, without the addresses. They
// contain another port each time, so the same problem would be logged again and again.
func networkCause(err error) error {
	var op *net.OpError
	if errors.As(err, &op) {
		return op.Err
	}
	return err
}

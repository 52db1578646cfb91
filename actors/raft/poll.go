package raft

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/serverid"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// pollTimeout is how long the other servers may take to respond to a poll.
const pollTimeout = 2 * time.Second

// report is what a server says about itself on port 8300.
type report struct {
	stats *wire.RaftStats // nil if err is set
	err   error
}

// healthy reports whether a quorum can rely on the server.
func (r report) healthy() bool {
	return hasWholeLog(r.stats) && r.stats.Problem == "" && r.stats.Unwritable == "" && !r.stats.KeepsVote
}

// hasWholeLog reports whether a server has every entry that it has acknowledged. stats may be nil.
func hasWholeLog(stats *wire.RaftStats) bool {
	return stats != nil && stats.LastIndex > 0 && !stats.CatchingUp
}

// hearsLeader reports whether a server leads, or has heard from its leader within a timeout. stats may be nil.
func hearsLeader(stats *wire.RaftStats, timeout time.Duration) bool {
	if stats == nil {
		return false
	}
	silence, err := time.ParseDuration(stats.LastContact)
	return err == nil && silence < timeout
}

func (r report) leaving() bool { return r.stats != nil && r.stats.Leaving }

func (n *node) withoutSelf(servers []messages.RaftServer) []messages.RaftServer {
	return slices.DeleteFunc(servers, func(p messages.RaftServer) bool { return p.ID == n.cfg.NodeID })
}

func (n *node) otherPeers() []messages.RaftServer { return n.withoutSelf(n.peers()) }

func (n *node) otherVoters() []messages.RaftServer {
	return slices.DeleteFunc(n.otherPeers(), func(p messages.RaftServer) bool { return !p.Voter })
}

// poll asks servers concurrently, and returns their reports by ID. It blocks.
func (n *node) poll(ctx context.Context, servers []messages.RaftServer) map[string]report {
	reports := make([]report, len(servers))
	var all sync.WaitGroup
	for i, p := range servers {
		all.Go(func() { reports[i] = n.ask(ctx, p) })
	}
	all.Wait()
	byID := make(map[string]report, len(servers))
	for i, p := range servers {
		byID[p.ID] = reports[i]
	}
	return byID
}

// ask requests a server's report at the peer set's address, and then at gossip's if that differs. It blocks.
func (n *node) ask(ctx context.Context, p messages.RaftServer) report {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	server := serverid.Server{Cluster: n.clusterID(), ID: p.ID}
	stats, err := server.Stats(ctx, p.Address, n.cfg.Probe)
	if moved := n.addresses.suggest(p.ID); err != nil && moved != "" && moved != p.Address {
		stats, err = server.Stats(ctx, moved, n.cfg.Probe)
	}
	return report{stats, err}
}

// pollStaying polls the other voters. It returns the peer set without the servers that are leaving, and which others are healthy. It blocks.
func (n *node) pollStaying(ctx context.Context) (staying []messages.RaftServer, healthy func(id string) bool) {
	reports := n.poll(ctx, n.otherVoters())
	staying = slices.DeleteFunc(n.peers(), func(p messages.RaftServer) bool { return reports[p.ID].leaving() })
	return staying, func(id string) bool { return reports[id].healthy() }
}

// pollVoters implements messages.RaftStatus.PollVoters.
func (n *node) pollVoters(ctx context.Context) messages.Quorum {
	staying, healthy := n.pollStaying(ctx)
	return messages.QuorumOf(staying, func(p messages.RaftServer) bool { return healthy(p.ID) })
}

package leader

import (
	"cmp"
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Marking a node as failed removes its services from DNS and destroys its sessions, and gossip can be wrong: servers that are cut off
// see healthy members fail, even if they are the majority. So the leader asks the other voters over RPC. A node is spared if any of
// them reaches it with a ping, or if half of them see it alive, which also holds where UDP is blocked. An overloaded agent
// misses pings and refutes late, so a node whose port still accepts connections gets more time. So does a client agent that says it is
// alive after its leave: another member may have repeated a leave from before the agent's restart, which it is about to refute.

const (
	// witnessTimeout is how long the leader waits for those voters.
	witnessTimeout = time.Second
	// A disputed failure is checked again after disputeRetry, quickDisputes times: the news of a real one reaches the other
	// servers within a few gossip intervals. The delay then doubles up to retryInterval.
	disputeRetry  = 50 * time.Millisecond
	quickDisputes = 4
	// overloadTime is how long a node is spared only because its port accepts connections, or because it says it is alive after its leave.
	overloadTime = 3 * time.Second
)

// failureTimes holds when this leader first saw each failure that it has not written yet.
type failureTimes map[string]time.Time

// update returns the times of the failures and doubtful leaves among changes, and the nodes whose time is within overloadTime.
func (times failureTimes) update(changes []*change, now time.Time) (next failureTimes, recent []string) {
	next = failureTimes{}
	for _, c := range changes {
		node := cmp.Or(c.failed, c.doubtful)
		if node == "" {
			continue
		}
		next[node] = cmp.Or(times[node], now)
		if now.Sub(next[node]) < overloadTime {
			recent = append(recent, node)
		}
	}
	return next, recent
}

// anyOverdue reports whether overload no longer explains why one of the nodes is spared.
func (times failureTimes) anyOverdue(nodes []string, now time.Time) bool {
	return slices.ContainsFunc(nodes, func(node string) bool { return now.Sub(times[node]) > overloadTime+witnessTimeout })
}

// confirmFailures returns the changes without those that rest on an unconfirmed failure, and the nodes that it has spared. It blocks.
func confirmFailures(ctx context.Context, cfg Config, changes []*change, recent []string) (confirmed []*change, disputed []string) {
	var nodes, running []string
	for _, c := range changes {
		if c.failed != "" {
			nodes = append(nodes, c.failed)
		} else if c.doubtful != "" && slices.Contains(recent, c.doubtful) {
			running = append(running, c.doubtful)
		}
	}
	if len(running) > 0 {
		running = cfg.LAN.Load().Running(running)
	}
	var votes *failureVotes
	if len(nodes) > 0 && cfg.AliveMembers != nil {
		votes = pollVoters(ctx, cfg, nodes, recent)
	}
	for _, c := range changes {
		switch {
		case c.leftID != "" && replicates(cfg.Status.Load(), c.leftID), slices.Contains(running, c.doubtful):
			disputed = append(disputed, c.deregister.Node)
		case c.failed != "" && votes != nil && !votes.confirm(c.failed):
			disputed = append(disputed, c.failed)
		default:
			confirmed = append(confirmed, c)
		}
	}
	return confirmed, disputed
}

// replicates reports whether a follower responds to this leader. Gossip can repeat its leave from before a restart.
func replicates(status *messages.RaftStatus, id string) bool {
	return status != nil && status.Peers != nil && id != status.LeaderID && status.SilenceOf(id) == 0 &&
		slices.ContainsFunc(status.Peers(), func(p messages.RaftServer) bool { return p.ID == id })
}

// pollVoters collects the voters' views of some members. It does not wait for a voter that Raft does not reach.
func pollVoters(ctx context.Context, cfg Config, names, recent []string) *failureVotes {
	status := cfg.Status.Load()
	others := slices.DeleteFunc(status.Peers(), func(p messages.RaftServer) bool {
		return !p.Voter || p.ID == status.LeaderID || status.SilenceOf(p.ID) > 0
	})
	ctx, cancel := context.WithTimeout(ctx, witnessTimeout)
	defer cancel()
	views := make(chan *wire.AliveMembers, len(others))
	for _, p := range others {
		go func() {
			view, _ := cfg.AliveMembers(ctx, p.Address, names) // a server that does not respond has no say
			views <- view
		}()
	}
	listening := make(chan []string, 1)
	go func() { listening <- cfg.LAN.Load().Listening(recent) }()
	reached := slices.Concat(cfg.LAN.Load().Reach(names), <-listening)
	own := cfg.LAN.Load().AliveAmong(names)
	own.Reached = reached
	own.Isolated = own.Isolated && len(others) > 0 // a single server may really be the last member
	votes := &failureVotes{alive: map[string]int{}, reached: map[string]bool{}}
	votes.add(own)
	for range others {
		votes.add(<-views)
	}
	return votes
}

// failureVotes counts the servers that see each member alive.
type failureVotes struct {
	witnesses int
	alive     map[string]int
	reached   map[string]bool
}

// add counts a server's view, which may be nil. The member list of an isolated server says nothing about others.
func (v *failureVotes) add(view *wire.AliveMembers) {
	if view == nil {
		return
	}
	for _, name := range view.Reached {
		v.reached[name] = true
	}
	if view.Isolated {
		return
	}
	v.witnesses++
	for _, name := range view.Names {
		v.alive[name]++
	}
}

// confirm reports whether most witnesses agree that a member is not alive, and none reaches it.
func (v *failureVotes) confirm(name string) bool {
	return !v.reached[name] && 2*v.alive[name] < v.witnesses
}

// recordDisputes counts consecutive reconciliations with disputed failures, and returns the delay before the next one.
func (a *leaderActor) recordDisputes(nodes []string) time.Duration {
	l := a.leadership
	if len(nodes) == 0 {
		l.disputes, l.warned = 0, false
		return l.renames.nextReconcile()
	}
	if l.disputes++; !l.warned && l.disputes >= quickDisputes+6 && l.failedAt.anyOverdue(nodes, time.Now()) {
		l.warned = true
		a.log.Warn("not marking nodes as failed because they respond to pings or other servers see them alive; check the firewall for the LAN gossip port",
			zap.Int("nodes", len(nodes)), zap.String("first", nodes[0]))
	}
	return backoff.Delay(l.disputes-quickDisputes, disputeRetry, retryInterval)
}

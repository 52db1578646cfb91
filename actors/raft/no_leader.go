package raft

import (
	"cmp"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/messages"
)

// noLeaderInterval is how often a server without a leader looks for the reason. An
// election takes less time.
const noLeaderInterval = 5 * time.Second

// noLeaderCheck is sent when the next check is due.
type noLeaderCheck struct{}

// scheduleNoLeaderCheck starts a timer while there is no leader, and stops it when
// there is one.
func (a *raftActor) scheduleNoLeaderCheck() {
	if a.role.leaderID != "" {
		a.timers[noLeaderTimer].Stop()
		a.noLeaderReason = ""
	} else if !a.timers[noLeaderTimer].Pending() {
		a.setTimer(noLeaderTimer, noLeaderInterval, &noLeaderCheck{})
	}
}

// logNoLeader logs why there is no leader. It logs each reason once.
func (a *raftActor) logNoLeader() {
	if a.role.leaderID != "" {
		return
	}
	why := a.node.noLeaderReason(a.bootstrapExpect)
	if why != a.noLeaderReason && why != "" && a.bootstrapProblem == "" {
		level := zap.WarnLevel
		if len(a.node.peers()) > 0 {
			level = zap.ErrorLevel
		}
		a.log.Log(level, "no leader: "+why, logfield.Reason(why), logfield.Cause(string(condition.NoLeader)))
	}
	a.noLeaderReason = why
	a.scheduleNoLeaderCheck()
}

// electionObstacle returns why a recovery or a later peer set keeps this server from being elected, or "".
func (a *raftActor) electionObstacle() string {
	if a.node.listed.Load() != nil {
		return "peers.json is not applied yet: " + cmp.Or(a.monitor.file.objection, "the recovery is in progress")
	}
	if address := a.monitor.campaign.vetoedBy(a.node.peers()); address != "" {
		return "the server at " + address + " was recovered without this one, and adds it again once both are in one gossip pool; " +
			"run `consul join` with that server's address"
	}
	if a.role.leaderID != "" {
		return ""
	}
	return laterPeerSet(a.node.ownLogEnd(), a.monitor.voters, a.cfg.Pool.Load())
}

// noLeaderReason returns why the servers have no leader. Any goroutine may call it.
func (n *node) noLeaderReason(expect int) string {
	if obstacle := n.assessment.Load().obstacle; obstacle != "" {
		return obstacle
	}
	c := n.cfg.expecting(expect)
	return c.noLeaderReason(n.peers(), n.cfg.Pool.Load(), n.assessment.Load().responding, n.whyNoVote)
}

// whyNoVote returns why this candidate's requests to a voter fail, or nil. It replaces network errors, whose text changes each time.
func (n *node) whyNoVote(id string) error {
	_, err := n.transport.contacts.silence(id, n.raft.CurrentTerm())
	switch {
	case err == nil || n.role().state != messages.Candidate:
		return nil
	case strings.Contains(err.Error(), "tcp "):
		return errSilent
	}
	return err
}

package raft

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// noLeaderReason returns why no leader can be elected, and what to do about it. It
// returns "" if enough voters are alive, because an election takes a moment. The LAN
// pool shows which servers are alive; it needs five seconds to notice that a server has
// failed. whyNoVote explains why a voter does not take part in the election. responding
// lists the other voters that respond to probes and have a log.
func (c bootstrapConfig) noLeaderReason(peers []messages.RaftServer, pool *messages.PoolView, responding []string, whyNoVote func(id string) error) string {
	if pool == nil {
		return ""
	}
	if len(peers) == 0 {
		return c.waiting(pool)
	}
	reason := missingVoters(peers, pool, responding, whyNoVote)
	if reason == "" {
		return ""
	}
	if messages.QuorumOf(peers, func(p messages.RaftServer) bool { return p.ID == c.self || slices.Contains(responding, p.ID) }).Holds() {
		return reason
	}
	alive := messages.QuorumOf(peers, func(p messages.RaftServer) bool {
		_, why := voterStatus(p, pool)
		return why == ""
	})
	if alive.Holds() && !slices.ContainsFunc(peers, func(p messages.RaftServer) bool { return p.ID == c.self }) {
		return reason + "; this server is not in the peer set, so run `consul status` on one that is"
	}
	return reason + "; restart them, or if they are permanently lost see `consul operator raft recover -h`"
}

// missingVoters describes the voters that a quorum lacks, or returns "" if enough of them are up.
func missingVoters(peers []messages.RaftServer, pool *messages.PoolView, responding []string, whyNoVote func(id string) error) string {
	var missing []string
	q := messages.QuorumOf(peers, func(p messages.RaftServer) bool {
		name, why := voterStatus(p, pool)
		err := whyNoVote(p.ID)
		if slices.Contains(responding, p.ID) {
			why = ""
			if errors.Is(err, errSilent) { // it is saving a vote
				err = nil
			}
		}
		if err != nil && (why == "" || isWrongServer(err)) {
			why = "does not vote: " + err.Error()
		}
		if why != "" {
			missing = append(missing, fmt.Sprintf("%s (%s) %s", name, p.Address, why))
		}
		return why == ""
	})
	if q.Holds() {
		return ""
	}
	return fmt.Sprintf("%s up and %d are needed: %s", countOf(len(q.Working), q.Voters(), "voting server"), q.Size(), strings.Join(missing, ", "))
}

// laterPeerSet explains a missing leader if the voter with the latest log has different voters, too few of which are up. That voter
// does not vote for this server, so this server's own peer set would mislead. Otherwise it returns "". voters contains the reports of the
// other voters.
func laterPeerSet(own logEnd, voters map[string]*wire.RaftStats, pool *messages.PoolView) string {
	latest, holder := own, ""
	for _, id := range slices.Sorted(maps.Keys(voters)) {
		if end := (report{stats: voters[id]}).logEnd(); end.compare(latest) > 0 {
			latest, holder = end, id
		}
	}
	if !latest.supersedes(own) || pool == nil {
		return ""
	}
	reason := missingVoters(latest.voters, pool, slices.Collect(maps.Keys(voters)), func(string) error { return nil })
	if reason == "" {
		return ""
	}
	name, _ := voterStatus(messages.RaftServer{ID: holder}, pool)
	return fmt.Sprintf("%s has a later peer set, in which %s; restart them, or if they are permanently lost run `consul operator raft recover` on %[1]s",
		name, reason)
}

// waiting returns what a server without a peer set is waiting for.
func (c bootstrapConfig) waiting(pool *messages.PoolView) string {
	if c.servers == 0 {
		return "this server has no peer set and is waiting to be added to one; " +
			"join it to the servers of its datacenter, or start the first of them with -bootstrap-expect"
	}
	v := c.plan(pool)
	if v.problem != "" {
		return "bootstrap_expect is waiting: " + v.problem
	}
	if len(v.peers) > 0 {
		return duplicate(v.peers)
	}
	var here []string
	for _, m := range pool.Members {
		if s, err := serverOf(m); c.counts(m) && err == nil && s.Voter {
			here = append(here, m.Name)
		}
	}
	return fmt.Sprintf("bootstrap_expect is waiting: %s here (%s); start the others and join them",
		countOf(len(here), c.servers, "server"), strings.Join(here, ", "))
}

// voterStatus returns the name of a voter, and why it cannot vote; "" if it is alive.
func voterStatus(p messages.RaftServer, pool *messages.PoolView) (name, why string) {
	name, why = p.ID, "is not in the pool"
	for _, m := range pool.Members {
		if !isServer(m) || m.Tags["id"] != p.ID {
			continue
		}
		switch name = m.Name; m.Status {
		case messages.MemberAlive, messages.MemberLeaving:
			return name, ""
		default:
			why = "has " + string(m.Status) // failed or left
		}
	}
	return name, why
}

// countOf returns a phrase such as "1 of 3 servers is".
func countOf(n, all int, what string) string {
	is := "are"
	if n == 1 {
		is = "is"
	}
	if all != 1 {
		what += "s"
	}
	return fmt.Sprintf("%d of %d %s %s", n, all, what, is)
}

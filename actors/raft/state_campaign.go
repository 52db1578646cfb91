package raft

import (
	"slices"
	"time"

	"github.com/actor-consul/consul/messages"
)

const (
	// preVoteBackoff is the delay before the next request to a voter, for each request in flight. A silent voter has about five at a time.
	preVoteBackoff = 400 * time.Millisecond
	// vetoWait is how long a server that has had no leader since its start waits for the voters beyond a quorum.
	vetoWait = 500 * time.Millisecond
)

// preVote is a voter's response.
type preVote struct {
	term    uint64 // the candidate's, when it asked
	asked   time.Time
	granted bool
	veto    bool // a recovery has removed the candidate
}

// ballot is the state of the pre-vote requests to one voter.
type ballot struct {
	inFlight     int
	asked        time.Time // the latest request
	waitingSince time.Time // the first request since the last response; zero if there is none
	latest       preVote
}

// campaign collects pre-votes. They have no deadline, so slow voters also count.
type campaign struct {
	ballots   map[string]ballot // by server ID
	hadLeader bool
}

// ask records a request to a voter. It returns false if too many are in flight.
func (c *campaign) ask(id string, now time.Time) bool {
	b := c.ballots[id]
	if now.Sub(b.asked) < time.Duration(b.inFlight)*preVoteBackoff {
		return false
	}
	b.inFlight, b.asked = b.inFlight+1, now
	if b.waitingSince.IsZero() {
		b.waitingSince = now
	}
	c.ballots[id] = b
	return true
}

// record keeps the response to the latest request. A failed request is a response that neither grants nor vetoes.
func (c *campaign) record(id string, v preVote) {
	b := c.ballots[id]
	b.inFlight, b.waitingSince = b.inFlight-1, time.Time{}
	if !v.asked.Before(b.latest.asked) {
		b.latest = v
	}
	c.ballots[id] = b
}

// vetoedBy returns the address of a voter that was recovered without this server, or "".
func (c *campaign) vetoedBy(peers []messages.RaftServer) string {
	for _, p := range peers {
		if p.Voter && c.ballots[p.ID].latest.veto {
			return p.Address
		}
	}
	return ""
}

// won reports whether self may stand for election. Only requests of the term that were sent after a time count.
func (c *campaign) won(self string, peers []messages.RaftServer, term uint64, after, now time.Time) bool {
	granted := func(p messages.RaftServer) bool {
		v := c.ballots[p.ID].latest
		return p.ID == self || v.granted && v.term == term && v.asked.After(after)
	}
	mayVeto := func(p messages.RaftServer) bool {
		return !c.hadLeader && !granted(p) && now.Sub(c.ballots[p.ID].waitingSince) < vetoWait
	}
	return messages.QuorumOf(peers, granted).Holds() && c.vetoedBy(peers) == "" && !slices.ContainsFunc(peers, mayVeto)
}

// foundLeader forgets the responses.
func (c *campaign) foundLeader() {
	c.hadLeader = true
	for id, b := range c.ballots {
		b.latest = preVote{}
		c.ballots[id] = b
	}
}

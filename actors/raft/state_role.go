package raft

import "github.com/actor-consul/consul/messages"

// role is the role of this server, with the term and the leader, at one moment.
type role struct {
	state      messages.RaftState
	term       uint64
	leaderID   string
	leaderAddr string
}

func (r role) leads() bool { return r.state == messages.Leader }

// follows reports whether another server is known to lead.
func (r role) follows() bool { return !r.leads() && r.leaderID != "" }

// events returns the messages to send when the role changes from r to next. Their order
// matters: first that leadership was lost, then the new leader, then that leadership
// was gained. If this server leads in a later term than before, it has lost and
// regained leadership, even if no other role was seen between.
func (r role) events(next role) []messages.RaftEvent {
	sameTerm := r.leads() && next.leads() && r.term == next.term
	var events []messages.RaftEvent
	if r.leads() && !sameTerm {
		events = append(events, &messages.LeadershipChanged{Leading: false, Term: r.term})
	}
	if r.leaderID != next.leaderID || r.leaderAddr != next.leaderAddr {
		events = append(events, &messages.NewLeader{ID: next.leaderID, Address: next.leaderAddr, Term: next.term})
	}
	if next.leads() && !sameTerm {
		events = append(events, &messages.LeadershipChanged{Leading: true, Term: next.term})
	}
	return events
}

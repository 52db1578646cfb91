package operator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// serversSample is one response of /v1/operator/autopilot/state.
type serversSample struct {
	Leader  string
	Servers map[string]sampledServer // by ID

	disabled []string // the names of the servers that `consul status` does not count
}

type sampledServer struct {
	Name, Address   string
	Status          wire.RaftSuffrage
	NodeStatus      messages.MemberStatus
	Healthy         bool
	UnhealthyReason string
	LastContact     string
	LastIndex       uint64
}

// freshPolls is how many polls must finish, because the first one may have started before the check.
const freshPolls = 2

// stopEvidence separates new reports from old ones. A Consul leader polls only every two seconds, and keeps the last report of a server
// that does not respond. A follower's report has its time since the last contact in nanoseconds, so every new report differs.
type stopEvidence struct {
	serversSample          // the latest one
	index         uint64   // the leader's last index in the first sample
	polls         int      // that have finished since the first sample
	responded     []string // the IDs of the servers whose reports changed in the latest poll
}

func (e *stopEvidence) add(sample serversSample) {
	if e.Leader == "" || sample.Leader != e.Leader {
		*e = stopEvidence{serversSample: sample, index: sample.Servers[sample.Leader].LastIndex}
		return
	}
	var responded []string
	for id, s := range sample.Servers {
		if before := e.Servers[id]; s.LastContact != before.LastContact || s.LastIndex != before.LastIndex {
			responded = append(responded, id)
		}
	}
	e.serversSample = sample
	if len(responded) > 0 {
		e.polls, e.responded = e.polls+1, responded
	}
}

// problem returns why a quorum cannot rely on a server, or "". pending means that the next samples are likely to change that.
func (e *stopEvidence) problem(id string) (reason string, pending bool) {
	switch s := e.Servers[id]; {
	case !s.Healthy:
		return cmp.Or(s.UnhealthyReason, "autopilot reports it as unhealthy"), false
	case s.NodeStatus == messages.MemberLeaving, s.NodeStatus == messages.MemberLeft:
		return "it is leaving or stopping", false
	case slices.Contains(e.disabled, s.Name):
		return "`consul status` reports it as not working", false
	case id == e.Leader: // it has sent the sample
		return "", false
	case e.polls < freshPolls || !slices.Contains(e.responded, id):
		return "it has not responded to the leader's latest poll", e.polls < freshPolls
	case s.LastIndex < e.index:
		return "it has not caught up with the leader's log", true
	}
	return "", false
}

type stopVerdict struct {
	ok, pending bool
	text        string
}

// verdict counts the server as a failed voter. That also covers a server that leaves, which can only lower the quorum.
func (e *stopEvidence) verdict(name string) stopVerdict {
	var peers []messages.RaftServer
	var names, problems []string
	works, mayWork := map[string]bool{}, map[string]bool{}
	for id, s := range e.Servers {
		voter, label := s.Status == wire.RaftLeader || s.Status == wire.RaftVoter, cmp.Or(s.Name, s.Address)
		peers, names = append(peers, messages.RaftServer{ID: id, Voter: voter}), append(names, label)
		reason, pending := e.problem(id)
		switch {
		case label == name:
		case !voter:
			problems = append(problems, fmt.Sprintf("\n  %s does not count: it is not a voter", label))
		case reason == "":
			works[id], mayWork[id] = true, true
		default:
			mayWork[id] = pending
			problems = append(problems, fmt.Sprintf("\n  %s does not count: %s", label, reason))
		}
	}
	slices.Sort(names)
	slices.Sort(problems)
	if !slices.Contains(names, name) {
		return stopVerdict{text: fmt.Sprintf("%s is not in the peer set. The servers are: %s", name, strings.Join(names, ", "))}
	}
	q := messages.QuorumOf(peers, func(p messages.RaftServer) bool { return works[p.ID] })
	hoped := messages.QuorumOf(peers, func(p messages.RaftServer) bool { return mayWork[p.ID] })
	detail := fmt.Sprintf("%d of %d voters would keep working, and the quorum is %d.%s", len(q.Working), q.Voters(), q.Size(), strings.Join(problems, ""))
	if q.Holds() {
		return stopVerdict{ok: true, text: name + " may stop: " + detail}
	}
	if q.Voters() < 3 {
		detail += "\nThree voters are needed to stop one without an outage. Wait for the missing servers, or add some."
	}
	unpolled := e.polls < freshPolls && len(hoped.Working) > len(q.Working) // the text would blame working servers
	return stopVerdict{pending: hoped.Holds() || unpolled, text: name + " must not stop: " + detail}
}

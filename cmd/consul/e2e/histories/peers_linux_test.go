package histories

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
)

// promotionTime is how long a check waits for autopilot to add the running servers. If it takes longer, the model demands less.
const promotionTime = 5 * time.Second

// peer is a member of the peer set.
type peer struct {
	ID, Address   string
	Voter, Leader bool
}

func peerSet(p *process) ([]peer, error) {
	conf, err := get[struct{ Servers []peer }](p, "operator/raft/configuration")
	return conf.Servers, err
}

// checkVotersKept examines the servers that have lost their vote since the last call.
func (r *run) checkVotersKept() *violation {
	dropped := r.journal.takeDropped()
	r.advanceModel()
	for _, id := range dropped {
		for _, n := range r.model.Nodes {
			if r.nodeID(r.machines[n.Name]) == id && r.model.MustKeepVote(n.Name) {
				return violated(keepsVoters, fmt.Errorf("the leader removed or demoted %s", n.Name))
			}
		}
	}
	return nil
}

// checkDeadVoters waits until autopilot has removed the voters that have been down for long enough.
func (r *run) checkDeadVoters(via *process) *violation {
	r.advanceModel()
	if !r.model.HasDeadServer() {
		return nil
	}
	return violated(dropsDead, eventually(agenttest.Patience, func() error {
		peers, err := r.committedPeers(via)
		dead := r.model.MustRemove(peers)
		if len(dead) > 0 {
			return errors.Join(err, fmt.Errorf("the voters %v still include %v", peers.Voters, dead))
		}
		return nil // without a peer set, a later check decides
	}))
}

// observePeers tells the model the committed peer set, if it can be read.
func (r *run) observePeers(via *process) *violation {
	var observed *model.Peers
	_ = eventually(promotionTime, func() error {
		peers, err := r.committedPeers(via)
		if err != nil {
			observed = nil
			return err
		}
		observed = &peers
		if !r.model.Faultless() {
			return nil
		}
		return r.incomplete(peers)
	})
	v := r.checkVotersKept() // before the model learns of a server that has rightly lost its vote, and regained it
	if observed == nil {
		return v
	}
	r.journal.note("peers: %+v", *observed)
	dropped := r.model.Names(func(n *model.Node) bool {
		return r.model.MustKeepVote(n.Name) && !slices.Contains(observed.Voters, n.Name)
	})
	if len(dropped) > 0 {
		return violated(keepsVoters, fmt.Errorf("%v no longer vote", dropped))
	}
	r.model.Observe(*observed)
	return v
}

// committedPeers reads the peer set before and after a write, which commits any earlier change.
func (r *run) committedPeers(via *process) (peers model.Peers, err error) {
	before, beforeErr := peerSet(via)
	writeErr := r.writer.write(via)
	after, afterErr := peerSet(via)
	err = errors.Join(beforeErr, writeErr, afterErr)
	if err == nil && !slices.Equal(before, after) {
		err = errors.New("the peer set is changing")
	}
	for _, p := range after {
		i := slices.IndexFunc(r.model.Nodes, func(n *model.Node) bool { return r.nodeID(r.machines[n.Name]) == p.ID })
		if i < 0 {
			if p.Voter {
				peers.Lost++
			}
			continue
		}
		n := r.model.Nodes[i]
		if p.Voter {
			peers.Voters = append(peers.Voters, n.Name)
		}
		if strings.HasPrefix(p.Address, r.ip(n.Name)+":") && (!n.Empty || r.hasLog(n)) {
			peers.CaughtUp = append(peers.CaughtUp, n.Name)
		}
	}
	return peers, err
}

// raftStats is the part of GET /v1/agent/self that the test reads.
type raftStats struct {
	Stats struct {
		Raft struct {
			Applied uint64 `json:"applied_index,string"`
			Commit  uint64 `json:"commit_index,string"`
		}
	}
}

// hasLog reports whether a server has applied everything that it knows to be committed. A follower's commit index never exceeds its
// own log, so the other servers' index is the goal. A follower learns that index only from the leader's next request.
func (r *run) hasLog(n *model.Node) bool {
	if !n.Works() {
		return false
	}
	var goal uint64
	for _, p := range r.working(func(o *model.Node) bool { return !o.Name.IsClient() }) {
		self, err := get[raftStats](p, "agent/self")
		if err != nil {
			return false
		}
		goal = max(goal, self.Stats.Raft.Commit)
	}
	err := eventually(time.Second, func() error {
		self, err := get[raftStats](r.machines[n.Name].process, "agent/self")
		if err == nil && self.Stats.Raft.Applied < goal {
			err = errors.New("it lacks committed entries")
		}
		return err
	})
	return err == nil && goal > 0
}

// incomplete returns an error unless all running servers are in the peer set, and the right number of them vote.
func (r *run) incomplete(peers model.Peers) error {
	absent := r.model.Names(func(n *model.Node) bool {
		return n.Up && !n.Name.IsClient() && !slices.Contains(peers.CaughtUp, n.Name)
	})
	if len(absent) > 0 {
		return fmt.Errorf("%v are not in the peer set at their addresses, or lack the log", absent)
	}
	want := r.model.Count(func(n *model.Node) bool { return n.Up && n.Name.MayVote() })
	if r.model.Shape.Zones {
		want = min(want, 3)
	}
	voting := r.model.Count(func(n *model.Node) bool { return n.Up && slices.Contains(peers.Voters, n.Name) })
	if voting != want {
		return fmt.Errorf("the voters are %v, but %d running servers should vote", peers.Voters, want)
	}
	return nil
}

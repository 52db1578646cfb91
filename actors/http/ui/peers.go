package ui

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// leaderPatience is how long a page waits for what only the leader knows. A new leader needs some seconds, and a
// page that says so at once helps more.
const leaderPatience = time.Second

// peers are the servers of a datacenter that keep the log of Raft.
type peers struct {
	Leader    string // name of the leader; empty: there is none
	Reason    string // why there is no leader, if that is known
	List      []*peer
	Tolerance int      // how many voters may fail
	Watched   bool     // the leader has said how the servers are
	Refused   *Problem // why the user may not see them
}

// peer is a server of the peer set.
type peer struct {
	ID, Name, Address string
	Role              wire.RaftSuffrage
	Member            string // its status in the gossip pool; empty: not known
	Part              string // read replica, or its redundancy zone; empty: neither

	// The fields below come from the leader.
	State       string // passing, critical or stateUnknown
	LastContact string // time since it heard from the leader
	Behind      uint64 // entries of the log that it lacks
}

// Voters returns the number of voters.
func (p *peers) Voters() (n int) {
	for _, s := range p.List {
		if s.Role != wire.RaftNonVoter {
			n++
		}
	}
	return n
}

// peers reads the peer set, and how the leader finds each server. Without a leader, it returns what any server
// knows.
func (r *pageRequest) peers(members []*member) (*peers, error) {
	var set wire.RaftConfigurationResponse
	var refused *apiError
	switch err := r.read(&set, "/v1/operator/raft/configuration", ""); {
	case errors.As(err, &refused) && refused.status == http.StatusForbidden:
		return &peers{Refused: explain(err)}, nil
	case err != nil:
		return nil, err
	}
	p := &peers{Reason: set.NoLeaderBecause}
	byID := map[string]*peer{}
	for _, s := range set.Servers {
		one := &peer{ID: s.ID, Name: s.Node, Address: s.Address, Role: wire.RaftNonVoter, State: stateUnknown}
		if s.Voter {
			one.Role = wire.RaftVoter
		}
		if s.Leader {
			one.Role, p.Leader = wire.RaftLeader, s.Node
		}
		for _, m := range members {
			if m.Tags["id"] == s.ID {
				one.Name, one.Member = m.Name, m.State()
			}
		}
		if one.Member == string(messages.MemberFailed) { // the leader's verdict overrules this
			one.State = wire.HealthCritical
		}
		byID[s.ID], p.List = one, append(p.List, one)
	}
	if p.Leader != "" {
		p.watch(r, byID)
	}
	slices.SortStableFunc(p.List, func(a, b *peer) int {
		return cmp.Or(cmp.Compare(a.Role, b.Role), cmp.Compare(a.Name, b.Name)) // leader, non-voter, voter
	})
	return p, nil
}

// watch adds what the leader knows about the servers. It may be lost at this moment.
func (p *peers) watch(r *pageRequest, byID map[string]*peer) {
	var state struct {
		FailureTolerance int
		Leader           string
		Servers          map[string]struct {
			LastContact string
			LastIndex   uint64
			Healthy     bool

			RedundancyZone string
			ReadReplica    bool
		}
	}
	whole := r.http
	ctx, cancel := context.WithTimeout(whole.Context(), leaderPatience)
	r.http = whole.WithContext(ctx)
	err := r.read(&state, "/v1/operator/autopilot/state", "", "cached", "") // a new poll would wait for a server that hangs
	r.http = whole
	cancel()
	if err != nil {
		return
	}
	p.Watched, p.Tolerance = true, state.FailureTolerance
	newest := state.Servers[state.Leader].LastIndex
	for id, s := range state.Servers {
		if one := byID[id]; one != nil {
			one.State, one.LastContact = wire.HealthCritical, s.LastContact
			if s.Healthy {
				one.State = wire.HealthPassing
			}
			one.Behind = max(newest, s.LastIndex) - s.LastIndex
			switch {
			case s.ReadReplica:
				one.Part = "read replica"
			case s.RedundancyZone != "":
				one.Part = "zone " + s.RedundancyZone
			}
		}
	}
}

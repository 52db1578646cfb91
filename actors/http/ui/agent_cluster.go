package ui

import (
	"cmp"
	"slices"
	"time"
)

// membersView is the gossip pool, as this agent knows it.
type membersView struct {
	List []*member // the failed ones first
	More more
}

func membersPage(r *pageRequest) (any, error) {
	all, err := r.members()
	if err != nil {
		return nil, err
	}
	words := r.search()
	all = slices.DeleteFunc(all, func(m *member) bool { return !words.matches(m.Name, m.Address(), m.State(), m.Role(), m.Version()) })
	slices.SortFunc(all, func(a, b *member) int {
		return cmp.Or(cmp.Compare(b.badness(), a.badness()), cmp.Compare(b.Role(), a.Role()), cmp.Compare(a.Name, b.Name))
	})
	var view membersView
	view.List, view.More = cut(r, all)
	r.refresh(5 * time.Second)
	return view, nil
}

// serversView is the peer set, with the rules that keep it healthy.
type serversView struct {
	Peers     *peers
	Autopilot *autopilotRules // nil: the user may not see it, or there is no leader
	StatusErr error           // why the status could not confirm the servers' states
}

// autopilotRules says when autopilot finds a server healthy, and what it does with the others.
type autopilotRules struct {
	CleanupDeadServers                            bool
	LastContactThreshold, ServerStabilizationTime string
	MaxTrailingLogs, MinQuorum                    int
}

func serversPage(r *pageRequest) (any, error) {
	members, _ := r.members() // they only add names and states
	var view serversView
	var err error
	if view.Peers, err = r.peers(members); err != nil {
		return nil, err
	}
	status, statusErr := r.status()
	view.Peers.applyStatus(&status)
	view.StatusErr = statusErr
	if r.read(&view.Autopilot, "/v1/operator/autopilot/configuration", "") != nil {
		view.Autopilot = nil
	}
	r.refresh(5 * time.Second)
	return view, nil
}

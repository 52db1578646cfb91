package connectca

import (
	"slices"

	"github.com/actor-consul/consul/messages/wire"
)

// stagedID is the temporary ID of a provider state while the one that it replaces is still active. Consul servers derive the ID
// from the configuration, so a renewed state has the same ID as its predecessor.
const stagedID = "staged"

// Steps returns the Raft log entries that change one state into another. The active root can sign after each of them, because a
// provider state is written before its root and deleted after it.
func Steps(was, is *State) (steps []*wire.CARequest) {
	var after []*wire.CARequest
	set := func(s *wire.CAConsulProviderState) *wire.CARequest {
		return &wire.CARequest{Op: wire.CASetProviderState, ProviderState: s}
	}
	remove := func(id string) *wire.CARequest {
		return &wire.CARequest{Op: wire.CADeleteProviderState, ProviderState: &wire.CAConsulProviderState{ID: id}}
	}
	old, kept := was.secrets(), is.secrets()
	for _, secret := range kept {
		switch {
		case slices.Contains(old, secret):
		case was.Secret != nil && was.Secret.ID == secret.ID:
			staged := *secret
			staged.ID = stagedID
			steps, after = append(steps, set(&staged)), append(after, set(secret), remove(stagedID))
		default:
			steps = append(steps, set(secret))
		}
	}
	for _, secret := range old {
		if !slices.ContainsFunc(kept, func(s *wire.CAConsulProviderState) bool { return s.ID == secret.ID }) {
			after = append(after, remove(secret.ID))
		}
	}
	switch {
	case !slices.Equal(was.Roots, is.Roots):
		change := &wire.CARequest{Op: wire.CASetRootsAndConfig, Roots: is.Roots, Config: is.Config}
		if len(was.Roots) > 0 {
			change.Index = was.Roots[0].ModifyIndex // the same for all roots, which are written together
		}
		steps = append(steps, change)
	case was.Config != is.Config:
		steps = append(steps, &wire.CARequest{Op: wire.CASetConfig, Config: is.Config})
	}
	return append(steps, after...)
}

func (s *State) secrets() []*wire.CAConsulProviderState {
	return slices.DeleteFunc([]*wire.CAConsulProviderState{s.Secret, s.Next}, func(s *wire.CAConsulProviderState) bool { return s == nil })
}

// Unstaged moves a staged provider state to its proper ID, after a leader has failed partway through the Steps. Otherwise it returns s.
func (s *State) Unstaged() *State {
	if s.Secret == nil || s.Secret.ID != stagedID {
		return s
	}
	is, secret := *s, *s.Secret
	secret.ID = secretID(s.Config, secret.IntermediateCert == "")
	is.Secret = &secret
	return &is
}

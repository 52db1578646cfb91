package connectca

import (
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// KeepNewer adds the running CA to a snapshot's amendment if it has retired a key since the snapshot, so that a restore does not revive it.
// It reports whether it did.
func KeepNewer(to *state.Amendment, running, saved *state.View) bool {
	runningIndex, roots, config := running.CARoots(nil)
	_, savedRoots, savedConfig := saved.CARoots(nil)
	is, was := &State{Roots: roots, Config: config}, &State{Roots: savedRoots, Config: savedConfig}
	if !is.succeeds(was, runningIndex, saved.LastIndex()) {
		return false
	}
	// A snapshot record cannot delete, so each saved root is overwritten with an expired copy of the active one, which the leader prunes,
	// and each saved key with an empty one. The running CA's records come last, and replace any record with the same ID.
	for _, r := range was.Roots {
		expired := *is.Active()
		expired.ID, expired.Active, expired.RotatedOutAt = r.ID, false, time.Unix(1, 0)
		to.CARoots = append(to.CARoots, expired)
	}
	for _, s := range saved.CAProviderStates() {
		to.CAProviderStates = append(to.CAProviderStates, wire.CAConsulProviderState{ID: s.ID})
	}
	for _, r := range is.Roots {
		to.CARoots = append(to.CARoots, *r)
	}
	for _, s := range running.CAProviderStates() {
		to.CAProviderStates = append(to.CAProviderStates, *s)
	}
	to.CAConfig = new(*config)
	to.CAConfig.RaftIndex = savedConfig.RaftIndex // these decide whether the restored state is isolated from Vault
	return true
}

// succeeds reports whether s, which last changed at changedAt, is a later state of the CA in a snapshot with the index savedAt.
//
// An equal trust domain does not prove that. A standby cluster holds an earlier snapshot, and rebuilt servers can get the trust domain
// from their configuration or from the primary datacenter. Both need the snapshot's CA.
func (s *State) succeeds(saved *State, changedAt, savedAt uint64) bool {
	active, savedActive := s.Active(), saved.Active()
	if active == nil || savedActive == nil || s.Config.ClusterID != saved.Config.ClusterID {
		return false
	}
	retiredHere, retiredThere := s.retiredAt(savedActive.ID), saved.retiredAt(active.ID)
	switch {
	case !retiredHere.Equal(retiredThere):
		return retiredHere.After(retiredThere)
	case active.ID != savedActive.ID: // the retired root has been pruned. If the snapshot has the active one, it was announced
		return active.CreateIndex > savedAt || saved.Root(active.ID) != nil
	}
	signer, savedSigner := s.Signer(), saved.Signer()
	pruned := slices.ContainsFunc(saved.Roots, func(r *wire.CARoot) bool { return !saved.retiredAt(r.ID).IsZero() && s.Root(r.ID) == nil })
	if signer == nil || signer.Equal(savedSigner) && !pruned { // the snapshot revives no key, so its configuration applies
		return false
	}
	return changedAt > savedAt && (savedSigner == nil || !savedSigner.NotBefore.After(signer.NotBefore))
}

// retiredAt returns when a root was retired, or the zero time if it is active, announced or unknown.
func (s *State) retiredAt(id string) time.Time {
	if r := s.Root(id); r != nil && !r.Active {
		return r.RotatedOutAt
	}
	return time.Time{}
}

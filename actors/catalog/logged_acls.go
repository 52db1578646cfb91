package catalog

import (
	"iter"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// A restarted server has only the state of its last snapshot until a leader says which log entries are committed. Without a quorum that
// never happens. The server would then accept tokens that were deleted since the snapshot, and reject newer ones, including the token
// that an operator needs for a recovery. So until the first entry is applied, tokens are resolved with a copy of the ACL tables that
// includes the whole log. A recovery would commit the same entries.

// ACLView returns the state that resolves tokens. It differs from View only between a start and the first applied entry, and then holds
// only ACL objects and system metadata.
func (f *FSM) ACLView() *state.View {
	if logged := f.loggedACLs.Load(); logged != nil {
		return logged.View()
	}
	return f.View()
}

// SetUnapplied passes the log entries that follow the last snapshot. Raft calls it before it restores that snapshot.
func (f *FSM) SetUnapplied(entries iter.Seq[*raft.Log]) {
	f.unappliedACLs = nil
	for log := range entries {
		t, _, err := wire.Split(log.Data)
		if err == nil && log.Type == raft.LogCommand && len(log.Extensions) == 0 && aclAppliers[t&^wire.IgnoreUnknownTypeFlag] != nil {
			f.unappliedACLs = append(f.unappliedACLs, log)
		}
	}
	f.buildLoggedACLs()
}

// forgetUnapplied makes ACLView return the state itself.
func (f *FSM) forgetUnapplied() {
	if f.unappliedACLs != nil {
		f.unappliedACLs = nil
		f.buildLoggedACLs()
	}
}

// buildLoggedACLs applies the entries that the current state lacks to a copy of its ACL tables.
func (f *FSM) buildLoggedACLs() {
	view, scratch := f.View(), NewFSM()
	var logged *state.Store
	for _, log := range f.unappliedACLs {
		if log.Index <= view.LastIndex() {
			continue
		}
		if logged == nil {
			logged = view.CopyACLs()
			scratch.store.Store(logged)
			scratch.upgradeIndex = f.upgradeIndex
		}
		scratch.Apply(log)
	}
	if previous := f.loggedACLs.Swap(logged); previous != nil {
		previous.Abandon()
	}
}

// Package state holds the replicated state in tables, and the rules for changing and
// querying them: nodes, services, checks, keys, sessions, coordinates, prepared queries,
// configuration entries, the certificate authority, and the autopilot configuration.
//
//	raft's FSM goroutine ──Update──▶ Store ──View──▶ listeners, watches, the leader
//
// The package is pure: it has no actor, clock, log or goroutine. The same writes in the
// same order produce the same tables on every server. The lock delays are the only
// exception: each server keeps them by its own clock, and the time is an argument.
//
// A Store has one writer. Readers never wait: View returns an immutable snapshot, which
// all readers share and every write replaces. The values that queries return are shared
// too and must not be changed.
//
// # Indexes
//
// Every query returns its result with the raft index of the last write that could have
// changed it. It also adds channels to the given WatchSet, which close when the result
// may have changed. Both are fine-grained: each service, node and key prefix has an index
// of its own, so an unrelated write neither changes the index nor wakes a watcher.
// index.go defines the rows of the index table. An index of 0 means that nothing has been
// written yet. Where Consul's clients know a coarser index, last_change.go has the finer
// one, by which blocking queries wait.
//
// # Names
//
// Names of nodes and services, and IDs of checks and sessions, are case-insensitive. Keys
// are case-sensitive.
//
// The package enforces the rules that keep the tables consistent, with Consul's error
// texts, which clients match. Package actors/lib/request/endpoint validates requests before
// they enter the log.
package state

// Package querycache caches the answers to reads, each for as long as the newest state would
// give the same one. Requests for the same read by callers with the same rights (acl.Class)
// share its evaluation and its encodings. So do callers with other policies, if these decide the
// same about all names in the answer (sharing.go).
//
//	invoke ──Table.Query──▶ Query ──Answer──▶ evaluated once for all requests
//	       ──Subscribe──▶ Query ──wake──▶ every blocking query on it
//	       ──Follow──▶ Query: evaluated after each change, while a client waits
//	http   ──Encoding──▶ Answer: encoded once for all requests
//
// An evaluation watches channels of the state. Its answer is current while all of them are
// open: the state closes them before it acknowledges a write that can change the answer.
//
// The evaluations of one query run one after the other, each on a view at least as new
// as the one before. The index of a query therefore does not go back, except when a
// snapshot is restored.
//
// The table is bounded: see Config. It evicts the least recently used queries first, but no
// query that a client waits for. A read that cannot be shared, or that finds the table full,
// gets a private query, which is evaluated for its requester alone. Below these bounds, a table
// that grows evicts the queries that are no longer used (sweep.go).
//
// The package is no actor. Each query on which clients wait has one goroutine, whatever the number of clients,
// which ends soon after the last of them (Query.Follow). All else but a sweep runs on the goroutines of the requesters. Locks
// are held only for a moment, except during an evaluation. That delays only the requesters of the same query. A
// panic in an evaluation is an error for them.
package querycache

// Package convergence tests that every copy of the state equals its source after generated writes and faults, and that no lock
// has two holders. It has only tests; `make convergence` runs them at full size.
//
// Each round has writes, two faults with concurrent writes, and a quiet period. In that period, the followers, the client agent's replica
// and DNS, two health streams, the secondary datacenter and the peer must match a consistent read from the leader within a minute.
// The replica repairs itself after a digest mismatch, which could hide a bug, so a mismatch without a rollback fails the test. So does
// a kind of write that never succeeded, or a copy without data.
//
// A secondary may be unable to copy a discovery chain that is invalid in the primary. If the test's own model finds such a chain, it
// deletes the primary's routing entries and intentions, and the copy must then match.
//
// A failure prints its seed, and the shortest part of the sequence that still fails on a new cluster. The seed fixes the steps but not
// their timing, so a race may need several runs.
package convergence

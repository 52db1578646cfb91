// Package e2e tests the whole binary: agents in separate processes, alone and in clusters, and the commands that use them.
//
// The scripts in testdata/*.txtar hold what an operator types, and the expected output. `make e2e` runs this package, and
// docs/design/testing.md lists the targets that pass a flag or another program. Ports come from agenttest, below the ephemeral
// range, so an outgoing connection cannot take one before its listener starts.
//
// # Linearizability
//
// TestChaos runs each agent in a network namespace whose only link is a TUN device of the test. That drops packets without notifying
// either side, and leaves nothing behind. Clocks are changed in the process's vDSO, on amd64 only, so the agent needs no test hooks.
// A request with an unknown outcome may take effect at any later time, but "No cluster leader" and "Cannot reach" must mean that
// nothing happened. Values are unique, so a value at two indexes reveals a duplicate write. The test detects a skipped quorum check,
// and a retry of a write with an unknown outcome.
//
// # Gray failures
//
// Each cell of TestGrayMatrix starts three servers and two client agents on that network, and injects one of grayFaults at the leader,
// a follower or a client agent. A victim server is one that a healthy client agent sends its writes to. Disk faults need Linux 5.19.
// At each healthy agent, clients with a 2 s timeout write small and 4 kB values, resolve services, and hold a lock with a 10 s TTL.
// A fault lasts 25 s, and up to 20 s longer while a client is not being served. A cell passes if:
//
//   - there is evidence that the fault took effect, and no process exits
//   - writes and DNS queries succeed at every healthy agent before the fault ends
//   - no healthy service leaves DNS, and no healthy holder loses its lock
//   - the history at all agents, including the victim, is linearizable
//   - a healthy server's status names the victim, unless the cell is marked as unlisted
//   - the victim recovers
//
// Pauses, failed requests and elections are printed, but not limited. With etcd, only writes, exits and recovery are checked.
//
// TestGrayOutages silences up to 20 of 27 machines, and measures how long their instances stay in DNS.
//
// # Status
//
// TestStatusOfMistakes builds its cluster with the hardening guide's commands, and runs each remedy in a shell, with signals to reload
// and restart. No token or key may appear in the output or the gossip tags, and a lasting condition must cause no Raft write.
//
// # Intentions
//
// The model of TestIntentionsAgree shares no code with the product. Both proxies must admit exactly what it allows, and forward the path
// that it predicts. A request that no real proxy would send may be rejected, but must not gain access. Each configuration contains two
// markers, and requests start when every listener has applied both.
package e2e

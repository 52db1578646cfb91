// Package histories runs generated histories of a cluster with real agents, and compares them with a model. `make histories` runs it.
//
// Package story defines the events and their text format. Package model generates a story from a seed, and says what must hold. Each
// agent runs in its own network namespace, whose packets the test forwards or drops, so there are no firewall rules. A client writes
// new keys through all agents in turn. Each client agent has a service, and a lock whose session depends only on serfHealth.
//
// Each voter and client agent also has an application without retries: the Go client's lock, a blocking read, and a DNS query every
// second. It is excused by a block, a fault other than a pause, a restore, a Consul agent, or 5 s without a consistent read.
//
// The shape slow-disks delays each sync of all servers by 200 ms, and the shape pauses stops the servers in turn for 0.3 to 2 s. Both
// use the default Raft and gossip timing.
//
// The shape's recipe sets the bootstrap settings and retry_join. Agents restart with the same settings, except as
// model.Cluster.SettingsFor describes.
//
// Every third seed has outages: servers are lost up to and above the failure tolerance, an operator may try to remove or replace one,
// often within the leader's lease, and only a majority returns. Neither a leave nor an operator takes a server's vote unless the servers
// that respond are a quorum without it, so that majority must accept writes without help.
//
// Another quarter of the seeds are client outages, which -client-outages selects. While there is no quorum or no server, one or two of four
// client agents get a signal or leave. They return unchanged, renamed, moved, reaped or after a force-leave, or their machine is rebuilt
// for the second cluster. A check may fail and recover, and client agents may be paused or cut off.
//
// After each step:
//
//   - no agent has exited by itself, and no agent uses or has joined the second cluster
//   - the running agents form one gossip pool; only if the recipe cannot ensure that, the test runs the join that the status prints
//   - a write succeeds if a connected majority works; without a block, it succeeds through each voter and client agent
//   - no acknowledged write is missing, unless a restore has rolled it back
//   - a voter has lost its vote only if the history gave a reason, and the other running voters were a quorum without it
//   - a voter that has been down for 30 s loses its vote, down to three voters, or to an odd bootstrap_expect
//   - an undisturbed client agent has its service and its lock
//   - no application has seen an error, or given up its lock
//   - a voter or undisturbed client agent still resolves its node in DNS, even without a server
//   - a clone of a client agent says that it is a copy, and the catalog keeps the original's address
//   - an ephemeral node that is down disappears from the catalog and from the enrolled nodes
//   - the status reports a problem while an agent is down, paused or cut off
//
// Client outages have the shape exact-dns, in which each check also waits until the cluster is at rest:
//
//   - each agent lists exactly the agents of its cluster that it can reach as alive, unless one has lost all contact with the pool
//   - with a leader, DNS returns exactly the instances whose agent runs and whose check passes
//   - without one, it returns exactly the catalog's healthy instances whose agent responds at the catalog's address with a passing check
//   - if no instance would remain, it returns the catalog's; an agent that reaches no other agent keeps what it last knew
//   - an agent that has restarted in the outage returns SERVFAIL; if a server has run since then, it may return the right instances instead
//
// At the end, the test heals all faults, completes the upgrade, and starts every agent that was not removed. It runs `raft recover` only
// if lost disks may have cost the quorum, and the status names it. It removes destroyed servers with the status's commands. A secure
// cluster keeps the two join tokens of its start. All agents must then agree on the leader, the members and the keys, and the
// status must be clean. DNS must list all services, and each blocking read must notice a write.
//
// A failing history is shrunk by running simpler ones. Timing is not reproducible, so a race may survive fewer simplifications than
// it needs. Save the printed story in testdata, where it runs with every change.
//
// TestProcedures runs the commands of the guides on the same machines, instead of a story. `make procedures` runs it. It makes no
// repairs: the commands alone must leave a cluster that agrees, with a clean status.
package histories

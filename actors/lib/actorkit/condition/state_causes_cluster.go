package condition

import (
	"time"

	"github.com/actor-consul/consul/messages/statusrpc"
)

var joinServer = statusrpc.Step{Text: "If `consul members` does not list a running server as alive, join that server:", Command: "consul join ADDRESS"}

// The causes that the status actor derives from the gossip pools, Raft and autopilot.
var (
	NoLeader = define(Definition{
		Cause: "no-leader", Severity: statusrpc.Critical, Summary: "There is no leader",
		Remedy: []statusrpc.Step{
			{Text: "Start or repair any missing servers, or else wait. Writes fail until a majority of the voters has elected a leader. " +
				"If the missing servers are permanently lost, follow docs/guides/recovery.md."},
			joinServer,
		},
	})
	ElectionsFailing = define(Definition{
		Cause: "elections-failing", Severity: statusrpc.Critical, Summary: "Enough servers respond, but they have not elected a leader",
		After: 10 * time.Second,
		Remedy: []statusrpc.Step{
			{Text: "Start any stopped servers, and wait. Do not restart a running one: an election takes twelve disk syncs in a row, " +
				"and gets more time after each failure."},
			Lookup(ElectionsFrequent).Remedy[0],
			{Text: "If there is still no leader after five minutes, raise performance.raft_multiplier on all servers, up to 10, and restart them."},
		},
	})
	ElectionsFrequent = define(Definition{
		Cause: "elections-frequent", Severity: statusrpc.Warning, Summary: "Frequent elections pause writes and restart the TTLs of sessions",
		Remedy: []statusrpc.Step{
			{Text: "Check the servers for CPU starvation, slow disks and packet loss."},
			{Text: "If they cannot be faster, set performance.raft_multiplier on all servers to more seconds than the longest stall, up to 10, " +
				"and restart them one at a time. Replacing a failed leader then takes that long. Before each restart, run:",
				Command: "consul operator ok-to-stop -wait=5m NAME"},
		},
	})
	AwaitingRestore = define(Definition{
		Cause: "awaiting-restore", Severity: statusrpc.Critical, Summary: "The servers reject requests until a snapshot is restored",
		Remedy: []statusrpc.Step{
			{Text: "Restore the snapshot on a server. With ACLs, use a management token of the new servers:", Command: "consul snapshot restore FILE"},
			{Text: "To start with an empty state instead, stop all servers, empty their data directories, and start them without -await-restore."},
		},
	})
	ServerFailed = define(Definition{
		Cause: "server-failed", Severity: statusrpc.Critical, Summary: "A server is not responding", DisablesServer: true,
		Explains: []statusrpc.Cause{ServerUnhealthy, ServerUnreachable},
		Remedy: []statusrpc.Step{
			{Text: "Start the agent on {node}, or repair its network."},
			{Text: "If the machine is permanently gone, remove it:", Command: "consul force-leave {node}"},
		},
	})
	StalePeer = define(Definition{
		Cause: "stale-peer", Severity: statusrpc.Warning, Summary: "A Raft peer is not in the gossip pool", DisablesServer: true,
		Explains: []statusrpc.Cause{ServerUnhealthy},
		Remedy: []statusrpc.Step{
			{Text: "Start the server. If it is running, join it at its current address:", Command: "consul join {address}"},
			{Text: "Only if it is permanently gone, remove it while there is a leader:", Command: "consul operator raft remove-peer -id={subject}"},
		},
	})
	ServerExcluded = define(Definition{
		Cause: "server-excluded", Severity: statusrpc.Warning, Summary: "A running server is not in the peer set",
		Remedy: []statusrpc.Step{
			{Text: "Check that the leader can reach the server port of {node}, and that both run the same release. The leader's log has the full reason."},
			{Text: "Do not run a recovery on {node} while another server leads. To find out, run this on the other servers:", Command: "consul status"},
			{Text: "If {node} was retired or replaced, stop it. To use it again, move its data directory aside, and start it with the current servers in retry_join."},
		},
	})
	NoServers = define(Definition{
		Cause: "no-servers", Severity: statusrpc.Critical, Summary: "No server responds to this agent",
		Remedy: []statusrpc.Step{{Text: "Check that the servers are running and reachable, and that this agent's retry_join lists them."}, joinServer},
	})
	AgentFailed = define(Definition{
		Cause: "agent-failed", Severity: statusrpc.Critical, Summary: "An agent is not responding, so its services count as critical",
		Remedy: Lookup(ServerFailed).Remedy,
	})
	ServerUnhealthy = define(Definition{
		Cause: "server-unhealthy", Severity: statusrpc.Warning, Summary: "A server does not keep up with the leader", DisablesServer: true,
		After:  5 * time.Second,
		Remedy: []statusrpc.Step{{Text: "Check the CPU, disk and network of {node}, and read its log there:", Command: "consul monitor"}},
	})
	NoFailureTolerance = define(Definition{
		Cause: "no-failure-tolerance", Severity: statusrpc.Warning, Summary: "No failure tolerance",
		Remedy: []statusrpc.Step{{Text: "Repair the servers, or add one. Three servers tolerate one failure, and five tolerate two."}},
	})
	DatacenterUnreachable = define(Definition{
		Cause: "datacenter-unreachable", Severity: statusrpc.Critical, Summary: "A datacenter cannot be reached",
		After: 12 * time.Second, // the router checks again before then
		Remedy: []statusrpc.Step{
			{Text: "Start the servers of {subject}, and allow ports 8300 and 8302 between all servers. On a server, list them with:", Command: "consul members -wan"},
			{Text: "If the datacenter is permanently gone, remove each of its servers with force-leave -wan -prune."},
		},
	})
	Incomplete = define(Definition{
		Cause: "status-incomplete", Severity: statusrpc.Warning, Summary: "Other agents may have problems that are not listed",
		Remedy: []statusrpc.Step{{Text: "Resolve any other problems, and try again. The full list needs a leader that does not run HashiCorp Consul."}},
	})
)

// The causes that only a status watch reports.
var (
	StatusUnreadable = define(Definition{
		Cause: "status-unreadable", Severity: statusrpc.Critical, Summary: "A status watch cannot read the status",
		Remedy: []statusrpc.Step{{
			Text:    "Check that the watch's agent is running, is not HashiCorp Consul and reaches the servers. Then run this with the watch's token, which needs operator:read:",
			Command: "consul status",
		}},
	})
	ProblemsHidden = define(Definition{
		Cause: "problems-hidden", Severity: statusrpc.Warning, Summary: "ACLs hide problems from a status watch",
		Remedy: []statusrpc.Step{{Text: "Give the watch's token the permissions in docs/guides/status.md. To see the problems now, run this with such a token:", Command: "consul status"}},
	})
)

// The causes that the supervisor and the status actor detect in their own agent.
var (
	ActorHung = define(Definition{
		Cause: "actor-hung", Severity: statusrpc.Critical, Summary: "An actor is hung",
		Remedy: []statusrpc.Step{{Text: "Check the disks of {node}, and restart its agent. Its log has stack traces for a bug report."}},
	})
	ActorFailing = define(Definition{
		Cause: "actor-failing", Severity: statusrpc.Warning, Summary: "An actor has crashed or failed to start in the last minute",
		Remedy: []statusrpc.Step{{Text: "The agent restarts it, and its log has the reason. If that is a panic, report the bug with the output of this command on {node}:", Command: "consul actors"}},
	})
	ClockSkew = define(Definition{
		Cause: "clock-skew", Severity: statusrpc.Warning, Summary: "An agent's clock differs from the leader's",
		Remedy: []statusrpc.Step{{Text: "Synchronize the clocks of {node} and the leader with NTP. Certificates and tokens depend on them."}},
	})
	// CannotReport is the symptom of every cause that keeps an agent from calling the servers with its agent token.
	CannotReport = define(Definition{
		Cause: "cannot-report", Severity: statusrpc.Warning, Summary: "An agent cannot report to the leader", After: 20 * time.Second,
		Remedy: []statusrpc.Step{{Text: "On {node}, wait for the next attempt's error:", Command: "consul monitor -log-level=debug"}},
	})
)

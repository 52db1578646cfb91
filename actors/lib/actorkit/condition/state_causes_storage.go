package condition

import (
	"time"

	"github.com/actor-consul/consul/messages/statusrpc"
)

// The causes that concern an agent's data directory.
var (
	DiskFull = define(Definition{
		Cause: "disk-full", Severity: statusrpc.Critical, Summary: "An agent's disk is full", DisablesServer: true,
		Remedy: []statusrpc.Step{{
			Text: "On {node}, enlarge the file system that holds data_dir, or delete other files from it. Do not delete files in data_dir.",
		}},
	})
	DiskLow = define(Definition{
		Cause: "disk-low", Severity: statusrpc.Warning, Summary: "An agent's disk is almost full", Remedy: Lookup(DiskFull).Remedy,
	})
	DataDirUnusable = define(Definition{
		Cause: "data-dir-unusable", Severity: statusrpc.Critical, Summary: "An agent's data directory is missing, read-only or not responding",
		DisablesServer: true,
		Remedy:         []statusrpc.Step{{Text: "On {node}, repair the file system that holds data_dir, and mount it read-write. If files were lost, restart the agent."}},
	})
)

// OutOfFiles is detected along with the causes of the data directory.
var OutOfFiles = define(Definition{
	Cause: "out-of-files", Severity: statusrpc.Critical, Summary: "An agent has run out of file descriptors", DisablesServer: true,
	Remedy: []statusrpc.Step{restartAfter("On {node}, raise the agent's limit on open files: LimitNOFILE in its systemd unit, or ulimit -n.")},
})

// The causes that a server's Raft monitor detects.
var (
	RaftLogUnwritable = define(Definition{
		Cause: "raft-log-unwritable", Severity: statusrpc.Critical, Summary: "A server cannot write its Raft log", DisablesServer: true,
		Explains: []statusrpc.Cause{ServerUnhealthy, ServerLagging},
		Remedy:   []statusrpc.Step{{Text: "On {node}, free disk space or correct the reported error. The server resumes without a restart."}},
	})
	DiskHung = define(Definition{
		Cause: "disk-hung", Severity: statusrpc.Critical, Summary: "A server's disk hangs", DisablesServer: true, After: 4 * time.Second,
		Explains: []statusrpc.Cause{ServerUnhealthy, DiskSlow}, Remedy: Lookup(DiskSlow).Remedy,
	})
	DiskSlow = define(Definition{
		Cause: "disk-slow", Severity: statusrpc.Warning, Summary: "A server's disk is slow", After: 8 * time.Second,
		Remedy: []statusrpc.Step{{Text: "On {node}, stop other heavy I/O on the disk that holds data_dir, or repair or replace that disk."}},
	})
	ServerCutOff = define(Definition{
		Cause: "server-cut-off", Severity: statusrpc.Critical, Summary: "A server's requests do not reach the leader", DisablesServer: true,
		After: 5 * time.Second, Explains: []statusrpc.Cause{CannotReport, ServerUnhealthy},
		Remedy: []statusrpc.Step{{Text: "Allow TCP from {node} to the other servers' RPC port (8300 by default), and check the MTU on that path."}},
	})
	ServerLagging = define(Definition{
		Cause: "server-lagging", Severity: statusrpc.Warning, Summary: "A server's state lags behind the leader's log", DisablesServer: true,
		After: 7 * time.Second, Explains: []statusrpc.Cause{ServerUnhealthy},
		Remedy: []statusrpc.Step{{Text: "Check the CPU and disk load on {node}, and the bandwidth and MTU on the path from the leader."}},
	})
)

// EntryNotApplied is reported by the catalog actor.
var EntryNotApplied = define(Definition{
	Cause: "entry-not-applied", Severity: statusrpc.Warning, Summary: "A server cannot apply an entry, so its state may differ from the others'",
	Remedy: []statusrpc.Step{
		{Text: "If another server does not report it, make that one the leader. Then replace {node} with a new server of that one's release."},
		{Text: "If every server reports it, none has the entry. Read the cause in the log of {node}. To clear the warning, stop the server " +
			"after its next snapshot, and delete raft/entry-not-applied in its data directory."},
	},
})

// The causes for which the leader rejects writes.
var (
	StateFull = define(Definition{
		Cause: "state-full", Severity: statusrpc.Critical, Summary: "Writes are rejected because the state has reached its size limit",
		Remedy: []statusrpc.Step{
			{Text: "Show the usage, and delete data that is not needed:", Command: "consul operator top"},
			thenReload("Or raise the limit in limits.quotas on each server."),
		},
	})
	QuotaReached = define(Definition{
		Cause: "quota-reached", Severity: statusrpc.Warning, Summary: "Writes are rejected by a storage quota", Remedy: Lookup(StateFull).Remedy,
	})
)

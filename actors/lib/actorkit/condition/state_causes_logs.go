package condition

import "github.com/actor-consul/consul/messages/statusrpc"

// The causes for log destinations that are stalled or failing.
var (
	LogLinesDropped = define(Definition{
		Cause: "log-lines-dropped", Severity: statusrpc.Warning, Summary: "An agent is dropping log lines",
		Remedy: []statusrpc.Step{
			{Text: "On {node}, repair the log destination ({subject}): free or repair the file's disk, start syslog, or resume the process that reads the log. " +
				"After a broken pipe, restart the agent."},
			{Text: "Until then, read the log on {node} with:", Command: "consul monitor"},
		},
	})
	AuditLogFailing = define(Definition{
		Cause: "audit-log-failing", Severity: statusrpc.Warning, Summary: "Requests are missing from an agent's audit log",
		Remedy: []statusrpc.Step{
			{Text: "On {node}, free or repair the disk of the audit log, and check that the agent may write to its directory."},
			{Text: "The next recorded request clears this problem. On {node}, send one:", Command: "consul catalog datacenters"},
		},
	})
)

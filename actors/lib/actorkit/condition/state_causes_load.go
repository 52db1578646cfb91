package condition

import (
	"time"

	"github.com/actor-consul/consul/messages/statusrpc"
)

// The causes that concern a caller's load. The subject is the limit.
var (
	RequestsRejected = define(Definition{
		Cause: "requests-rejected", Severity: statusrpc.Warning, Summary: "Requests are rejected by a rate or concurrency limit",
		Remedy: []statusrpc.Step{
			{Text: "On {node}, list the heaviest callers:", Command: "consul operator top"},
			{Text: "Reduce the caller's load, or raise {subject} on {node} if it is a setting."},
		},
	})
	RequestsDelayed = define(Definition{
		Cause: "requests-delayed", Severity: statusrpc.Warning, Summary: "A heavy caller's requests are persistently delayed",
		After:  time.Minute,
		Remedy: []statusrpc.Step{Lookup(RequestsRejected).Remedy[0], {Text: "Reduce the caller's load, or give {node} more CPU cores and memory."}},
	})
)

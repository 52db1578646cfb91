package condition

import (
	"time"

	"github.com/actor-consul/consul/messages/statusrpc"
)

// ErrorsLogged is the cause of the advice about error lines. Like RiskySetting, it has no Definition.
const ErrorsLogged statusrpc.Cause = "errors-logged"

// maxErrors limits the actors with errors on one agent.
const maxErrors = 8

// BoundErrors returns one agent's errors, sanitized and within the limit.
func BoundErrors(all []statusrpc.LoggedErrors) (kept []statusrpc.LoggedErrors) {
	for _, e := range all[:min(len(all), maxErrors)] {
		e.Actor, e.Message, e.Since, e.Last = shortLine(e.Actor), shortLine(e.Message), encodable(e.Since), encodable(e.Last)
		kept = append(kept, e)
	}
	return kept
}

// encodable returns the zero value for a time whose year JSON cannot encode.
func encodable(t time.Time) time.Time {
	if year := t.Year(); year < 2 || year > 9998 {
		return time.Time{}
	}
	return t
}

// groupErrors returns the advice about the visible nodes. readsLog reports whether the reader may see a node's log lines.
func groupErrors(all []statusrpc.NodeErrors, visible func(statusrpc.NodeCondition) bool, readsLog func(node string) bool) []statusrpc.Problem {
	p := statusrpc.Problem{Cause: ErrorsLogged, Severity: statusrpc.Advice, Summary: "An agent has logged errors"}
	for _, e := range all {
		if !visible(statusrpc.NodeCondition{Node: e.Node}) {
			continue
		}
		p.Count++
		if p.Count > statusrpc.MaxEntries {
			continue
		}
		if !readsLog(e.Node) {
			e.Message = "hidden: the token lacks agent:read on this node"
		}
		p.Entries = append(p.Entries, statusrpc.Entry{
			Node: e.Node, Subject: e.Actor, Detail: e.Message, Since: e.Since.UTC(), Last: e.Last.UTC(), Count: e.Count,
			Remedy: []statusrpc.Step{{
				Text:    "Remove the cause. The entry expires ten minutes after the last error. To read the recent errors, run this on " + e.Node + ":",
				Command: "consul monitor -log-level=error",
			}},
		})
	}
	if p.Count == 0 {
		return nil
	}
	return []statusrpc.Problem{p}
}

package condition

import "github.com/actor-consul/consul/messages/statusrpc"

// Group returns the status with the visible conditions grouped by cause. Hidden conditions still count towards its health.
// readsLog reports whether the reader may see a node's log lines.
func Group(snapshot *statusrpc.Snapshot, visible func(statusrpc.NodeCondition) bool, readsLog func(node string) bool) statusrpc.Status {
	s := snapshot.Status
	s.Health = statusrpc.Passing
	s.Advice = append(groupErrors(snapshot.Errors, visible, readsLog), groupRisks(snapshot.Risks, visible)...)
	if len(snapshot.Conditions) > 0 {
		s.Health = Lookup(snapshot.Conditions[0].Cause).Severity
	}
	for _, c := range snapshot.Conditions {
		if !visible(c) {
			s.Hidden++
			continue
		}
		if n := len(s.Problems); n == 0 || s.Problems[n-1].Cause != c.Cause {
			d := Lookup(c.Cause)
			s.Problems = append(s.Problems, statusrpc.Problem{Cause: d.Cause, Severity: d.Severity, Summary: d.Summary})
		}
		p := &s.Problems[len(s.Problems)-1]
		if p.Count++; p.Count <= statusrpc.MaxEntries {
			p.Entries = append(p.Entries, statusrpc.Entry{
				Node: c.Node, ReportedBy: c.ReportedBy, Service: c.Service, Subject: c.Subject, Detail: c.Detail, Since: c.Since.UTC(),
				Remedy: Remedy(c, s.Datacenter, snapshot.Secure),
			})
		}
	}
	return s
}

package condition

import "github.com/actor-consul/consul/messages/statusrpc"

// RiskySetting is the cause of advice. It has no Definition, so it cannot affect the health or the metric.
const RiskySetting statusrpc.Cause = "risky-setting"

// maxRisks limits an agent's risky settings.
const maxRisks = 8

// BoundRisks returns one agent's risky settings, sanitized and within the limit.
func BoundRisks(all []statusrpc.Risk) (kept []statusrpc.Risk) {
	for _, r := range all[:min(len(all), maxRisks)] {
		kept = append(kept, statusrpc.Risk{Key: shortLine(r.Key), Text: shortLine(r.Text)})
	}
	return kept
}

// groupRisks returns the advice about the visible nodes.
func groupRisks(all []statusrpc.NodeRisk, visible func(statusrpc.NodeCondition) bool) []statusrpc.Problem {
	p := statusrpc.Problem{Cause: RiskySetting, Severity: statusrpc.Advice, Summary: "An agent was started with a risky setting"}
	for _, r := range all {
		if !visible(statusrpc.NodeCondition{Node: r.Node}) {
			continue
		}
		p.Count++
		if p.Count <= statusrpc.MaxEntries {
			remedy := restartAfter("Unless you accept the risk, change the setting on " + r.Node + ".")
			p.Entries = append(p.Entries, statusrpc.Entry{Node: r.Node, Subject: r.Key, Detail: r.Text, Remedy: []statusrpc.Step{remedy}})
		}
	}
	if p.Count == 0 {
		return nil
	}
	return []statusrpc.Problem{p}
}

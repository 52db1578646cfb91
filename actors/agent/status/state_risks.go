package status

import (
	"slices"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

var bootstrapRisk = statusrpc.Risk{
	Key:  "bootstrap",
	Text: "if this server loses its data, it can create a second cluster; remove -bootstrap or -bootstrap-expect=1, because there are other servers",
}

// risks returns the risky settings of the live members, with the servers first. own is this agent's list.
func (v *view) risks(own []statusrpc.Risk) []statusrpc.NodeRisk {
	var bootstrap, servers, clients []statusrpc.NodeRisk
	for _, m := range v.members {
		if m.Status != messages.MemberAlive {
			continue
		}
		list := &clients
		if s, server := m.Server(); server {
			list = &servers
			if s.Bootstrap && v.raft != nil && len(v.raft.peers) > 1 {
				bootstrap = append(bootstrap, statusrpc.NodeRisk{Node: m.Name, Risk: bootstrapRisk})
			}
		}
		var reported []statusrpc.Risk
		if m.Name == v.self {
			reported = own
		} else if v.reports != nil {
			reported = v.reports.risks[m.Name]
		}
		for _, r := range reported {
			*list = append(*list, statusrpc.NodeRisk{Node: m.Name, Risk: r})
		}
	}
	return slices.Concat(bootstrap, servers, clients)
}

// errors returns the members' recent error lines, with the latest first. own is this agent's list.
func (v *view) errors(own []statusrpc.LoggedErrors) (all []statusrpc.NodeErrors) {
	for _, m := range v.members {
		var reported []statusrpc.LoggedErrors
		if m.Name == v.self {
			reported = own
		} else if v.reports != nil {
			reported = v.reports.byNode[m.Name].errors
		}
		for _, e := range reported {
			all = append(all, statusrpc.NodeErrors{Node: m.Name, LoggedErrors: e})
		}
	}
	slices.SortStableFunc(all, func(a, b statusrpc.NodeErrors) int { return b.Last.Compare(a.Last) })
	return all
}

// putRisks replaces a node's risky settings. They do not expire, because a healthy client agent rarely reports.
func (r *reports) putRisks(node string, risks []statusrpc.Risk) {
	delete(r.risks, node)
	if len(risks) > 0 {
		r.risks[node] = risks
	}
}

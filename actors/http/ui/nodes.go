package ui

import (
	"cmp"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// nodesView is the list of nodes.
type nodesView struct {
	Tabs []tab
	List []*nodeRow
	More more

	StatusErr error // why the problems in the cluster's status are missing
}

// nodeRow is a node with the health of the instances on it.
type nodeRow struct {
	*wire.Node
	Services []string
	Share    share
	Own      wire.HealthChecks // the failing checks of the node itself
	Failing  wire.HealthChecks // its instances' failing checks, and its problems in the cluster's status
	Member   *member           // nil: unknown
}

// State returns one of states.
func (n *nodeRow) State() string { return nodeState(n.Own, n.Failing) }

// nodeState returns the state of a node. It is critical only by a check of its own: a failing instance or a problem in the
// cluster's status gives it a warning.
func nodeState(own, others wire.HealthChecks) string {
	if state := servicehealth.StateOf(own); state != wire.HealthPassing || worstOf(others) == nil {
		return state
	}
	return wire.HealthWarning
}

// withGossip adds a critical check to those of a failed member's node while there is no leader to record the failure.
func (r *pageRequest) withGossip(own wire.HealthChecks, m *member) wire.HealthChecks {
	if !r.leaderless || m == nil || m.Health() != wire.HealthCritical {
		return own
	}
	return append(slices.Clip(own), &wire.HealthCheck{Status: wire.HealthCritical, Output: "its agent is not responding"})
}

// nodeProblems returns the entries of the cluster's status by node. Each has the form of a failing check, with the summary as its output.
func (r *pageRequest) nodeProblems() (map[string]wire.HealthChecks, error) {
	status, err := r.status()
	byNode := map[string]wire.HealthChecks{}
	for _, p := range status.Problems {
		for _, e := range p.Entries {
			byNode[e.Node] = append(byNode[e.Node], &wire.HealthCheck{Status: string(p.Severity), ServiceName: e.Service, Output: p.Summary, Notes: e.Detail})
		}
	}
	r.refresh(10 * time.Second)
	return byNode, err
}

// Reason returns the check that explains the state, or nil.
func (n *nodeRow) Reason() *wire.HealthCheck {
	if c := worstOf(n.Own); c != nil || len(n.Failing) == 0 {
		return c
	}
	return slices.MinFunc(n.Failing, servicehealth.ByHarm) // one instance's maintenance does not explain another's failure
}

// add adds an instance with its failing checks.
func (n *nodeRow) add(service string, checks wire.HealthChecks) {
	n.Share.Add(servicehealth.StateOf(checks))
	if c := worstOf(checks); c != nil {
		n.Failing = append(n.Failing, c)
	}
	if !slices.Contains(n.Services, service) {
		n.Services = append(n.Services, service)
	}
}

// nodes shows the nodes with their services, the worst first.
func nodes(r *pageRequest) (any, error) {
	var all wire.Nodes
	if err := r.read(&all, "/v1/catalog/nodes", ""); err != nil {
		return nil, err
	}
	// The summaries change with the output of each check, the names of the services only with a registration.
	if err := r.read(new([]byte), "/v1/catalog/services", "", "only", "index"); err != nil {
		return nil, err
	}
	var summaries servicehealth.Summaries
	if err := r.glance(&summaries, summariesPath, "health", ""); err != nil {
		return nil, err
	}
	f, err := r.failing()
	if err != nil {
		return nil, err
	}
	var tags []string
	for _, s := range summaries {
		tags = append(tags, s.Tags...)
	}
	instances := r.instancesWith(tags)
	rows := matching(r.search(), nodeRows(all, summaries, f), func(n *nodeRow) []string {
		return slices.Concat(metaTexts(n.Meta), n.Services, instances.nodes[n.Node.Node], []string{n.Node.Node, n.Address, n.ID})
	})
	problems, statusErr := r.nodeProblems()
	members := r.membersByName()
	for _, n := range rows {
		n.Failing, n.Member = append(n.Failing, problems[n.Node.Node]...), members[n.Node.Node]
		n.Own = r.withGossip(n.Own, n.Member)
	}
	view := nodesView{StatusErr: statusErr}
	rows, view.Tabs = byStatus(r, rows, (*nodeRow).State)
	view.Tabs = worded(view.Tabs)
	view.List, view.More = cut(r, rows)
	return view, nil
}

// nodeRows returns the nodes, those with the worst instances first.
func nodeRows(all wire.Nodes, summaries []*servicehealth.Summary, f *servicehealth.Failing) []*nodeRow {
	rows, byName := make([]*nodeRow, len(all)), map[string]*nodeRow{}
	for i, n := range all {
		rows[i] = &nodeRow{Node: n, Own: f.OfNode[n.Node]}
		byName[n.Node] = rows[i]
	}
	for _, s := range summaries {
		if !s.Listed {
			continue
		}
		for i, checks := range s.InstanceChecks() {
			if row := byName[s.Nodes[i]]; row != nil {
				row.add(s.Name, checks)
			}
		}
	}
	slices.SortStableFunc(rows, func(a, b *nodeRow) int {
		return cmp.Or(cmp.Compare(len(b.Own), len(a.Own)), cmp.Compare(b.Share.Critical, a.Share.Critical))
	})
	return rows
}

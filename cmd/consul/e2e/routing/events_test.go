package routing

import (
	"slices"

	"github.com/hashicorp/consul/api"
)

// An event changes the mesh and the cases' models.
type event struct {
	name     string
	apply    func(*mesh)
	seamless bool // each request during the event must go where the model says before or after it
	denied   bool // no request during the event may reach an instance
	figures  bool // the traffic figures are checked afterwards

	intentions bool // it changes which callers are allowed
	reconnects bool // callers must replace some of their HTTP connections through mesh gateways
}

// events happen in this order, to all cases.
var events = []event{
	{name: "the mesh starts", apply: func(*mesh) {}, figures: true},
	{name: "audit and default deny", apply: (*mesh).denyByDefault, seamless: true},
	{name: "one instance fails", apply: eachCase((*mesh).failOne), figures: true, reconnects: true},
	{name: "all instances fail", apply: eachCase((*mesh).failAll), figures: true},
	{name: "instances recover, an entry changes", apply: eachCase((*mesh).recoverAll, edit(changed))},
	{name: "the entry is deleted", apply: eachCase(edit(deleted))},
	{name: "the entry returns, failover to dc2", apply: eachCase(edit(original), (*mesh).failOverToDC2)},
	{name: "intentions deny the callers", apply: eachCase((*mesh).deny), intentions: true},
	{name: "the entry changes for denied callers", apply: eachCase(editDenied(changed)), denied: true, intentions: true},
	{name: "the entry returns for denied callers", apply: eachCase(editDenied(original)), denied: true, intentions: true},
	{name: "the intentions return", apply: eachCase((*mesh).restoreIntentions), intentions: true},
	{name: "dc2 loses its servers", apply: (*mesh).loseServers, seamless: true},
	{name: "the agent restarts", apply: func(m *mesh) { m.agent.Restart() }, seamless: true},
	{name: "dc2 is lost", apply: (*mesh).loseDC2},
	{name: "listeners are removed", apply: (*mesh).removeListeners},
}

func eachCase(steps ...func(*mesh, *testCase)) func(*mesh) {
	return func(m *mesh) {
		concurrently(m.cases, func(c *testCase) {
			for _, step := range steps {
				step(m, c)
			}
		})
	}
}

func (m *mesh) failOne(c *testCase) { m.setStatus(api.HealthCritical, c.healthy(c.firstTarget())[0]) }

// failAll leaves the first target without a healthy instance. An instance that OnlyPassing excludes keeps its warning.
func (m *mesh) failAll(c *testCase) {
	m.setStatus(api.HealthCritical, c.healthy(c.firstTarget())...)
}

func (m *mesh) recoverAll(c *testCase) {
	m.setStatus(api.HealthPassing, filter(c.instances, func(i *instance) bool { return i.status == api.HealthCritical })...)
}

func (m *mesh) failOverToDC2(c *testCase) {
	if c.is(failover, toDatacenter) && c.home == dc1 {
		m.failAll(c)
	}
}

// edit revises a case's entry. Like an operator, it first allows the services that the audit could not know about.
func edit(r revision) func(*mesh, *testCase) {
	return func(m *mesh, c *testCase) {
		if c.peered && !c.http && (r != changed || c.is(edited, "redirect")) {
			return // the servers reject an entry that adds a service to an exported TCP service's chain
		}
		audited, revised := c.model, c.model
		audited.chain, revised.chain = c.chainAt(original), c.chainAt(r)
		for _, t := range c.reachable(revised) {
			if !slices.ContainsFunc(c.reachable(audited), func(known target) bool { return known.service == t.service }) {
				m.writeIntentions(c, t.service, c.source("*", api.IntentionActionAllow))
			}
		}
		m.revise(c, r)
	}
}

// editDenied revises a case's entry, and leaves the intentions as they are.
func editDenied(r revision) func(*mesh, *testCase) {
	return func(m *mesh, c *testCase) {
		if c.http || !c.peered { // see edit
			m.revise(c, r)
		}
	}
}

func (m *mesh) loseServers() {
	m.datacenters[dc2].Kill()
	for _, c := range m.cases {
		c.unreachable = dc2
	}
}

func (m *mesh) loseDC2() {
	m.killProxies(m.datacenters[dc2])
	for _, c := range m.cases {
		c.lost = dc2
	}
}

// removeListeners removes every other case from its sidecar or gateway.
func (m *mesh) removeListeners() {
	for _, c := range m.cases {
		c.closed = c.number%2 == 0 && c.caller() != transparent
	}
	m.configureCallers()
}

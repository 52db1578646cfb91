package routing

import (
	"errors"
	"fmt"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
)

// intruder is a caller without an intention.
const intruder = "intruder"

// source returns an intention's source for one of the case's callers, or for all of them.
func (c *testCase) source(name string, action api.IntentionAction) *api.SourceIntention {
	s := &api.SourceIntention{Name: name, Action: action}
	if c.peered {
		s.Peer = dc1
	}
	return s
}

// writeIntentions replaces a destination's intentions in the cluster of a case.
func (m *mesh) writeIntentions(c *testCase, destination string, sources ...*api.SourceIntention) {
	m.write(c, &api.ServiceIntentionsConfigEntry{Kind: api.ServiceIntentions, Name: destination, Sources: sources})
}

// callers returns an intention's sources for a case's callers.
func (m *mesh) callers(c *testCase, action api.IntentionAction) (all []*api.SourceIntention) {
	for _, p := range m.planes {
		all = append(all, c.source(p.service(c.caller()), action))
	}
	return all
}

// allowCallers suspends default deny with the intention * => *, so that the audit has traffic to learn from. That does not apply to
// cluster peers, whose callers get their own intentions.
func (m *mesh) allowCallers() {
	m.writeIntentions(m.markers[0], "*", m.markers[0].source("*", api.IntentionActionAllow))
	for _, c := range filter(m.cases, func(c *testCase) bool { return c.peered }) {
		for _, service := range c.services() {
			m.writeIntentions(c, service, m.callers(c, api.IntentionActionAllow)...)
		}
	}
}

// denyByDefault follows "Move to default deny" in the manual, and waits until a caller without an intention is denied.
func (m *mesh) denyByDefault() {
	for name, dc := range m.datacenters {
		stdout, stderr, status := dc.authority.Consul("intention", "audit", "-token", managementToken, "-datacenter", name, "-write", "-auto-approve")
		if status == 1 {
			m.t.Errorf("the audit of %s failed:\n%s%s", name, stdout, stderr)
		}
	}
	m.awaitReplication()
	_, err := m.primary().Manager().ConfigEntries().Delete(api.ServiceIntentions, "*", nil)
	m.check(err)

	port := agenttest.FreePort(m.t)
	m.register(m.primary().Agent, &api.AgentServiceRegistration{
		Kind: api.ServiceKindConnectProxy, Name: intruder + "-sidecar-proxy", Address: m.agent.Addr, Port: agenttest.FreePort(m.t),
		Proxy: &api.AgentServiceConnectProxyConfig{
			DestinationServiceName: intruder, Upstreams: []api.Upstream{{DestinationName: m.markers[0].name, LocalBindPort: port}},
		},
	}, m.identityToken(m.primary(), intruder))
	client := newClient(m.planes[0], meshtest.At(port), "http")
	agenttest.Retry(m.t, "deny a caller without an intention", func() error {
		if address, err := client.post(ordinaryRequest, 0); !errors.Is(err, errDenied) {
			return errors.Join(fmt.Errorf("it reached %q", address), err)
		}
		return nil
	})
}

// deny denies a case's callers and allows all others, so a sidecar that does not recognize a caller would let it in.
func (m *mesh) deny(c *testCase) {
	sources := append(m.callers(c, api.IntentionActionDeny), c.source("*", api.IntentionActionAllow))
	for _, service := range c.services() {
		if entry, _, err := m.authorityOf(c).Manager().ConfigEntries().Get(api.ServiceIntentions, service, nil); err == nil {
			c.intentions = append(c.intentions, entry)
			m.writeIntentions(c, service, sources...)
		}
	}
	c.denied = true
}

func (m *mesh) restoreIntentions(c *testCase) {
	for _, entry := range c.intentions {
		m.write(c, entry)
	}
	c.intentions, c.denied = nil, false
}

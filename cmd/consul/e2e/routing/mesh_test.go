package routing

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
)

// mesh is two datacenters, federated or peered, with the services of several cases.
type mesh struct {
	t           *testing.T
	planes      []plane
	cases       []*testCase // the generated cases
	markers     []*testCase // one for each kind of caller
	datacenters map[string]*datacenter
	agent       *agenttest.Agent // the callers' client agent, in dc1
	peered      bool
	tokens      map[tokenKey]string
}

// A datacenter has one server, which is also the agent of its built-in sidecars and of its mesh and terminating gateways.
type datacenter struct {
	*agenttest.Agent
	authority *agenttest.Agent // the server that accepts its config entries and tokens
	envoys    *agenttest.Agent // the client agent of the instances with Envoy sidecars, or nil
	proxies   []int            // process IDs
}

// localities are indexed by their distance from the callers.
var localities = []*api.Locality{
	sameZone: {Region: "eu", Zone: "a"}, sameRegion: {Region: "eu", Zone: "b"}, elsewhere: {Region: "us", Zone: "a"},
}

const (
	sidecarPort = 21000
	agentConfig = `
		log_level = "error"
		gossip_lan { suspicion_mult = 100 } # a busy machine must not look like a failed node
		connect { enabled = true, ca_config { csr_max_per_second = 0 } }`
)

func startMesh(t *testing.T, planes []plane, cases []*testCase) *mesh {
	m := &mesh{t: t, planes: planes, cases: cases, peered: cases[0].peered, tokens: map[tokenKey]string{}}
	for _, c := range cases {
		if !slices.ContainsFunc(m.markers, func(marker *testCase) bool { return marker.caller() == c.caller() }) {
			m.markers = append(m.markers, newMarker(c))
		}
	}
	m.startAgents()
	m.writeEntries()
	for name := range m.datacenters {
		m.startSidecars(name)
		m.startGateways(m.datacenters[name])
	}
	m.configureCallers()
	m.startCallers()
	return m
}

func (m *mesh) allCases() []*testCase { return slices.Concat(m.cases, m.markers) }
func (m *mesh) primary() *datacenter  { return m.datacenters[dc1] }

// check fails the test without stopping it, so any goroutine can call it.
func (m *mesh) check(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Error(err)
	}
}

func (m *mesh) startAgents(flags ...string) {
	start := func(name, dc string, server bool, args ...string) *agenttest.Agent {
		primary := dc1
		if m.peered {
			primary = dc
		}
		config := fmt.Sprintf("primary_datacenter = %q\nacl { enable_token_replication = true }%s", primary, agentConfig)
		args = slices.Concat(args, flags, agenttest.ACLs(managementToken, "agent", "replication", "dns"), []string{"-datacenter", dc, "-hcl", config})
		return agenttest.Start(m.t, agenttest.Options{Name: name, GRPC: true, Peering: server && m.peered, Token: managementToken, Args: args})
	}
	s1 := start("s1", dc1, true, agenttest.Bootstrap()...)
	s1.AwaitRegistered(1)
	second, args := &datacenter{authority: s1}, agenttest.Bootstrap()
	if !m.peered {
		args = append(args, "-retry-join-wan", s1.WANAddr, "-retry-interval-wan", "1s")
	}
	second.Agent = start("s2", dc2, true, args...)
	m.agent = start("callers", dc1, false, agenttest.RetryJoin([]string{s1.LANAddr})...)
	m.datacenters = map[string]*datacenter{dc1: {Agent: s1, authority: s1}, dc2: second}
	second.AwaitRegistered(1)
	if m.peered {
		second.authority = second.Agent
		agenttest.Peer(s1, dc1, second.Agent, dc2)
	}
	for _, c := range m.cases {
		for _, i := range c.instances {
			if dc := m.datacenters[i.datacenter]; i.envoy && dc.envoys == nil {
				dc.envoys = start("envoys", i.datacenter, false, agenttest.RetryJoin([]string{dc.LANAddr})...)
			}
		}
	}
	m.agent.AwaitLeader()
}

// authorityOf returns the server that accepts a case's config entries.
func (m *mesh) authorityOf(c *testCase) *agenttest.Agent { return m.datacenters[c.home].authority }

// agentOf returns the agent that an instance is registered with.
func (m *mesh) agentOf(i *instance) *agenttest.Agent {
	if i.envoy {
		return m.datacenters[i.datacenter].envoys
	}
	return m.datacenters[i.datacenter].Agent
}

// write writes one of a case's entries. Any goroutine can call it.
func (m *mesh) write(c *testCase, entry api.ConfigEntry) {
	_, _, err := m.authorityOf(c).Manager().ConfigEntries().Set(entry, nil)
	m.check(err)
}

// writeEntries writes the cases' entries, and waits until dc2 has replicated them.
func (m *mesh) writeEntries() {
	for _, dc := range m.datacenters {
		// Envoy would spend most of the test's CPU time on matching the names of its stats against the expressions for tags.
		dc.authority.WriteConfig(m.t, &api.ProxyConfigEntry{
			Kind: api.ProxyDefaults, Name: api.ProxyConfigGlobal, Config: map[string]any{"envoy_stats_config_json": `{"use_all_default_tags": false}`},
		})
	}
	m.allowCallers()
	exported := &api.ExportedServicesConfigEntry{Name: "default"}
	egress := &api.TerminatingGatewayConfigEntry{Kind: api.TerminatingGateway, Name: string(api.ServiceKindTerminatingGateway)}
	for _, c := range m.allCases() {
		m.authorityOf(c).WriteConfig(m.t, append(c.defaults(), c.entries()...)...)
		if c.peered {
			exported.Services = append(exported.Services, api.ExportedService{Name: c.name, Consumers: []api.ServiceConsumer{{Peer: dc1}}})
		}
		if c.external {
			for _, service := range c.services() {
				egress.Services = append(egress.Services, api.LinkedService{Name: service})
			}
		}
	}
	m.primary().WriteConfig(m.t, egress)
	if m.peered {
		m.datacenters[dc2].WriteConfig(m.t, exported)
	}
	m.awaitReplication(api.ProxyDefaults, api.ServiceDefaults, api.ServiceResolver, api.TerminatingGateway)
}

// awaitReplication waits until dc2 has as many entries of some kinds, and as many intentions, as dc1.
func (m *mesh) awaitReplication(kinds ...string) {
	if m.peered {
		return
	}
	count := func(dc string) int {
		client := m.datacenters[dc].Manager()
		intentions, _, err := client.Connect().Intentions(nil)
		agenttest.Check(m.t, err)
		n := len(intentions)
		for _, kind := range kinds {
			entries, _, err := client.ConfigEntries().List(kind, nil)
			agenttest.Check(m.t, err)
			n += len(entries)
		}
		return n
	}
	want := count(dc1)
	m.datacenters[dc2].Await("replicate the config entries", func() bool { return count(dc2) == want })
}

// registration describes an instance. Its check has the instance's ID.
func (c *testCase) registration(i *instance) *api.AgentServiceRegistration {
	r := &api.AgentServiceRegistration{
		ID: i.id, Name: i.service, Address: i.address, Port: c.ports().main,
		Tags: []string{i.version}, Locality: localities[i.distance],
	}
	if c.otherPort || c.enters(defaultPort) {
		r.Port, r.Ports = 0, api.ServicePorts{{Name: "main", Port: c.ports().main, Default: true}, {Name: "other", Port: c.ports().other}}
	}
	check := &api.AgentServiceCheck{CheckID: i.id, TTL: "24h", Status: i.status}
	if c.external {
		r.Check = check
	} else {
		r.Connect = &api.AgentServiceConnect{SidecarService: &api.AgentServiceRegistration{
			Port: sidecarPort, Check: check, Proxy: &api.AgentServiceConnectProxyConfig{LocalServiceAddress: i.address},
		}}
	}
	return r
}

// startProxy runs a proxy, and returns its process ID.
func (m *mesh) startProxy(agent *agenttest.Agent, plane string, args ...string) int {
	if plane == meshtest.Envoy { // while dozens of processes start, the query for its version can time out
		args = append(args, "-ignore-envoy-compatibility")
	}
	return meshtest.Proxies{Agent: agent}.Start(m.t, plane, args...)
}

// startSidecars registers a datacenter's instances, each with its service's token. One process runs all the built-in sidecars.
func (m *mesh) startSidecars(name string) {
	dc, services := m.datacenters[name], []string{intruder}
	for _, c := range m.allCases() {
		for _, i := range filter(c.instances, func(i *instance) bool { return i.datacenter == name }) {
			token := m.identityToken(dc, i.service)
			m.register(m.agentOf(i), c.registration(i), token)
			if i.envoy {
				dc.proxies = append(dc.proxies, m.startProxy(dc.envoys, meshtest.Envoy, "-sidecar-for", i.id, "-token", token))
			} else if !slices.Contains(services, i.service) {
				services = append(services, i.service)
			}
		}
	}
	token := m.token(dc, "sidecars-"+name, "", services...)
	dc.proxies = append(dc.proxies, m.startProxy(dc.Agent, meshtest.BuiltIn, "-all", "-log-level", "error", "-token", token))
}

// startGateways starts each data plane's mesh and terminating gateways, if a case needs them.
func (m *mesh) startGateways(dc *datacenter) {
	needed := map[string][]string{} // the linked services, by kind
	for _, c := range m.cases {
		if c.meshGateway {
			needed["mesh"] = nil
		} else if c.external {
			needed["terminating"] = append(needed["terminating"], c.services()...)
		}
	}
	for _, p := range m.planes {
		for kind, linked := range needed {
			name, port := kind+"-gateway", agenttest.FreePort(m.t)
			id, token := fmt.Sprint(p.name, "-", name), m.gatewayToken(dc, name, name, linked...)
			m.register(dc.Agent, &api.AgentServiceRegistration{
				Kind: api.ServiceKind(name), ID: id, Name: name, Address: dc.Addr, Port: port,
				Tags:            []string{"v1", "v2"}, // a terminating gateway must match the subsets' filters
				TaggedAddresses: map[string]api.ServiceAddress{"wan": {Address: dc.Addr, Port: port}},
				Locality:        m.gatewayLocality(),
			}, token)
			dc.proxies = append(dc.proxies, m.startProxy(dc.Agent, p.name, "-gateway", kind, "-proxy-id", id, "-token", token))
		}
	}
}

// gatewayLocality puts a peer's gateways, which order the failover targets, where the model expects the caller.
func (m *mesh) gatewayLocality() *api.Locality {
	if m.peered {
		return localities[sameZone]
	}
	return nil
}

func (m *mesh) killProxies(dc *datacenter) {
	for _, pid := range dc.proxies {
		process, err := os.FindProcess(pid)
		agenttest.Check(m.t, err)
		m.check(process.Kill())
	}
}

// setStatus sets the instances' health, in the mesh and in the model.
func (m *mesh) setStatus(status string, instances ...*instance) {
	for _, i := range instances {
		i.status = status
		m.check(m.agentOf(i).Manager().Agent().UpdateTTL(i.id, "", status))
	}
}

// revise writes or deletes a case's edited entry, in the mesh and in the model.
func (m *mesh) revise(c *testCase, r revision) {
	previous := c.editedEntry(c.chain)
	if c.chain = c.chainAt(r); r == deleted {
		_, err := m.authorityOf(c).Manager().ConfigEntries().Delete(previous.GetKind(), previous.GetName(), nil)
		m.check(err)
	} else {
		m.write(c, c.editedEntry(c.chain))
	}
}

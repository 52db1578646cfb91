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

// mesh is two federated datacenters with the services of several cases.
type mesh struct {
	t           *testing.T
	planes      []plane
	cases       []*testCase // the generated cases
	markers     []*testCase // one for each kind of caller
	datacenters map[string]*datacenter
	agent       *agenttest.Agent // the callers' client agent, in dc1
}

// A datacenter has one server, which is also the agent of its instances and of its mesh and terminating gateways.
type datacenter struct {
	*agenttest.Agent
	proxies []int // process IDs
}

// localities are indexed by their distance from the callers.
var localities = []*api.Locality{
	sameZone: {Region: "eu", Zone: "a"}, sameRegion: {Region: "eu", Zone: "b"}, elsewhere: {Region: "us", Zone: "a"},
}

const (
	sidecarPort = 21000
	agentConfig = `
		primary_datacenter = "dc1"
		log_level          = "error"
		gossip_lan { suspicion_mult = 100 } # a busy machine must not look like a failed node
		connect { enabled = true, ca_config { csr_max_per_second = 0 } }`
)

func startMesh(t *testing.T, planes []plane, cases []*testCase) *mesh {
	m := &mesh{t: t, planes: planes, cases: cases}
	for _, c := range cases {
		if !slices.ContainsFunc(m.markers, func(marker *testCase) bool { return marker.caller() == c.caller() }) {
			m.markers = append(m.markers, newMarker(c))
		}
	}
	m.startAgents()
	m.writeEntries()
	concurrently(m.allCases(), func(c *testCase) {
		for _, i := range c.instances {
			m.check(m.datacenters[i.datacenter].Client().Agent().ServiceRegister(c.registration(i)))
		}
	})
	for _, dc := range m.datacenters {
		m.startDestinations(dc)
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

func (m *mesh) startAgents() {
	start := func(name, dc string, args ...string) *agenttest.Agent {
		return agenttest.Start(m.t, agenttest.Options{Name: name, GRPC: true, Args: append(args, "-datacenter", dc, "-hcl", agentConfig)})
	}
	s1 := start("s1", dc1, agenttest.Bootstrap()...)
	s1.AwaitRegistered(1)
	s2 := start("s2", dc2, agenttest.Bootstrap("-retry-join-wan", s1.WANAddr, "-retry-interval-wan", "1s")...)
	m.agent = start("callers", dc1, agenttest.RetryJoin([]string{s1.LANAddr})...)
	m.datacenters = map[string]*datacenter{dc1: {Agent: s1}, dc2: {Agent: s2}}
	s2.AwaitRegistered(1)
	m.agent.AwaitLeader()
}

// writeEntries writes the cases' entries, and waits until dc2 has replicated them.
func (m *mesh) writeEntries() {
	// Envoy would spend most of the test's CPU time on matching the names of its stats against the expressions for tags.
	m.primary().WriteConfig(m.t, &api.ProxyConfigEntry{
		Kind: api.ProxyDefaults, Name: api.ProxyConfigGlobal, Config: map[string]any{"envoy_stats_config_json": `{"use_all_default_tags": false}`},
	})
	egress := &api.TerminatingGatewayConfigEntry{Kind: api.TerminatingGateway, Name: string(api.ServiceKindTerminatingGateway)}
	for _, c := range m.allCases() {
		m.primary().WriteConfig(m.t, append(c.defaults(), c.entries()...)...)
		if c.external {
			for _, service := range c.services() {
				egress.Services = append(egress.Services, api.LinkedService{Name: service})
			}
		}
	}
	m.primary().WriteConfig(m.t, egress)
	m.awaitReplication(api.ProxyDefaults, api.ServiceDefaults, api.ServiceResolver, api.TerminatingGateway)
}

// awaitReplication waits until dc2 has as many entries of some kinds, and as many intentions, as dc1.
func (m *mesh) awaitReplication(kinds ...string) {
	count := func(dc string) int {
		client := m.datacenters[dc].Client()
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

// startDestinations starts a datacenter's sidecars, and each data plane's gateways if a case needs them.
func (m *mesh) startDestinations(dc *datacenter) {
	proxies := meshtest.Proxies{Agent: dc.Agent}
	dc.proxies = append(dc.proxies, proxies.Start(m.t, meshtest.BuiltIn, "-all", "-log-level", "error"))
	needed := map[string]bool{}
	for _, c := range m.cases {
		if c.meshGateway {
			needed["mesh"] = true
		} else if c.external {
			needed["terminating"] = true
		}
	}
	for _, p := range m.planes {
		for kind := range needed {
			name, port := kind+"-gateway", agenttest.FreePort(m.t)
			id := fmt.Sprint(p.name, "-", name)
			m.check(dc.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{
				Kind: api.ServiceKind(name), ID: id, Name: name, Address: dc.Addr, Port: port,
				Tags:            []string{"v1", "v2"}, // a terminating gateway must match the subsets' filters
				TaggedAddresses: map[string]api.ServiceAddress{"wan": {Address: dc.Addr, Port: port}},
			}))
			dc.proxies = append(dc.proxies, proxies.Start(m.t, p.name, "-gateway", kind, "-proxy-id", id))
		}
	}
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
		m.check(m.datacenters[i.datacenter].Client().Agent().UpdateTTL(i.id, "", status))
	}
}

// revise writes or deletes a case's edited entry, in the mesh and in the model.
func (m *mesh) revise(c *testCase, r revision) {
	previous := c.editedEntry(c.chain)
	if c.chain = c.chainAt(r); r == deleted {
		_, err := m.primary().Client().ConfigEntries().Delete(previous.GetKind(), previous.GetName(), nil)
		m.check(err)
	} else {
		_, _, err := m.primary().Client().ConfigEntries().Set(c.editedEntry(c.chain), nil)
		m.check(err)
	}
}

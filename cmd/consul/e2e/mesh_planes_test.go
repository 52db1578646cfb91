package e2e

import (
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
)

// The names of the data planes.
const builtIn, envoyPlane = meshtest.BuiltIn, meshtest.Envoy

// dataPlanes returns the data planes that this run can start.
func dataPlanes() []string { return meshtest.Planes(*agenttest.Envoy) }

// start runs one proxy of a data plane.
func (m *mesh) start(plane string, args ...string) { m.proxies().Start(m.t, plane, args...) }

// startWeb runs the service web, which responds with a name, and its proxy, whose upstream is web in another cluster.
func (m *mesh) startWeb(plane, name string, upstream api.Upstream) (upstreamPort int) {
	upstream.DestinationName, upstream.LocalBindPort = "web", m.port()
	port := m.instance(name)
	m.must(m.agent.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "web", Port: port}))
	m.proxies().Register(m.t, "web-proxy", api.AgentServiceConnectProxyConfig{DestinationServiceName: "web", LocalServicePort: port, Upstreams: []api.Upstream{upstream}})
	m.start(plane, "-proxy-id", "web-proxy")
	return upstream.LocalBindPort
}

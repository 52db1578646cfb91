package routing

import (
	"fmt"
	"net"
	"strings"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
)

// A plane is a data plane. It runs one proxy for each kind of caller, which serves all cases.
type plane struct {
	name  string
	index int
}

func (p plane) service(caller string) string { return p.name + "-" + caller }
func (p plane) clients() string              { return fmt.Sprintf("127.2.%d.0/24", p.index) }
func (p plane) clientIP(key int) net.IP      { return net.IPv4(127, 2, byte(p.index), byte(1+key%250)) }
func (p plane) outboundPort() int            { return 15001 + p.index }
func (p plane) publicPort(c *testCase) int   { return 12000 + 1000*p.index + c.number }
func (p plane) listenerPort(c *testCase) int { return 10000 + 1000*p.index + c.number }

// caller returns the kind of proxy that the case's client connects to, named after its simplest entry point.
func (c *testCase) caller() string {
	switch at := c.combination[entryPoint]; at {
	case ingress, apiGateway:
		return at
	case transparent, transparentPort:
		return transparent
	}
	return declared
}

// configureCallers gives the callers an upstream or a listener for each case that is not closed.
func (m *mesh) configureCallers() {
	for _, marker := range m.markers {
		kind := marker.caller()
		served := filter(m.allCases(), func(c *testCase) bool { return c.caller() == kind && !c.closed })
		for _, p := range m.planes {
			name := p.service(kind)
			r := &api.AgentServiceRegistration{
				Kind: api.ServiceKindConnectProxy, ID: name, Name: name + "-sidecar-proxy", Locality: localities[sameZone],
				Address: m.agent.Addr, Port: p.publicPort(marker), Proxy: &api.AgentServiceConnectProxyConfig{DestinationServiceName: name},
			}
			switch kind {
			case declared:
				r.Proxy.Upstreams = p.upstreams(served)
			case transparent:
				r.Proxy.Mode, r.Proxy.TransparentProxy = api.ProxyModeTransparent, &api.TransparentProxyConfig{OutboundListenerPort: p.outboundPort()}
				// Half of the named ports also have a listener, which must not change where their numbers lead.
				r.Proxy.Upstreams = p.upstreams(filter(served, func(c *testCase) bool { return c.otherPort && c.number%2 == 0 }))
			case ingress:
				r.Kind, r.Name, r.Proxy = api.ServiceKindIngressGateway, name, nil
				m.primary().WriteConfig(m.t, p.ingressEntry(served))
			case apiGateway:
				r.Kind, r.Name, r.Proxy = api.ServiceKindAPIGateway, name, nil
				m.primary().WriteConfig(m.t, p.apiGatewayEntries(served)...)
			}
			m.register(m.agent, r, m.callerToken(name, kind))
		}
	}
}

func (m *mesh) startCallers() {
	for _, marker := range m.markers {
		for _, p := range m.planes {
			name := p.service(marker.caller())
			args := []string{"-proxy-id", name, "-token", m.callerToken(name, marker.caller())}
			if kind, ok := strings.CutSuffix(marker.caller(), "-gateway"); ok {
				args = append(args, "-gateway", kind)
			}
			m.startProxy(m.agent, p.name, args...)
		}
	}
}

func (p plane) upstreams(cases []*testCase) (all []api.Upstream) {
	for _, c := range cases {
		u := api.Upstream{DestinationName: c.name, LocalBindPort: p.listenerPort(c)}
		if c.peered {
			u.DestinationPeer = c.upstream.datacenter
		} else if c.upstream.datacenter != dc1 {
			u.Datacenter = c.upstream.datacenter
		}
		switch c.combination[entryPoint] {
		case defaultPort:
			u.DestinationPort = "main"
		case otherPort, transparentPort:
			u.DestinationPort = "other"
		case localGateway, localPeer:
			u.MeshGateway.Mode = api.MeshGatewayModeLocal
		case remoteGateway, remotePeer:
			u.MeshGateway.Mode = api.MeshGatewayModeRemote
		}
		all = append(all, u)
	}
	return all
}

func (p plane) ingressEntry(cases []*testCase) api.ConfigEntry {
	gateway := &api.IngressGatewayConfigEntry{Kind: api.IngressGateway, Name: p.service(ingress)}
	for _, c := range cases {
		service := api.IngressService{Name: c.name}
		if c.http {
			service.Hosts = []string{"*"}
		}
		gateway.Listeners = append(gateway.Listeners,
			api.IngressListener{Port: p.listenerPort(c), Protocol: c.combination[protocol], Services: []api.IngressService{service}})
	}
	return gateway
}

func (p plane) apiGatewayEntries(cases []*testCase) []api.ConfigEntry {
	gateway := &api.APIGatewayConfigEntry{Kind: api.APIGateway, Name: p.service(apiGateway)}
	entries := []api.ConfigEntry{gateway}
	for _, c := range cases {
		gateway.Listeners = append(gateway.Listeners, api.APIGatewayListener{Name: c.name, Port: p.listenerPort(c), Protocol: c.combination[protocol]})
		name, parents := p.name+"-"+c.name, []api.ResourceReference{{Kind: api.APIGateway, Name: gateway.Name, SectionName: c.name}}
		if c.is(protocol, "tcp") {
			entries = append(entries, &api.TCPRouteConfigEntry{Kind: api.TCPRoute, Name: name, Parents: parents, Services: []api.TCPService{{Name: c.name}}})
		} else {
			rules := []api.HTTPRouteRule{{Services: []api.HTTPService{{Name: c.name}}}}
			entries = append(entries, &api.HTTPRouteConfigEntry{Kind: api.HTTPRoute, Name: name, Parents: parents, Rules: rules})
		}
	}
	return entries
}

// entryAddress returns the address that a case's client connects to.
func (m *mesh) entryAddress(c *testCase, p plane) (address string) {
	if c.caller() != transparent {
		return meshtest.At(p.listenerPort(c))
	}
	agenttest.Retry(m.t, "look up the virtual IP of "+c.name, func() error {
		response, err := dns.Exchange(new(dns.Msg).SetQuestion(c.name+".virtual.consul.", dns.TypeA), m.primary().DNSAddr)
		if err != nil {
			return err
		}
		if len(response.Answer) == 0 {
			return fmt.Errorf("no record in %v", response)
		}
		address = fmt.Sprint(dns.Field(response.Answer[0], 1), ":", c.port())
		return nil
	})
	return address
}

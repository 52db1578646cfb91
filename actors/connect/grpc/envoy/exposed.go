package envoy

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

var notInNames = regexp.MustCompile(`[^a-zA-Z0-9]+`)

// expose adds a listener for each path that clients outside the mesh may reach, without TLS or intentions.
func (c *draft) expose(own proxy.Sidecar, in *proxy.Inbound) {
	for _, p := range c.Service.Proxy.Expose.Paths {
		c.exposePath(own, p, nil)
	}
	for _, check := range in.Checks {
		p, err := proxy.PathOf(check)
		if err != nil {
			c.problem("Expose.Checks", fmt.Errorf("the check %q: %w", check.Name, err))
			continue
		}
		c.exposePath(own, p, c.agentOnly())
	}
}

func (c *draft) exposePath(own proxy.Sidecar, p wire.ExposePath, from *listenerv3.FilterChainMatch) {
	p.Protocol = cmp.Or(p.Protocol, "http")
	app := c.app
	if p.LocalPathPort != c.Service.Proxy.LocalServicePort && p.LocalPathPort != 0 {
		app = fmt.Sprintf("exposed_cluster_%d", p.LocalPathPort)
		c.add(Cluster, app, c.appCluster(own, app, p.Protocol, p.LocalPathPort))
	}
	short := notInNames.ReplaceAllString(p.Path, "")
	filter := fmt.Sprintf("exposed_path_filter_%s_%d", short, p.ListenerPort)
	m := c.manager(p.Protocol, filter)
	m.Tracing = noTracing
	m.RouteSpecifier = builtInRoute(filter, filter, app)
	m.GetRouteConfig().GetVirtualHosts()[0].GetRoutes()[0].Match = &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Path{Path: p.Path}}
	address := c.inboundAddress(own)
	name := listenerName("exposed_path_"+short, address, p.ListenerPort)
	l := c.listener(name, tcpAddress(address, p.ListenerPort), corev3.TrafficDirection_INBOUND)
	l.FilterChains = []*listenerv3.FilterChain{{FilterChainMatch: from, Filters: []*listenerv3.Filter{networkFilter(httpManager, m)}}}
	c.add(Listener, name, l)
}

// agentOnly matches connections from the proxy's agent, which runs the health checks.
func (c *draft) agentOnly() *listenerv3.FilterChainMatch {
	return &listenerv3.FilterChainMatch{SourcePrefixRanges: []*corev3.CidrRange{
		{AddressPrefix: "127.0.0.1", PrefixLen: number(8)}, one(c.Node.Address), {AddressPrefix: "::1", PrefixLen: number(128)},
	}}
}

// one returns the CIDR range of a single address.
func one(address string) *corev3.CidrRange {
	bits := 32
	if strings.Contains(address, ":") {
		bits = 128
	}
	return &corev3.CidrRange{AddressPrefix: address, PrefixLen: number(bits)}
}

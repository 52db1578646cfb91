package federation

import (
	"slices"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// leadsToServers reports whether a gateway forwards server traffic.
func leadsToServers(g wire.CheckServiceNode) bool {
	return g.Complete() && g.Service.FederatesServers()
}

// gatewayCandidates holds the gateways that a server can use to reach another datacenter.
type gatewayCandidates struct {
	datacenter string
	local      wire.CheckServiceNodes
	// The primary's gateways, if that is the destination. A datacenter must reach the primary before it has its own gateway, which
	// needs a token and the CA roots from there.
	primary wire.CheckServiceNodes
	seeds   []string
}

// inOrder returns the addresses to try: healthy local gateways, the primary's healthy ones, the configured ones, and finally the
// unhealthy ones, whose status may be stale. shuffle spreads connections within each group.
func (e gatewayCandidates) inOrder(shuffle func([]string)) (all []string) {
	local, sickLocal := e.addresses(e.local)
	primary, sickPrimary := e.addresses(e.primary)
	for _, group := range [][]string{local, primary, slices.Clone(e.seeds), sickLocal, sickPrimary} {
		shuffle(group)
		for _, address := range group {
			if !slices.Contains(all, address) {
				all = append(all, address)
			}
		}
	}
	return all
}

func (e gatewayCandidates) addresses(gateways wire.CheckServiceNodes) (healthy, unhealthy []string) {
	for i := range gateways {
		g := &gateways[i]
		if !leadsToServers(*g) {
			continue
		}
		address := proxy.HostPort(proxy.AddressOf(g, e.datacenter))
		if ok, _ := proxy.HealthOf(g, false); ok {
			healthy = append(healthy, address)
		} else {
			unhealthy = append(unhealthy, address)
		}
	}
	return healthy, unhealthy
}

package migration

import (
	"fmt"
	"net/netip"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/portclaim"
	"github.com/actor-consul/consul/messages/wire"
)

// reportSharedPorts lists the services whose sidecars forward to the same application port. The catalog shows neither their tokens nor
// their kind of proxy. Consul has no `connect proxy -all`, so its nodes are skipped.
func reportSharedPorts(c *cluster, nodes []catalogNode) {
	pairs := map[string]bool{}
	for _, node := range nodes {
		if !c.earlierNodes[node.Node] {
			continue
		}
		byPort := map[int][]portclaim.Claim{}
		for _, s := range node.Services {
			name := s.Proxy.DestinationServiceName
			for _, use := range proxy.Uses(&wire.Node{}, &wire.NodeService{Kind: wire.ServiceKind(s.Kind), Proxy: s.Proxy}, nil) {
				if use.Role != portclaim.Forwards || use.Port == 0 {
					continue
				}
				for _, other := range byPort[use.Port] {
					if other.Service != name && other.Overlaps(use, netip.Addr.IsLoopback) {
						pairs[fmt.Sprintf("%s and %s (%s, port %d)", min(name, other.Service), max(name, other.Service), node.Node, use.Port)] = true
					}
				}
				byPort[use.Port] = append(byPort[use.Port], portclaim.Claim{Use: use, Service: name})
			}
		}
	}
	if len(pairs) > 0 {
		c.warn("services that share an application port: "+some(sorted(pairs)),
			"if they were registered with different tokens, `consul connect proxy -all` forwards only to the one that registered the port first",
			"register them with one token, or define them in the agent's configuration files")
	}
}

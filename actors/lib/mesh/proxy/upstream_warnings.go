package proxy

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/actor-consul/consul/messages/portclaim"
	"github.com/actor-consul/consul/messages/wire"
)

// maxUpstreamWarnings limits the warnings about one proxy, so that they fit into a response's headers.
const maxUpstreamWarnings = 8

// UpstreamWarnings describes the upstreams that listen on an address that the same proxy needs for inbound traffic. Consul accepts
// such a registration, so it is not an error.
func UpstreamWarnings(s *wire.NodeService) (warnings []string) {
	if s.Kind != wire.ServiceKindConnectProxy {
		return nil
	}
	var all uses
	all.inbound(s, nil)
	byPort := map[int][]portclaim.Use{}
	for _, use := range all {
		if !slices.Contains(byPort[use.Port], use) {
			byPort[use.Port] = append(byPort[use.Port], use)
		}
	}
	isLocal := func(netip.Addr) bool { return true } // a proxy runs next to its service
	for _, u := range s.Proxy.Upstreams {
		var listeners uses
		listeners.upstream(&u)
		inbound := byPort[u.LocalBindPort]
		i := slices.IndexFunc(inbound, func(other portclaim.Use) bool { return len(listeners) > 0 && listeners[0].Overlaps(other, isLocal) })
		if i < 0 || len(warnings) == maxUpstreamWarnings {
			continue
		}
		where, effect := fmt.Sprintf("LocalBindPort %d", u.LocalBindPort), "the proxy itself also listens there, and only one listener can work"
		if inbound[i].Port == 0 {
			where = fmt.Sprintf("LocalBindSocketPath %+.160q", u.LocalBindSocketPath)
		}
		if inbound[i].Role == portclaim.Forwards {
			effect = "the local service is also there, so inbound traffic loops back into the mesh instead of reaching it"
		}
		warnings = append(warnings, fmt.Sprintf("the upstream %+.160q has %s, but %s; choose a different one", u.DestinationName, where, effect))
	}
	return warnings
}

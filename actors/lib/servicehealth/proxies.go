package servicehealth

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// The mesh cannot reach an instance whose proxy is down. Every list therefore adds the proxy's failing checks to the
// instance, in the form that checkOfProxy gives them.

const (
	// ProxyDown is the reason that pages give for an instance whose proxy is critical.
	ProxyDown = "the proxy is down"
	// ProxyCheckType is the Type of the checks that checkOfProxy returns.
	ProxyCheckType = "proxy"
	// SidecarSuffix turns an instance's name and ID into its sidecar's name and ID, unless the registration sets others.
	SidecarSuffix = "-sidecar-proxy"
	// MaxProxyLookups limits the reads with which a list finds the instances behind failing proxies with other names.
	MaxProxyLookups = 24
)

// IsProxyFault reports whether a failing check is about the proxy itself, and not about its node or the service behind it.
func IsProxyFault(c *wire.HealthCheck) bool {
	return c.ServiceID != "" && c.Type != "alias" && c.Status != wire.HealthPassing
}

// checkOfProxy returns a proxy's failing check as a check of the instance behind the proxy.
func checkOfProxy(c *wire.HealthCheck, service, id string) *wire.HealthCheck {
	reason := ProxyDown
	if c.Status == wire.HealthWarning {
		reason = "the proxy has a warning"
	}
	return &wire.HealthCheck{
		Node: c.Node, CheckID: ProxyCheckType + ":" + c.CheckID, Name: cmp.Or(c.Name, c.CheckID), Type: ProxyCheckType, Status: c.Status,
		ServiceName: service, ServiceID: id, Output: reason + ": " + Gist(c),
	}
}

// ProxyChecks returns a proxy's failing checks as checks of the instance behind it. It returns nil for any other kind of service.
func ProxyChecks(s *wire.NodeService, checks wire.HealthChecks) (all wire.HealthChecks) {
	for _, c := range checks {
		if s.Kind == wire.ServiceKindConnectProxy && s.Proxy.DestinationServiceID != "" && IsProxyFault(c) {
			all = append(all, checkOfProxy(c, s.Proxy.DestinationServiceName, s.Proxy.DestinationServiceID))
		}
	}
	return all
}

// WithProxies moves the failing checks of proxies to the instances behind them. A proxy whose instance is unknown keeps its checks.
// lookup returns the instances of a proxy service. It is called only for failing proxies without the usual name and ID.
func (f *Failing) WithProxies(summaries []*wire.ServiceSummary, lookup func(name string) []Proxy) *Failing {
	kinds, sites := map[string]wire.ServiceKind{}, map[site]bool{}
	for _, s := range summaries {
		if s.PeerName == "" {
			kinds[s.Name] = s.Kind
			for _, node := range s.Nodes {
				sites[site{s.Name, node}] = true
			}
		}
	}
	var kept, moved wire.HealthChecks
	others := map[string]wire.HealthChecks{} // by the name of the proxy
	for _, c := range f.All {
		service, usualName := strings.CutSuffix(c.ServiceName, SidecarSuffix)
		id, usualID := strings.CutSuffix(c.ServiceID, SidecarSuffix)
		switch {
		case kinds[c.ServiceName] != wire.ServiceKindConnectProxy || !IsProxyFault(c):
			kept = append(kept, c)
		case usualName && usualID && sites[site{service, c.Node}]:
			moved = append(moved, checkOfProxy(c, service, id))
		default:
			others[c.ServiceName] = append(others[c.ServiceName], c)
		}
	}
	for i, name := range slices.Sorted(maps.Keys(others)) {
		targets := map[[2]string]ProxyTarget{}
		if i < MaxProxyLookups {
			for _, p := range lookup(name) {
				targets[[2]string{p.Node, p.ServiceID}] = p.ServiceProxy
			}
		}
		for _, c := range others[name] {
			if to := targets[[2]string{c.Node, c.ServiceID}]; to.DestinationServiceID != "" && sites[site{to.DestinationServiceName, c.Node}] {
				moved = append(moved, checkOfProxy(c, to.DestinationServiceName, to.DestinationServiceID))
			} else {
				kept = append(kept, c)
			}
		}
	}
	return NewFailing(append(kept, moved...)) // an instance's own failure comes first, and so remains its reason
}

// ProxyTarget names the instance behind a proxy.
type ProxyTarget struct{ DestinationServiceName, DestinationServiceID string }

// Proxy holds the fields of /v1/catalog/service that link a proxy to its instance.
type Proxy struct {
	Node, ServiceID string
	ServiceProxy    ProxyTarget
}

// AddProxyChecks appends the failing checks of a service's proxies to the checks of its instances.
func AddProxyChecks(all, proxies []*wire.CheckServiceNode) {
	failing := map[[2]string]wire.HealthChecks{}
	for _, p := range proxies {
		id := [2]string{p.Node.Node, p.Service.Proxy.DestinationServiceID}
		failing[id] = append(failing[id], ProxyChecks(p.Service, p.Checks)...)
	}
	for _, n := range all {
		n.Checks = append(n.Checks, failing[[2]string{n.Node.Node, n.Service.ID}]...)
	}
}

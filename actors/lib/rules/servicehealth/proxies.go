package servicehealth

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/lazyregexp"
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
		if IsProxyFault(c) && destinationID(s) != "" {
			all = append(all, checkOfProxy(c, s.Proxy.DestinationServiceName, destinationID(s)))
		}
	}
	return all
}

// destinationID returns the ID of the instance behind a proxy, or "". If the registration omits it, a sidecar's usual ID implies it.
func destinationID(s *wire.NodeService) string {
	switch id, usual := strings.CutSuffix(s.ID, SidecarSuffix); {
	case s.Kind != wire.ServiceKindConnectProxy:
		return ""
	case s.Proxy.DestinationServiceID == "" && usual:
		return id
	default:
		return s.Proxy.DestinationServiceID
	}
}

// Key identifies an instance. Like the catalog, it ignores case.
type Key struct{ node, service, id string }

// KeyOf returns an instance's key.
func KeyOf(n *wire.CheckServiceNode) Key {
	return Key{identity.Fold(n.Node.Node), identity.Fold(n.Service.Service), identity.Fold(n.Service.ID)}
}

// DestinationOf returns the key of the instance behind a proxy.
func DestinationOf(p *wire.CheckServiceNode) Key {
	return Key{identity.Fold(p.Node.Node), identity.Fold(p.Service.Proxy.DestinationServiceName), identity.Fold(destinationID(p.Service))}
}

// AddProxyChecks adds the failing checks of proxies to the instances behind them, without modifying the previous lists of checks. Both
// arguments may contain any kind of service. It returns the failing proxies that have no instance.
func AddProxyChecks(all, proxies []*wire.CheckServiceNode) (orphans []*wire.CheckServiceNode) {
	failing := map[Key][]*wire.CheckServiceNode{}
	for _, p := range proxies {
		if p.Service.Kind == wire.ServiceKindConnectProxy && Reason(p.Checks) != nil {
			failing[DestinationOf(p)] = append(failing[DestinationOf(p)], p)
		}
	}
	for _, n := range all {
		if len(failing) == 0 || n.Service.Kind == wire.ServiceKindConnectProxy {
			continue
		}
		key := KeyOf(n)
		for _, p := range failing[key] {
			n.Checks = slices.Concat(n.Checks, ProxyChecks(p.Service, p.Checks)) // an instance's own failure remains its reason
			addAliases(n, p)
		}
		delete(failing, key)
	}
	orphans = slices.Concat(slices.Collect(maps.Values(failing))...)
	return slices.DeleteFunc(orphans, func(p *wire.CheckServiceNode) bool { return !slices.ContainsFunc(p.Checks, IsProxyFault) })
}

// mirrorsMaintenance matches the output of an alias check whose target is in maintenance.
var mirrorsMaintenance = lazyregexp.New(`^Aliased check "(Node|Service) Maintenance Mode"`)

// addAliases adds a proxy's alias checks that are worse than its instance. Usually they only repeat the instance's status, but not at the
// same moment, so one that mirrors a maintenance counts only as a warning.
func addAliases(n, proxy *wire.CheckServiceNode) {
	for _, c := range proxy.Checks {
		if c.Type != "alias" {
			continue
		}
		alias := *c
		if mirrorsMaintenance().MatchString(c.Output) {
			alias.Status, alias.Output = wire.HealthWarning, "its alias check's target is in maintenance"
		}
		if Badness(alias.Status) < Badness(StateOf(n.Checks)) {
			n.Checks = append(slices.Clip(n.Checks), checkOfProxy(&alias, n.Service.Service, n.Service.ID))
		}
	}
}

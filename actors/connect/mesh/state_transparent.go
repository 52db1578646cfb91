package mesh

import (
	"errors"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// implicitUpstreams returns the services that intentions allow a transparent proxy's service to call. It omits those that have a
// listener, which are registered upstreams.
func (res *watchResults) implicitUpstreams(snap *proxy.Snapshot) (all []*proxy.Upstream) {
	own := snap.Service.Proxy.DestinationServiceName
	external := map[string]bool{}
	if allowed := need[wire.IndexedServiceList](res, allowedTo{service: own, external: true}); allowed != nil {
		for _, s := range allowed.Services {
			external[s.Name] = true
		}
	}
	if allowed := need[wire.IndexedServiceList](res, allowedTo{service: own}); allowed != nil {
		for _, s := range allowed.Services {
			instances := need[proxy.Instances](res, instancesOf{service: s.Name, datacenter: snap.Datacenter})
			if external[s.Name] && !hasInstances(instances) {
				continue
			}
			delete(external, s.Name)
			settings := res.implicitSettings(snap, s.Name, "")
			all = append(all, res.implicitPorts(snap, settings, instances)...)
			if hasListener(settings) {
				continue
			}
			if u := res.upstream(snap, s.Name, settings); u != nil {
				u.Implicit, u.Addressed = true, instances
				all = append(all, u)
			} else if i := slices.IndexFunc(snap.Pending, func(u *proxy.Upstream) bool { return u.Settings == settings }); i >= 0 {
				snap.Pending[i].Addressed = instances
			}
		}
	}
	for name := range external {
		if u := res.destination(snap, name); u != nil {
			all = append(all, u)
		}
	}
	return all
}

// awaitsAddresses reports whether a transparent proxy's snapshot lacks addresses that the local servers have yet to send. The proxy
// would pass connections to them through, without mTLS. An invalid chain does not count, because any service's owner can cause one.
func (res *watchResults) awaitsAddresses(snap *proxy.Snapshot) bool {
	if snap.Service.Kind != wire.ServiceKindConnectProxy || snap.Service.Proxy.Mode != string(api.ProxyModeTransparent) {
		return false
	}
	for dep := range res.needed {
		hasAddresses := false
		switch dep := dep.(type) {
		case allowedTo, imports, importedInstancesOf, entryOf:
			hasAddresses = true
		case chainOf:
			hasAddresses = !errors.Is(res.results[dep].err, endpoint.ErrInvalidChain)
		case instancesOf:
			hasAddresses = dep.datacenter == snap.Datacenter && dep.filter == ""
		case peersOf:
			hasAddresses = len(res.importedServices()) > 0
		}
		if hasAddresses && res.awaits(dep) {
			return true
		}
	}
	return false
}

// hasInstances reports whether a service has instances, and not only terminating gateways.
func hasInstances(found *proxy.Instances) bool {
	return found != nil && slices.ContainsFunc(found.Nodes, func(n wire.CheckServiceNode) bool { return n.Service.Kind != wire.ServiceKindTerminatingGateway })
}

// hasListener reports whether an upstream has its own listener.
func hasListener(u *wire.Upstream) bool { return u.LocalBindPort != 0 || u.LocalBindSocketPath != "" }

// implicitSettings returns the settings of an upstream that has no listener: its own if it is registered, or else the wildcard
// upstream's.
func (res *watchResults) implicitSettings(snap *proxy.Snapshot, service, peer string) *wire.Upstream {
	p := &snap.Service.Proxy
	var defaults *wire.Upstream
	for i := range p.Upstreams {
		u := &p.Upstreams[i]
		if u.Datacenter != "" || u.DestinationPort != "" || u.DestinationType == string(api.UpstreamDestTypePreparedQuery) {
			continue
		}
		switch {
		case u.DestinationName == service && u.DestinationPeer == peer:
			return u
		case u.DestinationName == wire.WildcardName && u.DestinationPeer == "":
			defaults = u
		}
	}
	type inputs struct {
		of            *wire.NodeService
		service, peer string
	}
	return cached(res, inputs{snap.Service, service, peer}, func() *wire.Upstream {
		u := &wire.Upstream{DestinationName: service, DestinationPeer: peer, MeshGateway: p.MeshGateway}
		if defaults != nil {
			u.Config, u.MeshGateway = defaults.Config, defaults.MeshGateway
		}
		return u
	})
}

// destination returns an upstream for a destination: hosts outside the mesh that are reached through terminating gateways.
func (res *watchResults) destination(snap *proxy.Snapshot, service string) *proxy.Upstream {
	reply := need[wire.ConfigEntryResponse](res, entryOf{api.ServiceDefaults, service})
	gateways := need[proxy.Instances](res, gatewaysTo{service})
	if reply == nil {
		return nil
	}
	entry, _ := wire.PlainEntry(reply.Entry).(*api.ServiceConfigEntry)
	if entry == nil || entry.Destination == nil {
		return nil
	}
	return &proxy.Upstream{
		ID: service, Settings: res.implicitSettings(snap, service, ""), Implicit: true,
		Destination: &proxy.Destination{Protocol: strings.ToLower(entry.Protocol), ModifyIndex: entry.ModifyIndex, DestinationConfig: entry.Destination},
		Targets:     map[string]*proxy.Target{"": {Instances: gateways}},
	}
}

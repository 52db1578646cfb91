package mesh

import (
	"cmp"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

func compareID(a, b *proxy.Upstream) int { return strings.Compare(a.ID, b.ID) }

// registeredUpstreams returns the upstreams in a proxy's registration, omitting any whose settings, chain or peer are not yet known.
func (res *watchResults) registeredUpstreams(snap *proxy.Snapshot) []*proxy.Upstream {
	var all []*proxy.Upstream
	for i := range snap.Service.Proxy.Upstreams {
		settings := &snap.Service.Proxy.Upstreams[i]
		if !hasListener(settings) {
			continue // settings of implicit upstreams
		}
		if !identity.IncludesDefault(settings.DestinationNamespace, settings.DestinationPartition) {
			continue // registered with an earlier release or with Consul
		}
		if res.lastSettings.lacks(settings) {
			snap.Pending = append(snap.Pending, &proxy.Upstream{ID: upstreamID(settings), Settings: settings})
			continue
		}
		if settings.DestinationPeer != "" {
			if u := res.peerUpstream(snap, settings); u != nil {
				all = append(all, u)
			}
			continue
		}
		if settings.DestinationType == string(api.UpstreamDestTypePreparedQuery) {
			query := queryOf{name: settings.DestinationName, datacenter: cmp.Or(settings.Datacenter, snap.Datacenter)}
			found := need[proxy.Instances](res, query)
			if found == nil && !res.awaits(query) {
				found = noInstances
			}
			all = append(all, &proxy.Upstream{
				ID: upstreamID(settings), Settings: settings, Targets: map[string]*proxy.Target{"": {Instances: found}}, Unanswered: unansweredOf(res.results[query].err),
			})
			continue
		}
		if u := res.upstream(snap, upstreamID(settings), settings); u != nil {
			all = append(all, u)
		}
	}
	return all
}

// upstreamID returns an upstream's ID, which is also its name in Envoy's configuration and metrics.
func upstreamID(u *wire.Upstream) string {
	id := u.DestinationName
	switch {
	case u.DestinationPeer != "":
		id += "?peer=" + u.DestinationPeer
	case u.Datacenter != "":
		id += "?dc=" + u.Datacenter
	}
	switch {
	case u.DestinationPort != "" && u.Datacenter != "":
		id += "&port=" + u.DestinationPort
	case u.DestinationPort != "":
		id += "?port=" + u.DestinationPort
	}
	if u.DestinationType == string(api.UpstreamDestTypePreparedQuery) {
		id = u.DestinationType + ":" + id
	}
	return id
}

// upstream returns an upstream with its targets, or nil while its discovery chain or named port is unknown.
func (res *watchResults) upstream(snap *proxy.Snapshot, id string, settings *wire.Upstream) *proxy.Upstream {
	own := cached(res, settings, func() proxy.ToUpstream {
		own, _ := proxy.ToUpstreamOf(settings.Config) // invalid settings are ignored
		return own
	})
	dep := chainOf{
		service: settings.DestinationName, in: cmp.Or(settings.Datacenter, snap.Datacenter), gateway: settings.MeshGateway.Mode,
		protocol: own.Protocol, timeout: time.Duration(own.ConnectTimeoutMs) * time.Millisecond,
	}
	chain := need[proxy.Chain](res, dep)
	if chain == nil {
		res.omit(snap, id, settings, dep)
		return nil
	}
	u := &proxy.Upstream{ID: id, Settings: settings, Chain: chain, Targets: res.targets(snap, chain)}
	u.Chain = res.orderFailover(snap, u)
	if settings.DestinationPort != "" {
		return res.toNamedPort(snap, u)
	}
	return u
}

// noInstances is the placeholder for gateways that are not yet known. With nil, the proxy would bypass them and connect to the
// instances directly.
var noInstances = &proxy.Instances{}

// targets returns a chain's targets by ID. Their watches lose and regain a datacenter at different moments, which must not change the
// order of the targets in it, so all of these are last resorts while one watch has lost it.
func (res *watchResults) targets(snap *proxy.Snapshot, chain *proxy.Chain) map[string]*proxy.Target {
	lost := map[string]bool{}
	for _, t := range chain.Targets {
		known := res.results[instancesOf{service: t.Service, datacenter: t.Datacenter, filter: t.Subset.Filter}]
		if known.lost && known.value != nil && t.Datacenter != snap.Datacenter {
			lost[t.Datacenter] = true
		}
	}
	all := map[string]*proxy.Target{}
	for id, t := range chain.Targets {
		all[id] = res.target(snap, t)
		all[id].LastResort = all[id].LastResort || t.Peer == "" && lost[t.Datacenter]
	}
	return all
}

// target returns a chain target's instances, and the mesh gateways in front of them.
func (res *watchResults) target(snap *proxy.Snapshot, t *wire.DiscoveryTarget) *proxy.Target {
	if t.Peer != "" {
		return res.imported(snap, t.Service, t.Peer, t.MeshGateway.Mode)
	}
	there := cmp.Or(t.Datacenter, snap.Datacenter)
	instances := instancesOf{service: t.Service, datacenter: there, filter: t.Subset.Filter}
	found := &proxy.Target{Instances: need[proxy.Instances](res, instances)}
	found.Near = preferredLocality(snap, t)
	if there == snap.Datacenter {
		return found
	}
	found.LastResort = res.isTrue(leaderOf{there}) || res.results[instances].lost
	switch t.MeshGateway.Mode {
	case api.MeshGatewayModeLocal:
		down := res.isTrue(gatewayHealthOf{there}) && !res.isTrue(hiddenGatewaysOf{there})
		found.LastResort = down || found.LastResort
		res.throughGateways(found, snap.Datacenter, t.Subset.OnlyPassing)
	case api.MeshGatewayModeRemote:
		res.throughGateways(found, there, t.Subset.OnlyPassing)
	}
	return found
}

package mesh

import (
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// buildTerminating fills in a terminating gateway's part of the snapshot.
func (res *watchResults) buildTerminating(snap *proxy.Snapshot) bool {
	links := need[wire.IndexedGatewayServices](res, servicesAt{snap.Service.Service})
	snap.Tokens = need[proxy.JWTProviders](res, jwtProviders{})
	e, _ := entry[api.TerminatingGatewayConfigEntry](res, api.TerminatingGateway, snap.Service.Service)
	if links == nil || snap.Tokens == nil {
		return false
	}
	for _, link := range links.Services {
		if in := res.linkedService(snap, link); in != nil {
			in.Behind.KeepHost = keepsHost(e, link)
			snap.Inbound = append(snap.Inbound, in)
		}
	}
	return true
}

// keepsHost reports whether a gateway's entry, which may be nil, sets DisableAutoHostRewrite for a linked service.
func keepsHost(e *api.TerminatingGatewayConfigEntry, link *wire.GatewayService) bool {
	name := link.Service.Name
	if link.FromWildcard {
		name = wire.WildcardName
	}
	return e != nil && slices.ContainsFunc(e.Services, func(s api.LinkedService) bool { return s.DisableAutoHostRewrite && s.Name == name })
}

// linkedService returns a service behind a terminating gateway, or nil while data that the gateway needs to serve it is missing.
func (res *watchResults) linkedService(snap *proxy.Snapshot, link *wire.GatewayService) *proxy.Inbound {
	name := link.Service.Name
	b := &proxy.LinkedService{Link: link, Settings: need[wire.ServiceConfigResponse](res, serviceSettingsOf{name})}
	in := &proxy.Inbound{Service: name, Leaf: need[wire.IssuedCert](res, leafOf{service: name}), Intentions: need[proxy.Intentions](res, intentionsTo{name}), Behind: b}
	in.Peers = res.peers(name)
	if link.ServiceKind != wire.GatewayServiceDestination {
		b.Backend = res.backend(name, func(filter string) dependency { return plainInstancesOf{name, snap.Datacenter, filter} })
		if b.Instances == nil {
			return nil
		}
	}
	if b.Settings == nil || in.Leaf == nil || in.Intentions == nil {
		return nil
	}
	in.RateLimits = b.Settings.RateLimits
	return in
}

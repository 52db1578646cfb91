package mesh

import (
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// buildIngress fills in an ingress gateway's part of the snapshot.
func (res *watchResults) buildIngress(snap *proxy.Snapshot, domains string) bool {
	name := snap.Service.Service
	e, known := entry[api.IngressGatewayConfigEntry](res, api.IngressGateway, name)
	links := need[wire.IndexedGatewayServices](res, servicesAt{name})
	if !known || links == nil {
		return false
	}
	snap.Ingress = &proxy.Ingress{Entry: e}
	if e == nil {
		return true
	}
	type inputs struct {
		entry *api.IngressGatewayConfigEntry
		links *wire.IndexedGatewayServices
	}
	served := cached(res, inputs{e, links}, func() *proxy.Ingress {
		return &proxy.Ingress{Entry: e, Services: servedBy(e, links.Services)}
	})
	snap.Ingress.Services = served.Services
	snap.Ingress.Leaf = res.gatewayLeaf(leafOf{service: name, names: ingressNames(snap.Datacenter, domains, e)})
	for _, settings := range cached(res, served, func() []*wire.Upstream { return ingressUpstreams(served) }) {
		if u := res.upstream(snap, settings.DestinationName, settings); u != nil {
			snap.Upstreams = append(snap.Upstreams, u)
		}
	}
	return snap.Ingress.Leaf != nil
}

// servedBy pairs each of a gateway's services with its settings in the config entry. A wildcard covers the services that the
// listener does not name.
func servedBy(e *api.IngressGatewayConfigEntry, links []*wire.GatewayService) (all []proxy.IngressService) {
	for _, link := range links {
		for i, l := range e.Listeners {
			if l.Port != link.Port {
				continue
			}
			at := slices.IndexFunc(l.Services, func(s api.IngressService) bool { return s.Name == link.Service.Name })
			if at < 0 {
				at = slices.IndexFunc(l.Services, func(s api.IngressService) bool { return s.Name == wire.WildcardName })
			}
			if at >= 0 {
				all = append(all, proxy.IngressService{Name: link.Service.Name, Listener: i, IngressService: &l.Services[at]})
			}
		}
	}
	return all
}

// ingressNames returns the DNS names for a gateway's certificate, separated by spaces: the ingress names in each DNS domain, and
// the hosts in its config entry. It returns "" without TLS.
func ingressNames(datacenter, domains string, e *api.IngressGatewayConfigEntry) string {
	enabled := e.TLS.Enabled
	var names []string
	for _, domain := range strings.Fields(domains) {
		domain = strings.TrimSuffix(domain, ".")
		names = append(names, "*.ingress."+domain, "*.ingress."+datacenter+"."+domain)
	}
	for _, l := range e.Listeners {
		enabled = enabled || l.TLS != nil && l.TLS.Enabled
		for _, s := range l.Services {
			names = append(names, s.Hosts...)
		}
	}
	if !enabled {
		return ""
	}
	return certificateNames(names)
}

// ingressUpstreams returns a gateway's services as upstreams, sorted by name. Limits apply per service, not per listener, so the
// strictest one wins if several listeners serve the same service.
func ingressUpstreams(g *proxy.Ingress) (all []*wire.Upstream) {
	services := map[string]*gatewayLimits{}
	for _, s := range g.Services {
		own := limitsOf(g.Entry.Defaults, s.IngressService)
		if have := services[s.Name]; have != nil {
			own = have.stricter(own)
		}
		services[s.Name] = own
	}
	for name, limits := range services {
		all = append(all, &wire.Upstream{DestinationName: name, Config: limits.config()})
	}
	slices.SortFunc(all, func(a, b *wire.Upstream) int { return strings.Compare(a.DestinationName, b.DestinationName) })
	return all
}

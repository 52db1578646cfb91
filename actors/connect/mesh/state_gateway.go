package mesh

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// entry returns a config entry, or nil if it does not exist. known is false until its watch has a result. If the agent's token may not
// read it, the proxy's is tried.
func entry[E any](res *watchResults, kind, name string) (e *E, known bool) {
	reply := need[wire.ConfigEntryResponse](res, entryOf{kind, name})
	if wire.IsDenied(res.results[entryOf{kind, name}].err) {
		reply = cmp.Or(need[wire.ConfigEntryResponse](res, ownEntryOf{kind, name}), reply)
	}
	if reply == nil {
		return nil, false
	}
	e, _ = any(wire.PlainEntry(reply.Entry)).(*E)
	return e, true
}

// backend returns a service that a gateway reaches without a discovery chain. instances returns the dependency for the instances
// that match a filter.
func (res *watchResults) backend(service string, instances func(filter string) dependency) proxy.Backend {
	b := proxy.Backend{Instances: need[proxy.Instances](res, instances(""))}
	b.Resolver, _ = entry[api.ServiceResolverConfigEntry](res, api.ServiceResolver, service)
	if b.Resolver == nil {
		return b
	}
	b.Subsets = map[string]*proxy.Instances{}
	for name, subset := range b.Resolver.Subsets {
		b.Subsets[name] = need[proxy.Instances](res, instances(subset.Filter))
	}
	return b
}

// certificateNames formats host names for leafOf.names. It strips ports, and omits names that a certificate cannot contain.
func certificateNames(hosts []string) string {
	var names []string
	for _, host := range hosts {
		name, _, _ := strings.Cut(host, ":")
		if name != "" && !strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' }) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), " ")
}

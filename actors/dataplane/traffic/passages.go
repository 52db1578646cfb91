package traffic

import (
	"cmp"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// Passages has where a mesh gateway passes on connections without opening their TLS, by the server name in lower case. A name may
// begin with "*.".
type Passages map[string]*Passage

// Passage is where the connections for some server names go.
type Passage struct {
	Way    Way
	Target *Target
}

// For returns the passage for a server name, or nil. The longest wildcard counts.
func (all Passages) For(name string) *Passage {
	name = strings.ToLower(name)
	found := all[name]
	for more := true; found == nil && more; {
		if _, name, more = strings.Cut(name, "."); more {
			found = all["*."+name]
		}
	}
	return found
}

// passagesName is the name of the listener of a mesh gateway.
const passagesName = "mesh"

// addPassages adds the listener of a mesh gateway.
func (p *Plan) addPassages(settings proxy.Gateway) {
	f := &Front{Passages: Passages{}}
	for _, b := range p.Bindings(settings) {
		f.Addresses = append(f.Addresses, proxy.HostPort(b.Address, b.Port))
	}
	for _, s := range p.Mesher.Services {
		for _, pool := range p.Pools(s.Name, &s.Backend) {
			f.Passages[strings.ToLower(pool.SNI)] = p.newPassage(proxy.Passage{Pool: pool}, s.Resolver, settings)
		}
	}
	for _, to := range p.Passages() {
		made := p.newPassage(to, nil, settings)
		for _, name := range append([]string{to.SNI}, to.Names...) {
			f.Passages[strings.ToLower(name)] = made
		}
	}
	p.Fronts[passagesName] = f
}

// newPassage prepares a passage. resolver may be nil.
func (p *Plan) newPassage(to proxy.Passage, resolver *api.ServiceResolverConfigEntry, settings proxy.Gateway) *Passage {
	made := &Passage{Target: &Target{
		SNI: to.SNI, Pool: p.poolOf(to), ConnectTimeout: time.Duration(settings.ConnectTimeoutMs) * time.Millisecond,
		Outside: &Outside{Link: &wire.GatewayService{}}, // the gateway adds no TLS of its own
	}}
	if to.Remote && settings.KeepAlive {
		made.Target.Outside.KeepAlive = &settings
	}
	if resolver != nil {
		made.Way.Balancer = resolver.LoadBalancer
		made.Target.ConnectTimeout = cmp.Or(resolver.ConnectTimeout, made.Target.ConnectTimeout)
	}
	p.takeOver(made.Target)
	return made
}

// poolOf returns the hosts of a passage, or its healthy instances. If no gateway of another network is healthy, all are tried: the news
// that one has recovered may have to come through it.
func (p *Plan) poolOf(to proxy.Passage) *Pool {
	hosts := to.Hosts
	if to.Instances != nil {
		healthy := newPool(to.Instances.Nodes, p.Datacenter, to.OnlyPassing, proxy.PassiveHealthCheck{}, p.known)
		if !healthy.Empty() || !to.Remote {
			return healthy
		}
		for i := range to.Instances.Nodes {
			address, port := proxy.AddressOf(&to.Instances.Nodes[i], p.Datacenter)
			hosts = append(hosts, proxy.Host{Address: address, Port: port})
		}
	}
	pool := &Pool{ejected: defaultPercent}
	for _, h := range hosts {
		pool.all = append(pool.all, weighted{p.known(proxy.HostPort(h.Address, h.Port)), 1})
	}
	return pool
}

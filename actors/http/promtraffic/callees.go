package promtraffic

import (
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

// callee is the destination of a cluster.
type callee struct {
	telemetry.Service
	subset string
}

// directory finds the callees of clusters. Envoy's labels are not enough: they split a cluster's name at each dot, and name the primary
// target for all failover targets.
type directory struct {
	datacenter string
	sees       func(telemetry.Service) bool
	resolvers  map[string]*api.ServiceResolverConfigEntry // by folded name
	proxied    map[string]bool                            // local services that are known to have proxies, by folded name
	failovers  map[callee][]callee                        // caches failoverOf
}

func newDirectory(req Request, resolvers []wire.ConfigEntry, coverage []telemetry.Coverage) *directory {
	d := &directory{req.Datacenter, req.Sees, map[string]*api.ServiceResolverConfigEntry{}, map[string]bool{}, map[callee][]callee{}}
	for _, entry := range resolvers {
		if r, ok := wire.PlainEntry(entry).(*api.ServiceResolverConfigEntry); ok {
			d.resolvers[identity.Fold(r.Name)] = r
		}
	}
	for _, c := range coverage {
		d.proxied[identity.Fold(c.Service)] = true
	}
	return d
}

var (
	// memberName matches a member of an aggregate cluster. The groups are its position and the aggregate's name.
	memberName = lazyregexp.New(`^failover-target~(\d+)~(.+)`)
	// targetName matches [HASH~][SUBSET.]SERVICE.NAMESPACE.LOCATION.ROUTING.TRUSTDOMAIN, where the location is a datacenter or a peer.
	targetName = lazyregexp.New(`^(?:.*~)?(.+?)(?:\.default){1,2}\.([^.]+)\.(internal|external)\.[^.]+$`)
	// destinationName matches one address of a destination behind a terminating gateway.
	destinationName = lazyregexp.New(`^destination\.[^.]+\.(.+)`)
)

// aggregateOf returns the aggregate cluster that a cluster belongs to, and its position there. Other clusters are their own primary.
func aggregateOf(target string) (aggregate string, position int) {
	if found := memberName().FindStringSubmatch(target); found != nil {
		position, _ = strconv.Atoi(found[1]) // an overflow gives a position that does not exist
		return found[2], position
	}
	return target, 0
}

func (d *directory) service(name, datacenter, peer string) telemetry.Service {
	if peer != "" || datacenter == d.datacenter {
		datacenter = ""
	}
	return telemetry.Service{Name: name, Datacenter: datacenter, Peer: peer}
}

// primaryOf returns the callee that a cluster is named after.
func (d *directory) primaryOf(l labels) callee {
	found := targetName().FindStringSubmatch(l.Target)
	switch {
	case found == nil:
		return callee{d.service(l.Callee, l.Datacenter, l.Peer), l.Subset}
	case found[3] == "external":
		return callee{Service: d.service(found[1], "", found[2])}
	}
	whole := d.service(found[1], found[2], "")
	if to := destinationName().FindStringSubmatch(whole.Name); to != nil && !d.proxied[identity.Fold(whole.Name)] {
		return callee{Service: d.service(to[1], found[2], "")}
	}
	subset, name, dotted := strings.Cut(whole.Name, ".")
	if part := (callee{d.service(name, found[2], ""), subset}); dotted && d.isSubset(part, whole) {
		return part
	}
	return callee{Service: whole}
}

// isSubset decides whether a name such as v1.api is a subset (part) or a service (whole). In doubt, it picks the one that is hidden
// from the reader.
func (d *directory) isSubset(part callee, whole telemetry.Service) bool {
	if r := d.resolvers[identity.Fold(part.Name)]; r != nil {
		if _, defined := r.Subsets[part.subset]; defined {
			return true
		}
	}
	if d.proxied[identity.Fold(whole.Name)] || !d.sees(whole) {
		return false
	}
	return !d.sees(part.Service) || part.Datacenter == "" && d.proxied[identity.Fold(part.Name)] // the subset has been deleted
}

// member returns the callee at a position of an aggregate cluster. It has no name if the failover target has been removed.
func (d *directory) member(primary callee, position int) callee {
	if position == 0 || !d.sees(primary.Service) {
		return primary
	}
	if _, known := d.failovers[primary]; !known {
		d.failovers[primary] = d.failoverOf(primary)
	}
	if others := d.failovers[primary]; position <= len(others) {
		return others[position-1]
	}
	return callee{}
}

// failoverOf returns a target's failover targets. It compiles the chain of an imaginary service that redirects to the target.
func (d *directory) failoverOf(primary callee) (others []callee) {
	const start = "\x00"
	chain, err := discoverychain.Compile(func(kind, name string) wire.ConfigEntry {
		switch r := d.resolvers[identity.Fold(name)]; {
		case kind == api.ProxyDefaults:
			return discoverychain.AllHTTP
		case kind == api.ServiceResolver && name == start:
			return &api.ServiceResolverConfigEntry{Kind: kind, Name: name, Redirect: &api.ServiceResolverRedirect{
				Service: primary.Name, ServiceSubset: primary.subset, Datacenter: primary.Datacenter, Peer: primary.Peer,
			}}
		case kind == api.ServiceResolver && r != nil:
			return r
		}
		return nil
	}, discoverychain.Request{Service: start, Datacenter: d.datacenter, TrustDomain: "consul"})
	if err != nil || chain.Nodes[chain.StartNode].Resolver.Failover == nil {
		return nil
	}
	for _, id := range chain.Nodes[chain.StartNode].Resolver.Failover.Targets {
		to := chain.Targets[id]
		others = append(others, callee{d.service(to.Service, to.Datacenter, to.Peer), to.ServiceSubset})
	}
	return others
}

// subsets returns the defined subsets that Envoy labels correctly, as in the names of clusters.
func (d *directory) subsets() (names []string) {
	for _, r := range d.resolvers {
		for subset := range r.Subsets {
			if !strings.Contains(r.Name, ".") {
				names = append(names, subset+"."+r.Name)
			}
		}
	}
	slices.Sort(names)
	return names
}

// leadingTo returns a service's name, and the names of the services that fail over to it.
func (d *directory) leadingTo(service string) []string {
	names := []string{service}
	for _, r := range d.resolvers {
		if len(r.Failover) == 0 {
			continue
		}
		others := d.failoverOf(callee{Service: telemetry.Service{Name: r.Name}})
		for subset := range r.Subsets {
			others = append(others, d.failoverOf(callee{telemetry.Service{Name: r.Name}, subset})...)
		}
		if slices.ContainsFunc(others, func(c callee) bool { return identity.Equal(c.Name, service) }) {
			names = append(names, r.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

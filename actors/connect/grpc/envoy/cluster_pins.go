package envoy

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// Envoy applies clusters before routes, so an old route briefly uses the new cluster of the same name. That is harmless where the
// destination checks the caller, but an API gateway checks JWTs in its routes. If a cluster could reach a protected service that its
// name does not identify, the name therefore gets a pin: a prefix with a hash of its targets. An edit then creates a new cluster, which
// only the new routes use. The pin depends on the snapshot alone, so it survives a restart of the agent. Metrics omit it.

// clusterID holds a cluster's name in the configuration, and its name in metrics.
type clusterID struct{ name, stat string }

// member identifies an aggregate cluster's member.
func (id clusterID) member(position int) clusterID {
	return clusterID{failoverName(position, id.name), failoverName(position, id.stat)}
}

// pinned returns the name of a resolver's cluster, given Consul's name for it. An empty name stays empty.
func (c *draft) pinned(u *proxy.Upstream, r *wire.DiscoveryResolver, name string) string {
	if c.API == nil || name == "" {
		return name
	}
	primary, ids := u.Chain.Targets[r.Target], []string{r.Target}
	if r.Failover != nil {
		ids = append(ids, r.Failover.Targets...)
	}
	needed := false
	var targets []byte
	for position, id := range ids {
		if to := u.Chain.Targets[id]; to != nil {
			needed = needed || to.Service != primary.Service && c.protected[to.Service]
			targets = fmt.Appendf(targets, "%d%q%q", position, to.Service, id)
		}
	}
	switch {
	case needed:
		return pin(targets, name)
	case strings.ContainsAny(primary.Service+primary.Datacenter+primary.Peer, ".~"):
		// It can spell a different cluster's name. This pin ignores JWT rules and failover, because a new name drains a tcp-route.
		return pin(fmt.Appendf(nil, "%q%q", primary.Service, r.Target), name)
	}
	return name
}

// pin prefixes a name with a hash of its owner.
func pin(owner []byte, name string) string {
	sum := sha256.Sum256(owner)
	return fmt.Sprintf("%x~%s", sum[:16], name)
}

// linkedName returns the name of the cluster, endpoints and route for one of a linked service's server names. The service v1.db has the
// same server name as db's subset v1. Without a pin, connections that were authorized for one could use the other's cluster.
func linkedName(service, sni string) string {
	if !strings.Contains(service, ".") {
		return sni
	}
	return pin([]byte(service), sni)
}

// pinnedClusters returns the names of an upstream's clusters, by the IDs of their primary targets.
func (c *draft) pinnedClusters(u *proxy.Upstream) map[string]string {
	names := map[string]string{}
	for _, node := range u.Chain.Nodes {
		if r := node.Resolver; r != nil {
			names[r.Target] = c.pinned(u, r, clusterOf(u)(r.Target))
		}
	}
	return names
}

// pinnedStart is startCluster for a proxy that may be an API gateway.
func (c *draft) pinnedStart(u *proxy.Upstream) string {
	name := startCluster(u)
	if name == "" {
		return ""
	}
	return c.pinned(u, u.Chain.Nodes[u.Chain.StartNode].Resolver, name)
}

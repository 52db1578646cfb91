package envoy

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// preparedQuery is the destination type of prepared query upstreams.
const preparedQuery = "prepared_query"

// defaultConnectTimeoutMs is the connect timeout for upstreams without a chain.
const defaultConnectTimeoutMs = 5000

// queryUpstream adds a prepared query's cluster. It accepts the identity of any service in the query's result.
func (c *draft) queryUpstream(u *upstream) {
	found, s := u.Targets[""], u.own
	u.cluster = queryName(c.Snapshot, u.Upstream)
	identities := c.identitiesOf(found.Instances)
	if c.rawCluster(u, found, u.cluster, identities...) {
		return
	}
	type inputs struct {
		instances *proxy.Instances
		settings  string
		variant
	}
	name := u.cluster
	c.addCached(Cluster, name, inputs{found.Instances, s.text, c.variant}, func() proto.Message {
		cluster := c.instanceCluster(name, time.Duration(cmp.Or(s.ConnectTimeoutMs, defaultConnectTimeoutMs))*time.Millisecond, s.ToUpstream)
		cluster.TransportSocket = c.toMesh(name, identities...)
		if proxy.UsesHTTP2(s.protocolOf(nil)) {
			speakHTTP2(cluster)
		}
		return cluster
	}, name)
	c.endpoints(name, found, false)
}

// identitiesOf returns the SPIFFE IDs of the instances' services.
func (c *draft) identitiesOf(found *proxy.Instances) (all []string) {
	if found == nil {
		return nil
	}
	for i := range found.Nodes {
		n := &found.Nodes[i]
		service := n.Service.Proxy.DestinationServiceName
		if n.Service.Connect.Native {
			service = n.Service.Service
		}
		all = append(all, spiffeID(c.Roots.TrustDomain, n.Node.Datacenter, service))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

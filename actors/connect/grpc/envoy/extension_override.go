package envoy

import (
	"errors"
	"slices"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// override applies the patches of a property-override extension.
func (x *extended) override(e *extension.PropertyOverride) error {
	for i := range e.Patches {
		p := &e.Patches[i]
		in := p.ResourceFilter.TrafficDirection == "inbound"
		toCluster := func(name string) bool {
			return in == (name == x.app || strings.HasPrefix(name, portClusterPrefix)) && x.appliesTo(p, func(u *proxy.Upstream) bool { return leadsTo(u, name) })
		}
		var err error
		switch p.ResourceFilter.ResourceType {
		case "cluster":
			err = edit(x, Cluster, func(name string, m *clusterv3.Cluster) (bool, error) {
				if !toCluster(name) {
					return false, nil
				}
				return true, p.Apply(m, e.Debug)
			})
		case "cluster-load-assignment":
			err = edit(x, Endpoint, func(name string, m *endpointv3.ClusterLoadAssignment) (bool, error) {
				if !toCluster(name) {
					return false, nil
				}
				return true, p.Apply(m, e.Debug)
			})
			err = errors.Join(err, edit(x, Cluster, func(name string, m *clusterv3.Cluster) (bool, error) {
				if m.GetLoadAssignment() == nil || !toCluster(name) {
					return false, nil
				}
				return true, p.Apply(m.GetLoadAssignment(), e.Debug)
			}))
		case "listener":
			err = edit(x, Listener, func(name string, m *listenerv3.Listener) (bool, error) {
				if in && !x.isInbound(name) || !in && !x.isOutbound(name, m) || !x.appliesTo(p, func(u *proxy.Upstream) bool { return strings.HasPrefix(name, u.ID+":") }) {
					return false, nil
				}
				return true, p.Apply(m, e.Debug)
			})
		case "route":
			err = edit(x, Route, func(name string, m *routev3.RouteConfiguration) (bool, error) {
				if in || !x.appliesTo(p, func(u *proxy.Upstream) bool { return u.ID == name }) {
					return false, nil
				}
				return true, p.Apply(m, e.Debug)
			})
		}
		if err != nil {
			return err
		}
	}
	return edit(x, Cluster, func(_ string, m *clusterv3.Cluster) (bool, error) {
		return keepOverriddenHTTPOptions(m, x.variant.connectionAge), nil
	})
}

// appliesTo reports whether a patch applies to a resource: it names no upstreams, or one that the resource belongs to.
func (x *extended) appliesTo(p *extension.Patch, belongs func(u *proxy.Upstream) bool) bool {
	if len(p.ResourceFilter.Services) == 0 {
		return true
	}
	return slices.ContainsFunc(x.Upstreams, func(u *proxy.Upstream) bool {
		return u.Chain != nil && belongs(u) && slices.ContainsFunc(p.ResourceFilter.Services, func(s extension.Service) bool { return s.Name == u.Chain.ServiceName })
	})
}

// leadsTo reports whether connections to an upstream can go to a cluster.
func leadsTo(u *proxy.Upstream, cluster string) bool {
	target := cluster[strings.LastIndexByte(cluster, '~')+1:] // strip the prefix of a customized chain or a failover
	for _, t := range u.Chain.Targets {
		if t.Name == target {
			return true
		}
	}
	return false
}

package discoverychain

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// DefaultConnectTimeout applies to a target whose resolver sets no timeout.
const DefaultConnectTimeout = 5 * time.Second

// targetRef refers to a service's instances. Empty fields take the chain's defaults.
type targetRef struct{ service, subset, datacenter, peer string }

// target returns the target for a reference. Equal IDs yield the same target.
func (c *compiler) target(p targetRef) *wire.DiscoveryTarget {
	t := &wire.DiscoveryTarget{Service: p.service, ServiceSubset: p.subset, Namespace: identity.Default, Partition: identity.Default, Peer: p.peer}
	service := identity.Service{Peer: p.peer, Name: p.service}
	if p.peer == "" {
		t.Datacenter = cmp.Or(p.datacenter, c.Datacenter)
		t.Name = service.SNI(p.subset, t.Datacenter, c.TrustDomain)
		t.SNI = t.Name
	}
	t.ID = service.TargetID(p.subset, t.Datacenter)
	if known := c.targets[t.ID]; known != nil {
		return known
	}
	c.targets[t.ID] = t
	return t
}

// redirected returns the target of a redirect or failover from t. to holds the config entry's fields; empty ones are inherited
// from t, except the peer. A subset belongs to its service, so it is not inherited if the service changes.
func (c *compiler) redirected(t *wire.DiscoveryTarget, to targetRef) *wire.DiscoveryTarget {
	if to.service == "" || to.service == t.Service {
		to.service, to.subset = t.Service, cmp.Or(to.subset, t.ServiceSubset)
	}
	to.datacenter = cmp.Or(to.datacenter, t.Datacenter)
	return c.target(to)
}

// resolve adds a target, after redirects, and its failover targets. It returns the resolver node's name.
func (c *compiler) resolve(p targetRef) (string, error) {
	t, r, err := c.follow(c.target(p))
	name := "resolver:" + t.ID
	if err != nil || c.nodes[name] != nil {
		return name, err
	}
	node := &wire.DiscoveryNode{Type: "resolver", Name: t.ID, LoadBalancer: r.LoadBalancer, PeakEWMA: wire.UsesPeakEWMA(r), Resolver: &wire.DiscoveryResolver{
		Default: isDefault(r), ConnectTimeout: t.ConnectTimeout, RequestTimeout: r.RequestTimeout, Target: t.ID,
	}}
	c.add(node)
	others, policy := c.failover(t, r)
	if len(others) == 0 {
		return name, nil
	}
	failover := &wire.DiscoveryFailover{Policy: policy}
	for _, other := range others {
		other, _, err := c.follow(other)
		if err != nil {
			return "", err
		}
		failover.Targets = append(failover.Targets, other.ID)
	}
	node.Resolver.Failover = failover
	return name, nil
}

// isDefault reports whether a resolver has no settings that affect traffic.
func isDefault(r *api.ServiceResolverConfigEntry) bool {
	return r.DefaultSubset == "" && len(r.Subsets) == 0 && r.Redirect == nil && len(r.Failover) == 0 && r.ConnectTimeout == 0 &&
		r.RequestTimeout == 0 && r.LoadBalancer == nil && r.PrioritizeByLocality == nil
}

// follow applies redirects and default subsets. It returns the final, completed target and its service's resolver. The resolver
// is nil if the chain already has a node for the target.
func (c *compiler) follow(t *wire.DiscoveryTarget) (*wire.DiscoveryTarget, *api.ServiceResolverConfigEntry, error) {
	var passed []string
	known := map[string]bool{} // the same IDs, as a set
	for {
		if c.nodes["resolver:"+t.ID] != nil {
			return t, nil, nil
		}
		if t.Peer == "" {
			if err := c.addProtocol(t.Service); err != nil {
				return t, nil, err
			}
		}
		r := c.Resolver(t.Service)
		if r == nil {
			r = &api.ServiceResolverConfigEntry{Name: t.Service}
		}
		if passed = append(passed, t.ID); known[t.ID] {
			return t, nil, fmt.Errorf("detected circular resolver redirect: [%s]", strings.Join(passed, " -> "))
		}
		known[t.ID] = true
		next := t
		if to := r.Redirect; to != nil && to.SamenessGroup == "" {
			next = c.redirected(t, targetRef{to.Service, to.ServiceSubset, to.Datacenter, to.Peer})
		}
		if next == t {
			if t.ServiceSubset != "" || r.DefaultSubset == "" {
				return t, r, c.complete(t, r)
			}
			next = c.redirected(t, targetRef{subset: r.DefaultSubset})
		}
		t = next
	}
}

// complete fills in how proxies reach a target. It returns an error if the subset does not exist, or if checkExternal fails.
func (c *compiler) complete(t *wire.DiscoveryTarget, r *api.ServiceResolverConfigEntry) error {
	subset, exists := r.Subsets[t.ServiceSubset]
	if !exists && t.ServiceSubset != "" {
		return fmt.Errorf("service %q does not have a subset named %q", t.Service, t.ServiceSubset)
	}
	t.Subset = subset
	t.ConnectTimeout = c.timeout(r.ConnectTimeout)
	own, all := c.Defaults(t.Service), c.ProxyDefaults()
	if t.Peer == "" {
		if t.PrioritizeByLocality = r.PrioritizeByLocality; t.PrioritizeByLocality == nil && all != nil {
			t.PrioritizeByLocality = all.PrioritizeByLocality
		}
	}
	c.kept[t.ID] = t
	if own != nil && own.ExternalSNI != "" {
		t.SNI, t.External = own.ExternalSNI, true
		return checkExternal(t.Service, r)
	}
	if own != nil {
		t.MeshGateway = own.MeshGateway
		t.TransparentProxy.DialedDirectly = own.TransparentProxy != nil && own.TransparentProxy.DialedDirectly
	}
	if all != nil {
		t.MeshGateway.Mode = cmp.Or(t.MeshGateway.Mode, all.MeshGateway.Mode)
		t.TransparentProxy.DialedDirectly = t.TransparentProxy.DialedDirectly || all.TransparentProxy != nil && all.TransparentProxy.DialedDirectly
	}
	t.MeshGateway.Mode = c.gateway(t.MeshGateway.Mode)
	return nil
}

// checkExternal returns an error if a service with an external SNI has redirects, subsets or failover.
func checkExternal(service string, r *api.ServiceResolverConfigEntry) error {
	rule := ""
	switch {
	case r.Redirect != nil:
		rule = "redirects"
	case len(r.Subsets) > 0:
		rule = "subsets"
	case len(r.Failover) > 0:
		rule = "failover"
	default:
		return nil
	}
	return fmt.Errorf("service %q has an external SNI set; cannot define %s for external services", service, rule)
}

// failover returns the targets that are used if t has no healthy instance, before redirects.
func (c *compiler) failover(t *wire.DiscoveryTarget, r *api.ServiceResolverConfigEntry) (others []*wire.DiscoveryTarget, policy *api.ServiceResolverFailoverPolicy) {
	f, ok := r.Failover[t.ServiceSubset]
	if !ok {
		f, ok = r.Failover["*"]
	}
	if !ok || f.SamenessGroup != "" {
		return nil, nil
	}
	if policy = f.Policy; policy == nil {
		if all := c.ProxyDefaults(); all != nil {
			policy = all.FailoverPolicy
		}
	}
	add := func(to targetRef) {
		if other := c.redirected(t, to); other != t {
			others = append(others, other)
		}
	}
	switch {
	case len(f.Datacenters) > 0:
		for _, dc := range f.Datacenters {
			add(targetRef{service: f.Service, subset: f.ServiceSubset, datacenter: dc})
		}
	case len(f.Targets) > 0:
		for _, to := range f.Targets {
			add(targetRef{to.Service, to.ServiceSubset, to.Datacenter, to.Peer})
		}
	default:
		add(targetRef{service: f.Service, subset: f.ServiceSubset})
	}
	return others, policy
}

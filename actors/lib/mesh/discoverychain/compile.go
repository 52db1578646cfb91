package discoverychain

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Request says which chain to compile.
type Request struct {
	Service     string
	Datacenter  string // where the chain is evaluated
	TrustDomain string // of the mesh
	Overrides
}

var errNoService = errors.New("serviceName is required")

// Outline holds the properties of a discovery chain that config entry validation needs.
type Outline struct {
	Protocol string
	Direct   bool                    // the chain begins with a resolver
	Targets  []*wire.DiscoveryTarget // excluding failover-only targets
}

// Check returns the outline of a service's discovery chain, or an error if the chain is invalid. It costs much
// less than Compile.
func Check(entries Entries, service string) (*Outline, error) {
	c, start, err := assemble(entries, Request{Service: service, Datacenter: "dc1"}) // Consul's errors use this name, and clients expect it
	if err != nil {
		return nil, err
	}
	o := &Outline{Protocol: c.protocol, Direct: c.nodes[start].Resolver != nil}
	for _, node := range c.nodes {
		if node.Resolver != nil {
			o.Targets = append(o.Targets, c.targets[node.Resolver.Target])
		}
	}
	slices.SortFunc(o.Targets, func(a, b *wire.DiscoveryTarget) int { return strings.Compare(a.ID, b.ID) })
	return o, nil
}

// CheckIngress returns an error if a service behind an ingress gateway does not have the
// protocol of the listener. A TCP listener may lead to a service that has become HTTP, if
// its chain has no router and no splitter; strict forbids that.
func CheckIngress(e *api.IngressGatewayConfigEntry, chains map[string]*Outline, strict bool) error {
	for _, listener := range e.Listeners {
		protocol := cmp.Or(listener.Protocol, "tcp") // old entries may lack it
		for _, service := range listener.Services {
			c := chains[service.Name]
			if service.Name == wire.WildcardName || c == nil || c.Protocol == protocol {
				continue
			}
			if strict || protocol != "tcp" || !c.Direct {
				return fmt.Errorf("service %q has protocol %q, which does not match defined listener protocol %q", service.Name, c.Protocol, protocol)
			}
		}
	}
	return nil
}

// Compile returns a discovery chain as proxies use it, without virtual IPs, or an error if it is invalid. The chain shares values
// with the config entries and must not be modified.
func Compile(entries Entries, r Request) (*wire.DiscoveryChain, error) {
	c, start, err := assemble(entries, r)
	if err != nil {
		return nil, err
	}
	if err := c.mergeSplitters(); err != nil {
		return nil, err
	}
	chain := &wire.DiscoveryChain{
		ServiceName: r.Service, Namespace: identity.Default, Partition: identity.Default, Datacenter: r.Datacenter,
		Protocol: c.protocol, StartNode: start, Nodes: map[string]*wire.DiscoveryNode{}, Targets: c.kept,
	}
	c.keep(chain.Nodes, start)
	if node := c.nodes[start]; node.Resolver != nil && node.Resolver.Default {
		chain.Default = c.targets[node.Resolver.Target].Service == r.Service
	}
	if r.Protocol != "" && r.Protocol != c.protocol {
		chain.Protocol, c.applied.Protocol = r.Protocol, r.Protocol
	}
	if c.applied != (Overrides{}) {
		chain.CustomizationHash = c.applied.hash()
	}
	if all := entries.ProxyDefaults(); all != nil {
		chain.EnvoyExtensions = slices.Clone(all.EnvoyExtensions)
	}
	if d := entries.Defaults(r.Service); d != nil {
		chain.ServiceMeta, chain.EnvoyExtensions = d.Meta, append(chain.EnvoyExtensions, d.EnvoyExtensions...)
	}
	return chain, nil
}

// keep copies a node, and every node reachable from it, into the chain.
func (c *compiler) keep(into map[string]*wire.DiscoveryNode, name string) {
	if into[name] != nil {
		return
	}
	into[name] = c.nodes[name]
	for next := range leadsTo(c.nodes[name]) {
		c.keep(into, next)
	}
}

// compiler walks the config entries of one chain. Nodes are named as in Consul's errors.
type compiler struct {
	Entries
	Request
	protocol string // of all services in the chain
	routes   bool   // there is a router or a splitter
	applied  Overrides
	nodes    map[string]*wire.DiscoveryNode
	targets  map[string]*wire.DiscoveryTarget // by ID, including redirected ones
	kept     map[string]*wire.DiscoveryTarget // the targets that can receive traffic
}

// assemble returns the nodes of a valid chain, and the name of the first one.
func assemble(entries Entries, r Request) (*compiler, string, error) {
	if r.Service == "" {
		return nil, "", errNoService
	}
	c := &compiler{
		Entries: entries, Request: r,
		nodes: map[string]*wire.DiscoveryNode{}, targets: map[string]*wire.DiscoveryTarget{}, kept: map[string]*wire.DiscoveryTarget{},
	}
	start, err := c.start()
	if err == nil {
		err = c.findLoop(start, nil, map[string]bool{})
	}
	if err == nil && c.routes && !IsHTTP(c.protocol) {
		err = fmt.Errorf("discovery chain %q uses a protocol %q that does not permit advanced routing or splitting behavior", r.Service, c.protocol)
	}
	return c, start, err
}

// addProtocol checks a service's protocol. All services in a chain must have the same one.
func (c *compiler) addProtocol(service string) error {
	protocol := c.Protocol(service)
	if c.protocol = cmp.Or(c.protocol, protocol); c.protocol != protocol {
		return fmt.Errorf("discovery chain %q uses inconsistent protocols; service %q has %q which is not %q", c.Service, service, protocol, c.protocol)
	}
	return nil
}

// start adds the chain's router or, if there is none, its splitter or resolver.
func (c *compiler) start() (string, error) {
	r := c.Router(c.Service)
	if r == nil || c.withoutRoutes() {
		return c.split(c.Service)
	}
	c.routes = true
	if err := c.addProtocol(r.Name); err != nil {
		return "", err
	}
	node := &wire.DiscoveryNode{Type: "router", Name: identity.Local(r.Name).Qualified()}
	for i := range r.Routes {
		next, err := c.route(r.Routes[i].Destination)
		if err != nil {
			return "", err
		}
		node.Routes = append(node.Routes, &wire.DiscoveryRoute{Definition: &r.Routes[i], NextNode: next})
	}
	next, err := c.split(r.Name)
	if err != nil {
		return "", err
	}
	node.Routes = append(node.Routes, &wire.DiscoveryRoute{NextNode: next, Definition: &api.ServiceRoute{
		Match:       &api.ServiceRouteMatch{HTTP: &api.ServiceRouteHTTPMatch{PathPrefix: "/"}},
		Destination: &api.ServiceRouteDestination{Service: r.Name, Namespace: identity.Default, Partition: identity.Default},
	}})
	return c.add(node), nil
}

// route adds the node for a route's destination, which may be nil.
func (c *compiler) route(to *api.ServiceRouteDestination) (string, error) {
	switch {
	case to == nil:
		return c.split(c.Service)
	case to.ServiceSubset == "":
		return c.split(cmp.Or(to.Service, c.Service))
	default:
		return c.resolve(targetRef{service: cmp.Or(to.Service, c.Service), subset: to.ServiceSubset})
	}
}

func key(n *wire.DiscoveryNode) string { return n.Type + ":" + n.Name }

func (c *compiler) add(n *wire.DiscoveryNode) string {
	c.nodes[key(n)] = n
	return key(n)
}

// split adds the splitter of a service or, if there is none, the resolver.
func (c *compiler) split(service string) (string, error) {
	if node, err := c.splitter(service); node != "" || err != nil {
		return node, err
	}
	return c.resolve(targetRef{service: service})
}

// splitter adds the splitter of a service. It returns an empty name if there is none.
func (c *compiler) splitter(service string) (string, error) {
	node := &wire.DiscoveryNode{Type: "splitter", Name: identity.Local(service).Qualified()}
	if c.nodes[key(node)] != nil {
		return key(node), nil
	}
	s := c.Splitter(service)
	if s == nil || c.withoutRoutes() {
		return "", nil
	}
	c.add(node) // so that a loop ends here
	for i := range s.Splits {
		split := &s.Splits[i]
		to, next := cmp.Or(split.Service, service), ""
		var err error
		if to != service && split.ServiceSubset == "" {
			next, err = c.splitter(to)
		}
		if next == "" && err == nil {
			next, err = c.resolve(targetRef{service: to, subset: split.ServiceSubset})
			if err == nil && node.LoadBalancer == nil && hashes(c.nodes[next].LoadBalancer) {
				node.LoadBalancer = c.nodes[next].LoadBalancer
			}
		}
		if err != nil {
			return "", err
		}
		node.Splits = append(node.Splits, &wire.DiscoverySplit{Definition: split, Weight: split.Weight, NextNode: next})
	}
	c.routes = true
	return key(node), nil
}

// hashes reports whether a load balancer picks instances by hashing the request.
func hashes(b *api.LoadBalancer) bool {
	return b != nil && (b.Policy == "ring_hash" || b.Policy == "maglev")
}

// leadsTo yields the names of a router's or splitter's next nodes.
func leadsTo(n *wire.DiscoveryNode) func(yield func(string) bool) {
	return func(yield func(string) bool) {
		for _, route := range n.Routes {
			if !yield(route.NextNode) {
				return
			}
		}
		for _, split := range n.Splits {
			if !yield(split.NextNode) {
				return
			}
		}
	}
}

// findLoop returns an error if it finds a cycle. path lists the nodes that lead to this one. done maps those to false, and nodes
// known to reach no cycle to true.
func (c *compiler) findLoop(node string, path []string, done map[string]bool) error {
	finished, seen := done[node]
	if finished {
		return nil
	}
	if path = append(path, node); seen {
		return fmt.Errorf("detected circular reference: [%s]", strings.Join(path, " -> "))
	}
	done[node] = false
	for next := range leadsTo(c.nodes[node]) {
		if err := c.findLoop(next, path, done); err != nil {
			return err
		}
	}
	done[node] = true
	return nil
}

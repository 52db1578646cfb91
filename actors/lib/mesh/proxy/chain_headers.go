package proxy

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/headervalue"
	"github.com/actor-consul/consul/actors/lib/mesh/routecheck"
	"github.com/actor-consul/consul/messages/wire"
)

// omitPrivateHeaders removes the header changes that would reveal a caller's private data to the chain's owner. It replaces the
// compiled chain, which is shared, with a copy.
func (c *Chain) omitPrivateHeaders() {
	found := false
	c.eachHeaderChange("", func(_ string, changes ...*api.HTTPHeaderModifiers) {
		found = found || routecheck.InCallers(changes...) != nil
	})
	if !found {
		return
	}
	chain := *c.DiscoveryChain
	chain.Nodes = maps.Clone(chain.Nodes)
	for _, name := range slices.Sorted(maps.Keys(chain.Nodes)) {
		chain.Nodes[name] = c.publicNode(*chain.Nodes[name])
	}
	c.DiscoveryChain = &chain
}

func (c *Chain) publicNode(node wire.DiscoveryNode) *wire.DiscoveryNode {
	node.Routes, node.Splits = slices.Clone(node.Routes), slices.Clone(node.Splits)
	for i, r := range node.Routes {
		if r.Definition != nil && r.Definition.Destination != nil {
			route, to := *r, *r.Definition.Destination
			to.RequestHeaders, to.ResponseHeaders = c.publicHeaders(to.RequestHeaders), c.publicHeaders(to.ResponseHeaders)
			route.Definition = &api.ServiceRoute{Match: r.Definition.Match, Destination: &to}
			node.Routes[i] = &route
		}
	}
	for i, s := range node.Splits {
		if s.Definition != nil {
			split, to := *s, *s.Definition
			to.RequestHeaders, to.ResponseHeaders = c.publicHeaders(to.RequestHeaders), c.publicHeaders(to.ResponseHeaders)
			split.Definition = &to
			node.Splits[i] = &split
		}
	}
	return &node
}

// publicHeaders returns the changes that use no private variable. An omitted Set still removes the sender's value, which the
// recipient would otherwise trust.
func (c *Chain) publicHeaders(m *api.HTTPHeaderModifiers) *api.HTTPHeaderModifiers {
	if m == nil {
		return nil
	}
	omit := func(headers map[string]string) (omitted []string) {
		for _, name := range slices.Sorted(maps.Keys(headers)) {
			if err := headervalue.CheckPublic(headers[name]); err != nil {
				c.Problems = append(c.Problems, fmt.Sprintf("the header %.100q of the service %q is omitted: %v", name, c.ServiceName, err))
				omitted = append(omitted, name)
				delete(headers, name)
			}
		}
		return omitted
	}
	public := &api.HTTPHeaderModifiers{Add: maps.Clone(m.Add), Set: maps.Clone(m.Set)}
	omit(public.Add)
	public.Remove = slices.Concat(m.Remove, omit(public.Set))
	return public
}

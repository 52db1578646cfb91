package envoy

import (
	"maps"

	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// section holds what one step of the build has added to the configuration.
type section struct {
	Resources
	ofService
	problems []error
}

// cacheSection runs produce, or replays its previous result if the inputs are equal. inputs is comparable and must cover
// everything that produce depends on.
func (c *draft) cacheSection(inputs any, produce func()) {
	type key struct{ inputs any }
	s := cached(c, key{inputs}, func() *section { return c.record(produce) })
	c.include(s)
	c.ofService = s.ofService
}

// record runs produce and returns what it adds.
func (c *draft) record(produce func()) *section {
	resources, problems := c.resources, c.problems
	defer func() { c.resources, c.problems = resources, problems }()
	c.resources, c.problems = newResources(), nil
	produce()
	return &section{*c.resources, c.ofService, c.problems}
}

func (c *draft) include(s *section) {
	for kind, all := range s.Of {
		maps.Copy(c.resources.Of[kind], all)
	}
	c.problems = append(c.problems, s.problems...)
	c.resources.Partial = c.resources.Partial || s.Partial
}

// largeSection is a section with its own cache, so that a rebuild reuses its unchanged resources.
type largeSection struct {
	inputs any
	*section
	cache map[any]any
}

// cacheLargeSection is cacheSection for many resources, of which few change at a time. last is its result from the previous build.
func (c *draft) cacheLargeSection(last *largeSection, inputs any, produce func()) *largeSection {
	if last == nil || last.inputs != inputs {
		next := &largeSection{inputs: inputs, cache: map[any]any{}}
		kept, needed := c.previous, c.needed
		if c.previous, c.needed = nil, next.cache; last != nil {
			c.previous = last.cache
		}
		next.section = c.record(produce)
		c.previous, c.needed, last = kept, needed, next
	}
	c.include(last.section)
	return last
}

// appInputs is the cache key of the local service's cluster.
type appInputs struct {
	variant
	service *wire.NodeService
}

// outboundInputs is the cache key of the upstream resources.
type outboundInputs struct {
	variant
	datacenter string
	node       *wire.Node
	service    *wire.NodeService
	roots      *wire.IndexedCARoots
	mesh       *api.MeshConfigEntry
	tracing    *httpv3.HttpConnectionManager_Tracing
	upstreams  list[*proxy.Upstream]
	pending    list[*proxy.Upstream]
}

func (c *draft) outboundInputsOf() outboundInputs {
	return outboundInputs{c.variant, c.Datacenter, c.Node, c.Service, c.Roots, c.Mesh, c.tracing, listOf(c.Upstreams), listOf(c.Pending)}
}

// ownSettings returns a sidecar's parsed Proxy.Config.
func (c *draft) ownSettings() proxy.Sidecar {
	type key struct{ of *wire.NodeService }
	type read struct {
		proxy.Sidecar
		err error
	}
	own := cached(c, key{c.Service}, func() read {
		s, err := proxy.SidecarOf(c.Service.Proxy.Config)
		return read{s, err}
	})
	c.warn("Proxy.Config", own.err)
	return own.Sidecar
}

// inboundInputs is the cache key of the inbound listeners.
type inboundInputs struct {
	variant
	defaultDeny  bool
	node         *wire.Node
	service      *wire.NodeService
	intentions   *proxy.Intentions
	jwtProviders *proxy.JWTProviders
	mesh         *api.MeshConfigEntry
	roots        *wire.IndexedCARoots
	peers        list[*proxy.Peer]
	checks       list[*wire.CheckType]
	rateLimits   *api.RateLimits
}

func (c *draft) inboundInputsOf(in *proxy.Inbound) inboundInputs {
	return inboundInputs{c.variant, c.DefaultDeny, c.Node, c.Service, in.Intentions, c.Tokens, c.Mesh, c.Roots, listOf(in.Peers), listOf(in.Checks), in.RateLimits}
}

// list is the comparable identity of an immutable slice in a snapshot.
type list[T any] struct {
	first  *T
	length int
}

func listOf[T any](all []T) list[T] {
	if len(all) == 0 {
		return list[T]{}
	}
	return list[T]{&all[0], len(all)}
}

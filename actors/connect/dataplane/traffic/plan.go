package traffic

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// Plan is a config snapshot compiled for routing. It is immutable, except for the counters in its instances and targets.
type Plan struct {
	*proxy.Snapshot
	Own       proxy.Sidecar  // the proxy's settings
	Enforced  *proxy.BuiltIn // its extensions and custom listeners
	In        *Inbound
	Breaker   *CircuitBreaker      // for the local service
	Upstreams map[string]*Upstream // by ID
	Exposed   []Exposed
	Redirects *Redirects                  // nil unless the proxy is transparent
	Listeners map[string]*GatewayListener // only for a gateway
	Problems  []error                     // parts of the snapshot that cannot be applied
	instances map[instanceKey]*Instance
	targets   map[string]*Target // of all upstreams, by ID
	external  map[string]*Target // targets without mesh TLS, by server name
	last      *Plan              // set only during New

	RateLimiter *RateLimiter      // nil unless the local service has rate limits
	Forwarding  *proxy.Forwarding // nil in a sidecar, or if a gateway leaves the forwarded headers unchanged
}

// Exposed is a path that clients outside the mesh may reach, without TLS or intentions.
type Exposed struct {
	wire.ExposePath
	AgentOnly bool // only the local agent may, to run its health checks
}

func (p *Plan) expose() {
	for _, path := range p.Service.Proxy.Expose.Paths {
		p.Exposed = append(p.Exposed, Exposed{ExposePath: path})
	}
	for _, check := range p.Inbound[0].Checks {
		path, err := proxy.PathOf(check)
		if err != nil {
			p.Problems = append(p.Problems, fmt.Errorf("the check %q cannot be exposed: %w", check.Name, err))
			continue
		}
		p.Exposed = append(p.Exposed, Exposed{path, true})
	}
	for i := range p.Exposed {
		p.Exposed[i].Protocol = cmp.Or(p.Exposed[i].Protocol, "http")
		p.Exposed[i].LocalPathPort = cmp.Or(p.Exposed[i].LocalPathPort, p.Service.Proxy.LocalServicePort)
	}
}

// New compiles a snapshot. Instance state carries over from last, which may be nil.
func New(snap *proxy.Snapshot, last *Plan) *Plan {
	p := &Plan{
		Snapshot: snap, Upstreams: map[string]*Upstream{}, Listeners: map[string]*GatewayListener{},
		instances: map[instanceKey]*Instance{}, targets: map[string]*Target{}, external: map[string]*Target{}, last: last,
	}
	defer func() { p.last = nil }()
	p.Own, _ = proxy.SidecarOf(snap.Service.Proxy.Config)
	p.Enforced = snap.BuiltIn()
	p.Problems = slices.Clone(p.Enforced.Problems)
	var breaker *CircuitBreaker
	var limiter *RateLimiter
	if last != nil {
		breaker, limiter = last.Breaker, last.RateLimiter
	}
	p.RateLimiter = newRateLimiter(snap.RateLimits(), limiter)
	p.Breaker = newCircuitBreaker(p.Own.LocalLimits, p.Own.Protocol, breaker)
	if len(snap.Inbound) > 0 && snap.Inbound[0].Behind == nil {
		p.In = newInbound(snap, snap.Inbound[0])
		p.expose()
	}
	maxAge, _ := proxy.ConnectionAgeOf(p.Own.MeshGatewayConnectionAgeMs)
	for _, u := range snap.Upstreams {
		var before *Upstream
		if last != nil {
			before = last.Upstreams[u.ID]
		}
		p.Upstreams[u.ID] = newUpstream(snap, u, before, maxAge, p.instance)
	}
	p.shareTargets()
	if p.In == nil {
		p.addGatewayListeners()
	} else {
		p.addRedirects()
	}
	return p
}

// Name returns the name of the service, or of the gateway.
func (p *Plan) Name() string {
	if p.In != nil {
		return p.In.Service
	}
	return p.Service.Service
}

// Leaf returns the proxy's client certificate, or nil if it has none.
func (p *Plan) Leaf() *wire.IssuedCert {
	switch {
	case p.Ingress != nil:
		return p.Ingress.Leaf
	case p.API != nil:
		return p.API.Leaf
	case p.Mesher != nil:
		return p.Mesher.Leaf
	case p.In != nil:
		return p.Inbound[0].Leaf
	}
	return nil
}

// instanceKey identifies an instance. Targets behind a gateway have the same addresses, and must not share errors or latency.
type instanceKey struct{ upstream, target, address string }

// instance returns an instance, reusing the previous plan's if there is one.
func (p *Plan) instance(key instanceKey) *Instance {
	if p.instances[key] == nil {
		if p.last != nil {
			p.instances[key] = p.last.instances[key]
		}
		if p.instances[key] == nil {
			p.instances[key] = &Instance{Address: key.address}
		}
	}
	return p.instances[key]
}

// known returns an instance that does not belong to an upstream.
func (p *Plan) known(address string) *Instance { return p.instance(instanceKey{address: address}) }

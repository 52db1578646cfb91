package traffic

import (
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// Hosts selects a virtual host by a request's Host header.
type Hosts struct {
	exact      map[string]*Upstream
	patterns   []pattern // in order of precedence
	ignorePort bool
}

type pattern struct {
	prefix, suffix string // at most one is set; neither matches all names
	to             *Upstream
}

// shareTargets offers the upstreams' targets to a gateway's virtual hosts. If several chains lead to a service, its own upstream
// provides the limits, as in Envoy.
func (p *Plan) shareTargets() {
	for _, ownOnly := range []bool{false, true} {
		for _, u := range p.Snapshot.Upstreams {
			for id, t := range p.Upstreams[u.ID].targets {
				if !ownOnly || t.Service == u.Settings.DestinationName {
					p.targets[id] = t
				}
			}
		}
	}
	if p.API == nil {
		return
	}
	scoped := map[string]*Target{}
	for _, u := range p.Snapshot.Upstreams {
		for id, t := range p.Upstreams[u.ID].targets {
			if shared := p.targets[id]; shared.Service == t.Service {
				t = shared
			}
			scoped[u.ScopedID(id)] = t
		}
	}
	p.targets = scoped
}

// hosts compiles virtual hosts.
func (p *Plan) hosts(all []proxy.VirtualHost, protocol string) *Hosts {
	h := &Hosts{exact: map[string]*Upstream{}}
	for _, v := range all {
		to := &Upstream{
			ID: v.Name, Settings: &wire.Upstream{DestinationName: v.Name}, Protocol: protocol, chain: newChain(v.Chain), targets: p.targets,
			requestHeaders: v.RequestHeaders, responseHeaders: v.ResponseHeaders,
		}
		to.chain.denying, to.chain.shares = map[*wire.DiscoveryRoute]bool{}, v.Shares
		for i, policy := range v.Policies {
			to.chain.denying[v.Chain.Nodes[v.Chain.StartNode].Routes[i]] = policy.Deny
		}
		for _, domain := range v.Domains {
			h.add(domain, to)
		}
	}
	return h
}

func (h *Hosts) add(domain string, to *Upstream) {
	domain = strings.ToLower(domain)
	next := pattern{to: to}
	if suffix, ok := strings.CutPrefix(domain, "*"); ok {
		next.suffix = suffix
	} else if prefix, ok := strings.CutSuffix(domain, "*"); ok {
		next.prefix = prefix
	} else {
		h.exact[domain] = to
		return
	}
	h.patterns = append(h.patterns, next)
	slices.SortStableFunc(h.patterns, func(a, b pattern) int { // the longest suffix, else the longest prefix, as in Envoy
		if len(a.suffix) != len(b.suffix) {
			return len(b.suffix) - len(a.suffix)
		}
		return len(b.prefix) - len(a.prefix)
	})
}

// Find returns the upstream for a host, or nil.
func (h *Hosts) Find(host string) *Upstream {
	if host = strings.ToLower(host); h.ignorePort {
		host = proxy.WithoutPort(host)
	}
	if to := h.exact[host]; to != nil {
		return to
	}
	for _, p := range h.patterns {
		if all := len(p.prefix)+len(p.suffix) == 0; all || len(host) > len(p.prefix)+len(p.suffix) && strings.HasPrefix(host, p.prefix) && strings.HasSuffix(host, p.suffix) {
			return p.to
		}
	}
	return nil
}

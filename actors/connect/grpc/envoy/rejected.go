package envoy

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"github.com/hashicorp/consul/api"
	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/messages/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// Envoy keeps serving the previous version of a resource that it rejects, with outdated intentions. A protective resource is therefore
// replaced by a fallback, and by the next one each time Envoy rejects that too.

// fallback is a replacement for a rejected listener. They are tried in this order, skipping those that change nothing.
type fallback int

const (
	asConfigured    fallback = iota
	keepingAuthz             // without optional extensions, except for ext-authz, whose denials still count
	withoutOptional          // without any optional extension
	withoutJWT               // a terminating gateway closes only the connections to services that require a JWT
	refusingAll
	withdrawn // the listener is removed, for example because Envoy rejects its address
)

// omits reports whether the fallback leaves an extension out of the listeners.
func (f fallback) omits(e *proxy.Extension) bool {
	if f == asConfigured || e.Mandatory() || e.Name == api.BuiltinAWSLambdaExtension {
		return false
	}
	return f > keepingAuthz || e.Name != api.BuiltinExtAuthzExtension
}

// resourceID identifies a resource.
type resourceID struct {
	kind Kind
	name string
}

// protected is the state of a protective resource.
type protected struct {
	configured, offered string   // versions; they differ while a fallback is in use
	inUse, next         fallback // next is the first one that Envoy has not rejected
	reason              string   // of the last rejection
}

// Rejected records that Envoy has rejected a version of a resource. It returns true if that resource protects traffic. Make then
// returns the next fallback in its place, until the resource or a cluster changes.
func (b *Builder) Rejected(kind Kind, name, version, reason string) bool {
	p := b.protective[resourceID{kind, name}]
	if p == nil || version == "" || p.offered != version || kind == Route && p.inUse != asConfigured {
		return false
	}
	p.next, p.reason = p.inUse+1, strings.TrimSpace(reason)
	return true
}

// replaceRejected replaces the protective resources that Envoy has rejected.
func (c *draft) replaceRejected(b *Builder) {
	last, clusters := b.protective, b.clusters
	b.protective, b.clusters = map[resourceID]*protected{}, c.resources.Of[Cluster]
	drafts := map[fallback]*draft{}
	rebuild := func(f fallback) *draft {
		if drafts[f] == nil {
			drafts[f] = b.buildDraft(c.Snapshot, f)
		}
		return drafts[f]
	}
	for _, id := range c.protective {
		r := c.resources.Of[id.kind][id.name]
		if b.protective[id] != nil || r == nil {
			continue
		}
		p := last[id]
		// Envoy also rejects a resource that refers to a cluster which it lacks, so other clusters are a reason to try again.
		if p == nil || p.next == asConfigured || p.configured != r.Version || !maps.EqualFunc(clusters, b.clusters, sameVersion) {
			b.protective[id] = &protected{configured: r.Version, offered: r.Version}
			continue
		}
		cause := fmt.Errorf("the configuration was rejected by Envoy: %s", p.reason)
		if id.kind == Route {
			why := proxy.Refusal("the route configuration "+id.name, cause)
			c.problems, p.inUse = append(c.problems, why), refusingAll
			c.add(Route, id.name, refusingRoutes(id.name, why))
		} else {
			p.inUse = c.replaceListener(id.name, p.next, cause, rebuild)
		}
		b.protective[id], p.offered = p, ""
		if r = c.resources.Of[id.kind][id.name]; r != nil {
			p.offered = r.Version
		}
	}
}

func sameVersion(a, b *Resource) bool { return a.Version == b.Version }

// replaceListener replaces a listener with the first applicable fallback, starting at from, and returns which one that is.
func (c *draft) replaceListener(name string, from fallback, cause error, rebuild func(fallback) *draft) fallback {
	r := c.resources.Of[Listener][name]
	for f := keepingAuthz; f <= withoutOptional; f++ {
		reduced := rebuild(f)
		previous, next := r, reduced.resources.Of[Listener][name]
		if next == nil {
			continue
		}
		l := new(listenerv3.Listener)
		if r = next; f < from || sameVersion(previous, r) || proto.Unmarshal(r.Body.GetValue(), l) != nil {
			continue
		}
		why := fmt.Errorf("the listener %s runs without optional extensions: %w", name, cause)
		recordIgnored(l, why)
		c.problems = append(c.problems, why)
		c.add(Listener, name, l, r.Needs...)
		return f
	}
	l := new(listenerv3.Listener)
	if from > refusingAll || proto.Unmarshal(r.Body.GetValue(), l) != nil {
		delete(c.resources.Of[Listener], name)
		c.problems = append(c.problems, proxy.Refusal("the listener "+name, cause))
		return withdrawn
	}
	if from <= withoutJWT && c.Service.Kind == wire.ServiceKindTerminatingGateway && c.closeJWTChains(l, r.Needs, cause) {
		return withoutJWT
	}
	c.addClosed(name, l.GetAddress(), l.GetTrafficDirection(), cause)
	return refusingAll
}

// closeJWTChains adds a terminating gateway's listener with the filter chains that verify JWTs emptied, so that one unusable provider
// does not cut off every service. It returns false if there is no such chain.
func (c *draft) closeJWTChains(l *listenerv3.Listener, routes []string, cause error) bool {
	var closed []string
	for _, chain := range l.GetFilterChains() {
		for _, f := range chain.GetFilters() {
			m := new(httpv3.HttpConnectionManager)
			if f.GetTypedConfig().UnmarshalTo(m) == nil && slices.ContainsFunc(m.GetHttpFilters(), func(f *httpv3.HttpFilter) bool { return f.GetName() == jwtFilter }) {
				chain.Filters, closed = nil, append(closed, m.GetRds().GetRouteConfigName())
			}
		}
	}
	if len(closed) == 0 {
		return false
	}
	why := proxy.Refusal("for services that require a JWT, the listener "+l.GetName(), cause)
	proto.Merge(l, &listenerv3.Listener{Metadata: refusalMetadata(why)})
	c.problems = append(c.problems, why)
	c.add(Listener, l.GetName(), l, slices.DeleteFunc(slices.Clone(routes), func(route string) bool { return slices.Contains(closed, route) })...)
	return true
}

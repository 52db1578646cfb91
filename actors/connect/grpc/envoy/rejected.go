package envoy

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"github.com/hashicorp/consul/api"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// Envoy keeps serving the previous version of a resource that it rejects, with outdated intentions. A protective listener or a route
// configuration is therefore replaced by a fallback, and by the next one each time Envoy rejects that too.

// fallback is a replacement for a rejected resource. They are tried in this order, skipping any that has no effect.
type fallback int

const (
	asConfigured    fallback = iota
	keepingAuthz             // without optional extensions, except for ext-authz, whose denials still count
	withoutOptional          // without any optional extension
	searching                // dry runs, which find the services that cause the rejection; see search
	withoutCulprits          // only those services refuse traffic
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

// rejection is the state of a resource that Envoy has rejected.
type rejection struct {
	configured  string   // the version that the fallbacks replace
	inUse, next fallback // next is the first one that Envoy has not rejected
	reason      string   // of the last rejection, apart from dry runs
	search      *search  // nil until it starts

	serving *rejection // the state before Retry, if its fallback serves traffic
}

// improves reports whether the current fallback restores something that an earlier one lacks, and loses nothing.
func (p *rejection) improves(earlier *rejection) bool {
	if p.inUse != withoutCulprits || earlier.inUse != withoutCulprits {
		return p.inUse < earlier.inUse
	}
	for service := range p.search.culprits {
		if _, known := earlier.search.culprits[service]; !known {
			return false
		}
	}
	return len(p.search.culprits) < len(earlier.search.culprits)
}

// HasRejections reports whether Retry has anything to retry.
func (b *Builder) HasRejections() bool {
	for _, p := range b.rejections {
		if p.next != asConfigured {
			return true
		}
	}
	return false
}

// Retry makes Build start over with the configured version of each rejected resource. Unless that leads to a better fallback, one that
// serves traffic is rebuilt byte for byte, so Envoy ignores the update and drains nothing.
func (b *Builder) Retry() {
	for id, p := range b.rejections {
		if p.inUse == asConfigured || p.inUse >= refusingAll {
			delete(b.rejections, id)
			continue
		}
		p.serving = nil
		b.rejections[id] = &rejection{configured: p.configured, serving: p}
	}
}

// Rejected records that Envoy has rejected a version of a resource. If it returns true, Build returns the next fallback in its place,
// until the resource or a cluster changes, or until Retry.
func (b *Builder) Rejected(kind Kind, name, version, reason string) bool {
	id := resourceID{kind, name}
	if r := b.offered.Of[kind][name]; r == nil || r.Version != version || kind != Route && !slices.Contains(b.protective, id) {
		return false
	}
	p := cmp.Or(b.rejections[id], &rejection{configured: version})
	switch {
	case kind == Route && p.inUse == refusingAll:
		return false
	case p.inUse == searching:
		p.search.record(strings.TrimSpace(reason))
	default:
		p.next, p.reason = p.inUse+1, strings.TrimSpace(reason)
	}
	b.rejections[id] = p
	return true
}

// RetriedSecret returns the body to resend for a rejected certificate, or nil for any other secret. Envoy ACKs a repeated secret without
// loading it again, so each attempt has a different password, which has no effect on an unencrypted key.
func RetriedSecret(body *anypb.Any, attempt string) *anypb.Any {
	secret := new(tlsv3.Secret)
	if body.UnmarshalTo(secret) != nil || secret.GetTlsCertificate() == nil {
		return nil
	}
	secret.GetTlsCertificate().Password = inline(attempt)
	changed, err := pack(secret)
	if err != nil {
		return nil
	}
	return changed
}

// replaceRejected replaces the resources that Envoy has rejected.
func (c *draft) replaceRejected(b *Builder) {
	last := b.rejections
	// Envoy also rejects a resource that refers to a cluster which it lacks, so other clusters are a reason to try again.
	if len(last) > 0 && !maps.EqualFunc(b.offered.Of[Cluster], c.resources.Of[Cluster], sameVersion) {
		last = nil
	}
	b.rejections, b.protective = map[resourceID]*rejection{}, c.protective
	for _, id := range slices.SortedFunc(maps.Keys(last), func(a, b resourceID) int { return strings.Compare(a.name, b.name) }) {
		p, r := last[id], c.resources.Of[id.kind][id.name]
		if r == nil || r.Version != p.configured {
			continue
		}
		problems := c.problems
		p.inUse = c.replaceResource(b, id, p)
		if p.serving != nil && !p.improves(p.serving) {
			p, c.problems, c.resources.Of[id.kind][id.name] = p.serving, problems, r
			p.inUse = c.replaceResource(b, id, p)
		}
		b.rejections[id] = p
	}
	b.offered = *c.resources
}

func (c *draft) replaceResource(b *Builder, id resourceID, p *rejection) fallback {
	switch {
	case p.next == asConfigured:
		return asConfigured
	case id.kind == Route:
		return c.replaceRoutes(b, id.name, p)
	default:
		return c.replaceListener(b, id.name, p)
	}
}

func sameVersion(a, b *Resource) bool { return a.Version == b.Version }

// replaceRoutes replaces a route configuration with the first applicable fallback, and returns which one that is. If no service causes
// the rejection and the routes protect nothing, Envoy keeps their previous version.
func (c *draft) replaceRoutes(b *Builder, name string, p *rejection) fallback {
	var services []string
	for _, u := range c.Upstreams {
		if u.Chain != nil && proxy.IsHTTP(u.Chain.Protocol) && (u.ID == name || c.Ingress != nil || c.API != nil) {
			services = append(services, u.ID)
		}
	}
	if f, refused := c.searchStep(p, services, "the route configuration "+name); f != refusingAll {
		routes := new(routev3.RouteConfiguration)
		if r := b.buildDraft(c.WithoutRoutes(refused), asConfigured).resources.Of[Route][name]; r != nil && r.Body.UnmarshalTo(routes) == nil {
			if f == searching {
				p.search.markRoutes(routes)
			}
			c.add(Route, name, routes)
			return f
		}
	}
	if slices.Contains(c.protective, resourceID{Route, name}) {
		why := proxy.Refusal("the route configuration "+name, proxy.RejectedByEnvoy(p.reason))
		c.problems = append(c.problems, why)
		c.add(Route, name, refusingRoutes(name, why))
	}
	return refusingAll
}

// replaceListener replaces a listener with the first applicable fallback, and returns which one that is.
func (c *draft) replaceListener(b *Builder, name string, p *rejection) fallback {
	r, from, cause := c.resources.Of[Listener][name], p.next, proxy.RejectedByEnvoy(p.reason)
	for f := keepingAuthz; f <= withoutOptional; f++ {
		previous, next := r, b.buildDraft(c.Snapshot, f).resources.Of[Listener][name]
		if next == nil {
			continue
		}
		l := new(listenerv3.Listener)
		if r = next; f < from || sameVersion(previous, r) || proto.Unmarshal(r.Body.GetValue(), l) != nil {
			continue
		}
		why := fmt.Errorf("the listener %s runs without optional extensions: %w", name, cause)
		recordReason(l, ignoredKey, why)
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
	f := refusingAll
	if c.Service.Kind == wire.ServiceKindTerminatingGateway {
		f = c.closeChains(l, r.Needs, p)
	}
	if f == refusingAll {
		c.addClosed(name, l.GetAddress(), l.GetTrafficDirection(), cause)
	}
	return f
}

// closeChains adds a terminating gateway's listener with some of its filter chains emptied, unless it returns refusingAll. A chain's
// route configuration is named after its server name.
func (c *draft) closeChains(l *listenerv3.Listener, routes []string, p *rejection) fallback {
	var names []string
	for _, chain := range l.GetFilterChains() {
		names = append(names, chain.GetFilterChainMatch().GetServerNames()...)
	}
	known := len(c.problems)
	f, refused := c.searchStep(p, names, "the listener "+l.GetName())
	if f == refusingAll {
		return f
	}
	for _, chain := range l.GetFilterChains() {
		if own := chain.GetFilterChainMatch().GetServerNames(); len(own) > 0 && refused[own[0]] {
			chain.Filters, chain.TransportSocket = nil, nil
		}
	}
	if f == searching {
		p.search.markListener(l)
	} else {
		recordReason(l, refusalKey, errors.Join(c.problems[known:]...))
	}
	c.add(Listener, l.GetName(), l, slices.DeleteFunc(slices.Clone(routes), func(route string) bool { return refused[route] })...)
	return f
}

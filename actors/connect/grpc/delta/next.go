package delta

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"

	"github.com/actor-consul/consul/actors/connect/grpc/envoy"
)

// Next returns the next response, or nil if none is ready.
func (s *Stream) Next() *discovery.DeltaDiscoveryResponse {
	if s.offered == nil {
		return nil
	}
	for kind := range s.kinds {
		if r := s.changes(envoy.Kind(kind)); r != nil {
			return r
		}
	}
	return s.removals()
}

// busy reports whether a response for one of the kinds is awaiting its ACK.
func (s *Stream) busy(kinds ...envoy.Kind) bool {
	return slices.ContainsFunc(kinds, func(k envoy.Kind) bool { return s.kinds[k].pending != nil })
}

// Idle reports whether the proxy has ACKed or NACKed every response.
func (s *Stream) Idle() bool {
	return !s.busy(envoy.Secret, envoy.Cluster, envoy.Endpoint, envoy.Listener, envoy.Route)
}

// changes returns the response with a kind's new and changed resources. Listeners are removed in the same response, because a new
// one may reuse the address. So are endpoints until the proxy subscribes to clusters, which it does not while one is still warming.
func (s *Stream) changes(kind envoy.Kind) *discovery.DeltaDiscoveryResponse {
	k := &s.kinds[kind]
	if !k.begun || s.busy(kind) || kind >= envoy.Listener && s.busy(envoy.Cluster, envoy.Endpoint) {
		return nil
	}
	r, available := &discovery.DeltaDiscoveryResponse{}, s.available(kind)
	for name, resource := range available {
		if (k.all || k.names[name]) && k.has[name] != resource.Version && (!k.inherited[name] || !resource.Spares(k.initial[name])) {
			r.Resources = append(r.Resources, &discovery.Resource{Name: name, Version: resource.Version, Resource: resource.Body})
		}
	}
	if kind == envoy.Cluster {
		r.Resources = k.membersFirst(r.Resources)
	}
	slices.SortFunc(r.Resources, func(a, b *discovery.Resource) int { return strings.Compare(a.GetName(), b.GetName()) })
	if alone := func(one *discovery.Resource) bool { return available[one.GetName()].Alone }; len(r.Resources) > 1 {
		first := r.Resources[0]
		if r.Resources = slices.DeleteFunc(r.Resources, alone); len(r.Resources) == 0 {
			r.Resources = []*discovery.Resource{first}
		}
	}
	if kind == envoy.Listener || kind == envoy.Endpoint && !s.kinds[envoy.Cluster].begun {
		r.RemovedResources = s.gone(kind)
	}
	switch {
	case k.limit == 0:
	case len(r.RemovedResources) > 0:
		r.Resources = nil
	case len(r.Resources) > 0:
		r.Resources = r.Resources[:min(k.limit, len(r.Resources))]
	default:
		k.limit = 0
	}
	first := !k.responded && k.all && s.offered.Final[kind]
	if len(r.Resources)+len(r.RemovedResources) == 0 && !first {
		return nil
	}
	return s.send(kind, r)
}

// available returns the resources of a kind that can be sent. Envoy accepts no cluster update while a cluster is warming, so the
// endpoints and secrets that were offered with a cluster remain available until its ACK.
func (s *Stream) available(kind envoy.Kind) map[string]*envoy.Resource {
	warming := s.kinds[envoy.Cluster].pending
	if warming == nil || warming.from == s.offered || kind != envoy.Endpoint && kind != envoy.Secret {
		return s.offered.Of[kind]
	}
	all := maps.Collect(maps.All(warming.from.Of[kind]))
	maps.Copy(all, s.offered.Of[kind])
	return all
}

// membersFirst postpones an aggregate cluster that would replace a working cluster before its members are ready. Envoy activates an
// aggregate immediately, but ACKs the members only once they are warm. Their ACK or NACK releases the aggregate.
//
// An aggregate that gains members while others change is not postponed, because its active target may be moving to a new member.
func (k *subscription) membersFirst(clusters []*discovery.Resource) []*discovery.Resource {
	added, changed := map[string]bool{}, map[string]bool{} // by aggregate
	for _, c := range clusters {
		if aggregate, ok := envoy.AggregateOf(c.GetName()); ok && k.has[c.GetName()] == "" {
			added[aggregate] = true
		} else if ok {
			changed[aggregate] = true
		}
	}
	return slices.DeleteFunc(clusters, func(c *discovery.Resource) bool {
		_, replaces := k.has[c.GetName()]
		return replaces && added[c.GetName()] != changed[c.GetName()]
	})
}

// removals returns a response that removes resources of one kind, once the proxy has everything else.
func (s *Stream) removals() *discovery.DeltaDiscoveryResponse {
	if !s.settled() {
		return nil
	}
	for _, kind := range []envoy.Kind{envoy.Route, envoy.Cluster, envoy.Endpoint, envoy.Secret} {
		if gone := s.gone(kind); len(gone) > 0 {
			return s.send(kind, &discovery.DeltaDiscoveryResponse{RemovedResources: gone})
		}
	}
	return nil
}

// settled reports whether none of the proxy's listeners and routes can refer to an old cluster. One still might if its update was
// NACKed, or if the stream is new and the proxy has not yet subscribed to that kind.
func (s *Stream) settled() bool {
	listeners, routes := &s.kinds[envoy.Listener], &s.kinds[envoy.Route]
	if !s.Idle() || !listeners.begun || len(listeners.rejected)+len(routes.rejected) > 0 {
		return false
	}
	for _, l := range s.offered.Of[envoy.Listener] {
		for _, route := range l.Needs {
			if !routes.all && !routes.names[route] {
				return false
			}
		}
	}
	return true
}

// gone returns the resources that the proxy has but should not. Resources subscribed to by name are left for the proxy to drop,
// except for endpoints that a cluster from an earlier stream may be waiting for.
func (s *Stream) gone(kind envoy.Kind) (names []string) {
	k := &s.kinds[kind]
	if !s.complete && kind != envoy.Listener || !k.begun || !k.all && (kind != envoy.Endpoint || s.kinds[envoy.Cluster].begun) {
		return nil
	}
	for name := range k.has {
		if s.offered.Of[kind][name] == nil && (kind != envoy.Listener || !slices.Contains(s.offered.Pending, name)) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// send completes a response and records its versions as sent, even if the proxy later NACKs them.
func (s *Stream) send(kind envoy.Kind, r *discovery.DeltaDiscoveryResponse) *discovery.DeltaDiscoveryResponse {
	s.nonces++
	k := &s.kinds[kind]
	r.TypeUrl, r.Nonce = kind.TypeURL(), fmt.Sprintf("%08x", s.nonces)
	k.responded = true
	k.pending = &response{nonce: r.Nonce, updates: len(r.Resources), from: s.offered}
	for _, resource := range r.Resources {
		if kind == envoy.Secret && k.rejected[resource.Name] && k.has[resource.Name] == "" {
			resource.Resource = cmp.Or(envoy.RetriedSecret(resource.Resource, r.Nonce), resource.Resource)
		}
		k.pending.names = append(k.pending.names, resource.Name)
		k.has[resource.Name] = resource.Version
		delete(k.inherited, resource.Name)
		s.invalidateDependents(kind, resource.Name)
	}
	for _, name := range r.RemovedResources {
		k.pending.names = append(k.pending.names, name)
		delete(k.has, name)
		delete(k.inherited, name)
	}
	return r
}

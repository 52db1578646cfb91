package local

import (
	"maps"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/ordered"
	"github.com/actor-consul/consul/messages/wire"
)

// registry has the services and checks by ID, and what finds them without a look at each: an agent may have ten thousand.
// Only the methods of this file change the maps.
type registry struct {
	services map[string]*service
	checks   map[string]*check

	foldedServices, foldedChecks map[string]string // IDs by what the catalog takes them for, which ignores case

	next messages.LocalView // a copy of it is the next view
}

func newRegistry() registry {
	return registry{
		services: map[string]*service{}, checks: map[string]*check{},
		foldedServices: map[string]string{}, foldedChecks: map[string]string{},
	}
}

// clone returns a copy that can be changed.
func (r *registry) clone() registry {
	return registry{
		services: maps.Clone(r.services), checks: maps.Clone(r.checks),
		foldedServices: maps.Clone(r.foldedServices), foldedChecks: maps.Clone(r.foldedChecks), next: r.next,
	}
}

// put sets an entry of the view. The zero value removes it.
func put[V comparable](m *ordered.Map[V], id string, value V) {
	var zero V
	if value == zero {
		m.Delete(id)
	} else if value != m.Get(id) {
		m.Set(id, value)
	}
}

func (r *registry) setService(svc *service) {
	id, before := svc.def.ID, r.services[svc.def.ID]
	if before != nil && before.def.Service != svc.def.Service {
		r.removeService(id)
		before = nil
	}
	if before == nil {
		r.next.Instances.Add(svc.def.Service, id)
	}
	put(&r.next.Services, id, svc.def)
	put(&r.next.Tokens, id, svc.token)
	r.services[id], r.foldedServices[identity.Fold(id)] = svc, id
}

func (r *registry) removeService(id string) {
	if svc := r.services[id]; svc != nil {
		r.next.Instances.Remove(svc.def.Service, id)
	}
	r.next.Services.Delete(id)
	r.next.Tokens.Delete(id)
	delete(r.services, id)
	delete(r.foldedServices, identity.Fold(id))
}

// setCentral sets what config entries add to a service; nil: nothing is known of that.
func (r *registry) setCentral(id string, config *wire.ServiceConfigResponse) {
	put(&r.next.Central, id, config)
}

func (r *registry) setCheck(c *check) {
	id, before := c.def.CheckID, r.checks[c.def.CheckID]
	if before == nil || before.def.ServiceID != c.def.ServiceID {
		r.removeCheck(id)
		r.foldedChecks[identity.Fold(id)] = id
		r.next.ChecksOf.Add(c.def.ServiceID, id)
	}
	var reader messages.AliasReader
	if c.isAlias() {
		reader = messages.AliasReader{Agent: c.fromConfig, Token: c.token}
	}
	put(&r.next.Checks, id, c.def)
	put(&r.next.Runs, id, c.run)
	put(&r.next.Expires, id, c.expires)
	put(&r.next.AliasReaders, id, reader)
	r.checks[id] = c
}

func (r *registry) removeCheck(id string) {
	c := r.checks[id]
	if c == nil {
		return
	}
	r.next.Checks.Delete(id)
	r.next.Runs.Delete(id)
	r.next.Expires.Delete(id)
	r.next.AliasReaders.Delete(id)
	r.next.ChecksOf.Remove(c.def.ServiceID, id)
	delete(r.checks, id)
	delete(r.foldedChecks, identity.Fold(id))
}

// checksOf returns the checks of a service, ordered by ID.
func (r *registry) checksOf(serviceID string) (all []*check) {
	for _, id := range r.next.ChecksOf.Get(serviceID) {
		all = append(all, r.checks[id])
	}
	return all
}

// conflictingID returns a registered ID that differs from id only in case, given the IDs by their folded form. The catalog
// would take both for the same.
func conflictingID(folded map[string]string, id string) (string, bool) {
	other, known := folded[identity.Fold(id)]
	return other, known && other != id
}

// viewMap is a map of the view whose lists are built only when a view is published.
type viewMap[V any] struct {
	last    ordered.Map[[]V]
	changed map[string]bool // IDs whose entries in last are out of date
}

func (m *viewMap[V]) change(id string) {
	if m.changed == nil {
		m.changed = map[string]bool{}
	}
	m.changed[id] = true
}

// next returns the latest map. entry returns the list of an ID.
func (m *viewMap[V]) next(entry func(id string) []V) ordered.Map[[]V] {
	for id := range m.changed {
		if list := entry(id); len(list) > 0 {
			m.last.Set(id, list)
		} else {
			m.last.Delete(id)
		}
	}
	m.changed = nil
	return m.last
}

package local

import (
	"maps"
	"slices"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// registry has the services and checks by ID, and what finds them without a look at each: an agent may have ten thousand.
// Only the methods of this file change the maps.
type registry struct {
	services map[string]*service
	checks   map[string]*check
	central  map[string]*wire.ServiceConfigResponse // by service ID: what config entries add to a proxy or a gateway

	ofService                    map[string]map[string]bool // by service ID: the IDs of its checks
	foldedServices, foldedChecks map[string]string          // IDs by what the catalog takes them for, which ignores case

	view struct {
		services viewMap[*wire.NodeService]
		checks   viewMap[*wire.HealthCheck]
		checksOf viewMap[[]string]
		runs     viewMap[*wire.CheckType]
		expires  viewMap[time.Time]
		tokens   viewMap[string]
		readers  viewMap[messages.AliasReader]
		central  viewMap[*wire.ServiceConfigResponse]
	}
}

func newRegistry() registry {
	return registry{
		services: map[string]*service{}, checks: map[string]*check{}, central: map[string]*wire.ServiceConfigResponse{},
		ofService: map[string]map[string]bool{}, foldedServices: map[string]string{}, foldedChecks: map[string]string{},
	}
}

// clone returns a copy that can be changed, and that has no view.
func (r *registry) clone() registry {
	c := registry{
		services: maps.Clone(r.services), checks: maps.Clone(r.checks), central: maps.Clone(r.central), ofService: make(map[string]map[string]bool, len(r.ofService)),
		foldedServices: maps.Clone(r.foldedServices), foldedChecks: maps.Clone(r.foldedChecks),
	}
	for id, checks := range r.ofService {
		c.ofService[id] = maps.Clone(checks)
	}
	return c
}

func (r *registry) setService(svc *service) {
	id := svc.def.ID
	if before := r.services[id]; before == nil || before.def != svc.def {
		r.view.services.change(id)
	}
	if before := r.services[id]; before == nil || before.token != svc.token {
		r.view.tokens.change(id)
	}
	r.services[id], r.foldedServices[identity.Fold(id)] = svc, id
}

func (r *registry) removeService(id string) {
	r.view.services.change(id)
	r.view.tokens.change(id)
	delete(r.services, id)
	delete(r.foldedServices, identity.Fold(id))
}

// setCentral sets what config entries add to a service; nil: nothing is known of that.
func (r *registry) setCentral(id string, config *wire.ServiceConfigResponse) {
	if r.central[id] == config {
		return
	}
	r.view.central.change(id)
	if config == nil {
		delete(r.central, id)
	} else {
		r.central[id] = config
	}
}

func (r *registry) setCheck(c *check) {
	id, before := c.def.CheckID, r.checks[c.def.CheckID]
	if before != nil && before.def.ServiceID != c.def.ServiceID {
		r.removeCheck(id)
		before = nil
	}
	if before == nil {
		before = &check{}
		checks := r.ofService[c.def.ServiceID]
		if checks == nil {
			checks = map[string]bool{}
			r.ofService[c.def.ServiceID] = checks
		}
		checks[id], r.foldedChecks[identity.Fold(id)] = true, id
		r.view.checksOf.change(c.def.ServiceID)
	}
	if before.def != c.def {
		r.view.checks.change(id)
	}
	if before.run != c.run {
		r.view.runs.change(id)
	}
	if before.run != c.run && (before.isAlias() || c.isAlias()) {
		r.view.readers.change(id)
	}
	if !before.expires.Equal(c.expires) {
		r.view.expires.change(id)
	}
	r.checks[id] = c
}

func (r *registry) removeCheck(id string) {
	c := r.checks[id]
	if c == nil {
		return
	}
	r.view.checks.change(id)
	r.view.runs.change(id)
	r.view.expires.change(id)
	r.view.checksOf.change(c.def.ServiceID)
	if c.isAlias() {
		r.view.readers.change(id)
	}
	delete(r.checks, id)
	delete(r.foldedChecks, identity.Fold(id))
	if delete(r.ofService[c.def.ServiceID], id); len(r.ofService[c.def.ServiceID]) == 0 {
		delete(r.ofService, c.def.ServiceID)
	}
}

// checksOf returns the checks of a service, ordered by ID.
func (r *registry) checksOf(serviceID string) (all []*check) {
	for _, id := range slices.Sorted(maps.Keys(r.ofService[serviceID])) {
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

// published returns an immutable view of all registrations.
func (r *registry) published() *messages.LocalView {
	return &messages.LocalView{
		Services: r.view.services.next(func(id string) (*wire.NodeService, bool) {
			svc := r.services[id]
			if svc == nil {
				return nil, false
			}
			return svc.def, true
		}),
		Checks: r.view.checks.next(func(id string) (*wire.HealthCheck, bool) {
			c := r.checks[id]
			if c == nil {
				return nil, false
			}
			return c.def, true
		}),
		ChecksOf: r.view.checksOf.next(func(id string) ([]string, bool) {
			return slices.Sorted(maps.Keys(r.ofService[id])), r.ofService[id] != nil
		}),
		Runs: r.view.runs.next(func(id string) (*wire.CheckType, bool) {
			c := r.checks[id]
			if c == nil || c.run == nil {
				return nil, false
			}
			return c.run, true
		}),
		Expires: r.view.expires.next(func(id string) (time.Time, bool) {
			c := r.checks[id]
			if c == nil || c.expires.IsZero() {
				return time.Time{}, false
			}
			return c.expires, true
		}),
		Tokens: r.view.tokens.next(func(id string) (string, bool) {
			svc := r.services[id]
			if svc == nil {
				return "", false
			}
			return svc.token, svc.token != ""
		}),
		AliasReaders: r.view.readers.next(func(id string) (messages.AliasReader, bool) {
			c := r.checks[id]
			if c == nil || !c.isAlias() {
				return messages.AliasReader{}, false
			}
			return messages.AliasReader{Agent: c.fromConfig, Token: c.token}, true
		}),
		Central: r.view.central.next(func(id string) (*wire.ServiceConfigResponse, bool) {
			config := r.central[id]
			return config, config != nil
		}),
	}
}

// viewMap is a map of the view. Those that were published are never changed.
type viewMap[V any] struct {
	last    map[string]V
	changed map[string]bool // IDs whose entries in last are out of date
}

func (m *viewMap[V]) change(id string) {
	if m.changed == nil {
		m.changed = map[string]bool{}
	}
	m.changed[id] = true
}

// next returns the newest map. entry returns the entry of an ID, if it has one.
func (m *viewMap[V]) next(entry func(id string) (V, bool)) map[string]V {
	if m.last != nil && len(m.changed) == 0 {
		return m.last
	}
	if m.last = maps.Clone(m.last); m.last == nil {
		m.last = make(map[string]V, len(m.changed))
	}
	for id := range m.changed {
		if v, ok := entry(id); ok {
			m.last[id] = v
		} else {
			delete(m.last, id)
		}
	}
	m.changed = nil
	return m.last
}

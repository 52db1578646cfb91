package local

import (
	"maps"
	"slices"

	"github.com/actor-consul/consul/messages/mesh"
	"github.com/actor-consul/consul/messages/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// claims records the order in which services claimed each port and socket; see proxy.Machine. An order is persisted only if the
// registrations cannot restore it: the port is contested, or a config entry adds a claim.
type claims struct {
	byKey  map[string][]proxy.Claim   // by proxy.Use.Key, oldest first; the slices are immutable
	keysOf map[string]map[string]bool // by service ID
	view   viewMap[[]proxy.Claim]

	unsaved map[string]bool // the keys whose files are out of date
}

func newClaims() claims {
	return claims{byKey: map[string][]proxy.Claim{}, keysOf: map[string]map[string]bool{}, unsaved: map[string]bool{}}
}

// clone returns a copy that can be changed, and that has no view.
func (c *claims) clone() claims {
	return claims{byKey: maps.Clone(c.byKey), keysOf: maps.Clone(c.keysOf), unsaved: map[string]bool{}}
}

// restore applies a persisted order. It must precede the registrations.
func (c *claims) restore(key string, order []proxy.Claim) {
	c.byKey[key] = order
	c.view.change(key)
	for _, one := range active(order) {
		if c.keysOf[one.ID] == nil {
			c.keysOf[one.ID] = map[string]bool{}
		}
		c.keysOf[one.ID][key] = true
	}
}

// replace sets the claims of an instance.
func (c *claims) replace(id string, all []proxy.Claim) {
	wanted, keys := map[string][]proxy.Claim{}, map[string]bool{}
	for key := range c.keysOf[id] {
		wanted[key] = nil
	}
	for _, one := range all {
		key := one.Key()
		wanted[key], keys[key] = append(wanted[key], one), true
	}
	if c.keysOf[id] = keys; len(keys) == 0 {
		delete(c.keysOf, id)
	}
	for key, own := range wanted {
		before := c.byKey[key]
		next := reordered(before, id, own)
		if slices.Equal(before, next) {
			continue
		}
		if needsFile(before) || needsFile(next) {
			c.unsaved[key] = true
		}
		c.view.change(key)
		if c.byKey[key] = next; len(next) == 0 {
			delete(c.byKey, key)
		}
	}
}

// reordered returns an order in which an instance has the claims own. A new claim comes last, unless the service already uses the
// address in that way: the instance that replaces an older one inherits its place.
func reordered(order []proxy.Claim, id string, own []proxy.Claim) (next []proxy.Claim) {
	pending := map[proxy.Use]proxy.Claim{}
	for _, one := range slices.Backward(own) { // the first claim for a use counts
		pending[one.Use] = one
	}
	place := func(like proxy.Claim) {
		if one, ok := pending[like.Use]; ok && one.Service == like.Service {
			next = append(next, one)
			delete(pending, like.Use)
		}
	}
	for i, one := range order {
		if one.ID == id {
			one = placeOf(one)
		}
		next = append(next, one)
		if one.Vacant || i+1 == len(order) || placeOf(order[i+1]) != placeOf(one) {
			place(one)
		}
	}
	for _, one := range own {
		place(one)
	}
	return pruned(next)
}

// placeOf returns the vacant place that a claim leaves behind.
func placeOf(c proxy.Claim) proxy.Claim {
	return proxy.Claim{Use: c.Use, Service: c.Service, Vacant: true}
}

// maxVacant limits the vacant places in one order.
const maxVacant = 16

// pruned keeps a vacant place only while another claim waits behind it. Otherwise, a service that deregisters and
// registers again would lose its address to that claim.
func pruned(order []proxy.Claim) (kept []proxy.Claim) {
	address := func(c proxy.Claim) string {
		if c.Port != 0 {
			return "" // any host may overlap
		}
		return c.Host
	}
	filled, last, vacant := map[proxy.Claim]bool{}, map[string]int{}, 0
	for i, one := range order {
		if !one.Vacant {
			filled[placeOf(one)], last[address(one)] = true, i
		}
	}
	for i, one := range order {
		if one.Vacant {
			if vacant == maxVacant || filled[one] || last[address(one)] <= i {
				continue
			}
			vacant++
		}
		kept = append(kept, one)
	}
	return kept
}

// active returns an order without its vacant places.
func active(order []proxy.Claim) []proxy.Claim {
	return slices.DeleteFunc(slices.Clone(order), func(c proxy.Claim) bool { return c.Vacant })
}

func needsFile(order []proxy.Claim) bool {
	contested := slices.ContainsFunc(order, func(c proxy.Claim) bool { return c.Service != order[0].Service })
	return slices.ContainsFunc(order, func(c proxy.Claim) bool { return c.FromEntry || contested && c.Role != proxy.Advertises })
}

// maxClaimFiles is how many files one change writes, so that a proxy with many ports does not delay other registrations.
const maxClaimFiles = 16

// takeUnsaved returns the records that bring some of the files up to date.
func (c *claims) takeUnsaved() (all []record) {
	for key := range c.unsaved {
		if len(all) == maxClaimFiles {
			break
		}
		delete(c.unsaved, key)
		r := record{recordKey: recordKey{kindClaim, key}}
		if needsFile(c.byKey[key]) {
			r.claims = c.byKey[key]
		}
		all = append(all, r)
	}
	return all
}

// freeFor reports whether the agent may assign a port to a proxy.
func (c *claims) freeFor(id string, port int) bool {
	order := active(c.byKey[proxy.Use{Port: port}.Key()])
	return len(order) == 0 || order[0].ID == id
}

// updateClaims records the addresses that an instance uses now.
func (s *state) updateClaims(id string) {
	svc := s.services[id]
	if svc == nil {
		s.claims.replace(id, nil)
		return
	}
	var all []proxy.Claim
	var exposed []*wire.CheckType
	if of := s.exposed.proxies[id]; s.isDestination(of, svc.def) {
		exposed = s.exposed.checks[of]
	}
	def, name := *svc.def, svc.def.RepresentedService()
	uses, registered := proxy.Uses(s.node, &def, exposed), map[proxy.Use]bool{}
	for _, use := range uses {
		registered[use] = true
	}
	config := s.central[id]
	if config != nil {
		mesh.Complete(&def.Proxy, config)
		uses = proxy.Uses(s.node, &def, exposed)
	}
	for _, use := range uses {
		all = append(all, proxy.Claim{Use: use, ID: id, Service: name, FromEntry: !registered[use], FromConfig: registered[use] && svc.fromConfig})
	}
	if config == nil && def.Kind == wire.ServiceKindConnectProxy { // until config entries are known, their claims keep their place
		for key := range s.claims.keysOf[id] {
			all = append(all, slices.DeleteFunc(slices.Clone(s.claims.byKey[key]), func(c proxy.Claim) bool {
				return c.ID != id || c.Service != name || !c.FromEntry
			})...)
		}
	}
	s.claims.replace(id, all)
}

package local

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/portclaim"
	"github.com/actor-consul/consul/messages/wire"
)

// claims records the order in which services claimed each port and socket; see proxy.Machine. An order is persisted only if the
// registrations cannot restore it: the port is contested, a config entry adds a claim, or the agent may have assigned the port to a
// sidecar in a configuration file.
type claims struct {
	queues  map[string][]*holders // by portclaim.Use.Key, oldest first
	holders map[place]*holders
	places  map[string][]place // by service ID; the slices are immutable
	view    viewMap[portclaim.Claim]
	// orders caches the results of order. Views share these slices, which only gain claims at the end and lose them at the front.
	orders map[string][]portclaim.Claim

	sidecarPorts portRange

	saved   map[string]bool // the keys that may have a file
	unsaved map[string]bool // the keys that have changed since their file was written
}

// place is a service's position in the queue for an address. It lasts as long as any of the service's instances has that use.
type place struct {
	portclaim.Use
	service string
}

// holders are the claims in one place: one for each instance, oldest first. There is at least one.
type holders struct{ claims []portclaim.Claim }

// indexOf returns the index of an instance's claim, or -1.
func (h *holders) indexOf(id string) int {
	for i := range h.claims {
		if h.claims[i].ID == id {
			return i
		}
	}
	return -1
}

func newClaims() claims {
	return claims{
		queues: map[string][]*holders{}, holders: map[place]*holders{}, places: map[string][]place{},
		saved: map[string]bool{}, unsaved: map[string]bool{}, orders: map[string][]portclaim.Claim{},
	}
}

// clone returns a copy that can be changed, and that has no view.
func (c *claims) clone() claims {
	next := newClaims()
	next.sidecarPorts = c.sidecarPorts
	maps.Copy(next.places, c.places)
	for key, queue := range c.queues {
		for _, h := range queue {
			own := &holders{slices.Clone(h.claims)}
			next.queues[key], next.holders[place{h.claims[0].Use, h.claims[0].Service}] = append(next.queues[key], own), own
		}
	}
	return next
}

// order returns the claims with a key, oldest first.
func (c *claims) order(key string) []portclaim.Claim {
	if queue := c.queues[key]; c.orders[key] == nil && len(queue) > 0 {
		order := make([]portclaim.Claim, 0, len(queue))
		for _, h := range queue {
			order = append(order, h.claims...)
		}
		c.orders[key] = order
	}
	return slices.Clip(c.orders[key])
}

// restore applies a persisted order. It must precede the registrations.
func (c *claims) restore(key string, order []portclaim.Claim) {
	for _, one := range order {
		if at := (place{one.Use, one.Service}); !one.Vacant {
			c.hold(at, one)
			c.places[one.ID] = append(c.places[one.ID], at)
		}
	}
	c.saved[key] = true
	delete(c.unsaved, key)
}

// replace sets the claims of an instance.
func (c *claims) replace(id string, all []portclaim.Claim) {
	var places []place
	kept := map[place]bool{}
	for _, one := range all {
		if at := (place{one.Use, one.Service}); !kept[at] { // the first claim for a use counts
			places, kept[at] = append(places, at), true
			c.hold(at, c.withEarlierToken(at, one))
		}
	}
	for _, at := range c.places[id] {
		if !kept[at] {
			c.release(at, id)
		}
	}
	c.places[id] = places
	if places == nil {
		delete(c.places, id)
	}
}

// hold adds or updates a claim. A new place comes last in its queue.
func (c *claims) hold(at place, one portclaim.Claim) {
	key, h := at.Key(), c.holders[at]
	if h == nil {
		h = new(holders)
		c.holders[at], c.queues[key] = h, append(c.queues[key], h)
	}
	var order []portclaim.Claim
	switch i := h.indexOf(one.ID); {
	case i < 0:
		h.claims = append(h.claims, one)
		if queue := c.queues[key]; c.orders[key] != nil && queue[len(queue)-1] == h {
			order = append(c.orders[key], one)
		}
	case h.claims[i] == one:
		return
	default:
		h.claims[i] = one
	}
	c.changed(key, order)
}

// release removes an instance's claim, and the place together with its last claim.
func (c *claims) release(at place, id string) {
	key, h := at.Key(), c.holders[at]
	if h == nil { // a file has listed the claim twice
		return
	}
	var order []portclaim.Claim
	if c.queues[key][0] == h && h.claims[0].ID == id && c.orders[key] != nil {
		order = c.orders[key][1:]
	}
	h.claims = slices.DeleteFunc(h.claims, func(one portclaim.Claim) bool { return one.ID == id })
	if len(h.claims) == 0 {
		delete(c.holders, at)
		c.queues[key] = slices.DeleteFunc(c.queues[key], func(other *holders) bool { return other == h })
	}
	if len(c.queues[key]) == 0 {
		delete(c.queues, key)
	}
	c.changed(key, order)
}

// changed records a change of a key. order is its new order, or empty if that has to be rebuilt.
func (c *claims) changed(key string, order []portclaim.Claim) {
	c.orders[key] = order
	if len(order) == 0 {
		delete(c.orders, key)
	}
	c.unsaved[key] = true
	c.view.change(key)
}

// withEarlierToken completes a claim from its predecessor: the instance's previous claim, or else the claim of the service's latest
// instance. Services change their tokens one at a time, so a token that a different service also used at the address still counts.
func (c *claims) withEarlierToken(at place, one portclaim.Claim) portclaim.Claim {
	h := c.holders[at]
	if h == nil {
		return one
	}
	before := h.claims[len(h.claims)-1]
	if i := h.indexOf(one.ID); i >= 0 {
		before = h.claims[i]
	}
	one.EarlierToken = before.EarlierToken
	before.EarlierToken = ""
	sharesToken := func(other *holders) bool {
		return other.claims[0].Service != at.service && other.claims[0].SameSocket(at.Use) && slices.ContainsFunc(other.claims, before.SharesToken)
	}
	if one.Token != before.Token && slices.ContainsFunc(c.queues[at.Key()], sharesToken) {
		one.EarlierToken = before.Token
	}
	return one
}

// fingerprint returns the value of portclaim.Claim.Token for a token's secret.
func fingerprint(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:16])
}

func (c *claims) needsFile(key string) bool {
	queue := c.queues[key]
	contested := slices.ContainsFunc(queue, func(h *holders) bool { return h.claims[0].Service != queue[0].claims[0].Service })
	for _, h := range queue {
		for i := range h.claims {
			one := &h.claims[i]
			if one.FromEntry || contested && one.Role != portclaim.Advertises || configuresPort(*one) && c.sidecarPorts.has(one.Port) {
				return true
			}
		}
	}
	return false
}

// configuresPort reports whether a claim is the port of an instance in a configuration file.
func configuresPort(c portclaim.Claim) bool { return c.FromConfig && c.Role == portclaim.Advertises }

// maxClaimFiles is how many files one change writes, so that a proxy with many ports does not delay other registrations.
const maxClaimFiles = 16

// dropUnneeded removes the keys that neither have nor need a file from the unsaved ones.
func (c *claims) dropUnneeded() {
	maps.DeleteFunc(c.unsaved, func(key string, _ bool) bool { return !c.saved[key] && !c.needsFile(key) })
}

// takeUnsaved returns the records that bring some of the files up to date.
func (c *claims) takeUnsaved() (all []record) {
	for key := range c.unsaved {
		if len(all) == maxClaimFiles {
			break
		}
		delete(c.unsaved, key)
		r := record{recordKey: recordKey{kindClaim, key}}
		delete(c.saved, key)
		if c.needsFile(key) {
			r.claims, c.saved[key] = c.order(key), true
		}
		all = append(all, r)
	}
	return all
}

// freeFor reports whether the agent may assign a port to a proxy.
func (c *claims) freeFor(id string, port int) bool {
	order := c.order(portclaim.Use{Port: port}.Key())
	configured := func(other portclaim.Claim) bool { return other.ID != id && configuresPort(other) }
	return len(order) == 0 || order[0].ID == id && !slices.ContainsFunc(order, configured)
}

// updateClaims records the addresses that an instance uses now.
func (s *state) updateClaims(id string) {
	svc := s.services[id]
	if svc == nil {
		s.claims.replace(id, nil)
		return
	}
	var all []portclaim.Claim
	var exposed []*wire.CheckType
	if of := s.exposed.proxies[id]; s.isDestination(of, svc.def) {
		exposed = s.exposed.checks[of]
	}
	def, name := *svc.def, svc.def.RepresentedService()
	uses, registered := proxy.Uses(s.node, &def, exposed), map[portclaim.Use]bool{}
	for _, use := range uses {
		registered[use] = true
	}
	config := s.next.Central.Get(id)
	if config != nil {
		wire.CompleteProxy(&def.Proxy, config)
		uses = proxy.Uses(s.node, &def, exposed)
	}
	token := fingerprint(svc.token)
	for _, use := range uses {
		all = append(all, portclaim.Claim{Use: use, ID: id, Service: name, Token: token, FromEntry: !registered[use], FromConfig: registered[use] && svc.fromConfig})
	}
	if config == nil && def.Kind == wire.ServiceKindConnectProxy { // until config entries are known, their claims keep their place
		for _, at := range s.claims.places[id] {
			h := s.claims.holders[at]
			if one := h.claims[h.indexOf(id)]; one.Service == name && one.FromEntry {
				all = append(all, one)
			}
		}
	}
	s.claims.replace(id, all)
}

package local

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"

	"github.com/actor-consul/consul/messages/mesh"
	"github.com/actor-consul/consul/messages/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// claims records the order in which services claimed each port and socket; see proxy.Machine. An order is persisted only if the
// registrations cannot restore it: the port is contested, or a config entry adds a claim.
type claims struct {
	queues  map[string][]place      // by proxy.Use.Key, oldest first
	holders map[place][]proxy.Claim // one claim for each instance, oldest first
	places  map[string][]place      // by service ID; the slices are immutable
	view    viewMap[[]proxy.Claim]

	saved   map[string]bool // the keys that may have a file
	unsaved map[string]bool // the keys that have changed since their file was written
}

// place is a service's position in the queue for an address. It lasts as long as any of the service's instances has that use.
type place struct {
	proxy.Use
	service string
}

func newClaims() claims {
	return claims{
		queues: map[string][]place{}, holders: map[place][]proxy.Claim{}, places: map[string][]place{},
		saved: map[string]bool{}, unsaved: map[string]bool{},
	}
}

// clone returns a copy that can be changed, and that has no view.
func (c *claims) clone() claims {
	next := newClaims()
	maps.Copy(next.places, c.places)
	for key, queue := range c.queues {
		next.queues[key] = slices.Clone(queue)
	}
	for at, holders := range c.holders {
		next.holders[at] = slices.Clone(holders)
	}
	return next
}

// order returns the claims with a key, oldest first.
func (c *claims) order(key string) []proxy.Claim {
	order := make([]proxy.Claim, 0, len(c.queues[key]))
	for _, at := range c.queues[key] {
		order = append(order, c.holders[at]...)
	}
	return order
}

// restore applies a persisted order. It must precede the registrations.
func (c *claims) restore(key string, order []proxy.Claim) {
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
func (c *claims) replace(id string, all []proxy.Claim) {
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

// indexOf returns the index of an instance's claim among the holders of a place, or -1.
func (c *claims) indexOf(at place, id string) int {
	return slices.IndexFunc(c.holders[at], func(one proxy.Claim) bool { return one.ID == id })
}

// hold adds or updates a claim. A new place comes last in its queue.
func (c *claims) hold(at place, one proxy.Claim) {
	key, holders := at.Key(), c.holders[at]
	if len(holders) == 0 {
		c.queues[key] = append(c.queues[key], at)
	}
	switch i := c.indexOf(at, one.ID); {
	case i < 0:
		c.holders[at] = append(holders, one)
	case holders[i] == one:
		return
	default:
		holders[i] = one
	}
	c.changed(key)
}

// release removes an instance's claim, and the place together with its last claim.
func (c *claims) release(at place, id string) {
	key := at.Key()
	c.holders[at] = slices.DeleteFunc(c.holders[at], func(one proxy.Claim) bool { return one.ID == id })
	if len(c.holders[at]) == 0 {
		delete(c.holders, at)
		c.queues[key] = slices.DeleteFunc(c.queues[key], func(other place) bool { return other == at })
	}
	if len(c.queues[key]) == 0 {
		delete(c.queues, key)
	}
	c.changed(key)
}

func (c *claims) changed(key string) {
	c.unsaved[key] = true
	c.view.change(key)
}

// withEarlierToken completes a claim from its predecessor: the instance's previous claim, or else the claim of the service's latest
// instance. Services change their tokens one at a time, so a token that a different service also used at the address still counts.
func (c *claims) withEarlierToken(at place, one proxy.Claim) proxy.Claim {
	holders := c.holders[at]
	if len(holders) == 0 {
		return one
	}
	before := holders[len(holders)-1]
	if i := c.indexOf(at, one.ID); i >= 0 {
		before = holders[i]
	}
	one.EarlierToken = before.EarlierToken
	before.EarlierToken = ""
	sharesToken := func(other place) bool {
		return other.service != at.service && other.SameSocket(at.Use) && slices.ContainsFunc(c.holders[other], before.SharesToken)
	}
	if one.Token != before.Token && slices.ContainsFunc(c.queues[at.Key()], sharesToken) {
		one.EarlierToken = before.Token
	}
	return one
}

// fingerprint returns the value of proxy.Claim.Token for a token's secret.
func fingerprint(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:16])
}

func needsFile(order []proxy.Claim) bool {
	contested := slices.ContainsFunc(order, func(c proxy.Claim) bool { return c.Service != order[0].Service })
	return slices.ContainsFunc(order, func(c proxy.Claim) bool { return c.FromEntry || contested && c.Role != proxy.Advertises })
}

// maxClaimFiles is how many files one change writes, so that a proxy with many ports does not delay other registrations.
const maxClaimFiles = 16

// dropUnneeded removes the keys that neither have nor need a file from the unsaved ones.
func (c *claims) dropUnneeded() {
	maps.DeleteFunc(c.unsaved, func(key string, _ bool) bool { return !c.saved[key] && !needsFile(c.order(key)) })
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
		if order := c.order(key); needsFile(order) {
			r.claims, c.saved[key] = order, true
		}
		all = append(all, r)
	}
	return all
}

// freeFor reports whether the agent may assign a port to a proxy.
func (c *claims) freeFor(id string, port int) bool {
	queue := c.queues[proxy.Use{Port: port}.Key()]
	return len(queue) == 0 || c.holders[queue[0]][0].ID == id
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
	token := fingerprint(svc.token)
	for _, use := range uses {
		all = append(all, proxy.Claim{Use: use, ID: id, Service: name, Token: token, FromEntry: !registered[use], FromConfig: registered[use] && svc.fromConfig})
	}
	if config == nil && def.Kind == wire.ServiceKindConnectProxy { // until config entries are known, their claims keep their place
		for _, at := range s.claims.places[id] {
			if one := s.claims.holders[at][s.claims.indexOf(at, id)]; one.Service == name && one.FromEntry {
				all = append(all, one)
			}
		}
	}
	s.claims.replace(id, all)
}

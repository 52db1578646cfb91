package dns

import (
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-memdb"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/metric"
)

// dependencies record what a response was made from, while it is being made.
type dependencies struct {
	watch           memdb.WatchSet  // closed when one of the catalog rows that were read changes
	untilNextSecond bool            // the response contains the current time, as the serial of the SOA record
	uncacheable     bool            // the response depends on more than the catalog
	remote          bool            // other servers were asked
	openChain       bool            // a CNAME was not followed to its end, or the end is outside of the zone
	tokenReplaced   <-chan struct{} // closed when DNS clients have another token; nil: never
}

func newDependencies() *dependencies { return &dependencies{watch: memdb.NewWatchSet()} }

// on makes the response depend on the rights of DNS clients.
func (d *dependencies) on(rights acl.Rights) {
	switch r := rights.(type) {
	case *acl.Grant:
		for _, ch := range r.Changed {
			d.watch.Add(ch)
		}
		d.tokenReplaced = r.Replaced
	case *acl.Unresolved:
		d.uncacheable = true
	}
}

// cachedResponse is a response that may be used again, and the conditions for that. It is
// immutable.
type cachedResponse struct {
	*response
	duration *metric.Timer // of queries of this kind
	set      *settings
	madeFrom viewID            // the view that the response was made from
	changes  []<-chan struct{} // the response is invalid once one of them is closed
	expires  time.Time         // zero: never

	tokenReplaced <-chan struct{} // as in dependencies
}

// viewID identifies a view of the catalog, without keeping the view in memory. store is
// the channel that is closed when a restored snapshot replaces the store. A store has one
// view for each index. The zero viewID belongs to no view.
type viewID struct {
	store <-chan struct{}
	index uint64
}

func viewIDOf(v *state.View) viewID { return viewID{v.Abandoned(), v.LastIndex()} }

// cacheable returns a response with the conditions under which it may be used again, or
// nil if it may not.
func (q *query) cacheable(r *response, duration *metric.Timer) *cachedResponse {
	deps := q.deps
	if deps.uncacheable || q.view == nil {
		return nil
	}
	cached := &cachedResponse{response: r, duration: duration, set: q.set, madeFrom: viewIDOf(q.view), tokenReplaced: deps.tokenReplaced}
	for ch := range deps.watch {
		cached.changes = append(cached.changes, ch)
	}
	cached.changes = append(cached.changes, q.view.Abandoned())
	if deps.untilNextSecond {
		cached.expires = q.now.Truncate(time.Second).Add(time.Second)
	}
	return cached
}

// withoutRecords returns a copy of f that only has the conditions.
func (c *cachedResponse) withoutRecords() *cachedResponse {
	conditions := *c
	conditions.response = nil
	return &conditions
}

// valid reports whether the response would be the same with this view and these settings.
// checked is the last view for which that was true; valid updates it. That way, the
// channels are checked only once for each view. This works because a write closes the
// channels before it publishes the view.
func (c *cachedResponse) valid(view *state.View, set *settings, now time.Time, checked *viewID) bool {
	if view == nil || c.set != set || !c.expires.IsZero() && !now.Before(c.expires) {
		return false
	}
	select {
	case <-c.tokenReplaced: // no write to the state says so
		return false
	default:
	}
	id := viewIDOf(view)
	if id == *checked {
		return true
	}
	if c.changed() {
		return false
	}
	*checked = id
	return true
}

// changed reports whether a write has invalidated the response.
func (c *cachedResponse) changed() bool {
	for _, ch := range c.changes {
		select {
		case <-ch:
			return true
		default:
		}
	}
	return false
}

// outdated reports whether the response has changed or expired.
func (c *cachedResponse) outdated() bool {
	return !c.expires.IsZero() && !time.Now().Before(c.expires) || c.changed()
}

// entriesChecked is how many random entries a cache checks for each new one. About one in this many is then outdated.
const entriesChecked = 3

// dropOutdated keeps names that are never queried again from filling a cache.
func dropOutdated[K comparable, E interface{ outdated() bool }](entries map[K]E, drop func(K, E)) {
	left := entriesChecked
	for key, entry := range entries {
		if entry.outdated() {
			drop(key, entry)
		}
		if left--; left == 0 {
			return
		}
	}
}

// maxResponseCache is the memory limit of a response cache, in bytes.
const maxResponseCache = 16 << 20

// responseCache caches responses for both protocols. It is used on the goroutines of
// queries, so it has a lock. The lock is only held for a moment, to look at the map.
type responseCache struct {
	mu      sync.Mutex
	entries map[responseKey]*responseEntry
	size    int // bytes
	maxSize int
}

// responseKey identifies the questions that have the same response.
type responseKey struct {
	name  string // in lower case
	qtype uint16
}

type responseEntry struct {
	*cachedResponse
	checked viewID
	size    int
}

func newResponseCache(maxSize int) *responseCache {
	return &responseCache{entries: map[responseKey]*responseEntry{}, maxSize: maxSize}
}

// get returns a cached response that is still valid, or nil.
func (c *responseCache) get(key responseKey, view *state.View, set *settings, now time.Time) *cachedResponse {
	c.mu.Lock()
	defer c.mu.Unlock()
	entry := c.entries[key]
	if entry == nil {
		return nil
	}
	if !entry.valid(view, set, now, &entry.checked) {
		c.drop(key, entry)
		return nil
	}
	return entry.cachedResponse
}

// put adds a response. If there is no room, it evicts random entries. Those that are
// often needed are soon cached again.
func (c *responseCache) put(key responseKey, response *cachedResponse) {
	size := memMapEntry + len(key.name) + response.memorySize()
	if size > c.maxSize/2 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.entries[key]; old != nil {
		c.drop(key, old)
	}
	dropOutdated(c.entries, c.drop)
	for other, entry := range c.entries {
		if c.size+size <= c.maxSize {
			break
		}
		c.drop(other, entry)
	}
	key.name = strings.Clone(key.name)
	c.entries[key] = &responseEntry{cachedResponse: response, checked: response.madeFrom, size: size}
	c.size += size
}

func (c *responseCache) drop(key responseKey, entry *responseEntry) {
	delete(c.entries, key)
	c.size -= entry.size
}

// lowerCase returns req with its name in lower case. It copies req if it has to change
// it.
func lowerCase(req *dns.Msg) *dns.Msg {
	name := strings.ToLower(req.Question[0].Name)
	if name == req.Question[0].Name {
		return req
	}
	lower := *req
	lower.Question = []dns.Question{{Name: name, Qtype: req.Question[0].Qtype, Qclass: req.Question[0].Qclass}}
	return &lower
}

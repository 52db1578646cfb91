package state

import (
	"reflect"
	"slices"
	"sync"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
	"github.com/actor-consul/consul/messages/wire"
)

// Every proxy watches the discovery chains of its upstreams. A chain is therefore compiled once per change of its config entries,
// and all clients share the result.

// maxChainParts limits the size of the chain cache, in nodes, targets, routes and splits.
const maxChainParts = 100_000

// For each new chain, the cache checks chainsChecked others, and evicts an unknown service's chain if maxChainIdle chains were added
// since its last use.
const (
	chainsChecked = 8
	maxChainIdle  = 2048
)

// chains caches compiled chains, and evicts those not requested recently. It is safe for concurrent use.
type chains struct {
	mu            sync.Mutex
	recent, older map[discoverychain.Request]*compiled
	parts         int    // of the recent ones
	added         uint64 // chains since the start
}

// compiled is the last chain that was compiled for a request.
type compiled struct {
	parts  int    // guarded by chains.mu
	usedAt uint64 // chains.added at its last use; guarded by chains.mu, all else by mu

	mu      sync.Mutex // held while compiling, so that a chain is compiled only once
	index   uint64     // of the view for which it was compiled; 0: not yet
	sources []source
	address *wire.ServiceVirtualIP
	chain   *wire.DiscoveryChain
	err     error
	changed uint64 // the index of the last write that has changed the chain
}

// source is a config entry that a compilation looked up. row is nil if it did not exist.
type source struct {
	kind, name string
	row        *configEntry
}

// DiscoveryChain returns a discovery chain, which must not be modified, with the reply's index and the index of the last write
// that changed the chain.
func (v *View) DiscoveryChain(ws memdb.WatchSet, r discoverychain.Request) (found *wire.DiscoveryChain, index, changed uint64, err error) {
	c := v.chains.find(v, r)
	c.mu.Lock()
	defer c.mu.Unlock()
	if v.index < c.index && !c.current(v, r) { // another client has already seen a newer state
		c = &compiled{}
		c.compile(v, r)
	} else if !c.current(v, r) {
		c.compile(v, r)
		v.chains.resize(c, parts(c.chain))
	}
	for _, s := range c.sources {
		ch, _ := firstWatch[configEntry](v.tx, tableConfigEntries, byID, s.kind, s.name)
		watch(ws, ch)
	}
	ch, _ := firstWatch[wire.ServiceVirtualIP](v.tx, tableVirtualIPs, byID, "", r.Service)
	watch(ws, ch)
	return c.chain, max(v.maxIndex(tableConfigEntries, tableVirtualIPs), 1), c.changed, c.err
}

// find returns the last compilation for a request, or an empty one.
func (c *chains) find(v *View, r discoverychain.Request) *compiled {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.recent[r]
	if known != nil {
		known.usedAt = c.added
		return known
	}
	c.prune(v)
	c.added++
	if known = c.older[r]; known == nil {
		known = &compiled{parts: 1}
	}
	if c.parts+known.parts > maxChainParts || c.recent == nil {
		c.older, c.recent, c.parts = c.recent, map[discoverychain.Request]*compiled{}, 0
	}
	c.recent[r], known.usedAt = known, c.added
	c.parts += known.parts
	return known
}

// prune evicts a few random chains that are no longer needed. An existing service's chain stays, because it is idle while proxies watch it,
// and tells whether a later write has changed it.
func (c *chains) prune(v *View) {
	left := chainsChecked
	for r, known := range c.recent {
		if c.added-known.usedAt >= maxChainIdle && !v.inMesh(r.Service) {
			delete(c.recent, r)
			c.parts -= known.parts
		}
		if left--; left == 0 {
			return
		}
	}
}

// inMesh reports whether a service has a virtual IP, or a config entry that is part of its chain.
func (v *View) inMesh(service string) bool {
	kinds := []string{api.ServiceDefaults, api.ServiceResolver, api.ServiceSplitter, api.ServiceRouter}
	return v.virtualIP(local(service)) != nil ||
		slices.ContainsFunc(kinds, func(kind string) bool {
			return first[configEntry](v.tx, tableConfigEntries, byID, kind, service) != nil
		})
}

// resize records a chain's new size.
func (c *chains) resize(of *compiled, parts int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.parts += parts - of.parts
	of.parts = parts
}

func parts(c *wire.DiscoveryChain) int {
	n := 1
	if c != nil {
		n += len(c.Targets) + len(c.Nodes)
		for _, node := range c.Nodes {
			n += len(node.Routes) + len(node.Splits)
		}
	}
	return n
}

// current reports whether a view would give the same chain.
func (c *compiled) current(v *View, r discoverychain.Request) bool {
	if c.index == 0 || c.address != v.virtualIP(local(r.Service)) {
		return false
	}
	for _, s := range c.sources {
		if first[configEntry](v.tx, tableConfigEntries, byID, s.kind, s.name) != s.row {
			return false
		}
	}
	return true
}

// compile compiles the chain for a view. If the result is unchanged, it keeps its index.
func (c *compiled) compile(v *View, r discoverychain.Request) {
	was, found := c.chain, map[source]wire.ConfigEntry{}
	c.index, c.sources, c.address = max(v.index, 1), nil, v.virtualIP(local(r.Service))
	c.chain, c.err = discoverychain.Compile(func(kind, name string) wire.ConfigEntry {
		s := source{kind: kind, name: name}
		entry, known := found[s]
		if !known {
			s.row = first[configEntry](v.tx, tableConfigEntries, byID, kind, name)
			if s.row != nil {
				entry = s.row.ConfigEntry
			}
			c.sources, found[source{kind: kind, name: name}] = append(c.sources, s), entry
		}
		return entry
	}, r)
	if c.err == nil && c.address != nil {
		c.chain.AutoVirtualIPs, c.chain.ManualVirtualIPs = []string{c.address.IP.String()}, append([]string{}, c.address.ManualIPs...)
	}
	if c.err == nil && was != nil && reflect.DeepEqual(was, c.chain) {
		c.chain = was
	} else {
		c.changed = c.lastChange(v)
	}
}

// lastChange returns the index of the last write to any of the chain's inputs.
func (c *compiled) lastChange(v *View) uint64 {
	index := v.maxIndex(tableVirtualIPs) // also covers a released virtual IP
	if c.address != nil {
		index = c.address.ModifyIndex
	}
	for _, s := range c.sources {
		if s.row != nil {
			index = max(index, s.row.GetModifyIndex())
		} else {
			index = max(index, v.LastChange(DeletedEntry, s.kind+"/"+s.name))
		}
	}
	return max(index, 1)
}

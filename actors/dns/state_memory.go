package dns

import (
	"github.com/miekg/dns"
)

// Estimates of the memory that values need, in bytes: their own allocation, and their
// entry in a map or slice. They are upper bounds. TestMemorySize compares them with the
// heap.
const (
	memCachedResponse = 112 // including the conditions
	memResponse       = 208
	memChannel        = 8 + 96  // a channel, which may only be kept in memory by this reference
	memMapEntry       = 32 + 96 // an entry of a map, and the value that it refers to
	memRecord         = 96      // an address record, and its entry in a slice
	memMsg            = 400     // a parsed query
	memEncoding       = 32
)

// memorySize returns the memory of a cached response and its conditions.
func (c *cachedResponse) memorySize() int {
	return memCachedResponse + len(c.changes)*memChannel + c.response.memorySize()
}

// memorySize returns the memory of a response. Records that belong to several answers are
// counted for each of them.
func (r *response) memorySize() int {
	if r == nil {
		return 0
	}
	n := memResponse + 8*cap(r.weights) + len(r.why.text)
	for _, all := range [][]dns.RR{r.answer, r.ns, r.extra, r.meta} {
		n += recordsMemory(all)
	}
	for _, all := range r.targets {
		n += 24 + recordsMemory(all)
	}
	return n
}

func recordsMemory(all []dns.RR) (n int) {
	for _, rr := range all {
		switch rr := rr.(type) {
		case *dns.A, *dns.AAAA:
			n += memRecord
		case *dns.SRV:
			n += memRecord + 2*len(rr.Target) // the target is a new string, and so is the name of its address record
		default:
			n += memRecord + 64 + dns.Len(rr)
		}
	}
	return n
}

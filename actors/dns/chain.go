package dns

import (
	"slices"
	"strings"

	"github.com/miekg/dns"
)

// maxCNAMEs is the maximum number of names that are followed from one CNAME to the next,
// apart from those that a recursor has followed.
const maxCNAMEs = 8

// followCNAME returns the records that lead from the target of a CNAME or SRV record to
// an address. They come from the zone, from the recursors, or from both. No record has a
// longer TTL than the given one.
func (z *zone) followCNAME(q *query, target string, ttl uint32) []dns.RR {
	path := append(slices.Clip(q.cnamePath), q.name)
	if len(path) > maxCNAMEs || slices.ContainsFunc(path, func(name string) bool { return strings.EqualFold(name, target) }) {
		q.deps.openChain = true
		return nil
	}
	next := *q
	next.name, next.cnamePath, next.trace = target, path, nil
	var records []dns.RR
	if labels, domain, ok := z.domains.find(target); ok {
		next.domain = domain
		records = z.followInside(&next, labels)
	} else {
		records = z.followOutside(&next, ttl)
	}
	return addressChain(records, ttl)
}

// followInside returns the records of a name in the zone.
func (z *zone) followInside(q *query, labels []string) []dns.RR {
	if !q.hasState() && !q.asksServers {
		q.deps.openChain = true
		return nil
	}
	if q.qtype != dns.TypeA && q.qtype != dns.TypeAAAA {
		q.qtype = dns.TypeANY
	}
	r := z.find(q, q.set.parse(labels))
	if r.selectable && len(r.answer) > 1 {
		q.deps.uncacheable = true // the next query gets a different one
	}
	if r.rcode == dns.RcodeServerFailure {
		q.deps.openChain = true
	}
	return r.selectFor(bounds{size: maxTCPSize}, q.intn).answer
}

// followOutside returns the records that the recursors have for a name. They know nothing
// of this zone, so a CNAME that leads back into it is followed here.
func (z *zone) followOutside(q *query, ttl uint32) []dns.RR {
	if q.resolveExternal == nil {
		q.deps.openChain = true
		return nil
	}
	q.deps.uncacheable = true
	records := q.resolveExternal(q.name)
	if end, ok := z.endInside(q.name, records); ok {
		return append(records, z.followCNAME(q, end, ttl)...)
	}
	q.deps.openChain = true
	return records
}

// endInside returns the name in the zone to which the CNAMEs among the records of a
// recursor lead, and whether there is one.
func (z *zone) endInside(name string, records []dns.RR) (string, bool) {
	names := aliases(name, records)
	end := names[len(names)-1]
	_, _, inside := z.domains.find(end)
	return end, inside && len(names) > 1
}

// aliases returns a name and the names that the CNAMEs among records lead to from there.
func aliases(name string, records []dns.RR) []string {
	names := []string{name}
	for i := 0; i < len(names); i++ {
		for _, rr := range records {
			cname, ok := rr.(*dns.CNAME)
			if ok && strings.EqualFold(cname.Hdr.Name, names[i]) && !slices.Contains(names, cname.Target) {
				names = append(names, cname.Target)
			}
		}
	}
	return names
}

// addressChain returns only the CNAME and address records, with a TTL of at most ttl.
func addressChain(records []dns.RR, ttl uint32) []dns.RR {
	var chain []dns.RR
	for _, rr := range records {
		switch h := rr.Header(); h.Rrtype {
		case dns.TypeCNAME, dns.TypeA, dns.TypeAAAA:
			h.Ttl = min(h.Ttl, ttl) // the records are not shared
			chain = append(chain, rr)
		}
	}
	return chain
}

// hasAddress reports whether one of the records is an address.
func hasAddress(records []dns.RR) bool {
	return slices.ContainsFunc(records, func(rr dns.RR) bool {
		return rr.Header().Rrtype == dns.TypeA || rr.Header().Rrtype == dns.TypeAAAA
	})
}

package dns

import (
	"cmp"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// virtual answers with the virtual address of a service, which the proxies of a service mesh intercept. Each datacenter has its
// own, so that a name where other names have a datacenter is that of a cluster peer, as in Consul.
func (z *zone) virtual(q *query, l lookup) *response {
	if l.datacenter != z.datacenter {
		l.peer = cmp.Or(l.peer, l.datacenter)
	}
	l.datacenter = z.datacenter
	address := ""
	if q.askRemote != nil && (q.ofClient || q.tooOld) {
		q.deps.uncacheable, q.deps.remote = true, true
		answer, err := q.askRemote(l)
		if err != nil {
			return serverFailure(lookupFailed(l))
		}
		address = answer.foundVirtual
	} else if q.allows(acl.ServiceRead(l.name)) {
		address = q.view.VirtualIP(q.deps.watch, wire.PeeredServiceName{Peer: l.peer, ServiceName: wire.ServiceName{Name: l.name}})
	}
	addr, ok := parseAddr(address)
	if !ok {
		return &response{withoutSOA: true, why: unknown(l)} // as in Consul: no NXDOMAIN, and no time for which the answer is valid
	}
	r := &response{}
	if q.qtype == dns.TypeA || q.qtype == dns.TypeANY {
		r.answer = append(r.answer, addressRecord(q.name, addr, q.set.nodeTTL))
	}
	if v6, ok := wire.VirtualIPv6(addr); ok && z.ipv6 && (q.qtype == dns.TypeAAAA || q.qtype == dns.TypeANY) {
		r.answer = append(r.answer, addressRecord(q.name, v6, q.set.nodeTTL))
	}
	if len(r.answer) == 0 {
		return z.noData(q)
	}
	return r
}

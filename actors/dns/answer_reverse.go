package dns

import (
	"errors"
	"net/netip"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
)

// arpa answers a question for a name under arpa, such as a PTR question. It returns nil
// if the question is for recursors.
func (z *zone) arpa(q *query, recurse bool) *response {
	q.apex = reverseZone(q.name)
	recurse = recurse && !isTransfer(q.qtype)
	if addr, ok := parseReverse(q.name); ok {
		// Most addresses are not in the catalog, and their lookups must also work while it is unavailable.
		if r := z.reverse(q, addr); r != nil && (!recurse || r.rcode != dns.RcodeServerFailure) {
			return r
		}
	}
	switch {
	case recurse:
		return nil
	case q.qtype == dns.TypeSOA && q.name == q.apex:
		return &response{answer: []dns.RR{z.soa(q)}}
	case isReverseSuffix(q.name):
		return z.noData(q)
	default:
		return z.nxDomain(q, reason{messages.DNSUnknownAddress, "the catalog has no name for this address"})
	}
}

// reverse answers with the name of the node or service that has an address. It returns
// nil if there is none.
func (z *zone) reverse(q *query, addr netip.Addr) *response {
	node, service, err := z.atAddress(q, addr)
	if err != nil {
		q.deps.uncacheable = true
		return serverFailure(noCatalog)
	}
	name, ok, ttl := "", false, q.set.nodeTTL
	if node != "" {
		name, ok = nodeName(node, z.datacenter, z.domain)
	} else if service != "" {
		name, ok = serviceName(service, z.datacenter, z.domain)
		ttl = q.set.serviceTTL(identity.Fold(service))
	}
	switch {
	case !ok:
		return nil
	case q.qtype != dns.TypePTR && q.qtype != dns.TypeANY:
		return z.noData(q)
	default:
		return &response{answer: []dns.RR{&dns.PTR{Hdr: header(q.name, dns.TypePTR, ttl), Ptr: name}}}
	}
}

// errNoState is returned while this agent cannot say which names an address has.
var errNoState = errors.New("no state to answer from")

// atAddress returns the name of the node or service that has an address; both are empty if
// there is none.
func (z *zone) atAddress(q *query, addr netip.Addr) (node, service string, err error) {
	switch {
	case q.asksServers:
		q.deps.uncacheable, q.deps.remote = true, true
		answer, err := q.askRemote(lookup{kind: kindReverse, addr: addr, datacenter: z.datacenter})
		if err != nil {
			return "", "", err
		}
		return answer.foundName.node, answer.foundName.service, nil
	case !q.hasState():
		return "", "", errNoState
	}
	if node := q.view.NodeByAddress(q.deps.watch, addr); node != nil && q.allows(acl.NodeRead(node.Node)) {
		return node.Node, "", nil
	}
	if svc, on := q.view.ServiceByAddress(q.deps.watch, addr); svc != nil && q.allows(acl.ServiceRead(svc.Service)) && q.allows(acl.NodeRead(on)) {
		return "", svc.Service, nil
	}
	return "", "", nil
}

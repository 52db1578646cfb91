package dns

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// node answers with the address and the metadata of a node.
func (z *zone) node(q *query, l lookup) *response {
	switch q.qtype {
	case dns.TypeA, dns.TypeAAAA, dns.TypeANY, dns.TypeTXT:
	case dns.TypeCNAME:
		return z.nodeCNAME(q, l)
	default:
		return &response{} // as in Consul, even if the node does not exist
	}
	node := q.source.node(q, l.name)
	if node == nil {
		return z.missing(q, q.source.hasNodeWithSuffix(q, l.name), unknown(l))
	}
	r := &response{}
	if q.qtype != dns.TypeTXT {
		r.answer = z.nodeAddress(q, node)
	}
	switch {
	case q.qtype == dns.TypeTXT || q.qtype == dns.TypeANY:
		r.answer = append(r.answer, metaRecords(q.name, node, q.set.nodeTTL)...)
	case q.set.NodeMetaTXT:
		r.meta = metaRecords(q.name, node, q.set.nodeTTL)
	}
	return r
}

// nodeCNAME answers with the host name of a node that is registered with one instead of
// an address.
func (z *zone) nodeCNAME(q *query, l lookup) *response {
	r := &response{}
	node := q.source.node(q, l.name)
	if node == nil {
		return r // as with other types
	}
	host := nodeHost(q, node)
	if _, isAddr := parseAddr(host); isAddr {
		return r
	}
	if target, ok := domainName(host); ok {
		r.answer = []dns.RR{&dns.CNAME{Hdr: header(q.name, dns.TypeCNAME, q.set.nodeTTL), Target: target}}
	}
	return r
}

// nodeAddress returns the address record of a node. For a node with a host name, it
// returns a CNAME and the records that lead to the address.
func (z *zone) nodeAddress(q *query, node *wire.Node) []dns.RR {
	host := nodeHost(q, node)
	if addr, ok := parseAddr(host); ok {
		if !wantsAddress(q.qtype, addr) {
			return nil
		}
		return []dns.RR{addressRecord(q.name, addr, q.set.nodeTTL)}
	}
	return z.cname(q, host, q.set.nodeTTL)
}

// cname returns a CNAME record and the records that lead from it to an address. It
// returns nil if target is not a valid name.
func (z *zone) cname(q *query, target string, ttl uint32) []dns.RR {
	if target, ok := domainName(target); ok {
		rr := &dns.CNAME{Hdr: header(q.name, dns.TypeCNAME, ttl), Target: target}
		return append([]dns.RR{rr}, z.followCNAME(q, target, ttl)...)
	}
	return nil
}

// domainName returns s as a fully qualified name, and whether it is a valid one.
func domainName(s string) (string, bool) {
	if s == "" {
		return "", false
	}
	s = dns.Fqdn(s)
	_, ok := dns.IsDomainName(s)
	return s, ok
}

// node implements source.
func (localCatalog) node(q *query, name string) *wire.Node {
	_, node := q.view.Node(q.deps.watch, name)
	if node == nil {
		_, node = q.view.NodeByID(q.deps.watch, name)
	}
	if node != nil && !q.allows(acl.NodeRead(node.Node)) {
		return nil
	}
	return node
}

// hasNodeWithSuffix implements source.
func (localCatalog) hasNodeWithSuffix(q *query, name string) bool {
	return q.allows(acl.NodeRead(name)) && q.view.HasNodeWithSuffix(q.deps.watch, name)
}

// nodeHost returns the address or host name of a node: the one for the IP version of the
// question if the node has it, else its default address.
func nodeHost(q *query, node *wire.Node) string {
	return chooseHost(q, node.Address, func(tag string) string { return node.TaggedAddresses[tag] })
}

// chooseHost returns the tagged address that fits the question, or else the default. A question for neither IP version gets the
// default's version, so that SRV and address lookups agree.
func chooseHost(q *query, address string, tagged func(tag string) string) string {
	host, v4, v6 := address, wire.TaggedAddressLANIPv4, wire.TaggedAddressLANIPv6
	if q.wan {
		host, v4, v6 = cmp.Or(tagged(wire.TaggedAddressWAN), address), wire.TaggedAddressWANIPv4, wire.TaggedAddressWANIPv6
	}
	hostIsV6 := strings.Contains(host, ":")
	wantsV6 := q.qtype == dns.TypeAAAA || q.qtype != dns.TypeA && hostIsV6
	tag := v4
	if wantsV6 {
		tag = v6
	}
	at := tagged(tag)
	if at == "" || at == address && wantsV6 == hostIsV6 { // an agent copies the address into these tags, which must not hide the wan tag
		return host
	}
	return at
}

// metaRecords returns a TXT record for each entry of a node's metadata.
func metaRecords(name string, node *wire.Node, ttl uint32) []dns.RR {
	if len(node.Meta) == 0 {
		return nil
	}
	records := make([]dns.RR, 0, len(node.Meta))
	for _, key := range slices.Sorted(maps.Keys(node.Meta)) {
		text := node.Meta[key]
		if !strings.HasPrefix(strings.ToLower(key), "rfc1035-") {
			text = attribute(key, text)
		}
		records = append(records, &dns.TXT{Hdr: header(name, dns.TypeTXT, ttl), Txt: chunks(text)})
	}
	return records
}

// attribute writes an entry as key=value according to RFC 1464, where a backquote escapes
// the next character.
func attribute(key, value string) string {
	inner := strings.Trim(key, " ")
	lead := len(key) - len(strings.TrimLeft(key, " "))
	trail := len(key) - lead - len(inner)
	quote := strings.NewReplacer("`", "``", "=", "`=")
	return strings.Repeat("` ", lead) + quote.Replace(inner) + strings.Repeat("` ", trail) +
		"=" + strings.ReplaceAll(value, "`", "``")
}

// chunks splits a text into strings of at most 255 bytes, as a TXT record requires, and
// escapes them for miekg/dns.
func chunks(text string) []string {
	const limit = 255
	all := make([]string, 0, 1)
	for len(text) > limit {
		all = append(all, escape(text[:limit]))
		text = text[limit:]
	}
	return append(all, escape(text))
}

package dns

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// zone creates the responses for the zone that this agent answers for.
type zone struct {
	domains      domains
	domain       string // the main domain, in lower case, with a dot at the end
	datacenter   string
	lan          *messages.Published[messages.PoolView] // the servers to name while the catalog has none; may be nil
	translateWAN bool                                   // answer with WAN addresses for other datacenters
	ipv6         bool                                   // see Config.IPv6
	locality     *wire.Locality                         // see Config.Locality
}

func newZone(cfg Config) *zone {
	return &zone{
		domains:      newDomains(cfg.Domain, cfg.AltDomain),
		domain:       strings.ToLower(dns.Fqdn(cfg.Domain)),
		datacenter:   strings.ToLower(cfg.Datacenter),
		lan:          cfg.LAN,
		translateWAN: cfg.TranslateWANAddrs,
		ipv6:         cfg.IPv6,
		locality:     cfg.Locality,
	}
}

// query is a question together with everything that its answer depends on.
type query struct {
	name   string // in lower case
	qtype  uint16
	domain string // the domain of the names in the answer: that of the question, in lower case
	apex   string // the zone that a negative answer is about; empty: domain

	view   *state.View
	rights acl.Rights // of all DNS clients
	set    *settings
	now    time.Time
	intn   func(int) int // returns a random number below its argument

	deps *dependencies // what the answer was made from

	// These fields are set by find: the datacenter that the lookup is for, where its data
	// comes from, and whether to answer with WAN addresses.
	datacenter string
	source     source
	wan        bool

	// askRemote asks a server of the lookup's datacenter, and blocks. nil: there are no
	// other datacenters.
	askRemote func(lookup) (*remoteAnswer, error)
	tooOld    bool // the view is too old; the leader must be asked
	// asksServers is true on a client agent without a state: its servers are asked instead.
	asksServers bool
	// ofClient is true on a client agent. Its state has no config entries, and what follows from them.
	ofClient bool

	// executeQuery executes a prepared query in a datacenter; the empty string means our
	// own. nil: this agent cannot execute them.
	executeQuery func(name, dc string) (*wire.PreparedQueryExecuteResponse, error)

	// queryNames returns the names of the prepared queries of a datacenter. nil: this
	// agent cannot list them.
	queryNames func(dc string) ([]string, error)

	// resolveExternal asks the recursors for the address records of a name outside of the
	// zone. nil: there are no recursors.
	resolveExternal func(name string) []dns.RR

	cnamePath []string // the names whose CNAMEs led to this query
	trace     *trace   // nil unless the query is being explained
}

// hasState reports whether the view has the state of the datacenter.
func (q *query) hasState() bool { return q.view != nil && q.view.LastIndex() > 0 }

// source is where the data for an answer comes from.
type source interface {
	// node returns the node with that name or ID, or nil.
	node(q *query, name string) *wire.Node
	// hasNodeWithSuffix reports whether a node's name has more labels in front of name,
	// such as rack.1 for the name 1.
	hasNodeWithSuffix(q *query, name string) bool
	// instances returns the instances of a service, healthy or not.
	instances(q *query, l lookup) wire.CheckServiceNodes
	// instancesOfAnyTag is like instances, but ignores l.tag. l.moreTags still apply. ok is false if the request fails.
	instancesOfAnyTag(q *query, l lookup) (all wire.CheckServiceNodes, ok bool)
}

// localCatalog is the source for our own datacenter: the view of the query.
type localCatalog struct{}

// answer answers a question for a name in the zone. labels are the labels in front of the
// zone's name.
func (z *zone) answer(q *query, labels []string) *response {
	if isTransfer(q.qtype) {
		return &response{rcode: dns.RcodeNotImplemented, why: noTransfers}
	}
	if !q.hasState() && !q.asksServers {
		q.deps.uncacheable = true
		return serverFailure(noCatalog)
	}
	switch {
	case q.qtype == dns.TypeSOA && len(labels) == 0:
		ns := z.servers(q).selectFor(bounds{size: maxTCPSize}, q.intn)
		return &response{answer: []dns.RR{z.soa(q)}, ns: ns.answer, extra: ns.extra}
	case q.qtype == dns.TypeNS && len(labels) == 0:
		return z.complete(q, z.servers(q))
	}
	return z.complete(q, z.find(q, q.set.parse(labels)))
}

// fromName responds to a query for an addr name, which needs neither the catalog nor a token. It returns nil for other queries.
func (z *zone) fromName(q *query, labels []string) *response {
	if !slices.Contains(labels, "addr") || isTransfer(q.qtype) {
		return nil
	}
	if l := q.set.parse(labels); l.kind == kindAddr {
		return z.complete(q, z.addr(q, l))
	}
	return nil
}

// complete makes a response one that resolvers accept. Its answer section has only
// records that the question asks for, and the CNAMEs that lead to them; for all others,
// BIND answers SERVFAIL. The others become additional records, which are left out if they
// do not fit. A response without data has the SOA record (RFC 2308), also if its CNAMEs lead
// to a name of the zone without an address.
func (z *zone) complete(q *query, r *response) *response {
	if slices.ContainsFunc(r.answer, func(rr dns.RR) bool { return !q.isAnswer(rr, q.name) }) {
		all := r.selectFor(bounds{size: maxTCPSize}, q.intn).answer
		names := []string{q.name}
		if q.qtype != dns.TypeCNAME && q.qtype != dns.TypeANY { // these ask for the CNAME itself
			names = aliases(q.name, all)
		}
		r.answer, r.selectable = nil, false
		for _, rr := range all {
			if slices.ContainsFunc(names, func(name string) bool { return q.isAnswer(rr, name) }) {
				r.answer = append(r.answer, rr)
			} else {
				r.meta = append(r.meta, rr)
			}
		}
	}
	noAddress := (q.qtype == dns.TypeA || q.qtype == dns.TypeAAAA) && !q.deps.openChain && !hasAddress(r.answer)
	if r.rcode == dns.RcodeSuccess && len(r.ns) == 0 && !r.withoutSOA && (len(r.answer) == 0 || noAddress) {
		r.ns = []dns.RR{z.soa(q)}
	}
	return r
}

// isAnswer reports whether a record answers the question if that asks for name. A CNAME
// answers questions of every type.
func (q *query) isAnswer(rr dns.RR, name string) bool {
	h := rr.Header()
	return (h.Rrtype == q.qtype || q.qtype == dns.TypeANY || h.Rrtype == dns.TypeCNAME) && strings.EqualFold(h.Name, name)
}

// isTransfer reports whether a question of that type asks for a zone transfer.
func isTransfer(qtype uint16) bool { return qtype == dns.TypeAXFR || qtype == dns.TypeIXFR }

// find answers a question for the name that l describes.
func (z *zone) find(q *query, l lookup) *response {
	if l.kind == kindAddr { // the name contains the address, so the datacenter does not matter
		return z.addr(q, l)
	}
	if l.kind == kindVirtual {
		return z.virtual(q, l)
	}
	if l.kind == kindInvalid || l.peer != "" && (l.kind == kindQuery || l.kind == kindIngress || l.kind == kindAPIGateway) {
		return z.nxDomain(q, invalidName)
	}
	own := *q
	q = &own
	q.datacenter, q.source, q.wan = z.datacenter, localCatalog{}, false
	if l.kind == kindQuery {
		return z.preparedQuery(q, l)
	}
	if l.datacenter != "" && l.datacenter != z.datacenter {
		if r := z.useRemote(q, l); r != nil {
			return r
		}
	} else if r := z.useLeader(q, l); r != nil {
		return r
	}
	switch l.kind {
	case kindNode:
		return z.node(q, l)
	case kindService, kindConnect, kindIngress, kindAPIGateway:
		return z.service(q, l)
	case kindEmpty:
		return z.missing(q, true, invalidName)
	default:
		return z.nxDomain(q, invalidName)
	}
}

// useRemote makes a server of another datacenter the source of q. If that is not
// possible, it returns the response: NXDOMAIN for an unknown datacenter, SERVFAIL for one
// that does not answer. The response is not cached, because there is no notification when
// it changes.
func (z *zone) useRemote(q *query, l lookup) *response {
	if q.askRemote == nil {
		return z.nxDomain(q, unknownDatacenter(l))
	}
	q.deps.uncacheable, q.deps.remote = true, true
	answer, err := q.askRemote(l)
	switch {
	case errors.Is(err, wire.ErrNoDCPath):
		return z.nxDomain(q, unknownDatacenter(l))
	case err != nil:
		return serverFailure(lookupFailed(l))
	}
	q.datacenter, q.source, q.wan = l.datacenter, answer, z.translateWAN
	return nil
}

// useLeader makes the leader the source of q if the view is too old or missing, or the name is that of a
// cluster peer. If the leader cannot be asked, it returns the response.
func (z *zone) useLeader(q *query, l lookup) *response {
	ask := q.tooOld
	switch l.kind {
	case kindNode, kindService, kindConnect:
		ask = ask || q.asksServers || l.peer != ""
	case kindIngress, kindAPIGateway:
		ask = ask || q.ofClient
	default:
		ask = false
	}
	switch {
	case ask && q.askRemote == nil && l.peer != "":
		return z.nxDomain(q, unknown(l))
	case !ask || q.askRemote == nil:
		return nil
	}
	q.deps.uncacheable, q.deps.remote = true, true
	l.datacenter = z.datacenter
	answer, err := q.askRemote(l)
	switch {
	case err == nil:
		q.source = leaderAnswer{answer}
	case !q.tooOld || !q.set.neverTooOld || l.peer != "": // otherwise this server lags, and its own state is better than none
		return serverFailure(lookupFailed(l))
	}
	return nil
}

// nxDomain answers that a name does not exist.
func (z *zone) nxDomain(q *query, why reason) *response {
	return &response{rcode: dns.RcodeNameError, ns: []dns.RR{z.soa(q)}, why: why}
}

// missing answers for a name without records of any type. If longer names end in it, it still exists (RFC 8020).
func (z *zone) missing(q *query, isSuffix bool, why reason) *response {
	r := z.nxDomain(q, why)
	if isSuffix {
		r.rcode = dns.RcodeSuccess
	}
	return r
}

// noData answers that a name exists but has no records of the type.
func (z *zone) noData(q *query) *response {
	return &response{ns: []dns.RR{z.soa(q)}}
}

// addr answers with the address that the name contains.
func (z *zone) addr(q *query, l lookup) *response {
	rr := addressRecord(q.name, l.addr, q.set.nodeTTL)
	if q.qtype == dns.TypeANY || q.qtype == rr.Header().Rrtype {
		return &response{answer: []dns.RR{rr}}
	}
	return &response{extra: []dns.RR{rr}}
}

// soa returns the SOA record of the zone. Its TTL is the TTL of negative answers.
func (z *zone) soa(q *query) *dns.SOA {
	q.deps.untilNextSecond = true
	soa := q.set.SOA
	return &dns.SOA{
		Hdr:     header(cmp.Or(q.apex, q.domain), dns.TypeSOA, soa.MinTTL),
		Ns:      "ns." + q.domain,
		Mbox:    "hostmaster." + q.domain,
		Serial:  uint32(q.now.Unix()), // wraps (RFC 1982)
		Refresh: soa.Refresh,
		Retry:   soa.Retry,
		Expire:  soa.Expire,
		Minttl:  soa.MinTTL,
	}
}

// maxServers is the maximum number of servers in an answer to NS.
const maxServers = 3

// servers answers with the NS records of healthy servers and their addresses.
func (z *zone) servers(q *query) *response {
	r := &response{selectable: true, limit: maxServers}
	for _, s := range z.candidates(q) {
		name, ok := nodeName(strings.ToLower(s.name), z.datacenter, q.domain)
		if !ok || !isHostName(s.name) {
			continue
		}
		r.answer = append(r.answer, &dns.NS{Hdr: header(q.domain, dns.TypeNS, q.set.nodeTTL), Ns: name})
		var at []dns.RR
		if s.addr.IsValid() {
			at = []dns.RR{addressRecord(name, s.addr, q.set.nodeTTL)}
		}
		r.targets = append(r.targets, at)
	}
	return r
}

// candidate is a server that can have an NS record.
type candidate struct {
	name string
	addr netip.Addr
}

// candidates returns the healthy servers of the catalog. While the catalog has none, it
// returns the living servers of the gossip pool. It leaves out those that DNS clients may not read.
func (z *zone) candidates(q *query) []candidate {
	var found []candidate
	_, all := q.view.CheckServiceNodes(q.deps.watch, wire.ConsulServiceName)
	for _, inst := range healthy(all, q.set.OnlyPassing) {
		addr, _ := parseAddr(inst.Node.Address)
		found = append(found, candidate{inst.Node.Node, addr})
	}
	if len(found) == 0 && z.lan != nil {
		q.deps.uncacheable = true
		if pool := z.lan.Load(); pool != nil {
			for _, m := range pool.Members {
				if s, ok := m.Server(); ok && m.Status == messages.MemberAlive && !pool.Foreign(s) {
					found = append(found, candidate{m.Name, s.Addr.Addr().Unmap()})
				}
			}
		}
	}
	return slices.DeleteFunc(found, func(c candidate) bool {
		return !q.allows(acl.ServiceRead(wire.ConsulServiceName)) || !q.allows(acl.NodeRead(c.name))
	})
}

func header(name string, rrtype uint16, ttl uint32) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: rrtype, Class: dns.ClassINET, Ttl: ttl}
}

// addressRecord returns the A or AAAA record for an address.
func addressRecord(name string, addr netip.Addr, ttl uint32) dns.RR {
	if addr.Is4() {
		return &dns.A{Hdr: header(name, dns.TypeA, ttl), A: addr.AsSlice()}
	}
	return &dns.AAAA{Hdr: header(name, dns.TypeAAAA, ttl), AAAA: addr.AsSlice()}
}

// wantsAddress reports whether the response to a question of type qtype has this address.
// As in Consul, the response to TXT has addresses, too, but as additional records.
func wantsAddress(qtype uint16, addr netip.Addr) bool {
	switch qtype {
	case dns.TypeA:
		return addr.Is4()
	case dns.TypeAAAA:
		return addr.Is6()
	case dns.TypeANY, dns.TypeSRV, dns.TypeTXT:
		return true
	default:
		return false
	}
}

// parseAddr parses an IP address. An IPv4 address that is mapped to IPv6 becomes IPv4.
func parseAddr(s string) (netip.Addr, bool) {
	addr, err := netip.ParseAddr(s)
	return addr.Unmap().WithZone(""), err == nil
}

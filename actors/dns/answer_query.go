package dns

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state/omitted"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// preparedQuery answers with the result of a prepared query, in the order of the result.
// The result may come from another datacenter. It depends on the client, so the response
// is not cached.
func (z *zone) preparedQuery(q *query, l lookup) *response {
	if q.executeQuery == nil {
		return z.nxDomain(q, unknown(l))
	}
	q.deps.uncacheable, q.deps.remote = true, true
	dc := l.datacenter
	if dc == z.datacenter {
		dc = ""
	}
	found, err := q.executeQuery(l.name, dc)
	switch {
	case errors.Is(err, wire.ErrNoDCPath):
		return z.noSuchQuery(q, l.name, dc, unknownDatacenter(l))
	case errors.Is(err, endpoint.ErrQueryNotFound):
		return z.noSuchQuery(q, l.name, dc, unknown(l))
	case err != nil:
		return serverFailure(lookupFailed(l))
	case len(found.Nodes) == 0:
		return z.noSuchQuery(q, l.name, dc, reason{messages.DNSEmptyQuery, "the prepared query finds no healthy instance"})
	}
	q.trace.begin(found.Nodes)
	if found.Datacenter != "" && found.Datacenter != z.datacenter {
		q.datacenter, q.wan = found.Datacenter, z.translateWAN
	}
	q.intn = func(int) int { return 0 } // the result is ordered; the first is best
	instances := make([]*wire.CheckServiceNode, len(found.Nodes))
	for i := range found.Nodes {
		instances[i] = &found.Nodes[i]
	}
	rule := omitted.Rule{OnlyPassing: found.OnlyPassing, IgnoresFailure: found.IgnoresSerfHealth, IgnoresTags: found.IgnoresOtherChecks}
	instances = z.omitFailed(q, instances, rule)
	r := z.records(q, instances, nil, queryTTL(q, found))
	r.ranked = true
	return forOneClient(r)
}

// noSuchQuery answers for a name that is not a prepared query, or whose query has no
// result. The name may still exist as the end of a longer one: queries may have dots in
// their names, and names of RFC 2782 end in _tcp.
func (z *zone) noSuchQuery(q *query, name, dc string, why reason) *response {
	isSuffix := strings.HasPrefix(name, "_")
	if !isSuffix && q.queryNames != nil {
		all, err := q.queryNames(dc)
		isSuffix = err != nil || slices.ContainsFunc(all, func(other string) bool { return hasLabelSuffix(other, name) }) // also if the names cannot be listed
	}
	return forOneClient(z.missing(q, isSuffix, why))
}

// queryTTL returns the TTL of the query, or that of the service if the query has none.
func queryTTL(q *query, found *wire.PreparedQueryExecuteResponse) uint32 {
	if d, err := time.ParseDuration(found.DNS.TTL); err == nil {
		return seconds(d)
	}
	return q.set.serviceTTL(identity.Fold(found.Service))
}

// isNotFound reports whether an error says that a query or a datacenter does not exist.
func isNotFound(err error) bool {
	return errors.Is(err, endpoint.ErrQueryNotFound) || errors.Is(err, wire.ErrNoDCPath)
}

func forOneClient(r *response) *response {
	r.perClient = true
	return r
}

// setSubnetScope marks an answer as valid only for the client's subnet (RFC 7871).
func setSubnetScope(m *dns.Msg) {
	if opt := m.IsEdns0(); opt != nil {
		for _, o := range opt.Option {
			if subnet, ok := o.(*dns.EDNS0_SUBNET); ok {
				subnet.SourceScope = subnet.SourceNetmask
			}
		}
	}
}

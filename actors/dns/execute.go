package dns

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/miekg/dns"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/lastgood"
	"github.com/actor-consul/consul/messages/wire"
)

// executeTimeout is the time limit for a prepared query. Resolvers do not wait longer.
const executeTimeout = 5 * time.Second

var errTooManyQueries = errors.New("too many concurrent prepared queries; rejecting this one")

// executeFunc returns the function that executes prepared queries for a client, or uses a
// cached result. It returns nil if this agent cannot execute them. The function blocks
// the goroutine of the client's query.
func (s *server) executeFunc(lower *dns.Msg, client netip.Addr, set *settings) func(name, dc string) (*wire.PreparedQueryExecuteResponse, error) {
	if s.cfg.Execute == nil {
		return nil
	}
	source := querySource(lower, client)
	return func(name, dc string) (*wire.PreparedQueryExecuteResponse, error) {
		found, err := s.fetchOrRecall(lookup{kind: kindQuery, name: name, datacenter: dc}, set, func() (remoteResult, error) {
			args := executeRequest(name, dc, s.cfg.Datacenter, s.cfg.NodeName, set)
			args.Source.Ip = source
			found, err := s.executeUncached(client, args, set)
			return remoteResult{query: found}, err
		})
		return found.query, err
	}
}

// executeRequest returns the request for a prepared query in the datacenter dc, from the agent on a node.
func executeRequest(name, dc, ownDatacenter, node string, set *settings) *wire.PreparedQueryExecuteRequest {
	return &wire.PreparedQueryExecuteRequest{
		Datacenter: dc, QueryIDOrName: name, Agent: wire.QuerySource{Datacenter: ownDatacenter, Node: node},
		QueryOptions: wire.QueryOptions{AllowStale: set.AllowStale},
	}
}

// queryNamesFunc returns the function that lists the names of prepared queries, or nil if
// this agent cannot list them.
func (s *server) queryNamesFunc(client netip.Addr) func(dc string) ([]string, error) {
	if s.cfg.QueryNames == nil {
		return nil
	}
	return func(dc string) ([]string, error) {
		release, err := s.acquireExecuteSlot(client)
		if err != nil {
			return nil, err
		}
		defer release()
		ctx, cancel := context.WithTimeout(fair.WithAddress(s.ctx, client), lastgood.FreshTimeout)
		defer cancel()
		return s.cfg.QueryNames(ctx, dc)
	}
}

// acquireExecuteSlot takes one of the slots for requests about prepared queries. The
// caller must call release.
func (s *server) acquireExecuteSlot(client netip.Addr) (release func(), err error) {
	caller := fair.Caller{Address: client}
	if !s.executeSlots.Take(caller) {
		return nil, s.refusals.Reject("dns_prepared_queries", caller, errTooManyQueries)
	}
	return func() { s.executeSlots.Release(caller) }, nil
}

// executeUncached lets a server execute a prepared query. If the result is older than
// max_stale, the leader executes the query again.
func (s *server) executeUncached(client netip.Addr, args *wire.PreparedQueryExecuteRequest, set *settings) (*wire.PreparedQueryExecuteResponse, error) {
	release, err := s.acquireExecuteSlot(client)
	if err != nil {
		return nil, err
	}
	defer release()
	ctx, cancel := context.WithTimeout(fair.WithAddress(s.ctx, client), executeTimeout)
	defer cancel()
	found, err := s.cfg.Execute(ctx, args)
	if err == nil && set.AllowStale && set.MaxStale > 0 && found.LastContact > set.MaxStale {
		args.AllowStale = false
		found, err = s.cfg.Execute(ctx, args)
	}
	if err != nil {
		s.log.Debug("cannot execute a prepared query", zap.String("query", args.QueryIDOrName), zap.Error(err))
		return nil, err
	}
	countStale(found.LastContact)
	return found, nil
}

// querySource returns the address that a prepared query uses as the client's location:
// the EDNS client subnet if the query has one, else the address of the client.
func querySource(lower *dns.Msg, client netip.Addr) string {
	if opt := lower.IsEdns0(); opt != nil {
		for _, o := range opt.Option {
			if subnet, ok := o.(*dns.EDNS0_SUBNET); ok {
				return subnet.Address.String()
			}
		}
	}
	if !client.IsValid() {
		return ""
	}
	return client.String()
}

// addressOf returns the address of a client.
func addressOf(client net.Addr) netip.Addr {
	at, _ := netip.ParseAddrPort(client.String())
	return at.Addr().Unmap().WithZone("")
}

package dns

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/limits"
	"github.com/actor-consul/consul/messages/wire"
)

// RemoteCatalog sends requests to a server of another datacenter, or of our own. Its functions block the
// goroutine of a query, until the context ends at the latest. An error that wraps
// wire.ErrNoDCPath means that the datacenter does not exist.
type RemoteCatalog struct {
	// Node returns the node with that name, or nil.
	Node func(context.Context, *wire.NodeSpecificRequest) (*wire.Node, error)
	// Datacenters returns the names of all datacenters.
	Datacenters func(context.Context) ([]string, error)
	// Instances returns the instances of a service, healthy or not.
	Instances func(context.Context, *wire.ServiceSpecificRequest) (wire.CheckServiceNodes, error)
	// VirtualIP returns the virtual address of a service, or nothing.
	VirtualIP func(context.Context, *wire.ServiceSpecificRequest) (string, error)
	// AtAddress returns the name of the node that has an address, or else of the service
	// that has it.
	AtAddress func(context.Context, netip.Addr, wire.QueryOptions) (node, service string, err error)
}

// remoteAnswer is the answer of another server to one lookup. It is a source. It is
// immutable, because all queries that waited for it share it.
type remoteAnswer struct {
	foundNode      *wire.Node
	foundInstances wire.CheckServiceNodes
	foundName      struct{ node, service string } // of an address
	foundVirtual   string                         // the virtual address of a service
}

func (a *remoteAnswer) node(*query, string) *wire.Node                  { return a.foundNode }
func (a *remoteAnswer) instances(*query, lookup) wire.CheckServiceNodes { return a.foundInstances }

// hasNodeWithSuffix implements source. It always returns false: to find out, it would
// have to fetch the list of all nodes for each name that does not exist.
func (a *remoteAnswer) hasNodeWithSuffix(*query, string) bool { return false }

// instancesOfAnyTag implements source. It sends another request.
func (a *remoteAnswer) instancesOfAnyTag(q *query, l lookup) (wire.CheckServiceNodes, bool) {
	l.tag, l.datacenter = "", q.datacenter
	if answer, err := q.askRemote(l); err == nil {
		return answer.foundInstances, true
	}
	return nil, false
}

// leaderAnswer is the answer of a server of our own datacenter. It is used when the view is
// too old, or missing.
type leaderAnswer struct{ *remoteAnswer }

func (leaderAnswer) hasNodeWithSuffix(q *query, name string) bool {
	return localCatalog{}.hasNodeWithSuffix(q, name)
}

// maxSilentDatacenters limits the number of datacenters that are remembered as silent.
const maxSilentDatacenters = 64

// errTooManyLookups is returned when the limit of waiting queries is reached.
var errTooManyLookups = errors.New("too many queries are waiting for other datacenters")

// remoteClient looks up names in other datacenters. Lookups of the same name at the same
// time share one request (single flight). Its methods are called on many goroutines, and
// block.
type remoteClient struct {
	cfg      Config
	log      *zap.Logger
	slots    *fair.Pool // one for each query that waits
	refusals *limits.Refusals

	mu     sync.Mutex
	calls  map[lookup]*remoteCall
	silent map[string]bool // the datacenters that the log has reported as not answering
}

// remoteCall is a request that one or more queries wait for.
type remoteCall struct {
	done   chan struct{} // closed when the fields below are set
	answer *remoteAnswer
	err    error
}

func newRemoteClient(cfg Config, log *zap.Logger, refusals *limits.Refusals) *remoteClient {
	return &remoteClient{
		cfg: cfg, log: log, refusals: refusals, slots: fair.NewPool(cfg.Limits.RemoteLookups),
		calls: map[lookup]*remoteCall{}, silent: map[string]bool{},
	}
}

// askRemoteFunc returns the function that looks up names at other servers, or uses a
// cached answer.
func (s *server) askRemoteFunc(client netip.Addr, set *settings) func(lookup) (*remoteAnswer, error) {
	return func(l lookup) (*remoteAnswer, error) {
		result, err := s.fetchOrRecall(l, set, func() (remoteResult, error) {
			answer, err := s.remote.lookUp(s.ctx, client, l, set)
			return remoteResult{catalog: answer}, err
		})
		return result.catalog, err
	}
}

// lookUp returns the answer of the lookup's datacenter. It blocks until there is one,
// until ctx ends, or until RemoteTimeout.
func (c *remoteClient) lookUp(ctx context.Context, client netip.Addr, l lookup, set *settings) (*remoteAnswer, error) {
	if !c.slots.Take(fair.Caller{Address: client}) {
		return nil, c.refusals.Reject("dns_remote_lookups", fair.Caller{Address: client}, errTooManyLookups)
	}
	defer c.slots.Release(fair.Caller{Address: client})
	call, isNew := c.callFor(l)
	if isNew {
		c.run(fair.WithAddress(ctx, client), l, set, call)
	}
	select {
	case <-call.done:
		return call.answer, call.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// callFor returns the running call for a lookup. If there is none, it returns a new one, which the caller must run.
func (c *remoteClient) callFor(l lookup) (call *remoteCall, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if call = c.calls[l]; call != nil {
		return call, false
	}
	call = &remoteCall{done: make(chan struct{})}
	c.calls[l] = call
	return call, true
}

// run sends a call's request on the goroutine of its first query.
func (c *remoteClient) run(ctx context.Context, l lookup, set *settings, call *remoteCall) {
	defer c.finish(l, call)
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Limits.RemoteTimeout)
	defer cancel()
	call.answer, call.err = c.cfg.Remote.ask(ctx, l, set)
}

// finish passes the result of a call to the queries that wait for it, and logs when a
// datacenter stops answering or answers again. It is deferred, so that a panic only makes
// this call fail.
func (c *remoteClient) finish(l lookup, call *remoteCall) {
	if reason := recover(); reason != nil {
		call.err = fmt.Errorf("the request failed: %v", reason)
		panics.Log(c.log, "the DNS listener panicked on a request to another server", reason)
	}
	c.mu.Lock()
	delete(c.calls, l)
	silent := call.err != nil && !errors.Is(call.err, wire.ErrNoDCPath)
	changed := c.noteSilence(l.datacenter, silent)
	c.mu.Unlock()
	close(call.done)
	switch {
	case changed && l.datacenter == strings.ToLower(c.cfg.Datacenter):
		c.log.Warn("forwarding DNS queries to the servers because this agent's state is missing or too stale (dns_config.allow_stale, max_stale)",
			zap.Bool("answers", !silent), zap.Error(call.err))
	case changed && silent:
		c.log.Warn("a remote datacenter is not responding; queries for it get the last cached response, or SERVFAIL",
			zap.String("datacenter", l.datacenter), zap.Error(call.err))
	case changed:
		c.log.Info("the remote datacenter has recovered", zap.String("datacenter", l.datacenter))
	case silent:
		c.log.Debug("a remote datacenter is not responding", zap.String("datacenter", l.datacenter), zap.Error(call.err))
	}
}

// noteSilence records whether a datacenter is silent, and reports whether that has
// changed.
//
// While no server of our own datacenter can be asked, this agent does not know which
// datacenters exist. Every invented one then looks silent. Therefore only a limited
// number of them is recorded and logged.
func (c *remoteClient) noteSilence(datacenter string, silent bool) (changed bool) {
	wasSilent, full := c.silent[datacenter], len(c.silent) >= maxSilentDatacenters
	switch {
	case !silent && full:
		clear(c.silent)
	case !silent:
		delete(c.silent, datacenter)
	case !full:
		c.silent[datacenter] = true
	}
	return silent != wasSilent && (!silent || !full)
}

func (c *RemoteCatalog) ask(ctx context.Context, l lookup, set *settings) (*remoteAnswer, error) {
	if l.kind == kindEmpty { // a name without records, such as dc2.consul, exists if its datacenter does
		known, err := c.Datacenters(ctx)
		if err == nil && !slices.Contains(known, l.datacenter) {
			err = wire.ErrNoDCPath
		}
		return &remoteAnswer{}, err
	}
	opts := wire.QueryOptions{AllowStale: set.AllowStale, MaxStaleDuration: set.MaxStale}
	if l.kind == kindReverse {
		answer := &remoteAnswer{}
		var err error
		answer.foundName.node, answer.foundName.service, err = c.AtAddress(ctx, l.addr, opts)
		return answer, err
	}
	if l.kind == kindNode {
		node, err := c.Node(ctx, &wire.NodeSpecificRequest{Datacenter: l.datacenter, Node: l.name, PeerName: l.peer, QueryOptions: opts})
		return &remoteAnswer{foundNode: node}, err
	}
	args := &wire.ServiceSpecificRequest{
		Datacenter: l.datacenter, ServiceName: l.name, Connect: l.kind == kindConnect, Ingress: l.kind == kindIngress, PeerName: l.peer, QueryOptions: opts,
	}
	if l.kind == kindVirtual {
		address, err := c.VirtualIP(ctx, args)
		return &remoteAnswer{foundVirtual: address}, err
	}
	if l.hasTags() {
		args.ServiceTags, args.TagFilter = l.appendTags(nil), true
	}
	if l.kind == kindAPIGateway {
		args.Ingress, args.ServiceKind = true, wire.ServiceKindAPIGateway
	}
	instances, err := c.Instances(ctx, args)
	if l.kind == kindAPIGateway { // an older server returns ingress gateways instead
		instances = slices.DeleteFunc(slices.Clone(instances), func(n wire.CheckServiceNode) bool { return n.Service.Kind != wire.ServiceKindAPIGateway })
	}
	return &remoteAnswer{foundInstances: instances}, err
}

package healthstream

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxQueries limits the blocking queries of all streams of an agent.
	maxQueries = 16384
	// maxUnlisted is how many services a stream queries without first listing those that exist and that its token can read.
	maxUnlisted = 8
	// queryWait is how long a query blocks. It limits how late a stream notices a server without a leader, or rebuilt servers
	// whose indexes are lower than before.
	queryWait = 20 * time.Second
	// queryPause is the minimum time between two queries for a service.
	queryPause = 50 * time.Millisecond
	// A query is tried maxAttempts times, retryDelay apart, before its error ends the stream.
	maxAttempts = 3
	retryDelay  = time.Second
	// serviceList stands for the query that lists the services. No service has this name.
	serviceList = ""
)

var errTooManyQueries = fmt.Errorf("%w: health streams may forward %d blocking queries; select fewer services, or use an agent that has the catalog",
	messages.ErrOverloaded, maxQueries)

// queries is the source of one stream at an agent that does not have the catalog. It runs a blocking query for each service, with
// the client's token. Every version of Consul serves these queries.
type queries struct {
	access     dispatch.Access
	datacenter string
	selected   []string // sorted, in lower case; empty: all services
	slots      *fair.Pool
	stop       context.CancelFunc
	changed    chan struct{} // has a value if latest may return something new

	mu       sync.Mutex // protects the fields below
	table    state.InstanceTable
	index    uint64
	running  map[string]context.CancelFunc // by service, in lower case
	pending  map[string]bool               // queries without a first response
	stale    map[string]bool               // queries whose last response was stale or an error
	complete bool                          // pending has been empty
	err      error
}

// startQueries watches the services, whose names are in lower case. Without any, it watches all services.
func (h *Hub) startQueries(ctx context.Context, access dispatch.Access, datacenter string, services []string) *queries {
	q := &queries{
		access: access, datacenter: datacenter, selected: services, slots: h.queries, changed: make(chan struct{}, 1), table: state.NewInstanceTable(),
		running: map[string]context.CancelFunc{}, pending: map[string]bool{}, stale: map[string]bool{},
	}
	ctx, q.stop = context.WithCancel(ctx)
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(services) > 0 && len(services) <= maxUnlisted {
		for _, name := range services {
			q.watchService(ctx, name)
		}
	} else {
		startLoop(ctx, q, serviceList, endpoint.ListServices,
			func(opts wire.QueryOptions) *wire.DCSpecificRequest {
				return &wire.DCSpecificRequest{Datacenter: datacenter, QueryOptions: opts}
			},
			func(reply *wire.IndexedServices) { q.setServices(ctx, reply.Services) })
	}
	return q
}

// latest returns the current version. It is incomplete until every query has had a response.
func (q *queries) latest() (v version, complete bool, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return version{instances: q.table.Set(), index: q.index, status: Status{Stale: len(q.stale) > 0, Forwarded: true}}, q.complete, q.err
}

// setServices starts and stops queries to match the catalog's services. The caller holds the lock.
func (q *queries) setServices(ctx context.Context, services wire.Services) {
	listed := make(map[string]bool, len(services))
	for name := range services {
		name = identity.Fold(name)
		if _, named := slices.BinarySearch(q.selected, name); !named && len(q.selected) > 0 {
			continue
		}
		if listed[name] = true; name != serviceList && q.running[name] == nil {
			q.watchService(ctx, name)
		}
	}
	for name, cancel := range q.running {
		if !listed[name] {
			cancel()
			q.table.Replace(name, nil)
			delete(q.running, name)
			delete(q.pending, name)
			delete(q.stale, name)
		}
	}
}

// watchService starts the query for a service. The caller holds the lock.
func (q *queries) watchService(ctx context.Context, name string) {
	ctx, q.running[name] = context.WithCancel(ctx)
	startLoop(ctx, q, name, endpoint.HealthServiceNodes,
		func(opts wire.QueryOptions) *wire.ServiceSpecificRequest {
			return &wire.ServiceSpecificRequest{Datacenter: q.datacenter, ServiceName: name, QueryOptions: opts}
		},
		func(reply *wire.IndexedCheckServiceNodes) { q.table.Replace(name, reply.Nodes) })
}

// startLoop repeats a blocking query until ctx is canceled. The caller holds the lock, and apply is also called with it.
func startLoop[A, R any](ctx context.Context, q *queries, name string, read endpoint.Read[A, R], args func(wire.QueryOptions) *A, apply func(*R)) {
	caller := q.access.Share().Caller()
	if !q.slots.Take(caller) {
		q.err = errTooManyQueries
		return
	}
	q.pending[name] = true
	loop := watch.Loop[*R]{
		Pause: queryPause, Wait: queryWait,
		Ask: func(ctx context.Context, opts wire.QueryOptions) (*R, uint64, error) {
			reply := new(R)
			err := dispatch.Read(ctx, q.access, read, args(opts), reply)
			return reply, any(reply).(wire.Reply).Meta().Index, err
		},
		Use: func(ctx context.Context, reply *R, _ uint64) error {
			q.update(ctx, func() {
				apply(reply)
				q.responded(name, any(reply).(wire.Reply).Meta())
			})
			return nil
		},
		Failed: func(ctx context.Context, err error, inARow int) time.Duration {
			q.update(ctx, func() {
				if q.stale[name] = true; inARow >= maxAttempts || wire.IsDenied(err) {
					q.err = err
				}
			})
			return retryDelay
		},
	}
	go func() {
		defer q.slots.Release(caller)
		loop.Run(ctx)
	}()
}

// responded records a query's response. The caller holds the lock.
func (q *queries) responded(name string, meta *wire.QueryMeta) {
	delete(q.pending, name)
	delete(q.stale, name)
	if isStale(meta) {
		q.stale[name] = true
	}
	q.index, q.complete = max(q.index, meta.Index), q.complete || len(q.pending) == 0
}

// update makes a change under the lock and wakes the stream, unless the query was canceled.
func (q *queries) update(ctx context.Context, change func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	change()
	select {
	case q.changed <- struct{}{}:
	default:
	}
}

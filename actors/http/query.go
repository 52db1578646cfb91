package http

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/render"
	"github.com/actor-consul/consul/messages/wire"
)

// query describes a read of the API. Its methods do what is the same for all reads: consistency,
// blocking, headers, and one cached encoding for all clients that get the same answer.
type query[A, R any] struct {
	read endpoint.Read[A, R]
	// args reads the arguments from the URL, except the options that every read has.
	args func(*request, *A) error
	// show makes the answer from the reply of the endpoint. Other requests may share the reply,
	// so show must not change it.
	show func(*request, *R) (*answer, error)
	// encodingName names the encoding that show makes for a request. All requests with the same
	// reply and the same name get the same cached bytes, so show may depend on nothing else. The
	// QueryMeta of a cached reply is not filled in. Without encodingName, show runs for every
	// request.
	encodingName func(*request) string
	// cacheable says that the answer is kept for later requests that do not block.
	cacheable bool
	// health selects the service instances of a list. Optional.
	health func(*request) wire.HealthFilterType

	tenancy             tenancyRule
	noConsistencyHeader bool // leave out X-Consul-Effective-Consistency, as Consul does here
	agentCache          bool // Consul's agent caches this read: answer ?cached with X-Cache
	plainErrors         bool // errors have no headers about the index and the leader, as in Consul here
	acceptsJSON         bool // set by list
}

// tenancyRule says whether a request may name a namespace or a partition. They are a feature of
// Consul Enterprise.
type tenancyRule int

const (
	refuseTenancy   tenancyRule = iota // refuse both
	refusePartition                    // accept the default namespace, refuse the partition
	ignoreTenancy                      // accept the default of both
)

// list returns the handler of a query that responds with render.List of its reply. A server may encode that list, unless it is empty,
// and show is then skipped. show is optional.
func (q query[A, R]) list() handler {
	if q.acceptsJSON = true; q.health == nil {
		q.health = func(*request) wire.HealthFilterType { return wire.HealthFilterNone }
	}
	if q.show == nil {
		q.show = func(r *request, reply *R) (*answer, error) {
			return listAnswer(any(reply).(wire.Reply), q.health(r)), nil
		}
	}
	return q.handle
}

func listAnswer(reply wire.Reply, health wire.HealthFilterType) *answer {
	if list := render.List(reply, health); list != nil {
		return jsonAnswer(list)
	}
	return jsonAnswer([]struct{}{})
}

// handle answers a request. It is a handler.
func (q query[A, R]) handle(r *request) (*answer, error) {
	if err := r.checkTenancy(q.tenancy); err != nil {
		return nil, err
	}
	args := new(A)
	opts := any(args).(wire.Read).Options()
	if err := r.options(opts); err != nil {
		return nil, err
	}
	translates := r.api.cfg.TranslateWANAddrs && r.datacenter() != r.api.cfg.Facts.Datacenter
	// ?cached keeps the decoded reply for an outage. A merged proxy config has structs, whose JSON differs from that of the decoded maps.
	if q.acceptsJSON && !translates && !opts.UseCache && !r.flag("merge-central-config") {
		opts.AcceptsJSON, opts.JSONHealthFilter = true, q.health(r)
	}
	if err := q.args(r, args); err != nil {
		return nil, err
	}
	result, err := q.execute(r, args, opts)
	if err != nil {
		if !q.plainErrors {
			setMeta(r.out.Header(), new(wire.QueryMeta), "")
		}
		return nil, err
	}
	if cfg := &r.api.cfg; cfg.TranslateWANAddrs && any(args).(wire.Request).RequestDatacenter() != cfg.Facts.Datacenter {
		translate(result.Reply)
	}
	return q.answer(r, opts, result)
}

// answer makes the answer for a result, with the headers of a read. It uses the cached encoding if there is one.
func (q query[A, R]) answer(r *request, opts *wire.QueryOptions, result dispatch.Result[R]) (ans *answer, err error) {
	switch {
	case result.Meta.Trailer != nil && opts.AcceptsJSON:
		ans = jsonAnswer(encodedJSON(result.Meta.Trailer))
	case result.Cached == nil || q.encodingName == nil:
		ans, err = q.show(r, result.Own())
	default:
		e := q.sharedEncoding(r, result)
		ans, err = &answer{encoding: e}, e.err
	}
	if err != nil {
		return nil, err
	}
	if _, ok := any(result.Reply).(wire.Reply); ok && !ans.withoutMeta {
		ans.meta = new(result.Meta)
		if !q.noConsistencyHeader {
			ans.consistency = ans.meta.ConsistencyLevel
		}
	}
	// A secondary datacenter may leave a read of ACLs to the primary one.
	if dc := r.datacenter(); dc != r.api.cfg.Facts.Datacenter && !strings.HasPrefix(q.read.Name(), "ACL.") {
		ans.datacenter = dc
	}
	if q.agentCache && opts.UseCache {
		ans.header = cacheHeaders(result.Meta.Copied || result.Cached != nil && result.Cached.ServedBefore(), result.Meta.LastContact)
	}
	return ans, nil
}

// sharedEncoding returns the encoding of a cached result. It takes a second turn of the scheduler only if there is work to do.
func (q query[A, R]) sharedEncoding(r *request, result dispatch.Result[R]) *encoding {
	name, reply := q.encodingName(r), result.Reply
	if r.flag("pretty") {
		name += " pretty"
	}
	if e, ok := result.Cached.Encoded(name).(*encoding); ok && !e.needsGzip(r) && r.share.HadTurn() {
		return e
	}
	show := q.show
	return r.encodeInTurn(func() *encoding {
		return result.Cached.Encoding(name, func() (any, int) {
			e := newSharedEncoding(r, func() (*answer, error) { return show(r, reply) })
			return e, e.size()
		}).(*encoding)
	})
}

// execute executes the read. If the listener drains, a blocking query returns the current state
// at once.
func (q query[A, R]) execute(r *request, args *A, opts *wire.QueryOptions) (dispatch.Result[R], error) {
	draining := r.api.draining
	if draining.Err() != nil {
		opts.MinQueryIndex = 0
	}
	ctx := r.Context()
	if opts.MinQueryIndex > 0 {
		untilDrain, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(draining, cancel)()
		ctx = untilDrain
	}
	result, err := dispatch.ReadShared(ctx, r.access(), q.read, args, q.cacheable)
	if err != nil && opts.MinQueryIndex > 0 && draining.Err() != nil && !opts.RequireConsistent {
		// The drain ended the wait, and the read failed because this server no longer knows a
		// leader. Answer with the state of this server, which the query was waiting on.
		opts.MinQueryIndex, opts.AllowStale = 0, true
		return dispatch.ReadShared(r.Context(), r.access(), q.read, args, q.cacheable)
	}
	return result, err
}

// encodedAs is the encodingName of a query whose answer does not depend on the request.
func encodedAs(name string) func(*request) string { return func(*request) string { return name } }

// cacheHeaders returns the headers of a read that Consul's agent caches. A hit is as old as this agent's last contact with its source.
func cacheHeaders(hit bool, age time.Duration) http.Header {
	if !hit {
		return http.Header{"X-Cache": {"MISS"}}
	}
	return http.Header{"X-Cache": {"HIT"}, "Age": {strconv.Itoa(int(max(age, 0) / time.Second))}}
}

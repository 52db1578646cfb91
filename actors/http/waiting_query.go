package http

import (
	"context"
	"net/http"
	"time"

	"github.com/actor-consul/consul/actors/http/transport"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages/wire"
)

// waitingQuery is a blocking query that waits after its handler has returned, so that the request and
// most of its memory are free. transport.Waiting has the connection meanwhile.
type waitingQuery struct {
	r     *request                                  // made by reduced
	await func(*transport.Waiting) (*answer, error) // waits, and makes the answer
}

// wait returns a waitingQuery if the request has to wait and can do so after its handler has returned.
// Otherwise it returns nil.
func (q query[A, R]) wait(full *request, args *A, opts *wire.QueryOptions) *waitingQuery {
	if opts.MinQueryIndex == 0 || opts.MaxStaleDuration > 0 ||
		full.Method != http.MethodGet || full.api.draining.Err() != nil || !transport.CanWait(full.out) {
		return nil
	}
	read := dispatch.ReadLater(full.Context(), full.access(), q.read, args)
	if read == nil {
		return nil
	}
	r := full.reduced()
	return &waitingQuery{r, func(w *transport.Waiting) (*answer, error) {
		defer context.AfterFunc(r.api.draining, w.Wake)()
		if read.Wait(r.api.closing, untilDrain{w, r.api.draining}) == nil || w.Gone() {
			return q.answer(r, opts, dispatch.Latest[R](read))
		}
		// This server no longer leads. It forwards the query, like that of a client that cannot wait here.
		r.Request = r.WithContext(w.Context())
		opts.MaxQueryTime = max(time.Until(read.Until()), 1)
		return q.run(r, args, opts)
	}}
}

// reduced returns a copy of a request with only what is needed to write its answer. The rest does
// not stay in memory while the query waits.
func (r *request) reduced() *request {
	reduced := &request{
		Request: (&http.Request{
			Method: r.Method, URL: r.URL, RemoteAddr: r.RemoteAddr, Host: r.Host,
			Header: http.Header{"Accept-Encoding": r.Header["Accept-Encoding"], "X-Consul-Token": {r.token()}, "User-Agent": r.Header["User-Agent"]},
		}).WithContext(r.api.closing),
		api: r.api, route: r.route, pathSuffix: r.pathSuffix, query: r.query, start: r.start, accessor: r.accessor, share: r.share,
	}
	reduced.memory = reduced.openAccount()
	return reduced
}

// untilDrain is the dispatch.Sleeper of a waitingQuery. A drain ends the wait, too.
type untilDrain struct {
	*transport.Waiting
	draining context.Context
}

// Sleep implements dispatch.Sleeper.
func (s untilDrain) Sleep(until time.Time) bool {
	return s.Waiting.Sleep(until) && s.draining.Err() == nil
}

// serveWaiting waits and writes the answer, like ServeHTTP. It writes nothing if the client has gone. Then it releases the slot of
// the request.
func (a *api) serveWaiting(q *waitingQuery, w *transport.Waiting, release func()) {
	defer release()
	out := &writer{ResponseWriter: w, share: q.r.share}
	defer a.finish(out, q.r)
	q.r.out = out
	ans, err := q.await(w)
	if w.Gone() {
		return
	}
	a.setCommonHeaders(out.Header())
	a.setAPIHeaders(out.Header())
	if a.draining.Err() != nil {
		out.Header().Set("Connection", "close")
	}
	if err != nil {
		a.respondError(out, q.r, err)
	} else {
		a.respond(out, q.r, ans)
	}
}

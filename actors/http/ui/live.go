package ui

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
)

const (
	// maxWait is how long a request for an update waits. Proxies often end a request after a minute.
	maxWait = 50 * time.Second
	// retryAfter is how soon a page with a problem is tried again.
	retryAfter = 3 * time.Second
	// leaderWatch is how often an open page asks whether there is a leader.
	leaderWatch = 2 * time.Second
)

// state identifies what a page shows: the index of each of its reads. The browser sends it back to be told
// when it changes.
func (f *frame) state() string {
	if f.problem != nil {
		return "problem"
	}
	indexes := make([]string, len(f.reads))
	for i, read := range f.reads {
		indexes[i] = strconv.FormatUint(read.index, 10)
	}
	if f.leaderless {
		indexes = append(indexes, "leaderless")
	}
	return strings.Join(indexes, ".")
}

// serveLive answers with the main part of a page as soon as it differs from the one that the browser
// has.
func (u *ui) serveLive(r *pageRequest, p *page) {
	if r.http.URL.Query().Get("live") == liveLeader {
		r.serveLeader()
		return
	}
	f := u.view(r, p)
	if f.state() == r.http.URL.Query().Get("live") {
		f.View = nil // a page that waits needs only the indexes of its reads
		memoryOf(r.http.Context()).Reset()
		f.wait()
		if r.http.Context().Err() != nil {
			return // the browser has gone
		}
		f = u.view(u.newRequest(r.out, r.http, p), p)
	}
	f.render("main")
}

// liveLeader is the state with which assets/send.js asks whether a failed form can be submitted again.
const liveLeader = "leader"

// serveLeader responds with status 204 if the datacenter has a leader, and with 202 if not.
func (r *pageRequest) serveLeader() {
	status := http.StatusAccepted // an error status would fill the browser's console
	if r.hasLeader(r.http.Context()) {
		status = http.StatusNoContent
	}
	r.out.WriteHeader(status)
}

// wait repeats the reads of a page as blocking queries, and returns when the first of them has another
// answer, or when the leader is lost or back.
func (f *frame) wait() {
	limit := maxWait
	if f.every > 0 {
		limit = f.every
	}
	if f.problem != nil {
		limit = retryAfter
	}
	ctx, cancel := context.WithTimeout(f.http.Context(), limit)
	defer cancel()
	var waiting sync.WaitGroup
	for _, read := range f.reads {
		if read.index == 0 || f.problem != nil {
			continue
		}
		waiting.Go(func() {
			if f.changes(ctx, read) {
				cancel()
			}
		})
	}
	for wallclock.Pause(ctx, leaderWatch) {
		if f.problem == nil && f.hasLeader(ctx) == f.leaderless { // no index changes without a leader
			cancel()
		}
	}
	waiting.Wait()
}

// changes waits for another answer to a read. It returns false if the time is up.
func (f *frame) changes(ctx context.Context, read read) bool {
	u := *read.url
	query := u.Query()
	query.Set("index", strconv.FormatUint(read.index, 10))
	query.Set("wait", maxWait.String())
	u.RawQuery = query.Encode()
	f.ask(ctx, &discardedResponse{response{header: http.Header{}}}, http.MethodGet, &u, nil) // the page is built again in any case, and shows any error
	return ctx.Err() == nil
}

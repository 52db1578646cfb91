package http

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/fair"
)

// urgentPaths lists the path prefixes of session renewals, health updates, and what an operator needs during an overload.
var urgentPaths = []string{
	"/v1/session/renew/",
	"/v1/agent/check/pass/", "/v1/agent/check/warn/", "/v1/agent/check/fail/", "/v1/agent/check/update/",
	"/v1/join-token",
	"/v1/acl/", "/v1/operator/", "/v1/status/", "/v1/agent/leave", "/v1/agent/members", "/v1/agent/metrics", "/v1/agent/reload", "/v1/agent/self",
}

func isUrgent(path string) bool {
	return slices.ContainsFunc(urgentPaths, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
}

// identifyTimeout is how long a token's first request waits for its own share. An operator's command often sends only one request.
const identifyTimeout = 250 * time.Millisecond

// identify finds the client's address, and the owner of the token in its headers.
func (r *request) identify() {
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // clients at a unix socket have no address, and count as one
	r.address = from.Addr().Unmap()
	r.owner = r.api.cfg.Invoker.AwaitAccessor(r.api.secretFor(r.tokenOfHeaders()), identifyTimeout)
}

// beginShare starts to schedule and count the request. api.finish ends that.
func (r *request) beginShare(v *verb) {
	inv := r.api.cfg.Invoker
	if token := r.param("token"); token != "" {
		r.owner = inv.AwaitAccessor(token, identifyTimeout)
	}
	r.share = inv.Scheduler().Begin(fair.NewCaller(r.owner, r.address, r.route.urgent), r.address, v.name)
	r.out.share = r.share
	r.memory.Assign(r.share)
}

// writeSlotTimeout is how long a write waits for a slot. Clients do not retry a rejected write, so a burst must only be slowed down.
const writeSlotTimeout = 10 * time.Second

// takeWriteSlot returns false if no slot becomes free in time.
func (r *request) takeWriteSlot() bool {
	if r.api.writes.Take(r.share.Caller()) {
		return true
	}
	ctx, cancel := context.WithTimeout(r.Context(), writeSlotTimeout)
	defer cancel()
	began := time.Now()
	taken := r.api.writes.Await(ctx, r.share.Caller())
	r.share.Waited("http_writes", time.Since(began))
	return taken
}

// reject reports that a limit on load has rejected the request, and returns the response.
func (r *request) reject(limit string, err error) *httpError {
	return &httpError{status: http.StatusTooManyRequests, text: r.api.limits.Reject(limit, r.share.Caller(), err).Error(), retry: true}
}

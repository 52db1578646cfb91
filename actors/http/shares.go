package http

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/http/transport"
	"github.com/actor-consul/consul/actors/lib/request/fair"
)

// urgentPaths lists the path prefixes of session renewals, health updates, and what an operator needs during an overload.
var urgentPaths = []string{
	"/v1/session/renew/",
	"/v1/agent/check/pass/", "/v1/agent/check/warn/", "/v1/agent/check/fail/", "/v1/agent/check/update/",
	"/v1/join-token",
	"/v1/acl/", "/v1/operator/", "/v1/status/", "/v1/agent/leave", "/v1/agent/members", "/v1/agent/metrics", "/v1/agent/reload", "/v1/agent/self",
}

func isUrgent(path string) bool { return hasAnyPrefix(path, urgentPaths) }

func hasAnyPrefix(path string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
}

// identifyTimeout is how long a token's first request waits for its own share. An operator's command often sends only one request.
const identifyTimeout = 250 * time.Millisecond

// identify finds the client's address, and the owner of the token in its headers.
func (r *request) identify() {
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // clients at a unix socket have no address, and count as one
	r.address = from.Addr().Unmap()
	if secret := r.api.secretFor(r.tokenOfHeaders()); r.mayIdentifyLater(secret) {
		r.newToken = secret
	} else {
		r.owner = r.api.cfg.Invoker.AwaitAccessor(secret, identifyTimeout)
	}
}

// forwardedReads lists the path prefixes of common reads that need no local ACL decision, and are not streams.
var forwardedReads = []string{
	"/v1/kv/", "/v1/catalog/", "/v1/config/", "/v1/session/", "/v1/query/",
	"/v1/health/checks/", "/v1/health/connect/", "/v1/health/node/", "/v1/health/service/", "/v1/health/state/",
}

// mayIdentifyLater reports whether the request is a short read with a new token, and loses nothing in its address's share. A server
// can then send the token with its response, which saves a call. The audit log needs the token first.
func (r *request) mayIdentifyLater(secret string) bool {
	return r.Method == http.MethodGet && r.api.auditor == nil && hasAnyPrefix(r.URL.Path, forwardedReads) &&
		r.api.cfg.Invoker.MayIdentifyLater(secret, fair.Caller{Address: r.address}) &&
		!transport.InExcess(r.Request) && !slices.ContainsFunc([]string{"index", "token"}, r.URL.Query().Has)
}

// identifyLate looks up a new token unless a server has sent it. It precedes the response, because the down policy must cover every
// token that a client has used.
func (r *request) identifyLate() {
	if r.newToken != "" {
		r.owner, r.newToken = r.api.cfg.Invoker.AwaitAccessor(r.newToken, identifyTimeout), ""
		r.share.Identified(r.owner)
		transport.Refused(r.Request, r.owner) // claims the connection, which is not in excess
	}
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

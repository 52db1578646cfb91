package http

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/http/promtraffic"
	"github.com/actor-consul/consul/actors/http/transport"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/healthstream"
	"github.com/actor-consul/consul/actors/lib/request/limits"
	"github.com/actor-consul/consul/actors/lib/request/render"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/lib/util/throttle"
	"github.com/actor-consul/consul/messages"
)

// api is the http.Handler of the listener. Each instance of the actor has its own. The goroutines
// of all connections share it.
type api struct {
	cfg      Config
	log      *zap.Logger
	settings *messages.Published[messages.HTTPConfig]

	routes       routeTable
	limits       *limits.Refusals
	nameWarnings *throttle.Shared[string]
	auditor      *auditor // nil without an audit log
	badTokens    *unknownTokens
	openAPI      func() *encoding // the OpenAPI document; the first call builds it
	requests     *fair.Pool
	writes       *fair.Pool
	inFlight     listener.InFlight // the requests that a drain waits for
	monitors     listener.InFlight // the log streams that report the stop
	stopping     atomic.Bool       // the drain is for a graceful stop, not for a restart of the actor

	healthStreams     *healthstream.Hub
	compressedStreams listener.Slots
	prometheus        *promtraffic.Client

	services               render.Cache[shownService]
	checks                 render.Cache[shownCheck]
	lanMembers, wanMembers render.Cache[member]
	events                 render.Cache[messages.UserEvent]

	closing       context.Context    // done when the listener closes; ends all requests
	draining      context.Context    // done when a drain begins; blocking queries then return the current state at once
	startDraining context.CancelFunc // cancels the context draining
}

var _ http.Handler = (*api)(nil)

func newAPI(closing context.Context, cfg Config, log *zap.Logger, settings *messages.Published[messages.HTTPConfig]) *api {
	draining, startDraining := context.WithCancel(closing)
	a := &api{
		cfg:           cfg,
		log:           log,
		settings:      settings,
		limits:        limits.New(log).ReportTo(cfg.Conditions),
		nameWarnings:  newNameWarnings(),
		badTokens:     newUnknownTokens(log),
		requests:      fair.NewPool(cfg.Limits.MaxRequests),
		writes:        fair.NewPool(cfg.Limits.MaxWrites),
		closing:       closing,
		draining:      draining,
		startDraining: startDraining,
	}
	a.openAPI = sync.OnceValue(a.encodeOpenAPI)
	a.auditor = newAuditor(draining, &a.cfg)
	a.prometheus = promtraffic.New(closing, metricsClient)
	a.healthStreams, a.compressedStreams = healthstream.NewHub(cfg.Invoker, cfg.Facts.Datacenter), make(listener.Slots, maxCompressedStreams)
	a.routes = newRouteTable(append(routes(cfg), a.uiRoutes()...))
	return a
}

// Handler returns the API without an actor or a listener, for callers in this process. Its requests end with ctx.
func Handler(ctx context.Context, cfg Config) http.Handler {
	cfg.Limits.setDefaults()
	settings := new(messages.Published[messages.HTTPConfig])
	settings.Publish(&cfg.Settings)
	return newAPI(ctx, cfg, cfg.Logger, settings)
}

// ServeHTTP implements http.Handler.
func (a *api) ServeHTTP(w http.ResponseWriter, hr *http.Request) {
	out := &writer{ResponseWriter: w}
	r := &request{Request: hr, api: a, out: out, start: time.Now()}
	defer a.finish(out, r)
	r.identify()
	defer r.identifyLate() // for a request that is rejected early
	r.memory = r.openAccount()
	limitUnreadBody(w, hr, a.cfg.Limits.BodyTimeout)
	a.setCommonHeaders(out.Header())
	rt := a.findRoute(out, r)
	if rt == nil {
		return
	}
	v, err := a.admit(r, rt)
	switch {
	case err != nil:
		a.respondError(out, r, err)
		return
	case v == nil:
		a.respond(out, r, &answer{header: http.Header{"Allow": {rt.allow()}}})
		return
	}
	r.beginShare(v)
	release, err := a.takeSlot(r, v)
	if err != nil {
		a.respondError(out, r, err)
		return
	}
	defer release()
	ans, err := a.handle(r, v)
	r.identifyLate()
	if r.ProtoMajor == 1 && a.stopping.Load() { // the drain may answer a blocking query before net/http shuts down
		out.Header().Set("Connection", "close")
	}
	if err != nil {
		a.respondError(out, r, a.badTokens.slowDown(r, err))
		return
	}
	a.respond(out, r, ans)
}

// finish is deferred by ServeHTTP. After a panic it answers itself. It writes the log and the metrics.
func (a *api) finish(w *writer, r *request) {
	defer r.memory.Close()
	defer func() { // also when the connection is closed after a panic
		r.share.End()
		a.auditor.record(r)
	}()
	if reason := recover(); reason != nil {
		a.handlePanic(w, r, reason)
	}
	a.logRequest(r)
	if r.route != nil {
		a.measure(r)
	}
}

// findRoute returns the route of a request. It returns nil if it has answered the request, because there is none.
func (a *api) findRoute(w *writer, r *request) *route {
	if transport.Refused(r.Request, r.owner) {
		w.Header().Set("Connection", "close")
		r.share = a.cfg.Invoker.Scheduler().BeginBackground(fair.NewCaller(r.owner, r.address, false), r.address, "connection")
		a.respondError(w, r, r.reject("limits.http_max_conns_per_client", errTooManyConns))
		return nil
	}
	if !a.cfg.UnprintablePaths && strings.ContainsFunc(r.URL.Path, func(c rune) bool { return !unicode.IsGraphic(c) }) {
		a.respondError(w, r, newError(http.StatusBadRequest, "the path contains non-printable characters"))
		return nil
	}
	rt, suffix, ok := a.routes.findURL(r.URL)
	if !ok {
		a.respondNoRoute(w, r)
		return nil
	}
	r.setPath(rt, suffix)
	if !rt.noAPIHeaders {
		a.setAPIHeaders(w.Header())
	}
	return rt
}

// measure reports how long a request took, and whether the agent has failed to answer it.
func (a *api) measure(r *request) {
	a.cfg.Served.Count()
	if v, ok := r.route.verb(r.Method); ok {
		v.duration.Since(r.start)
	} else {
		metric.APIRequest.With(methodLabel(r.Method), r.route.label()).Since(r.start)
	}
	if r.out.status >= http.StatusInternalServerError {
		metric.APIError.With(methodLabel(r.Method), r.route.label()).Add(1)
	}
}

// methodLabel returns the name of a method in metrics. Clients may invent methods, and each summary takes much memory.
func methodLabel(method string) string {
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodConnect, http.MethodOptions, http.MethodTrace:
		return method
	default:
		return "other"
	}
}

// respondNoRoute answers a request for a path without a route. A path that lacks only the slash at its end,
// such as /v1/kv?keys, is redirected to the one that has it, as in Consul. A read is redirected to the cleaned
// path, if that is another one. A write is not: many clients repeat it without its body.
func (a *api) respondNoRoute(w *writer, r *request) {
	clean := cleanPath(r.URL.Path)
	if _, ok := a.routes[clean+"/"]; ok {
		a.redirect(w, r, clean+"/", http.StatusTemporaryRedirect)
		return
	}
	if clean != r.URL.Path && (r.Method == http.MethodGet || r.Method == http.MethodHead) {
		a.redirect(w, r, clean, http.StatusMovedPermanently)
		return
	}
	a.respondError(w, r, notFound(r.URL.Path))
}

// logsRequests reports whether anybody reads the line about each request.
func (a *api) logsRequests() bool { return logfield.DebugIsRead(a.log) }

// logRequest logs a request that has been answered.
func (a *api) logRequest(r *request) {
	if !a.logsRequests() {
		return
	}
	if line := a.log.Check(zap.DebugLevel, "Request finished"); line != nil {
		line.Write(zap.String("method", r.Method), zap.String("url", r.loggable()),
			zap.String("from", r.RemoteAddr), zap.Duration("latency", time.Since(r.start)))
	}
}

// setCommonHeaders sets the headers of every response.
func (a *api) setCommonHeaders(h http.Header) {
	h["X-Content-Type-Options"], h["Vary"] = noSniff, varyByEncoding
	for name, value := range a.settings.Load().ResponseHeaders {
		h.Set(name, value)
	}
}

// setAPIHeaders sets the headers of every response of Consul's API.
func (a *api) setAPIHeaders(h http.Header) {
	h["X-Consul-Default-Acl-Policy"] = a.defaultPolicy()
	if a.cfg.TranslateWANAddrs {
		h.Set("X-Consul-Translate-Addresses", "true")
	}
}

// admit returns the verb for a request, or an error if the request is malformed, not allowed, or
// has a method that the route does not accept. For OPTIONS it returns no verb, unless the route is probed.
func (a *api) admit(r *request, rt *route) (*verb, error) {
	if err := r.parse(); err != nil {
		return nil, err
	}
	r.needsAccessor = true
	if err := a.checkAccess(r, rt); err != nil {
		return nil, err
	}
	if err := r.checkForeignPage(rt); err != nil {
		return nil, err
	}
	v, ok := rt.verb(r.Method)
	if !ok && r.Method != http.MethodOptions {
		return nil, &httpError{status: http.StatusMethodNotAllowed, text: fmt.Sprintf("method %s not allowed", r.Method), allow: rt.allow()}
	}
	if err := r.checkTenancy(ignoreTenancy); err != nil {
		return nil, err
	}
	return v, nil
}

// takeSlot returns an error if too many requests are in flight, or if the agent leaves. Otherwise release must be called after the
// answer.
func (a *api) takeSlot(r *request, v *verb) (release func(), err error) {
	share := r.share
	if !a.requests.Take(share.Caller()) {
		return nil, r.tooMany("requests", a.cfg.Limits.MaxRequests)
	}
	if v.longLived {
		return func() { a.requests.Release(share.Caller()) }, nil
	}
	if !a.inFlight.Enter() {
		a.requests.Release(share.Caller())
		return nil, messages.ErrLeaving
	}
	return func() {
		a.inFlight.Leave()
		a.requests.Release(share.Caller())
	}, nil
}

// handle reads the body, checks the rights of the client, and calls the handler. The body is
// read before a write takes a slot, so that a slow client does not occupy one.
func (a *api) handle(r *request, v *verb) (*answer, error) {
	if err := r.readBody(v.maxBody(a.cfg.Limits), v.bodyKind.key()); err != nil {
		return nil, err
	}
	r.share.Received(len(r.body))
	if err := a.authorize(r, v); err != nil {
		return nil, err
	}
	if v.writes() && !v.longLived {
		if !r.takeWriteSlot() {
			return nil, r.tooMany("writes", a.cfg.Limits.MaxWrites)
		}
		defer a.writes.Release(r.share.Caller())
	}
	ans, err := v.handle(r)
	if err == nil && ans != nil && ans.stream != nil && v.right != nil && !v.writes() {
		ans.stream = r.whileAuthorized(v.right(r), ans.stream)
	}
	return ans, err
}

// authorize resolves the client's token, and returns an error if it lacks the verb's permission. It can wait for the leader, so a
// drain must already count the request.
func (a *api) authorize(r *request, v *verb) (err error) {
	if v.ttlStatus != nil {
		done := r.reportUnauthorized(v.ttlStatus(r))
		defer func() { done(err) }()
	}
	a.auditor.identify(r)
	if v.right == nil {
		return nil
	}
	return r.may(v.right(r))
}

// checkAccess returns an error if http_config.block_endpoints or allow_write_http_from forbids
// the request.
func (a *api) checkAccess(r *request, rt *route) error {
	if hasAnyPrefix(r.URL.Path, a.cfg.BlockEndpoints) {
		return newError(http.StatusForbidden, "Endpoint is blocked by agent configuration")
	}
	switch r.Method {
	case http.MethodGet, http.MethodHead, http.MethodOptions:
		return nil
	}
	ownLogout := rt.path == "/v1/internal/ui/logout/" && r.RequestURI == "" // only the web interface omits RequestURI
	if len(a.cfg.AllowWriteFrom) == 0 || rt.ownWrites || ownLogout {
		return nil
	}
	if from, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
		client := from.Addr().Unmap()
		if slices.ContainsFunc(a.cfg.AllowWriteFrom, func(n netip.Prefix) bool { return n.Contains(client) }) {
			return nil
		}
	}
	return newError(http.StatusForbidden, "Access is restricted")
}

// handlePanic ends a request whose handler has panicked. It logs the panic and answers with
// status 500. If part of the response has been sent, it closes the connection instead, so that
// the client notices that the response is incomplete.
func (a *api) handlePanic(w *writer, r *request, reason any) {
	if reason == http.ErrAbortHandler { //nolint:errorlint // net/http compares in the same way
		panic(reason)
	}
	panics.Log(a.log, "panic while serving a request", reason, zap.String("method", r.Method), zap.String("url", r.loggable()))
	if w.started {
		panic(http.ErrAbortHandler)
	}
	a.respondText(w, http.StatusInternalServerError, "internal error while serving the request; see the agent's log")
}

// cleanPath returns the path without empty, "." and ".." parts.
func cleanPath(p string) string {
	if p == "" || p[0] != '/' {
		p = "/" + p
	}
	clean := path.Clean(p)
	if strings.HasSuffix(p, "/") && clean != "/" {
		clean += "/"
	}
	return clean
}

package parity

import (
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
)

// roundSize is how many consecutive cases share their settings, and are configured together.
const roundSize = 40

// hugePiece is more than the built-in proxy buffers for retries.
const hugePiece = 1_500_000

// The vocabulary is small, so that routes often match, or only just fail to.
var (
	paths = []string{
		"/", "/api", "/api/", "/api/users", "/api/users/7", "/API/Users", "/apiary", "/static/app.js", "/denied", "/api//users", "//api",
		"/api/./users", "/api/x/../users", "/api/../denied", "/api/a%2Fb", "/api/a%2fb", "/%61pi/users", "/api/a%20b", "/api/caf%C3%A9", "/api/100%",
		"/api/a%zz", "/api;v=1/users", "/api/a|b", "/api/{id}", "/api/a+b", "/api/[1]", "/api/a:b@c", `/api/a\b`, "/api/%2e%2e/x", "/api/a%25b",
		"/api/café",
	}
	queries = []string{
		"?", "?v=1", "?v=2", "?v=1&v=2", "?v=2&v=1", "?v", "?v=", "?V=1", "?x=1&v=1", "?v=%31", "?%76=1", "?v=a+b", "?v=a%20b", "?v=1;x=2", "?v=100%",
		"?&&v=1", "?next=/api?v=1", `?q={"a":[1]}`,
	}
	methods = []string{"GET", "GET", "GET", "HEAD", "DELETE", "OPTIONS", "POST", "POST", "POST", "PUT", "PATCH", "PROPFIND"}
	hosts   = []string{"shop.example", "Shop.Example:8080", "[::1]:80", "under_score"}

	// matchedHeaders are those that routes match on.
	matchedHeaders = []fields{
		{"X-Tier: gold"}, {"X-Tier: Gold"}, {"X-Tier: golden"}, {"X-Tier: gold", "X-Tier: silver"}, {"X-Tier: silver", "X-Tier: gold"},
		{"X-Tier: gold,silver"}, {"X-Tier: "}, {"Cookie: a=1; b=2"}, {"Cookie: a=1", "Cookie: b=2"}, {"Accept: text/html", "Accept: */*"},
	}
	requestHeaders = []fields{
		{"X-Edit: client"}, {"X-Edit: 1", "X-Edit: 2"}, {"x-MIXED-case: 1"}, {"X_Underscore: 1"}, {"X-Text: café \"a\"\tb"},
		{"Accept-Encoding: gzip"}, {"User-Agent: test/1"},
		{"Authorization: Basic YTpi"}, {"Proxy-Authorization: Basic YTpi"}, {"Range: bytes=0-1"}, {"Cache-Control: no-cache"}, {"Pragma: no-cache"},
		{"Referer: http://shop.example/a"}, {"Via: 1.1 edge"}, {"TE: trailers"}, {"Content-Type: application/json"},
		{"X-Request-Id: from-client"}, {"X-Forwarded-For: 192.0.2.1"}, {"X-Forwarded-Proto: https"}, {"X-Forwarded-Host: shop.example"},
		{"X-Forwarded-Client-Cert: URI=spiffe://forged"}, {"Traceparent: 00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"},
		{"X-Envoy-Retry-On: 5xx"}, {"X-Envoy-Original-Path: /forged"}, {"X-Envoy-Internal: true"},
	}
	http1RequestHeaders = []fields{
		{"Connection: close"}, {"Connection: keep-alive", "Keep-Alive: timeout=5"}, {"Connection: X-Hop", "X-Hop: 1"}, {"Proxy-Connection: keep-alive"},
		{"Connection: Upgrade, HTTP2-Settings", "Upgrade: h2c", "HTTP2-Settings: AAMAAABk"},
	}
	responseHeaders = []fields{
		{"Content-Type: text/html"}, {"Set-Cookie: a=1", "Set-Cookie: b=2; Path=/"}, {"X-Edit: service"}, {"X-Edit: 1", "X-Edit: 2"}, {"X-Empty: "},
		{"Location: /api/../x"}, {"Server: shop/1"}, {"Date: Mon, 01 Jan 2024 00:00:00 GMT"}, {"Vary: Accept", "Vary: Cookie"}, {"Content-Encoding: gzip"},
		{"Cache-Control: no-store"}, {"Etag: \"1\""}, {"x-MIXED-case: 1"}, {"X-Text: café"}, {"Retry-After: 1"}, {"Www-Authenticate: Basic"},
	}
	http1ResponseHeaders = []fields{{"Connection: close"}, {"Connection: keep-alive", "Keep-Alive: timeout=5"}}
	statuses             = []string{"201", "204", "206", "302", "304", "400", "404", "409", "418", "429", "500", "502", "503", "504", "599"}

	headerValues = []string{"route", "a, b", "100%%", "%REQ(x-tier)%", "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%", "%PROTOCOL%"}
	retryOn      = []string{"5xx", "gateway-error", "reset", "connect-failure", "retriable-4xx", "refused-stream", "cancelled", "unavailable", "internal"}
)

type generator struct{ *rand.Rand }

func (g generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func pick[T any](g generator, from ...T) T { return from[g.IntN(len(from))] }

// some returns at most n different elements.
func some[T any](g generator, n int, from []T) (all []T) {
	for _, i := range g.Perm(len(from))[:g.IntN(n+1)] {
		all = append(all, from[i])
	}
	return all
}

// generate returns a case, which depends only on the arguments.
func generate(seed uint64, number int) *testCase {
	round := number / roundSize
	c := &testCase{Number: number, Settings: generator{rand.New(rand.NewPCG(^seed, uint64(round)))}.settings(round)}
	g := generator{rand.New(rand.NewPCG(seed, uint64(number)))}
	c.Request = request{HTTP2: g.oneIn(2), Method: "GET", Target: "/"}
	switch {
	case number%roundSize == 0:
		g.spread(c)
	case number%roundSize == 1 && g.oneIn(2):
		g.burst(c)
	case number%roundSize == 2 && c.Settings.Protocol == "http" && g.oneIn(2):
		c.Spread, c.Ejects, c.Service.Status = 30, true, pick(g, "404", "502", "502")
		c.Routes = routeAll(&api.ServiceRouteDestination{ServiceSubset: subsetB})
	case number%roundSize == 3 && c.roundRobin():
		c.Spread, c.Routes = 20, routeAll(&api.ServiceRouteDestination{ServiceSubset: subsetBoth})
	default:
		g.request(c)
		g.response(c)
		g.routes(c)
		g.fault(c)
	}
	return c
}

func (g generator) settings(round int) settings {
	s := settings{Protocol: protocols[round%len(protocols)]}
	switch policy := pick(g, "", "", "round_robin", "random", "least_request", "ring_hash", "maglev"); policy {
	case "":
	case "ring_hash", "maglev":
		s.Balancer = &api.LoadBalancer{Policy: policy, HashPolicies: []api.HashPolicy{{Field: "header", FieldValue: "x-user"}}}
	default:
		s.Balancer = &api.LoadBalancer{Policy: policy}
	}
	share := pick[float32](g, 0, 100, 100, 10, 50, 87.5)
	s.Splits = []api.ServiceSplit{
		{Weight: share, ServiceSubset: subsetA, RequestHeaders: g.modifiers("split"), ResponseHeaders: g.modifiers("split")},
		{Weight: 100 - share, ServiceSubset: subsetB},
	}
	return s
}

func (g generator) spread(c *testCase) {
	to := &api.ServiceRouteDestination{ServiceSubset: pick(g, subsetBoth, subsetBoth, viaSplitter)}
	c.Spread = 400
	if c.roundRobin() && g.oneIn(2) {
		to.ServiceSubset = subsetHalfDead
	}
	if c.roundRobin() && to.ServiceSubset != viaSplitter {
		c.Spread = 20
	}
	if g.oneIn(2) {
		c.Request.Headers = fields{"X-User: 7"}
	}
	c.Routes = routeAll(to)
}

func (g generator) burst(c *testCase) {
	if c.Burst = pick(g, 3, 20, 120, 300); c.Burst <= 20 {
		c.Service.Failures = []string{"503"}
		c.Routes = routeAll(&api.ServiceRouteDestination{ServiceSubset: subsetA, RetryOn: []string{"5xx"}})
	}
}

// routeAll returns a route that matches every request.
func routeAll(to *api.ServiceRouteDestination) []api.ServiceRoute {
	return []api.ServiceRoute{{Match: &api.ServiceRouteMatch{HTTP: &api.ServiceRouteHTTPMatch{}}, Destination: to}}
}

func (c *testCase) roundRobin() bool {
	return c.Settings.Balancer == nil || c.Settings.Balancer.Policy == "round_robin"
}

func (g generator) request(c *testCase) {
	r := &c.Request
	r.Method, r.Target = pick(g, methods...), pick(g, paths[:pick(g, 8, len(paths))]...)
	if g.oneIn(2) {
		r.Target += pick(g, queries...)
	}
	if g.oneIn(8) {
		r.Host = pick(g, hosts...)
	}
	r.Headers = slices.Concat(some(g, 4, requestHeaders)...)
	if !g.oneIn(3) {
		r.Headers = append(r.Headers, pick(g, matchedHeaders...)...)
	}
	if !r.HTTP2 && g.oneIn(5) {
		r.Headers = append(r.Headers, pick(g, http1RequestHeaders...)...)
	}
	if g.oneIn(25) {
		r.Target, r.JWT = privatePath, pick(g, "", "-1h", "45s", "45s", "1h")
		r.Headers = slices.DeleteFunc(r.Headers, func(field string) bool { return strings.HasPrefix(field, "Authorization") })
	}
	if g.oneIn(40) {
		r.Padding = pick(g, 9_000, 40_000, 70_000)
	}
	if c.Settings.Protocol != "http" && r.HTTP2 && !g.oneIn(3) {
		r.Method, r.Headers = "POST", slices.DeleteFunc(r.Headers, func(field string) bool { return field[:2] == "TE" || strings.HasPrefix(field, "Content-Type") })
		r.Headers = append(r.Headers, pick(g, "Content-Type: application/grpc", "Content-Type: application/grpc+proto"), "TE: trailers")
		r.Pieces, r.Framing = g.pieces(), streamed
	} else if r.Method[0] == 'P' && !g.oneIn(6) || r.Method != "HEAD" && g.oneIn(15) {
		g.body(&r.content)
		if g.oneIn(10) {
			r.Headers = append(r.Headers, "Expect: 100-continue")
		}
	}
	c.Lockstep = g.oneIn(2)
}

func (g generator) pieces() (sizes []int) {
	for range 1 + g.IntN(3) {
		sizes = append(sizes, pick(g, 1, 5, 5, 100, 100, 4096, 20_000, 70_000))
	}
	if g.oneIn(40) {
		sizes[0] = hugePiece
	}
	return sizes
}

func (g generator) body(c *content) {
	c.Pieces, c.Framing = g.pieces(), pick(g, withLength, streamed)
	if c.Framing == streamed && g.oneIn(3) {
		if !g.oneIn(4) {
			c.Trailers = fields{"X-Checksum: 1"}
		}
		if g.oneIn(2) {
			c.Headers = append(c.Headers, "Trailer: X-Checksum")
		}
	}
}

func (g generator) response(c *testCase) {
	s := &c.Service
	s.Headers = slices.Concat(some(g, 3, responseHeaders)...)
	if c.isGRPC() {
		s.Headers = append(slices.DeleteFunc(s.Headers, func(field string) bool { return strings.HasPrefix(field, "Content-Type") }), "Content-Type: application/grpc")
		s.Framing = streamed
		if result := pick(g, fields{"Grpc-Status: 0"}, fields{"Grpc-Status: 5", "Grpc-Message: no%20user"}, fields{"Grpc-Status: 14"}); g.oneIn(4) {
			s.Headers = append(s.Headers, result...) // a trailers-only response
		} else {
			s.Pieces, s.Trailers = g.pieces(), result
		}
		return
	}
	if g.oneIn(3) {
		s.Status = pick(g, statuses...)
	}
	if g.oneIn(10) {
		s.Interim = pick(g, []string{"100"}, []string{"102"}, []string{"103"}, []string{"103", "103"}, slices.Repeat([]string{"102"}, 10), slices.Repeat([]string{"102", "103"}, 150))
	}
	if !g.oneIn(5) && s.Status != "204" {
		g.body(&s.content)
	}
	if g.oneIn(60) {
		s.Padding = pick(g, 9_000, 40_000)
	}
	if c.Settings.Protocol == "http" && g.oneIn(6) {
		s.Headers = append(s.Headers, pick(g, http1ResponseHeaders...)...)
		if s.Headers.get("connection") == "close" && s.Framing == streamed && s.Trailers == nil {
			s.Framing = byClosing
		}
	}
}

func (g generator) routes(c *testCase) {
	for range g.IntN(4) {
		match, to := g.match(), &api.ServiceRouteDestination{ServiceSubset: pick(g, subsetA, subsetA, subsetB)}
		if g.oneIn(8) {
			to.ServiceSubset = pick(g, subsetDead, subsetEmpty, subsetFailover)
		} else if share := c.Settings.Splits[0].Weight; (share == 0 || share == 100) && g.oneIn(3) {
			to.ServiceSubset = viaSplitter
		}
		if match.PathExact+match.PathPrefix != "" && g.oneIn(2) {
			to.PrefixRewrite = pick(g, "/", "/v2", "/v2/", "/a%2Fb")
		}
		to.RequestHeaders, to.ResponseHeaders = g.modifiers(pick(g, headerValues...)), g.modifiers(pick(g, headerValues...))
		c.Routes = append(c.Routes, api.ServiceRoute{Match: &api.ServiceRouteMatch{HTTP: match}, Destination: to})
	}
}

func (g generator) match() *api.ServiceRouteHTTPMatch {
	m := &api.ServiceRouteHTTPMatch{}
	switch g.IntN(6) {
	case 0:
		m.PathExact = pick(g, "/", "/api", "/api/users", "/api/a%2Fb", "/api/a/b")
	case 1, 2:
		m.PathPrefix = pick(g, "/", "/api", "/api", "/api/", "/api/users", "/api/a%2", "/API")
	case 3:
		m.PathRegex = pick(g, "/api/.*", "/api", `/api/users/\d+`, `.*\.js`, "/api/[^/]+", "(?i)/api/users")
	}
	m.CaseInsensitive = g.oneIn(6)
	if g.oneIn(3) {
		h := pick(g, []api.ServiceRouteHTTPMatchHeader{
			{Present: true}, {Exact: "gold"}, {Exact: "gold,silver"}, {Prefix: "gold"}, {Suffix: "silver"}, {Regex: "g.*d"}, {Regex: ".*"},
			{Name: "host", Prefix: "shop"}, {Name: ":authority", Suffix: ":8080"}, {Name: ":path", Suffix: "v=1"}, {Name: "cookie", Exact: "a=1; b=2"},
			{Name: "accept", Exact: "text/html"},
		}...)
		if h.Invert = g.oneIn(3); h.Name == "" {
			h.Name = pick(g, "x-tier", "X-Tier")
		}
		m.Header = append(m.Header, h)
	}
	if g.oneIn(5) {
		q := pick(g, []api.ServiceRouteHTTPMatchQueryParam{{Present: true}, {Exact: "1"}, {Exact: "a b"}, {Exact: "a%20b"}, {Regex: `\d`}, {Regex: ".*"}}...)
		q.Name = "v"
		m.QueryParam = append(m.QueryParam, q)
	}
	if g.oneIn(6) {
		m.Methods = pick(g, []string{"GET"}, []string{"POST", "PUT"}, []string{"GET", "HEAD"})
	}
	return m
}

func (g generator) modifiers(value string) *api.HTTPHeaderModifiers {
	if g.oneIn(2) {
		return nil
	}
	m := &api.HTTPHeaderModifiers{Remove: some(g, 1, []string{"x-edit", "X-Edit", "cookie", "set-cookie"})}
	if g.oneIn(2) {
		m.Add = map[string]string{pick(g, "x-edit", "X-New"): value}
	}
	if g.oneIn(2) {
		m.Set = map[string]string{pick(g, "X-Edit", "x-other", "cache-control"): value}
	}
	if m.Set == nil && g.oneIn(20) {
		m.Set = map[string]string{"x-connection": "%CONNECTION_ID%"}
	}
	return m
}

// fault adds at most one unusual behaviour. It avoids combinations whose outcome depends on a race.
func (g generator) fault(c *testCase) {
	r, s := &c.Request, &c.Service
	hasBody := len(s.Pieces) > 0 && !bodiless(r.Method, s.Status)
	during := beforeResponse
	if hasBody && s.Framing != byClosing && g.oneIn(2) {
		during = duringResponse
	}
	switch g.IntN(20) {
	case 0, 1, 2, 3:
		g.retries(c)
	case 4:
		s.Reset, c.Lockstep = during, true
	case 5:
		s.Pause, c.Timeout, c.Lockstep = during, pick(g, "", requestTimeout, requestTimeout, idleTimeout), true
	case 6:
		if r.Cancel, c.Lockstep = during, true; len(r.Pieces) > 0 && g.oneIn(2) {
			r.Cancel = duringRequest
		}
	case 7, 8:
		if hasBody && len(r.Pieces) > 0 && s.Status == "" {
			s.Order, c.Lockstep = duplex, true
		}
	case 9:
		if len(r.Pieces) > 0 {
			s.Order = early
		}
	case 10:
		s.ClosesIdle = true
	case 11:
		if len(r.Pieces) > 0 && r.Headers.get("expect") == "" && g.oneIn(2) {
			r.Headers, c.Routes = append(r.Headers, "Expect: 100-continue"), routeAll(&api.ServiceRouteDestination{ServiceSubset: subsetEmpty})
		}
	}
}

func (g generator) retries(c *testCase) {
	failures := []string{"reset", "500", "503", "503", "504", "409", "429"}
	if c.isGRPC() {
		failures = []string{"reset", "503", "grpc-status: 1", "grpc-status: 13", "grpc-status: 14", "grpc-status: 14"}
	}
	for range 1 + g.IntN(3) {
		c.Service.Failures = append(c.Service.Failures, pick(g, failures...))
	}
	if len(c.Request.Pieces) > 0 && g.oneIn(4) {
		c.Request.Pieces[0] = hugePiece
	}
	to := &api.ServiceRouteDestination{
		ServiceSubset: subsetA, NumRetries: g.Uint32N(4), RetryOn: some(g, 4, retryOn), RetryOnConnectFailure: g.oneIn(4),
		RetryOnStatusCodes: some(g, 2, []uint32{429, 500, 503}), RequestHeaders: g.modifiers("retried"),
	}
	c.Routes = append(c.Routes, routeAll(to)...)
}

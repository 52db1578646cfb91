package http

import (
	"net/url"
	"strings"
	"testing"
)

func TestFindURL(t *testing.T) {
	table := newRouteTable(routes(Config{}))
	for path := range table {
		if len(path) >= maxRoutePath {
			t.Errorf("%s is not shorter than maxRoutePath", path)
		}
	}
	long := strings.Repeat("/a", 30_000)
	tests := []struct{ path, route, suffix string }{
		{"/v1/kv/a", "/v1/kv/", "a"},
		{"/v1/kv/foo//bar", "/v1/kv/", "foo//bar"},
		{"/v1/kv//a/./../b/", "/v1/kv/", "a/./../b/"},
		{"/v1/kv//%2Fa", "/v1/kv/", "/a"},
		{"//v1/kv/k", "/v1/kv/", "k"},
		{"//v1///kv/a//b", "/v1/kv/", "a//b"},
		{"//v1//status//leader", "/v1/status/leader", ""},
		{"/v1/kv/a%2F%2fb%252Fc", "/v1/kv/", "a//b%2Fc"},
		{"/v1/kv/v1%2Fkv/a%00", "/v1/kv/", "v1/kv/a\x00"},
		{"/v1%2Fkv%2Fa", "/v1/kv/", "a"},
		{"/v1/agent/service/maintenance/web", "/v1/agent/service/maintenance/", "web"},
		{"/v1/agent/service/maintenance%2Fweb", "/v1/agent/service/", "maintenance/web"},
		{"/v1/agent/force%2Dleave/n%2F1", "/v1/agent/force-leave/", "n/1"},
		{"/v1/kv" + long, "/v1/kv/", long[1:]},
		{"//", "/", ""},
		{"", "", ""}, {"//x", "", ""}, {"/v1/nope//a", "", ""}, {long, "", ""}, {strings.Repeat("/", 60_000) + "v1/kv/a", "/v1/kv/", "a"},
	}
	for _, tt := range tests {
		u := &url.URL{}
		if tt.path != "" {
			var err error
			if u, err = url.ParseRequestURI(tt.path); err != nil {
				t.Fatal(err)
			}
		}
		rt, suffix, ok := table.findURL(u)
		if !ok {
			rt = &route{}
		}
		if rt.path != tt.route || suffix != tt.suffix {
			t.Errorf("%.60s: %q and %.60q, want %q and %.60q", tt.path, rt.path, suffix, tt.route, tt.suffix)
		}
	}
}

// TestPathsOfWrites checks that a write changes the key in its path and no other one, also for a
// client that follows redirects.
func TestPathsOfWrites(t *testing.T) {
	tests := []struct{ request, answer, keys string }{
		{"PUT /v1/kv/foo//bar", "200 true", `["foo//bar","foo/bar"]`},
		{"DELETE /v1/kv/foo//bar", "200 true", `["foo/bar"]`},
		{"PUT //v1/kv/k", "200 true", `["foo/bar","k"]`},
		{"PUT /v1/nope/../kv/k", "404 Invalid URL path: not a recognized HTTP API endpoint\n", `["foo/bar"]`},
		{"GET /v1/nope/../kv/foo/bar", "301 ", `["foo/bar"]`},
		{"PUT /v1/kv", "307 ", `["foo/bar"]`},
	}
	for _, tt := range tests {
		t.Run(tt.request, func(t *testing.T) {
			a := newTestAgent(t).api(t)
			call(a, "PUT", "/v1/kv/foo/bar", "precious")
			method, target, _ := strings.Cut(tt.request, " ")
			if got := statusAndBody(call(a, method, target, "other")); got != tt.answer {
				t.Errorf("answer = %q, want %q", got, tt.answer)
			}
			if got := call(a, "GET", "/v1/kv/?keys", "").Body.String(); got != tt.keys {
				t.Errorf("keys = %s, want %s", got, tt.keys)
			}
			if got := call(a, "GET", "/v1/kv/foo/bar?raw", "").Body.String(); got != "precious" {
				t.Errorf("foo/bar has the value %q", got)
			}
		})
	}
}

// TestPathsWithoutSlash checks that a path that lacks the slash of its route is redirected to it, as in Consul.
func TestPathsWithoutSlash(t *testing.T) {
	a := newTestAgent(t).api(t)
	for request, want := range map[string]string{
		"GET /v1/kv?recurse": "/v1/kv/?recurse", "GET //v1/kv?keys": "/v1/kv/?keys", "DELETE /v1/kv?recurse": "/v1/kv/?recurse",
		"GET /v1/health/state": "/v1/health/state/", "PUT /v1/event/fire": "/v1/event/fire/", "GET /v1/nope": "",
	} {
		method, target, _ := strings.Cut(request, " ")
		got := call(a, method, target, "")
		if to := got.Header().Get("Location"); to != want || want != "" && got.Code != 307 {
			t.Errorf("%s: %d to %q, want 307 to %q", request, got.Code, to, want)
		}
	}
}

func TestBlockedPaths(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.BlockEndpoints = []string{"/v1/session"}
	a := s.api(t)
	for _, target := range []string{"/v1/session/list", "/v1//session/list", "//v1/session//list", "/v1/session%2Flist"} {
		if got := statusAndBody(call(a, "GET", target, "")); got != "403 Endpoint is blocked by agent configuration" {
			t.Errorf("%s: %s", target, got)
		}
	}
}

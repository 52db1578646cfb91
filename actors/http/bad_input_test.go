package http

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
)

func TestShapeOf(t *testing.T) {
	tests := []struct {
		text string
		want shape
	}{
		{"", shape{}}, {"[[[]]]", shape{3, 3, 0}}, {"[[[[", shape{4, 4, 0}}, {`{"a":{"bcd":{"ef":"ghijk"}}}`, shape{3, 3, 3}},
		{`["[[[[["]`, shape{1, 1, 0}}, {`["\"[[[[["]`, shape{1, 1, 0}}, {`["\\",[[[[`, shape{5, 5, 0}}, {"[][][][]", shape{1, 4, 0}},
		{"]]]][", shape{1, 1, 0}}, {`"\`, shape{}}, {`{"a":null,"b":[null,{"n":null},null]}`, shape{3, 5, 1}},
	}
	for _, tt := range tests {
		if got := shapeOf([]byte(tt.text)); got != tt.want {
			t.Errorf("shapeOf(%s) = %v, want %v", tt.text, got, tt.want)
		}
	}
}

// TestMemoryOfBodies checks that no body makes the agent allocate more than a fixed multiple of the
// largest body: short elements of large types, and long keys with many values.
func TestMemoryOfBodies(t *testing.T) {
	tier.Long(t)
	a := newTestAgent(t).api(t)
	for _, tt := range []struct{ method, target, begin, unit, end string }{
		{"PUT", "/v1/agent/service/register", `{"Name":"web","Checks":[`, `{},`, `{}]}`},
		{"PUT", "/v1/agent/service/register", `{"Name":"web","Proxy":{"Upstreams":[`, `null,`, `null]}}`},
		{"PUT", "/v1/agent/service/register", `{"Name":"web","Tags":[`, `"",`, `""]}`},
		{"PUT", "/v1/agent/service/register", `{`, `"x":1,`, `"Name":"web"}`},
		{"PUT", "/v1/agent/service/register", `{"Name":"web","Tags":[`, `1,`, `""]}`},
		{"PUT", "/v1/agent/check/register", `{"Name":"c","Header":{"` + strings.Repeat("x", maxNameLength) + `":[`, `1,`, `""]}}`},
		{"PUT", "/v1/catalog/register", `{"Node":"n","Address":"a","Checks":[`, `{"Definition":{}},`, `{}]}`},
		{"PUT", "/v1/txn", `[`, `{"Service":{"Service":{}}},`, `{}]`},
		{"PUT", "/v1/config", `{"Kind":"service-intentions","Name":"web","Sources":[`, `{},`, `{}]}`},
		{"PUT", "/v1/config", `{"Kind":"service-resolver","Name":"web","Failover":{"` + strings.Repeat("x", maxNameLength) + `":{"Targets":[`, `{"Service":"a"},`, `{}]}}}`},
		{"POST", "/v1/query", `{"Name":"q","Service":{"Service":"a","Failover":{"Targets":[`, `{},`, `{}]}}}`},
	} {
		for _, units := range []int{maxContainers/2 - 10, 1_000_000 / len(tt.unit)} {
			body := tt.begin + strings.Repeat(tt.unit, min(units, (1_000_000-len(tt.begin))/len(tt.unit))) + tt.end
			if bytes := actortest.Allocated(func() { call(a, tt.method, tt.target, body) }); bytes > 128*uint64(a.cfg.Limits.MaxBodyBytes) {
				t.Errorf("%s: %d bytes for a body of %d, %.80s…", tt.target, bytes, len(body), body)
			}
		}
	}
}

// TestPortsThatDoNotExist registers services with ports that DNS cannot have.
func TestPortsThatDoNotExist(t *testing.T) {
	a := newTestAgent(t).api(t)
	for _, tt := range []struct{ target, body, want string }{
		{"/v1/agent/service/register", `{"Name":"web","Port":80800}`, "Port cannot be 80800. Must be from 0 to 65535"},
		{"/v1/catalog/register", `{"Node":"n","Address":"a","Service":{"Service":"web","Port":80800}}`, "Service.Port cannot be 80800. Must be from 0 to 65535"},
		{"/v1/txn", `[{"Service":{"Verb":"set","Node":"n","Service":{"ID":"web","Service":"web","Port":-80}}}]`, "Service.Port cannot be -80. Must be from 0 to 65535"},
	} {
		if got := call(a, "PUT", tt.target, tt.body); got.Code != http.StatusBadRequest || strings.TrimSpace(got.Body.String()) != tt.want {
			t.Errorf("%s: %d %s, want %s", tt.target, got.Code, got.Body, tt.want)
		}
	}
}

// TestInvalidBodies sends invalid JSON. Each body must be refused with an error text, and
// without much work: if a body took seconds, the test would time out.
func TestInvalidBodies(t *testing.T) {
	deep := func(open, shut string, n int) string { return strings.Repeat(open, n) + strings.Repeat(shut, n) }
	bodies := map[string]string{
		"not_json":    "\x00\xff\xfe",
		"list":        `[1,2,3]`,
		"huge_number": `1e999999`,
		"deep_lists":  deep("[", "]", 400_000),
		"deep_maps":   deep(`{"Service":`, "}", 80_000),
		"deep_mesh":   `{"Node":"n","Address":"a","Service":` + deep(`{"Connect":{"Sidecar_Service":`, "}}", 20_000) + `}`,
		"incomplete":  `{"Node":"n","Service":{"Meta":{"a":"`,
		"wrong_types": `{"Node":{"Node":"n"},"Address":[],"Service":7}`,
		"null_values": `{"Node":null,"Service":null,"Check":null,"Checks":[null]}`,
		"huge_port":   `{"Node":"n","Address":"a","Service":{"Service":"s","Port":1e30}}`,
	}
	a := newTestAgent(t).api(t)
	for name, body := range bodies {
		t.Run(name, func(t *testing.T) {
			for _, target := range []string{"/v1/catalog/register", "/v1/catalog/deregister", "/v1/session/create", "/v1/operator/autopilot/configuration"} {
				got := call(a, "PUT", target, body)
				if got.Code < 400 && target == "/v1/catalog/register" {
					t.Errorf("%s: %d %s", target, got.Code, got.Body)
				}
				if got.Code >= 400 && got.Body.Len() == 0 {
					t.Errorf("%s: %d without an error text", target, got.Code)
				}
				if strings.Contains(got.Body.String(), "internal error") {
					t.Errorf("%s: panicked", target)
				}
			}
		})
	}
}

// TestLongErrors sends what an error quotes. The answer must not be as long as the request.
func TestLongErrors(t *testing.T) {
	a := newTestAgent(t).api(t)
	long := strings.Repeat("é", 100_000)
	for _, r := range []struct{ method, target, body string }{
		{"PUT", "/v1/session/create", `{"TTL":"` + long + `"}`},
		{"POST", "/v1/query", `{"Name":"q","Service":{"Service":"${` + long + `}"},"Template":{"Type":"name_prefix_match"}}`},
		{"PUT", "/v1/agent/service/register", `{"Name":"web","Meta":{"a":"` + long + `"}}`},
		{"GET", "/v1/kv/a?stale=" + long[:50_000], ""},
	} {
		got := call(a, r.method, r.target, r.body)
		if got.Code < 400 || got.Body.Len() > maxErrorText+len("…") || !utf8.Valid(got.Body.Bytes()) {
			t.Errorf("%s: %d, %d bytes: %.100s", r.target[:10], got.Code, got.Body.Len(), got.Body)
		}
	}
}

func TestBodyLimit(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Limits.MaxBodyBytes, s.cfg.Limits.KVMaxValueSize = 64, 16
	a := s.api(t)
	tests := []struct {
		name, target string
		body         string
		chunked      bool
		status       int
	}{
		{name: "fits", target: "/v1/kv/a", body: strings.Repeat("x", 16), status: 200},
		{name: "too_long", target: "/v1/kv/a", body: strings.Repeat("x", 17), status: 413},
		{name: "too_long_without_content_length", target: "/v1/kv/a", body: strings.Repeat("x", 1000), chunked: true, status: 413},
		{name: "other_body", target: "/v1/catalog/register", body: strings.Repeat(" ", 65), status: 413},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			r, err := http.NewRequest("PUT", tt.target, strings.NewReader(tt.body))
			if err != nil {
				t.Fatal(err)
			}
			if tt.chunked {
				r.ContentLength = -1
			}
			got := serveOne(a, r)
			if got.Code != tt.status || got.Code == 413 && !strings.Contains(got.Body.String(), "too large") {
				t.Errorf("%d %s, want %d", got.Code, got.Body, tt.status)
			}
			ofKV := got.Code == 413 && strings.HasPrefix(tt.target, "/v1/kv/")
			if strings.Contains(got.Body.String(), "kv_max_value_size") != ofKV {
				t.Errorf("the wrong configuration key: %s", got.Body)
			}
		})
	}
}

func TestParameterLimit(t *testing.T) {
	a := newTestAgent(t).api(t)
	for n, want := range map[int]int{maxParams: http.StatusOK, maxParams + 1: http.StatusRequestEntityTooLarge, 10 * maxParams: http.StatusRequestEntityTooLarge} {
		got := call(a, "GET", "/v1/health/service/web?"+strings.TrimSuffix(strings.Repeat("tag=a&", n), "&"), "")
		if named := strings.Contains(got.Body.String(), fmt.Sprintf("%d parameters, the limit is %d", n, maxParams)); got.Code != want || named != (want != http.StatusOK) {
			t.Errorf("%d parameters: %d %s", n, got.Code, got.Body)
		}
	}
}

func TestUnprintablePath(t *testing.T) {
	a := newTestAgent(t).api(t)
	for _, path := range []string{"/v1/kv/a%0Ab", "/v1/kv/%00", "/v1/kv/%E2%80%AE"} {
		if got := call(a, "PUT", path, "x"); got.Code != http.StatusBadRequest || got.Body.Len() == 0 {
			t.Errorf("%s: %d %q", path, got.Code, got.Body)
		}
	}
	if got := call(a, "PUT", "/v1/kv/a%C2%A0b", "x"); got.Code != http.StatusOK {
		t.Errorf("a no-break space: %d %q", got.Code, got.Body)
	}
	s := newTestAgent(t)
	s.cfg.UnprintablePaths = true
	if got := call(s.api(t), "PUT", "/v1/kv/a%0Ab", "x"); got.Code != http.StatusOK {
		t.Errorf("with disable_http_unprintable_char_filter: %d %q", got.Code, got.Body)
	}
	if got := call(a, "GET", "/v1/kv/a?x=%zz", ""); got.Code != http.StatusBadRequest || !strings.Contains(got.Body.String(), "query string") {
		t.Errorf("invalid query string: %d %q", got.Code, got.Body)
	}
}

// TestPanic has a handler panic. The client gets an error, the log gets one line without the
// token, and other requests are still served.
func TestPanic(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Settings.DebugConfig = func() (json.RawMessage, error) { panic("boom") }
	a := s.api(t)
	got := call(a, "GET", "/v1/agent/self?token=s3cret", "")
	if want := "internal error while serving the request; see the agent's log"; got.Code != http.StatusInternalServerError || got.Body.String() != want {
		t.Errorf("%d %q, want %q", got.Code, got.Body, want)
	}
	if got := call(a, "GET", "/v1/status/leader", ""); got.Code != http.StatusOK {
		t.Errorf("the next request: %d %s", got.Code, got.Body)
	}
	var lines, stacks int
	for _, e := range s.logs.All() {
		for _, f := range e.Context {
			if strings.Contains(f.String, "s3cret") {
				t.Errorf("the log has the token: %+v", e)
			}
		}
		if strings.HasPrefix(e.Message, "panic while serving a request: boom") {
			lines++
		}
		if e.ContextMap()["stack"] != nil {
			stacks++
		}
	}
	if lines != 1 || stacks != 1 {
		t.Errorf("%d lines and %d stacks in the log, want one of each", lines, stacks)
	}
	if n := a.inFlight.Count(); n != 0 || a.requests.Used() != 0 || a.writes.Used() != 0 {
		t.Errorf("%d requests are still in flight; %d request slots and %d write slots are in use", n, a.requests.Used(), a.writes.Used())
	}
}

// TestOverload sends more requests than there are slots. The client gets status 429 and the
// reason.
func TestOverload(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Limits.MaxWrites, s.cfg.Limits.MaxRequests = 1, 2
	received, release := make(chan struct{}), make(chan struct{})
	s.handlers["gossip-lan"] = func(ctx actor.Context) bool {
		if join, ok := ctx.Message().(*messages.JoinPool); ok {
			close(received)
			<-release
			join.Answer(1)
		}
		return true
	}
	a := s.api(t)
	joined := make(chan int, 1)
	go func() { joined <- call(a, "PUT", "/v1/agent/join/x", "").Code }()
	<-received

	expired, cancel := context.WithCancel(t.Context())
	cancel()
	got := httptest.NewRecorder()
	a.ServeHTTP(got, httptest.NewRequestWithContext(expired, "PUT", "/v1/kv/a", strings.NewReader("x")))
	if got.Code != http.StatusTooManyRequests || got.Header().Get("Retry-After") == "" || !strings.Contains(got.Body.String(), "(limit: http_writes, caller: address 192.0.2.1)") {
		t.Errorf("write without a free slot: %d %v %q", got.Code, got.Header(), got.Body)
	}
	if got := call(a, "GET", "/v1/status/leader", ""); got.Code != http.StatusOK {
		t.Errorf("read while all write slots are in use: %d %s", got.Code, got.Body)
	}
	client := fair.Caller{Address: netip.MustParseAddr("192.0.2.1")} // of httptest
	a.requests.Take(client)
	if got := call(a, "GET", "/v1/status/leader", ""); got.Code != http.StatusOK {
		t.Errorf("urgent request without a free slot: %d %q", got.Code, got.Body)
	}
	if got := call(a, "GET", "/v1/kv/a", ""); got.Code != http.StatusTooManyRequests || !strings.Contains(got.Body.String(), "too many requests in flight") {
		t.Errorf("request without a free slot: %d %q", got.Code, got.Body)
	}
	a.requests.Release(client)
	waited := make(chan int, 1)
	go func() { waited <- call(a, "PUT", "/v1/kv/a", "x").Code }()
	for a.requests.Used() < 2 && len(waited) == 0 {
		runtime.Gosched()
	}
	close(release)
	if code := <-waited; code != http.StatusOK {
		t.Errorf("the write that waited for the slot: %d", code)
	}
	if code := <-joined; code != http.StatusOK {
		t.Errorf("the write that had the slot: %d", code)
	}
	if got := call(a, "PUT", "/v1/kv/a", "x"); got.Code != http.StatusOK {
		t.Errorf("write after the slot is free: %d %s", got.Code, got.Body)
	}
}

// TestLimitsAreLogged checks that refused requests are logged with the limit that they exceed,
// and only once for each limit.
func TestLimitsAreLogged(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Limits.KVMaxValueSize = 16
	a := s.api(t)
	many := "[" + strings.Repeat(`{"KV":{"Verb":"get","Key":"k"}},`, 128) + `{"KV":{"Verb":"get","Key":"k"}}]`
	for range 3 {
		call(a, "PUT", "/v1/kv/a", strings.Repeat("x", 17))
		call(a, "PUT", "/v1/txn", many)
	}
	var logged []any
	for _, l := range s.logs.FilterLevelExact(zap.WarnLevel).All() {
		logged = append(logged, l.ContextMap()["limit"])
	}
	if !slices.Equal(logged, []any{"kv_max_value_size", "txn_operations"}) {
		t.Errorf("logged the limits %v", logged)
	}
}

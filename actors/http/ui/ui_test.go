package ui

import (
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// hostile is what a user may store to attack others who see it.
const hostile = `<script>alert(1)</script>"'><img src=x onerror=alert(1)>`

// fakeAPI answers paths with JSON, and with status 404 for all others. The answers are by path, without the
// parameters. A string is an error: "403 Permission denied".
type fakeAPI struct {
	answers map[string]any
	waits   func(*http.Request) // is called for a blocking query. Optional.

	mu    sync.Mutex // a page polls the leader concurrently if a change is slow
	asked []*http.Request
}

func (f *fakeAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if f.waits != nil && r.URL.Query().Has("index") {
		f.waits(r)
		return
	}
	f.mu.Lock()
	f.asked = append(f.asked, r)
	f.mu.Unlock()
	answer, ok := f.answers[r.URL.Path]
	if !ok {
		answer = "404 "
		if strings.HasPrefix(r.URL.Path, logoutPath) {
			answer = false
		}
	}
	if text, failed := answer.(string); failed {
		var status int
		_, _ = fmt.Sscan(text, &status)
		w.WriteHeader(status)
		_, _ = w.Write([]byte(text[4:]))
		return
	}
	w.Header().Set("X-Consul-Index", "7")
	_ = json.NewEncoder(w).Encode(answer)
}

// cluster has a service with two instances. The second is critical.
func cluster(name string) *fakeAPI {
	node := &wire.Node{Node: name, Address: "10.0.0.1", Datacenter: "dc1", Meta: map[string]string{"consul-version": name}}
	bad := &wire.HealthCheck{Node: name, CheckID: "c", Name: name, Status: wire.HealthCritical, ServiceName: name, ServiceID: "b", Output: name + "\nmore"}
	good := &wire.HealthCheck{Node: name, CheckID: "d", Status: wire.HealthPassing, ServiceName: name, ServiceID: "a"}
	instances := wire.CheckServiceNodes{
		{Node: node, Service: &wire.NodeService{ID: "a", Service: name, Port: 80}, Checks: wire.HealthChecks{good}},
		{Node: node, Service: &wire.NodeService{ID: "b", Service: name, Tags: []string{name}, Meta: map[string]string{name: name}, Address: "10.0.0.2"}, Checks: wire.HealthChecks{bad}},
	}
	return &fakeAPI{answers: map[string]any{
		"/v1/internal/ui/services":   servicehealth.Summarize(instances, nil),
		"/v1/health/state/critical":  wire.HealthChecks{bad},
		"/v1/health/service/" + name: instances,
		"/v1/health/state/warning":   wire.HealthChecks{},
		"/v1/catalog/services":       wire.Services{name: nil},
		"/v1/catalog/nodes":          wire.Nodes{node},
		"/v1/catalog/datacenters":    []string{"dc1", "dc2"},
		"/v1/acl/token/self":         map[string]string{"AccessorID": "a1", "Description": name},
	}}
}

// passAllChecks removes the failing checks from the lists.
func (f *fakeAPI) passAllChecks() {
	f.answers["/v1/health/state/critical"] = wire.HealthChecks{}
	for _, s := range f.answers[summariesPath].(servicehealth.Summaries) {
		s.Failing, s.NodeChecks = nil, nil
	}
}

func handler(api http.Handler) http.Handler { return agentWith(api, "key") }

// get requests a page. headers has names and values in turn.
func get(h http.Handler, target string, headers ...string) *httptest.ResponseRecorder {
	return send(h, httptest.NewRequest(http.MethodGet, target, nil), headers...)
}

func post(h http.Handler, target string, form url.Values, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodPost, target, strings.NewReader(form.Encode()))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return send(h, r, headers...)
}

func send(h http.Handler, r *http.Request, headers ...string) *httptest.ResponseRecorder {
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

func TestPages(t *testing.T) {
	h := handler(cluster("web"))
	tests := map[string]struct {
		status int
		want   string // texts of the page in this order, separated by |
	}{
		"/ui/dc1/services":                             {200, `Services · dc1|aria-current="page">Services|1 of 2|>web</a>|>web</td>`},
		"/ui/dc1/services?filter=WEB":                  {200, `value="WEB"|1 of 2`},
		"/ui/dc1/services?filter=db":                   {200, `No service matches`},
		"/ui/dc1/services?status=passing":              {200, `No service matches`},
		"/ui/dc1/services/web/instances":               {200, `<h1>web|>b</a>|10.0.0.2|>a</a>|10.0.0.1:80`},
		"/ui/dc1/services/web/instances?filter=web=we": {200, `>b</a>`},
		"/ui/dc1/services/none/instances":              {404, `Not found`},
		"/ui/dc2/nodes":                                {200, `Nodes · dc2|10.0.0.1`},
		"/ui/dc1/nope":                                 {404, `Page not found`},
		"/ui/~/login?to=/ui/dc1/nodes":                 {200, `Log in · dc1|value="/ui/dc1/nodes"|type="password"`},
		"/ui/~/login?to=https://evil.example/ui/":      {200, `name="to" value="/ui/"`},
		"/ui/~/nope.css":                               {404, `No such file: nope.css`},
	}
	for target, tt := range tests {
		got := get(h, target)
		text := got.Body.String()
		if got.Code != tt.status {
			t.Errorf("%s: %d, want %d", target, got.Code, tt.status)
		}
		for _, want := range strings.Split(tt.want, "|") {
			_, after, found := strings.Cut(text, want)
			if !found {
				t.Errorf("%s does not show %q there:\n%s", target, want, got.Body)
				break
			}
			text = after
		}
	}
}

func TestRedirects(t *testing.T) {
	h := handler(cluster("web"))
	for from, to := range map[string]string{
		"/ui/": "/ui/dc1/overview", "/ui/dc2/": "/ui/dc2/overview", "/ui/dc1/services/a%2Fb": "/ui/dc1/services/a%2Fb/instances",
	} {
		if got := get(h, from, "Accept", "text/html,application/xhtml+xml"); got.Code != http.StatusFound || got.Header().Get("Location") != to {
			t.Errorf("%s: %d to %q, want %q", from, got.Code, got.Header().Get("Location"), to)
		}
	}
}

func TestProbeIsNotRedirected(t *testing.T) {
	for _, method := range []string{http.MethodGet, http.MethodHead} {
		got := send(handler(cluster("web")), httptest.NewRequest(method, "/ui/", nil), "Accept", "text/html, */*")
		if got.Code != http.StatusOK || got.Header().Get("Refresh") != "0; url=/ui/dc1/overview" {
			t.Errorf("%s: status %d, headers %v", method, got.Code, got.Header())
		}
	}
}

// TestHostileTexts checks that what users store is text on every page.
func TestHostileTexts(t *testing.T) {
	h := handler(cluster(hostile))
	for _, target := range []string{"/ui/dc1/services", "/ui/dc1/services/" + url.PathEscape(hostile) + "/instances", "/ui/dc1/services/" + url.PathEscape(hostile) + "/tags", "/ui/dc1/nodes", "/ui/dc1/" + url.PathEscape(hostile), "/ui/dc1/services?filter=" + url.QueryEscape(hostile)} {
		got := get(h, target, "Cookie", loginWith("x")).Body.String()
		if strings.Contains(got, "<script>") || strings.Contains(got, "<img src=x") || strings.Contains(got, `"'>`) {
			t.Errorf("%s has markup of a user:\n%s", target, got)
		}
		if !strings.Contains(html.UnescapeString(got), hostile) {
			t.Errorf("%s does not show the text", target)
		}
	}
}

func TestHeaders(t *testing.T) {
	for _, target := range []string{"/ui/dc1/services", "/ui/dc1/nope", "/ui/~/login", "/ui/~/style.css"} {
		h := get(handler(cluster("web")), target).Header()
		csp := h.Get("Content-Security-Policy")
		if !strings.HasPrefix(csp, "default-src 'none'") || !strings.Contains(csp, "frame-ancestors 'none'") || strings.Contains(csp, "unsafe") {
			t.Errorf("%s has the policy %q", target, csp)
		}
		if h.Get("X-Content-Type-Options") != "nosniff" || h.Get("Referrer-Policy") != "same-origin" || h.Get("Cache-Control") != "no-store" {
			t.Errorf("%s has the headers %v", target, h)
		}
	}
}

// TestCaller checks that the API learns who asks, and from where.
func TestCaller(t *testing.T) {
	api := cluster("web")
	r := httptest.NewRequest(http.MethodGet, "/ui/dc2/services", nil)
	r.RemoteAddr = "10.9.8.7:6"
	send(handler(api), r, "Cookie", loginWith("secret"))
	if len(api.asked) == 0 {
		t.Fatal("the page has asked for nothing")
	}
	for _, r := range api.asked {
		if r.URL.Path == "/v1/acl/token/self" || strings.HasPrefix(r.URL.Path, logoutPath) {
			continue // the same for all datacenters
		}
		if dc := r.URL.Query().Get("dc"); dc != "dc2" && r.URL.Path != "/v1/catalog/datacenters" {
			t.Errorf("%s is about datacenter %q", r.URL, dc)
		}
		if r.Header.Get("X-Consul-Token") != "secret" || r.RemoteAddr != "10.9.8.7:6" {
			t.Errorf("%s has the token %q and comes from %s", r.URL, r.Header.Get("X-Consul-Token"), r.RemoteAddr)
		}
	}
}

func TestRefusedForms(t *testing.T) {
	h := handler(cluster("web"))
	for _, headers := range [][]string{{"Sec-Fetch-Site", "cross-site"}, {"Sec-Fetch-Site", "same-site"}, {"Origin", "http://evil.example"}} {
		got := post(h, "/ui/~/login", url.Values{"token": {"x"}}, headers...)
		if got.Code != http.StatusForbidden || len(got.Result().Cookies()) > 0 || !strings.Contains(got.Body.String(), "Cross-site request rejected") {
			t.Errorf("%v: %d %s", headers, got.Code, got.Body)
		}
	}
	if got := post(h, "/ui/~/login", url.Values{"token": {strings.Repeat("x", 5<<20)}}); got.Code != http.StatusRequestEntityTooLarge || !strings.Contains(got.Body.String(), "4194304 bytes") {
		t.Errorf("a large form: %d %s", got.Code, got.Body)
	}
	if got := post(h, "/ui/dc1/services", nil); got.Code != http.StatusMethodNotAllowed {
		t.Errorf("a form for a page without changes: %d", got.Code)
	}
}

func TestProblems(t *testing.T) {
	tests := map[string]string{
		`403 Permission denied: token with AccessorID 'a' lacks permission 'service:read' on "web"`: `service "web" { policy = "read" }`,
		`403 Permission denied: anonymous token lacks permission 'operator:read'. The anonymous`:    `operator = "read"`,
		`403 ACL not found`: `The token does not exist`,
		`404 Requested role does not exist: ACL not found`: `Not found`,
		`500 No cluster leader`:                            `has no leader`,
		`500 No path to datacenter`:                        `cannot be reached`,
		`500 Remote DC has no server currently reachable`:  `The datacenter cannot be reached`,
		`429 too many requests`:                            `Try again in a moment`,
		`500 rpc error making call: something else`:        `something else`,
		`403 Endpoint is blocked by agent configuration`:   `http_config.block_endpoints`,
	}
	for answer, want := range tests {
		api := cluster("web")
		api.answers["/v1/internal/ui/services"] = answer
		got := get(handler(api), "/ui/dc1/services")
		if text := html.UnescapeString(got.Body.String()); fmt.Sprint(got.Code) != answer[:3] || !strings.Contains(text, want) {
			t.Errorf("%s: %d, without %q:\n%s", answer, got.Code, want, text)
		}
	}
}

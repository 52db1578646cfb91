package http

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/messages"
)

// TestUI checks how the web interface is served: its pages are tested in its own package.
func TestUI(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.UI.Path = "/consul/ui/"
	s.cfg.Settings.ResponseHeaders = map[string]string{"X-Frame-Options": "SAMEORIGIN", "X-Own": "1"}
	s.cfg.AllowWriteFrom = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	a := s.api(t)
	s.cfg.AllowWriteFrom = nil
	s.registerSelf(t, s.api(t))
	s.register(t, s.api(t), `{"Node":"ext","Address":"10.1.2.3","Service":{"Service":"db","Tags":["primary"]}}`)

	for _, path := range []string{"/", "/consul/ui"} {
		if got := call(a, "GET", path, ""); got.Code != http.StatusMovedPermanently || got.Header().Get("Location") != "/consul/ui/" {
			t.Errorf("%s: %d to %q", path, got.Code, got.Header().Get("Location"))
		}
	}
	got := call(a, "GET", "/consul/ui/dc1/services", "")
	if got.Code != http.StatusOK || !strings.Contains(got.Body.String(), `href="/consul/ui/dc1/services/db/instances"`) {
		t.Errorf("%d %s", got.Code, got.Body)
	}
	h := got.Header()
	if h.Get("X-Frame-Options") != "SAMEORIGIN" || h.Get("X-Own") != "1" || h.Get("Content-Security-Policy") == "" || h.Get("Content-Type") != "text/html; charset=utf-8" {
		t.Errorf("the headers are %v", h)
	}
	// Who may not write may log in nevertheless, and gets a page that says why a change is refused.
	if got := call(a, "POST", "/consul/ui/~/logout", ""); got.Code != http.StatusSeeOther {
		t.Errorf("logging out: %d %s", got.Code, got.Body)
	}
}

func TestLogoutOutsideTheWriteNetworks(t *testing.T) {
	const secret = "44444444-aaaa-4aaa-8aaa-444444444444"
	s := newTestAgent(t)
	if got := call(s.withACLs(t), "PUT", "/v1/acl/bootstrap", `{"BootstrapSecret": "`+secret+`"}`); got.Code != http.StatusOK {
		t.Fatalf("%d %s", got.Code, got.Body)
	}
	s.cfg.UI.Path, s.cfg.AllowWriteFrom = "/ui/", []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	a := s.api(t)
	const contentType, form = "Content-Type", "application/x-www-form-urlencoded"
	login := call(a, "POST", "/ui/~/login", "token="+secret, contentType, form).Result().Cookies()[0]
	cookie, path := login.Name+"="+login.Value, "/v1/internal/ui/logout/"+login.Value[2:18] // the nonce follows the version

	if got := call(a, "PUT", path+"?token="+secret, ""); got.Code != http.StatusForbidden {
		t.Errorf("a logout through the API: %d %s", got.Code, got.Body)
	}
	if got := call(a, "POST", "/ui/dc1/acls/policies/create", "name=p", contentType, form, "Cookie", cookie); got.Code != http.StatusForbidden {
		t.Errorf("another form: %d %s", got.Code, got.Body)
	}
	call(a, "POST", "/ui/~/logout", "", "Cookie", cookie)
	if got := call(a, "GET", path, ""); strings.TrimSpace(got.Body.String()) != "true" {
		t.Errorf("the logout was not recorded: %d %s", got.Code, got.Body)
	}
}

func TestMissingUIDirectoryIsLogged(t *testing.T) {
	dir := t.TempDir()
	for dir, want := range map[string]int{dir: 0, filepath.Join(dir, "typo"): 1} {
		s := newTestAgent(t)
		core, lines := observer.New(zap.ErrorLevel)
		s.cfg.Logger, s.cfg.UI = zap.New(core), messages.UIConfig{Path: "/ui/", Dir: dir}
		s.api(t)
		if got := lines.FilterMessageSnippet("ui_config.dir").Len(); got != want {
			t.Errorf("%s: %d error lines, want %d", dir, got, want)
		}
	}
}

func TestUIDirectory(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.UI = messages.UIConfig{Path: "/ui/", Dir: t.TempDir()}
	if err := os.WriteFile(filepath.Join(s.cfg.UI.Dir, "own.js"), []byte("own()"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(s.cfg.UI.Dir, "index.html"), []byte("<p>own"), 0o600); err != nil {
		t.Fatal(err)
	}
	a := s.api(t)
	for path, want := range map[string]string{"own.js": "own()", "": "<p>own", "dc1/services": "<p>own"} {
		got := serveOne(a, httptest.NewRequest("GET", "/ui/"+path, nil))
		if got.Code != http.StatusOK || got.Body.String() != want {
			t.Errorf("%s: %d %q, want %q", path, got.Code, got.Body, want)
		}
	}
}

// TestSummaries compares what lists of services and nodes are made of with Consul's answers.
func TestSummaries(t *testing.T) {
	a := newTestAgent(t).api(t)
	const rest = `"ConnectNative":false,"ConnectedWithGateway":false,"ConnectedWithProxy":false,"GatewayConfig":{},"TransparentProxy":false,"ExternalSources":null`
	for _, s := range []exchange{
		{request: "GET /v1/internal/ui/services", want: `[]`, headers: noLevel},
		{request: "PUT /v1/catalog/register", want: `true`, body: `{"Node":"ext","Address":"10.1.1.1","Check":{"CheckID":"c","Name":"c","Status":"passing"},"Service":{"Service":"db","ID":"db1","Port":82}}`},
		{request: "PUT /v1/catalog/register", want: `true`, body: `{"Node":"far","Address":"10.1.1.2","Service":{"Service":"db","Port":83}}`},
		{request: "GET /v1/internal/ui/services", headers: noLevel, want: `[{"Name":"db","Datacenter":"dc1","Tags":null,"Nodes":["ext","far"],
			"InstanceCount":2,"ChecksPassing":1,"ChecksWarning":0,"ChecksCritical":0,` + rest + `}]`},
		{request: "GET /v1/internal/ui/services?health&brief", headers: noLevel, want: `[{"Name":"db","Nodes":["ext","far"],"InstanceCount":2,"Listed":true}]`},
		{request: "GET /v1/internal/ui/node/nope", status: 404, headers: noLevel},
		{request: "GET /v1/internal/ui/node/ext", headers: noLevel, want: `{"Address":"10.1.1.1","ID":"","Node":"ext","Meta":null,"TaggedAddresses":null,
			"Checks":[{"CheckID":"c","Definition":{},"ExposedPort":0,"Interval":"","Name":"c","Node":"ext","Notes":"","Output":"","ServiceID":"","ServiceName":"","ServiceTags":null,"Status":"passing","Timeout":"","Type":""}],
			"Services":[{"Address":"","Connect":{},"EnableTagOverride":false,"ID":"db1","Meta":null,"PeerName":"","Port":82,"Proxy":{"Expose":{},"MeshGateway":{},"Mode":""},"Service":"db","Tags":null,"Weights":{"Passing":1,"Warning":1}}]}`},
	} {
		t.Run(s.request, func(t *testing.T) { s.check(t, a) })
	}
}

// BenchmarkUI makes the list of services, with two instances each, and reports its size as it is sent.
func BenchmarkUI(b *testing.B) {
	for _, services := range []int{5, 1000, 5000} {
		b.Run(strconv.Itoa(services), func(b *testing.B) {
			s := newTestAgent(b)
			s.cfg.UI.Path = "/ui/"
			a := s.api(b)
			for i := range 2 * services {
				s.register(b, a, fmt.Sprintf(`{"Node":"n%d","Address":"10.0.0.1","Service":{"ID":"s%d","Service":"service-%d","Tags":["v1"]},
					"Check":{"CheckID":"s%d","Name":"http","Status":"passing","ServiceID":"s%d","Output":"200 OK"}}`, i%500, i, i/2, i, i))
			}
			var size int
			for b.Loop() {
				got := call(a, "GET", "/ui/dc1/services", "", "Accept-Encoding", "gzip")
				size = got.Body.Len()
			}
			b.ReportMetric(float64(size), "bytes")
		})
	}
}

// TestUIStream checks that what a page flushes is sent at once, and that other pages are sent as a whole.
func TestUIStream(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Settings.ResponseHeaders = map[string]string{"X-Frame-Options": "SAMEORIGIN"}
	a := s.api(t)
	for _, streams := range []bool{true, false} {
		out := httptest.NewRecorder()
		h := handleWith(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/x")
			w.Header().Set("X-Frame-Options", "DENY")
			w.WriteHeader(http.StatusAccepted)
			for _, text := range []string{"one ", "two "} {
				_, _ = w.Write([]byte(text))
				if !streams {
					continue
				}
				if err := http.NewResponseController(w).Flush(); err != nil || !out.Flushed || !strings.HasSuffix(out.Body.String(), text) {
					t.Errorf("after %q, the client has %q (%v)", text, out.Body, err)
				}
			}
		}))
		r := &request{Request: httptest.NewRequest("GET", "/ui/", nil), api: a, out: &writer{ResponseWriter: out}}
		a.setCommonHeaders(out.Header())
		ans, err := h(r)
		if err != nil {
			t.Fatal(err)
		}
		a.respond(r.out, r, ans)
		header := out.Header()
		if out.Code != http.StatusAccepted || out.Body.String() != "one two " || header.Get("Content-Type") != "text/x" || header.Get("X-Frame-Options") != "SAMEORIGIN" {
			t.Errorf("streams %v: %d %v %q", streams, out.Code, header, out.Body)
		}
		if sized := header.Get("Content-Length") != ""; sized == streams {
			t.Errorf("streams %v, and the length is said: %v", streams, sized)
		}
	}
}

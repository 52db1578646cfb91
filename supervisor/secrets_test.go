package supervisor

import (
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-metrics"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/serverrpc/client"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// secrets makes a secret for each way into the agent, so that a leak names its way.
type secrets map[string]string

func (s secrets) of(way string) string {
	if s[way] == "" {
		s[way] = fmt.Sprintf("5ec4e700-0000-4000-8000-%012d", len(s))
	}
	return s[way]
}

// leaks fails the test for each secret in a text.
func (s secrets) leaks(t *testing.T, where, text string, allowed ...string) {
	t.Helper()
	for way, secret := range s {
		if i := strings.Index(text, secret); i >= 0 && !slices.Contains(allowed, way) {
			begin := strings.LastIndexByte(text[:i], '\n') + 1
			t.Errorf("%s has the secret of %q: %.300s", where, way, strings.SplitN(text[begin:], "\n", 2)[0])
		}
	}
}

// TestSecretsStaySecret sends secrets to each part of the agent that takes some, with good requests and with bad
// ones. Then it looks for them in the log at TRACE, in what the agent shows to operators, and in its files.
func TestSecretsStaySecret(t *testing.T) {
	s, all := newSite(t), secrets{}
	sink := metrics.NewInmemSink(time.Hour, time.Hour)
	config := metrics.DefaultConfig("")
	config.EnableHostname, config.EnableRuntimeMetrics = false, false
	if _, err := metrics.NewGlobal(config, metric.ValuesOnly(sink)); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = metrics.NewGlobal(config, &metrics.BlackholeSink{}) }()
	manager := all.of("initial management")
	s.cfg.HTTP.UI.Path = "/ui/"
	s.trace, s.cfg.HTTP.EnableDebug, s.cfg.HTTP.Metrics = true, true, sinkMetrics{sink}
	s.cfg.ACL = messages.ACLConfig{Enabled: true, PersistTokens: true, InitialManagement: manager}
	s.cfg.Settings.Tokens = map[messages.TokenUse]string{messages.TokenForAgent: all.of("agent token"), messages.TokenForRecovery: all.of("recovery token")}
	if err := os.Mkdir(filepath.Join(s.cfg.DataDir, "raft"), 0o755); err != nil { // as Consul leaves it
		t.Fatal(err)
	}
	s.start()
	s.await("the first token", func() bool {
		status, _ := s.ask(t, http.MethodGet, "/v1/acl/tokens", "", manager)
		return status == http.StatusOK
	})
	for _, r := range secretRequests(all) {
		status, text := s.ask(t, r.method, r.path, r.body, manager)
		if ok := status < 300; ok != r.ok {
			t.Errorf("%s %s: %d %s", r.method, r.path, status, text)
		}
	}
	sendTokens(t, s, all)
	logInToUI(t, s, all.of("login to the web interface"), http.StatusForbidden)
	logInToUI(t, s, manager, http.StatusSeeOther)

	pool := client.NewPool(client.Config{Logger: zap.NewNop()})
	defer pool.Close()
	args := &wire.KeyRequest{Datacenter: "dc1", Key: "k", QueryOptions: wire.QueryOptions{Token: all.of("port 8300")}}
	if err := pool.Call(t.Context(), s.at("serverrpc"), "KVS.Get", args, new(wire.IndexedDirEntries)); err == nil {
		t.Error("an unknown token may read a key")
	}

	for _, path := range []string{
		"/v1/agent/self", "/v1/agent/metrics", "/v1/agent/host", "/v1/agent/actors", "/v1/agent/members", "/v1/agent/services", "/v1/agent/checks",
		"/v1/agent/service/web", "/v1/catalog/node/site", "/v1/health/node/site", "/v1/acl/auth-methods", "/debug/pprof/goroutine?debug=2", "/debug/pprof/cmdline",
	} {
		status, text := s.ask(t, http.MethodGet, path, "", manager)
		if status != http.StatusOK {
			t.Errorf("%s: %d %s", path, status, text)
		}
		all.leaks(t, path, text)
		if path == "/v1/agent/metrics" && !strings.Contains(text, "api.http") {
			t.Errorf("the metrics have no requests, so this test shows little: %s", text)
		}
	}
	s.stop()
	all.leaks(t, "the log", s.log.String())
	if !strings.Contains(s.log.String(), "/v1/acl/login") {
		t.Error("the log has no requests, so this test shows little")
	}
	checkFiles(t, s.cfg.DataDir, all)
}

// secretRequest is a request of the manager with a secret in its body or path.
type secretRequest struct {
	method, path, body string
	ok                 bool
}

func secretRequests(all secrets) []secretRequest {
	const put, post, get = http.MethodPut, http.MethodPost, http.MethodGet
	method := `{"Name": "m", "Type": "jwt", "Config": {"JWKSURL": "http://user:` + all.of("URL of an auth method") + `@127.0.0.1:1/keys"}}`
	return []secretRequest{
		{put, "/v1/acl/token", `{"SecretID": "` + all.of("new token") + `", "Policies": [{"Name": "global-management"}]}`, true},
		{put, "/v1/acl/token", `{"SecretID": "` + all.of("new token") + `"}`, false}, // it is taken
		{put, "/v1/acl/token", `{"SecretID": "` + all.of("short token") + `x"}`, false},
		{put, "/v1/acl/token", `{"SecretID": "` + all.of("broken JSON") + `", }`, false},
		{put, "/v1/acl/token", `{"Secret": "` + all.of("misspelt field") + `"}`, false},
		{put, "/v1/acl/token", `{"SecretID": ["` + all.of("field of another type") + `"]}`, false},
		{get, "/v1/acl/token/" + all.of("secret as an accessor"), "", false},
		{http.MethodDelete, "/v1/acl/token/" + all.of("secret as an accessor to delete"), "", false},
		{put, "/v1/acl/destroy/" + all.of("old route"), "", false},
		{put, "/v1/acl/bootstrap", `{"BootstrapSecret": "` + all.of("bootstrap") + `"}`, false},
		{put, "/v1/agent/token/default", `{"Token": "` + all.of("default token") + `"}`, true},
		{put, "/v1/agent/token/nothing", `{"Token": "` + all.of("token for nothing") + `"}`, false},
		{put, "/v1/acl/auth-method", method, true},
		{put, "/v1/acl/binding-rule", `{"AuthMethod": "m", "BindType": "service", "BindName": "web"}`, true},
		{post, "/v1/acl/login", `{"AuthMethod": "m", "BearerToken": "` + all.of("login") + `"}`, false},
		{post, "/v1/acl/login", `{"AuthMethod": "m", "BearerToken": "e30.` + all.of("login with something like a JWT") + `.e30"}`, false},
		{post, "/v1/acl/login", `{"AuthMethod": "m", "BearerToken": "eyJhbGciOiJFUzI1NiJ9.e30.` + strings.ReplaceAll(all.of("login with a JWT"), "-", "_") + `"}`, false},
		{post, "/v1/query", `{"Name": "q", "Token": "` + all.of("prepared query") + `", "Service": {"Service": "web"}}`, true},
		{post, "/v1/query", `{"Name": "q", "Token": "` + all.of("second prepared query") + `", "Service": {"Service": "web"}}`, false},
		{put, "/v1/agent/service/register", `{"Name": "web", "Token": "` + all.of("service") + `", "Check": {"TTL": "1h"}}`, true},
		{put, "/v1/agent/service/register", `{"Name": "", "Token": "` + all.of("bad service") + `"}`, false},
		{put, "/v1/agent/check/register", `{"Name": "c", "TTL": "1h", "Token": "` + all.of("check") + `"}`, true},
		{put, "/v1/txn", `[{"KV": {"Verb": "set", "Key": "k", "Value": "` + all.of("value that is not base64") + `"}}]`, false},
		{put, "/v1/operator/keyring", `{"Key": "` + all.of("gossip key") + `"}`, false},
		{put, "/v1/connect/ca/configuration", `{"Provider": "vault", "Config": {"Token": "` + all.of("mesh authority") + `"}}`, false},
	}
}

// sendTokens makes requests whose own token is a secret, in all ways to send one.
func sendTokens(t *testing.T, s *site, all secrets) {
	t.Helper()
	for _, path := range []string{"/v1/kv/k", "/v1/agent/members", "/v1/nothing", "/v1/agent/self?x=%zz", "/v1/kv/k?index=x", "//v1/agent/self", "/v1/acl/token/self"} {
		for way, set := range map[string]func(r *http.Request, secret string){
			"header":                 func(r *http.Request, secret string) { r.Header.Set("X-Consul-Token", secret) },
			"bearer":                 func(r *http.Request, secret string) { r.Header.Set("Authorization", "Bearer "+secret) },
			"parameter":              func(r *http.Request, secret string) { r.URL.RawQuery += "&token=" + secret },
			"parameter, capital":     func(r *http.Request, secret string) { r.URL.RawQuery += "&Token=" + secret },
			"parameter, named twice": func(r *http.Request, secret string) { r.URL.RawQuery += "&token=x&token=" + secret },
			"user of the URL":        func(r *http.Request, secret string) { r.URL.User = url.UserPassword("x", secret) },
		} {
			for _, method := range []string{http.MethodGet, http.MethodPut} {
				r, err := http.NewRequestWithContext(t.Context(), method, "http://"+s.at("http")+path, nil)
				if err != nil {
					t.Fatal(err)
				}
				set(r, all.of(way))
				resp, err := http.DefaultTransport.RoundTrip(r)
				if err != nil {
					t.Fatal(err)
				}
				resp.Body.Close()
			}
		}
	}
}

// logInToUI sends the form of the login of the web interface, and opens a page with its cookie.
func logInToUI(t *testing.T, s *site, secret string, want int) {
	t.Helper()
	var cookies []*http.Cookie
	send := func(method, path, body string) int {
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+s.at("http")+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		for _, cookie := range cookies {
			r.AddCookie(cookie)
		}
		resp, err := http.DefaultTransport.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		cookies = resp.Cookies()
		return resp.StatusCode
	}
	if status := send(http.MethodPost, "/ui/~/login", "token="+secret); status != want {
		t.Errorf("the login to the web interface has the status %d, want %d", status, want)
	}
	send(http.MethodGet, "/ui/dc1/services", "")
}

// checkFiles looks for secrets in the files of the agent. Those that have some are for its user alone.
func checkFiles(t *testing.T, dir string, all secrets) {
	t.Helper()
	allowed := map[string][]string{ // by the beginning of the path
		"raft/": {"initial management", "new token", "prepared query", "second prepared query", "URL of an auth method"}, "acl-tokens.json": {"default token"},
		"services/": {"initial management"}, "checks/": {"initial management"}, "copies/": {"initial management"}, // the token that has registered them
	}
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		name, _ := filepath.Rel(dir, path)
		var may []string
		for prefix, ways := range allowed {
			if strings.HasPrefix(name, prefix) {
				may = ways
			}
		}
		all.leaks(t, name, string(text), may...)
		top, _, _ := strings.Cut(name, "/")
		if may != nil && isOpen(t, path) && isOpen(t, filepath.Join(dir, top)) {
			t.Errorf("other users may read %s", name)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

// isOpen reports whether users of other groups have rights on a file or a directory.
func isOpen(t *testing.T, path string) bool {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info.Mode().Perm()&0o007 != 0
}

// sinkMetrics shows the metrics of a sink.
type sinkMetrics struct{ *metrics.InmemSink }

func (sinkMetrics) Prometheus() metric.Exporter { return nil }

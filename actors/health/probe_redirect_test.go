package health

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

func TestRedirectToPlainHTTPDropsCredentials(t *testing.T) {
	plain := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); len(body) > 0 || r.Header.Get("X-Api-Key")+r.Header.Get("Authorization") != "" {
			t.Errorf("sent without TLS: headers %v, body %q", r.Header, body)
		}
	}))
	defer plain.Close()
	secure := httptest.NewTLSServer(http.RedirectHandler(plain.URL, http.StatusTemporaryRedirect))
	defer secure.Close()
	check := &wire.CheckType{
		HTTP: secure.URL, TLSSkipVerify: true, Method: http.MethodPost, Body: "password",
		Header: map[string][]string{"X-Api-Key": {"key"}, "Authorization": {"Bearer token"}},
	}
	if got := httpRequest(&Config{}, check)(t.Context()); got.status != wire.HealthPassing {
		t.Errorf("the check did not follow the redirect: %+v", got)
	}
}

func TestCredentialsStayWithCheckedServer(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/echo", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = io.WriteString(w, "["+r.Header.Get("X-Api-Key")+string(body)+r.Referer()+"]")
	})
	own, other := httptest.NewServer(mux), httptest.NewServer(mux)
	defer own.Close()
	defer other.Close()
	mux.Handle("/here", http.RedirectHandler(own.URL+"/echo", http.StatusTemporaryRedirect))
	mux.Handle("/away", http.RedirectHandler(other.URL+"/echo", http.StatusTemporaryRedirect))
	cfg := &Config{OutputMaxSize: DefaultOutputMaxSize}
	for path, want := range map[string]string{"/here": "[keypassword", "/away": "[]"} {
		check := &wire.CheckType{HTTP: own.URL + path, Method: http.MethodPost, Body: "password", Header: map[string][]string{"X-Api-Key": {"key"}}}
		if got := httpRequest(cfg, check)(t.Context()); got.status != wire.HealthPassing || !strings.Contains(got.output, want) {
			t.Errorf("%s: got %+v, want %s", path, got, want)
		}
	}
}

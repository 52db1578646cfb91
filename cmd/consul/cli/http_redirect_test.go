package cli

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestTokenStaysWithAgent(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("another server has received the token %q", r.Header.Get("X-Consul-Token"))
	}))
	defer other.Close()
	mux := http.NewServeMux()
	mux.Handle("/v1/kv/away", http.RedirectHandler(other.URL, http.StatusFound))
	mux.Handle("/v1/kv/here", http.RedirectHandler("/moved", http.StatusFound))
	mux.HandleFunc("/moved", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("[]")) })
	own := httptest.NewServer(mux)
	defer own.Close()
	agent, err := NewAPIClient(&api.Config{Address: own.URL, Token: "secret", HttpClient: own.Client()})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := agent.KV().Get("here", nil); err != nil {
		t.Error(err)
	}
	if _, _, err := agent.KV().Get("away", nil); err == nil || !strings.Contains(err.Error(), "configure that address") {
		t.Errorf("got %v", err)
	}
}

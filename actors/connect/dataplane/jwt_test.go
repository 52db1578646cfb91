package dataplane_test

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// TestJWT requires a JWT whose issuer has a remote JWKS.
func TestJWT(t *testing.T) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	var asked atomic.Int64
	issuer := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		asked.Add(1)
		_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: public}}})
	}, false)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: private}, nil)
	if err != nil {
		t.Fatal(err)
	}
	token, err := jwt.Signed(signer).Claims(map[string]any{"iss": "me", "exp": time.Now().Add(time.Hour).Unix()}).Serialize()
	if err != nil {
		t.Fatal(err)
	}

	local := serve(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Header["Authorization"], " ", r.Header.Get("X-Payload") != "" && r.Header.Get("X-Payload") != "forged")
	}, false)
	free := ports(t, 3)
	m := newMesh(t)
	m.add("api", "http", free[0], local)
	m.proxies["api"].Tokens = &proxy.JWTProviders{Providers: map[string]*api.JWTProviderConfigEntry{"mock": {
		Name: "mock", Issuer: "me", Forwarding: &api.JWTForwardingConfig{HeaderName: "X-Payload"},
		JSONWebKeySet: &api.JSONWebKeySet{Remote: &api.RemoteJWKS{URI: fmt.Sprint("http://127.0.0.1:", issuer)}},
	}}}
	m.proxies["api"].Inbound[0].Intentions = &proxy.Intentions{List: []*wire.Intention{{SourceName: "web", DestinationName: "api", Permissions: []*api.IntentionPermission{
		{Action: "allow", HTTP: &api.IntentionHTTPPermission{PathExact: "/open"}},
		{Action: "allow", HTTP: &api.IntentionHTTPPermission{PathPrefix: "/"}, JWT: &api.IntentionJWTRequirement{Providers: []*api.IntentionJWTProvider{{Name: "mock"}}}},
		{Action: "deny", HTTP: &api.IntentionHTTPPermission{PathPrefix: "/"}},
	}}}}
	m.add("web", "http", free[1], 1, to(m.domain, "api", "http", free[2], free[0]))
	m.run()
	get := func(path, token string) func() string {
		return func() string {
			r, err := http.NewRequest(http.MethodGet, fmt.Sprint("http://127.0.0.1:", free[2], path), nil)
			if err != nil {
				return err.Error()
			}
			r.Header.Set("X-Payload", "forged")
			if token != "" {
				r.Header.Set("Authorization", "Bearer "+token)
			}
			resp, err := http.DefaultClient.Do(r)
			if err != nil {
				return err.Error()
			}
			defer resp.Body.Close()
			body, _ := io.ReadAll(resp.Body)
			return fmt.Sprint(resp.StatusCode, " ", string(body))
		}
	}
	until(t, "200 [] false", get("/open", ""))
	until(t, "403 RBAC: access denied", get("/", ""))
	for range 3 {
		until(t, "200 [] true", get("/", token)) // the service gets the payload instead of the JWT
	}
	until(t, "403 RBAC: access denied", get("/", token[:len(token)-4]+"AAAA"))
	if n := asked.Load(); n > 2 { // once, and again if the invalid JWT arrives late
		t.Errorf("the issuer was asked for its keys %d times", n)
	}
}

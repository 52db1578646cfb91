package traffic

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func TestJWTs(t *testing.T) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	_, stranger, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	set, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: public}}})
	if err != nil {
		t.Fatal(err)
	}
	entry := &api.JWTProviderConfigEntry{
		Name: "okta", Issuer: "https://okta", Audiences: []string{"api"}, ClockSkewSeconds: 30,
		JSONWebKeySet: &api.JSONWebKeySet{Local: &api.LocalJWKS{JWKS: base64.StdEncoding.EncodeToString(set)}},
	}
	snap := snapshot()
	snap.Tokens = &proxy.JWTProviders{Providers: map[string]*api.JWTProviderConfigEntry{"okta": entry}}
	snap.Inbound[0].Intentions.List = []*wire.Intention{{
		SourceName: "web", DestinationName: "api", Action: "allow",
		JWT: &api.IntentionJWTRequirement{Providers: []*api.IntentionJWTProvider{{Name: "gone"}, {Name: "okta", VerifyClaims: []*api.IntentionJWTClaimVerification{{Path: []string{"can", "do"}, Value: "read"}}}}},
	}}
	in := New(snap, nil).In
	now := time.Unix(1e9, 0)
	good := func() map[string]any {
		return map[string]any{"iss": "https://okta", "aud": "api", "exp": now.Unix() + 60, "can": map[string]any{"do": "read"}}
	}
	for name, tt := range map[string]struct {
		key    ed25519.PrivateKey
		change func(claims map[string]any)
		want   bool
	}{
		"good":              {private, func(map[string]any) {}, true},
		"a list":            {private, func(c map[string]any) { c["can"] = map[string]any{"do": []string{"read"}} }, false},
		"within the skew":   {private, func(c map[string]any) { c["exp"] = now.Unix() - 20 }, true},
		"never expires":     {private, func(c map[string]any) { delete(c, "exp") }, true},
		"expired":           {private, func(c map[string]any) { c["exp"] = now.Unix() - 40 }, false},
		"not yet valid":     {private, func(c map[string]any) { c["nbf"] = now.Unix() + 40 }, false},
		"another issuer":    {private, func(c map[string]any) { c["iss"] = "https://okta/" }, false},
		"for others":        {private, func(c map[string]any) { c["aud"] = []string{"db"} }, false},
		"without the claim": {private, func(c map[string]any) { c["can"] = "read" }, false},
		"another value":     {private, func(c map[string]any) { c["can"] = map[string]any{"do": "write"} }, false},
		"signed by another": {stranger, func(map[string]any) {}, false},
	} {
		signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: tt.key}, nil)
		if err != nil {
			t.Fatal(err)
		}
		claims := good()
		tt.change(claims)
		token, err := jwt.Signed(signer).Claims(claims).Serialize()
		if err != nil {
			t.Fatal(err)
		}
		r := &Request{Path: "/", Header: http.Header{"Authorization": {"Bearer " + token}}}
		found := in.Providers[0].Find(r)
		if len(found) != 1 || found[0].Remove != "Authorization" {
			t.Fatalf("%s: found %v", name, found)
		}
		shown := JWTClaims{}
		if parsed, err := in.Providers[0].Parse(found[0].Token, now); err == nil && parsed.SignedBy(in.Providers[0].Keys) {
			shown["okta"] = append(shown["okta"], parsed.Claims)
		}
		if got := in.MaySend(wire.IntentionSource{Name: "web"}, r, shown); got != tt.want {
			t.Errorf("%s: allowed %t", name, got)
		}
	}
	if in.MaySend(wire.IntentionSource{Name: "web"}, &Request{Path: "/", Header: http.Header{}}, JWTClaims{}) || in.MayConnect(wire.IntentionSource{Name: "web"}) {
		t.Error("a request without a token, or a connection, is allowed")
	}
}

func TestJWTLocations(t *testing.T) {
	p := &Provider{JWTProviderConfigEntry: &api.JWTProviderConfigEntry{
		Locations:  []*api.JWTLocation{{Header: &api.JWTLocationHeader{Name: "x-token", Forward: true}}, {QueryParam: &api.JWTLocationQueryParam{Name: "t"}}, {Cookie: &api.JWTLocationCookie{Name: "t"}}},
		Forwarding: &api.JWTForwardingConfig{HeaderName: "x-payload", PadForwardPayloadHeader: true},
	}}
	r := &Request{Query: map[string][]string{"t": {"b"}}, Header: http.Header{"X-Token": {"a"}, "Cookie": {"t=c"}, "Authorization": {"Bearer d"}}}
	found := p.Find(r)
	if len(found) != 3 || found[0] != (FoundJWT{Token: "a"}) || found[1].Token != "b" || found[2].Token != "c" {
		t.Errorf("found %v", found)
	}
	if got := p.Payload("head.e30.sign"); got != "e30=" {
		t.Errorf("the payload is %q", got)
	}
}

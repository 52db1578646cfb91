package authmethod

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// oidcConfig returns a valid configuration as Consul's Go client renders it, with the keys of both types.
func oidcConfig() map[string]any {
	return (&api.OIDCAuthMethodConfig{
		OIDCDiscoveryURL: "https://issuer.example/", OIDCClientID: "consul", OIDCClientSecret: "s3cret",
		AllowedRedirectURIs: []string{"http://localhost:8550/oidc/callback", "http://[::1]/cb", "https://consul.example/ui/oidc/callback"},
	}).RenderToConfig()
}

func TestOIDCConfig(t *testing.T) {
	for _, tt := range []struct {
		change map[string]any
		want   string
	}{
		{nil, "<nil>"},
		{map[string]any{"OIDCScopes": "email", "OIDCClientUsePKCE": "false", "VerboseOIDCLogging": "true"}, "<nil>"},
		{map[string]any{"OIDCClientUsePKCE": "maybe"}, "neither true nor false"},
		{map[string]any{"OIDCDiscoveryURL": ""}, `'OIDCDiscoveryURL' must be set for type "oidc"`},
		{map[string]any{"OIDCDiscoveryURL": "issuer.example"}, "must be an http or https URL"},
		{map[string]any{"OIDCClientID": ""}, "'OIDCClientID' must be set"},
		{map[string]any{"OIDCClientSecret": ""}, "exactly one of 'OIDCClientSecret' or"},
		{map[string]any{"OIDCClientSecret": "", "OIDCClientAssertion": map[string]any{}}, "must be an unencrypted RSA private key"},
		{map[string]any{"AllowedRedirectURIs": nil}, "'AllowedRedirectURIs' must be set"},
		{map[string]any{"AllowedRedirectURIs": "/callback"}, "not an absolute URI"},
		{map[string]any{"OIDCLogoutURL": "https://issuer.example/logout"}, `unknown field "OIDCLogoutURL"`},
		{map[string]any{"BoundIssuer": "x"}, "'BoundIssuer' must not be set"},
		{map[string]any{"JWTSupportedAlgs": "HS256"}, "Invalid supported algorithm"},
	} {
		config := oidcConfig()
		maps.Copy(config, tt.change)
		parsed, err := Parse(&wire.ACLAuthMethod{Type: TypeOIDC, Config: config})
		if !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%v: %v, want %s", tt.change, err, tt.want)
		}
		if text := fmt.Sprintf("%+v %v", parsed, err); strings.Contains(text, "s3cret") {
			t.Errorf("the client secret is printed: %s", text)
		}
	}
}

func TestAllowsRedirect(t *testing.T) {
	method, err := Parse(&wire.ACLAuthMethod{Type: TypeOIDC, Config: oidcConfig()})
	if err != nil {
		t.Fatal(err)
	}
	for uri, want := range map[string]bool{
		"https://consul.example/ui/oidc/callback": true,
		"http://localhost:1234/oidc/callback":     true,
		"http://[::1]:1234/cb":                    true,
		"":                                        false,
		"https://consul.example:8443/ui/oidc/callback":     false,
		"http://consul.example/ui/oidc/callback":           false,
		"https://consul.example/ui/oidc/callback?x":        false,
		"https://consul.example/ui/oidc/callback/../x":     false,
		"http://127.0.0.1:8550/oidc/callback":              false,
		"http://localhost:8550@evil.example/oidc/callback": false,
		"http://evil.example@localhost:8550/oidc/callback": false,
	} {
		if got := method.(*OIDC).AllowsRedirect(uri); got != want {
			t.Errorf("%q: %v, want %v", uri, got, want)
		}
	}
}

func TestJWTConfigOfTheGoClient(t *testing.T) {
	config := (&api.OIDCAuthMethodConfig{JWKSURL: "https://issuer.example/keys"}).RenderToConfig()
	if _, err := Parse(&wire.ACLAuthMethod{Type: TypeJWT, Config: config}); err != nil {
		t.Error(err)
	}
}

func TestOnlyGoogleMayOmitTheIssuersScheme(t *testing.T) {
	now := time.Now()
	for _, tt := range []struct {
		discovered, claimed string
		valid               bool
	}{
		{"https://accounts.google.com", "https://accounts.google.com", true},
		{"https://accounts.google.com", "accounts.google.com", true},
		{"https://issuer.example", "issuer.example", false},
		{"https://issuer.example", "accounts.google.com", false},
	} {
		claims := &jwt.Claims{Issuer: tt.claimed, IssuedAt: jwt.NewNumericDate(now)}
		if err := (&JWT{OIDCDiscoveryURL: tt.discovered}).checkClaims(claims, tt.discovered, now); (err == nil) != tt.valid {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}

func TestAssertionIsNotAddressedToAnotherHost(t *testing.T) {
	if got := fmt.Sprint(new(ClientAssertion).Audiences("https://a.example", "https://b.example/token")); got != "[[https://a.example]]" {
		t.Error(got)
	}
}

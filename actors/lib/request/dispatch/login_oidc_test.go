package dispatch_test

import (
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/oidctest"
	"github.com/actor-consul/consul/messages/wire"
)

// newOIDCServer returns a server with the auth method "oidc", which binds a login to the service with the user's name.
func newOIDCServer(t *testing.T, p *oidctest.Provider, change map[string]any) (*aclServer, *httptest.Server) {
	provider := httptest.NewServer(p)
	t.Cleanup(provider.Close)
	s := newACLServer(t)
	entry, err := wire.Encode(wire.SystemMetadataRequestType, &wire.SystemMetadataRequest{
		Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: wire.SystemMetadataServerToken, Value: "secret"},
	})
	if err != nil {
		t.Fatal(err)
	}
	s.apply(entry)
	config := oidctest.Config(provider.URL)
	if p.KeysQuery != "" {
		config["OIDCDiscoveryURL"] = provider.URL + "?" + p.KeysQuery
	}
	for key, value := range change {
		config[key] = value
	}
	s.method("oidc", "${value.name}", config)
	return s, provider
}

func (s *aclServer) authURL(redirectURI string) (authURL, failure string) {
	var reply wire.ACLOIDCAuthURLResponse
	params := wire.ACLOIDCAuthURLParams{AuthMethod: "oidc", RedirectURI: redirectURI, ClientNonce: "mine", Meta: map[string]string{"a": "b"}}
	failure = s.call(operations.ACLOIDCAuthURL, &wire.ACLOIDCAuthURLRequest{Auth: params}, &reply)
	return reply.AuthURL, failure
}

// authorize begins a login, and returns the parameters of the provider's redirect.
func (s *aclServer) authorize() (state, code string) {
	s.Helper()
	authURL, failure := s.authURL(oidctest.RedirectURI)
	s.want("auth URL", failure, "")
	return oidctest.Authorize(authURL)
}

func (s *aclServer) callback(state, code string) (token *wire.ACLToken, failure string) {
	token = new(wire.ACLToken)
	params := wire.ACLOIDCCallbackParams{AuthMethod: "oidc", State: state, Code: code, ClientNonce: "mine"}
	return token, s.call(operations.ACLOIDCCallback, &wire.ACLOIDCCallbackRequest{Auth: params}, token)
}

func (s *aclServer) wantPart(what, got, want string) {
	s.Helper()
	if !strings.Contains(got, want) {
		s.Errorf("%s: %q, want %q in it", what, got, want)
	}
}

func TestOIDCClaims(t *testing.T) {
	type values = map[string]any
	nameless := values{"name": nil}
	for name, tt := range map[string]struct {
		provider         oidctest.Provider
		config           values
		service, failure string
	}{
		"plain":                 {service: "alice"},
		"without PKCE":          {config: values{"OIDCClientUsePKCE": false}, service: "alice"},
		"secret in the body":    {provider: oidctest.Provider{SecretInBody: true}, service: "alice"},
		"claim in UserInfo":     {provider: oidctest.Provider{Claims: nameless, UserInfo: values{"sub": "1", "name": "bob"}}, service: "bob"},
		"another user's info":   {provider: oidctest.Provider{Claims: nameless, UserInfo: values{"sub": "2", "name": "bob"}}, failure: "a different user"},
		"UserInfo fails":        {provider: oidctest.Provider{Claims: nameless}, failure: "the UserInfo request failed"},
		"no binding rule":       {provider: oidctest.Provider{Claims: nameless, UserInfo: values{"sub": "1"}}, failure: "Permission denied: no binding rule"},
		"another nonce":         {provider: oidctest.Provider{Claims: values{"nonce": "x"}}, failure: "its nonce belongs to another login"},
		"no nonce":              {provider: oidctest.Provider{Claims: values{"nonce": nil}}, failure: "its nonce belongs to another login"},
		"another audience":      {provider: oidctest.Provider{Claims: values{"aud": "x"}}, failure: "issued to another client"},
		"another party":         {provider: oidctest.Provider{Claims: values{"azp": "x"}}, failure: "issued to another client"},
		"another issuer":        {provider: oidctest.Provider{Claims: values{"iss": "x"}}, failure: "invalid issuer"},
		"expired ID token":      {provider: oidctest.Provider{Claims: values{"exp": 1}}, failure: "token is expired"},
		"no expiry":             {provider: oidctest.Provider{Claims: values{"exp": nil}}, failure: "exp or sub claim is missing"},
		"unbound audience":      {config: values{"BoundAudiences": "x"}, failure: "does not match any bound audience"},
		"unsupported algorithm": {config: values{"JWTSupportedAlgs": "RS256"}, failure: "unexpected signature algorithm"},
		"wrong client secret":   {config: values{"OIDCClientSecret": "s3cret"}, failure: "(invalid_client: wrong secret hidden); check the client ID"},
	} {
		t.Run(name, func(t *testing.T) {
			s, _ := newOIDCServer(t, &tt.provider, tt.config)
			token, failure := s.callback(s.authorize())
			if tt.failure != "" {
				s.wantPart("callback", failure, tt.failure)
			} else if failure != "" || token.ServiceIdentities[0].ServiceName != tt.service || !token.Expires() || !strings.HasSuffix(token.Description, `{"a":"b"}`) {
				t.Errorf("%+v, %s", token, failure)
			}
		})
	}
}

func TestOIDCAuthURL(t *testing.T) {
	s, _ := newOIDCServer(t, new(oidctest.Provider), map[string]any{"OIDCScopes": []string{"email", "openid"}, "OIDCACRValues": []string{"a", "b"}})
	authURL, _ := s.authURL(oidctest.RedirectURI)
	u, err := url.Parse(authURL)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"scope": "openid email", "acr_values": "a b", "code_challenge_method": "S256", "response_type": "code"} {
		s.want(name, u.Query().Get(name), want)
	}
	_, failure := s.authURL("http://evil.example/oidc/callback")
	s.wantPart("another redirect URI", failure, "is not allowed; add it to AllowedRedirectURIs")
	_, failure = s.login("oidc", "a JWT")
	s.wantPart("a bearer token", failure, "use `consul login -type=oidc`")
	endless := wire.ACLAuthMethod{Name: "oidc", Config: oidctest.Config("https://issuer.example")}
	s.wantPart("no TTL", s.call(&endpoint.ACLAuthMethodSet, &wire.ACLAuthMethodSetRequest{AuthMethod: endless}, new(wire.ACLAuthMethod)), "MaxTokenTTL must be set")
}

// TestOIDCStateIsUsedOnce uses a provider that would accept a code twice.
func TestOIDCStateIsUsedOnce(t *testing.T) {
	s, _ := newOIDCServer(t, new(oidctest.Provider), nil)
	before := s.View().LastIndex()
	state, code := s.authorize()
	_, otherCode := s.authorize()
	_, failure := s.callback(state, otherCode)
	s.wantPart("another login's code", failure, "belongs to another login (invalid_grant)")
	if s.View().LastIndex() != before {
		t.Error("an unauthenticated request wrote to the log")
	}

	var winner atomic.Pointer[wire.ACLToken]
	var racers sync.WaitGroup
	for range 8 {
		racers.Go(func() {
			if token, failure := s.callback(state, code); failure != "" {
				s.wantPart("a concurrent replay", failure, "already been used")
			} else if winner.Swap(token) != nil {
				t.Error("one state created two tokens")
			}
		})
	}
	racers.Wait()
	if winner.Load() == nil {
		t.Fatal("no request created a token")
	}
	if err := s.inv.As(acl.Token(winner.Load().SecretID)).Invoke(t.Context(), &endpoint.ACLLogout, new(wire.ACLLogoutRequest), new(bool)); err != nil {
		t.Fatal(err)
	}
	_, failure = s.callback(state, code)
	s.wantPart("a replay after the logout", failure, "already been used")
}

func TestOIDCProviderIsDown(t *testing.T) {
	const unavailable = "OIDC provider unavailable: "
	s, provider := newOIDCServer(t, new(oidctest.Provider), nil)
	state, code := s.authorize()
	provider.Close()
	_, failure := s.callback(state, code)
	s.wantPart("callback", failure, unavailable)

	s, provider = newOIDCServer(t, new(oidctest.Provider), nil)
	provider.Close()
	_, failure = s.authURL(oidctest.RedirectURI)
	s.wantPart("auth URL", failure, unavailable)
}

package dispatch_test

import (
	"cmp"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/oidctest"
	"github.com/actor-consul/consul/messages/wire"
)

// clientKey is a client's key pair for assertions.
type clientKey struct {
	public                        *rsa.PublicKey
	keyPEM, certPEM, x5t, x5tS256 string
}

func newClientKey(t *testing.T) clientKey {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.CreateCertificate(rand.Reader, new(x509.Certificate), new(x509.Certificate), key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	short, long := sha1.Sum(der), sha256.Sum256(der)
	return clientKey{
		public:  &key.PublicKey,
		keyPEM:  string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})),
		certPEM: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
		x5t:     base64.RawURLEncoding.EncodeToString(short[:]), x5tS256: base64.RawURLEncoding.EncodeToString(long[:]),
	}
}

// provider requires an assertion with one audience and one header value. It echoes a rejected assertion.
func (k clientKey) provider(audiencePath string, header jose.HeaderKey, value string) oidctest.Provider {
	return oidctest.Provider{Claims: map[string]any{"groups": "ops"}, Authenticate: func(r *http.Request) string {
		text := r.PostFormValue("client_assertion")
		var claims jwt.Claims
		token, err := jwt.ParseSigned(text, []jose.SignatureAlgorithm{jose.RS256})
		if err != nil || token.Claims(k.public, &claims) != nil {
			return "bad signature"
		}
		headers := token.Headers[0].ExtraHeaders
		headers["kid"] = token.Headers[0].KeyID
		if headers[header] != value || !slices.Equal(claims.Audience, jwt.Audience{"http://" + r.Host + audiencePath}) ||
			claims.NotBefore == nil || claims.Validate(jwt.Expected{Issuer: oidctest.ClientID, Subject: oidctest.ClientID}) != nil {
			return "bad assertion\r\n" + text
		}
		return ""
	}}
}

func assertionConfig(pemKey, keyID string) map[string]any {
	key := map[string]any{"PemKey": pemKey, "KeyID": keyID}
	return map[string]any{"OIDCClientSecret": "", "OIDCClientAssertion": map[string]any{"PrivateKey": key}}
}

// TestOIDCProviders logs in at mocks with each provider's documented behaviour. The binding rules grant the user's name, and one of
// "member", "outsider" and "groupless" if the groups are known.
func TestOIDCProviders(t *testing.T) {
	type (
		values = map[string]any
		mock   = oidctest.Provider
	)
	const (
		member, groupless, unknown = "alice member", "alice groupless", "alice (incomplete)"

		roleURL = "http://schemas.microsoft.com/ws/2008/06/identity/claims/role"
		forged  = "eyJhbGciOiJFZERTQSJ9.eyJzdWIiOiIxIiwiZ3JvdXBzIjoib3BzIn0.AAAA" // {"sub":"1","groups":"ops"}
	)
	key := newClientKey(t)
	onlySub, inOps, overage := values{"sub": "1"}, values{"sub": "1", "groups": []string{"dev", "ops"}}, values{"groups": "src1"}
	for name, tt := range map[string]struct {
		provider             mock
		config               values
		claim, want, failure string // claim is mapped to list.groups
	}{
		"Entra ID/no groups":               {provider: mock{UserInfo: onlySub}, want: groupless},
		"Entra ID/access token for an API": {want: unknown},
		"Entra ID/overage":                 {provider: mock{Claims: values{"_claim_names": overage}, UserInfo: onlySub}, want: unknown},
		"Entra ID/overage beside a list":   {provider: mock{Claims: values{"_claim_names": overage, "groups": "dev"}}, claim: "/groups", want: unknown},
		"Entra ID/hasgroups":               {provider: mock{Claims: values{"hasgroups": true}, UserInfo: onlySub}, want: unknown},
		"Entra ID/app roles":               {provider: mock{Claims: values{"hasgroups": true, "roles": []string{"ops"}}}, claim: "roles", want: member},
		"Entra ID/own signing key":         {provider: mock{Claims: inOps, KeysQuery: "appid=consul"}, want: member},
		"Entra ID/overage is explained": {
			provider: mock{Claims: values{"_claim_names": overage, "name": nil}, UserInfo: onlySub},
			failure:  "cannot read list.groups: the provider sent a reference",
		},
		"Entra ID/multi-tenant issuer": {
			provider: mock{Discovery: values{"issuer": "https://login.example/{tenantid}/v2.0"}}, failure: "the issuer of your own tenant",
		},
		"Entra ID/certificate": {
			provider: key.provider("/token", "x5t#S256", key.x5tS256), config: assertionConfig(key.keyPEM+key.certPEM, ""), want: member,
		},
		"Entra ID/no certificate": {
			provider: key.provider("/token", "x5t", key.x5t), config: assertionConfig(key.keyPEM, ""),
			failure: "(invalid_client: bad assertion hidden); check OIDCClientAssertion",
		},

		"AD FS/one group under a URL": {provider: mock{Claims: values{roleURL: "ops"}}, claim: roleURL, want: member},
		"AD FS/one other group":       {provider: mock{Claims: values{"groups": "devops"}}, want: "alice outsider"},
		"AD FS/UserInfo is denied":    {provider: mock{Claims: values{"groups": "ops", "name": nil}}, want: "member (incomplete)"},
		"AD FS/list as a value":       {provider: mock{Claims: values{"name": []string{"a", "b"}}}, failure: "correct ClaimMappings"},
		"AD FS/certificate": {
			provider: key.provider("/token", "x5t", key.x5t), config: assertionConfig(key.certPEM+key.keyPEM, ""), want: member,
		},

		"Okta/thin ID token":      {provider: mock{UserInfo: inOps}, want: member},
		"Okta/secret in the body": {provider: mock{Claims: inOps, SecretInBody: true}, want: member},
		"Okta/several keys":       {provider: key.provider("/token", "kid", "k2"), config: assertionConfig(key.keyPEM, "k2"), want: member},
		"Okta/missing scopes":     {provider: mock{Claims: values{"name": nil}, UserInfo: onlySub}, failure: `did not send the claims ["groups" "name"]`},

		"Google/azp and no groups": {provider: mock{Claims: values{"azp": "consul"}, UserInfo: onlySub}, want: groupless},
		"Google/boolean claim": {
			provider: mock{Claims: values{"email_verified": true}, UserInfo: onlySub},
			config:   values{"ClaimMappings": values{"email_verified": "name"}}, want: "groupless true",
		},

		"Keycloak/signed UserInfo":    {provider: mock{UserInfo: inOps, SignUserInfo: true}, want: member},
		"Keycloak/encrypted UserInfo": {provider: mock{Bodies: map[string]string{"/userinfo": "a.b.c.d.e"}}, want: unknown},
		"Keycloak/only key":           {provider: key.provider("", "kid", ""), config: assertionConfig(key.keyPEM+key.certPEM, ""), want: member},
		"Keycloak/several audiences": {
			provider: mock{Claims: values{"aud": []string{"account", "consul"}, "azp": "consul"}, UserInfo: inOps}, want: member,
		},
		"Keycloak/encryption key": {
			provider: mock{Claims: inOps, OtherKeys: []any{jose.JSONWebKey{Key: key.public, Use: "enc", Algorithm: "RSA-OAEP"}}}, want: member,
		},
		"Keycloak/nested roles in UserInfo": {
			provider: mock{Claims: values{"realm_access": values{}}, UserInfo: values{"sub": "1", "realm_access": values{"roles": "ops"}}},
			claim:    "/realm_access/roles", want: member,
		},
		"Keycloak/encrypted ID token": {
			provider: mock{Bodies: map[string]string{"/token": `{"access_token":"a","id_token":"a.b.c.d.e"}`}}, failure: "turn off encryption",
		},

		"UserInfo/no endpoint":     {provider: mock{Discovery: values{"userinfo_endpoint": nil}}, want: groupless},
		"UserInfo/error page":      {provider: mock{Bodies: map[string]string{"/userinfo": "<html>"}}, want: unknown},
		"UserInfo/wrong signature": {provider: mock{Bodies: map[string]string{"/userinfo": forged}}, want: unknown},
		"UserInfo/wrong user":      {provider: mock{UserInfo: values{"sub": "2", "groups": "ops"}, SignUserInfo: true}, want: unknown},
		"UserInfo/wrong audience":  {provider: mock{UserInfo: values{"sub": "1", "aud": "x"}, SignUserInfo: true}, want: unknown},
		"UserInfo/wrong issuer":    {provider: mock{UserInfo: values{"sub": "1", "iss": "x"}, SignUserInfo: true}, want: unknown},
		"UserInfo/reference":       {provider: mock{UserInfo: values{"sub": "1", "_claim_names": overage}}, want: unknown},
	} {
		t.Run(name, func(t *testing.T) {
			config := values{"ListClaimMappings": values{cmp.Or(tt.claim, "groups"): "groups"}}
			maps.Copy(config, tt.config)
			s, _ := newOIDCServer(t, &tt.provider, config)
			s.bindOIDC("ops in list.groups", "service", "member")
			s.bindOIDC("ops not in list.groups", "service", "outsider")
			s.bindOIDC("groups not in list and name in value", "service", "groupless")
			got, failure := s.oidcServices()
			if got != tt.want || !strings.Contains(failure, tt.failure) {
				t.Errorf("got %q, %q; want %q, %q", got, failure, tt.want, tt.failure)
			}
		})
	}
}

func TestOIDCRestrictionIsExplained(t *testing.T) {
	s, _ := newOIDCServer(t, new(oidctest.Provider), map[string]any{"ListClaimMappings": map[string]any{"groups": "groups"}})
	policy := wire.ACLPolicy{Name: "no-db", Rules: `service "db" { policy = "deny" }`}
	s.want("policy", s.call(&endpoint.ACLPolicySet, &wire.ACLPolicySetRequest{Policy: policy}, new(wire.ACLPolicy)), "")
	s.bindOIDC("contractors in list.groups", "policy", "no-db")
	_, failure := s.oidcServices()
	s.wantPart("callback", failure, endpoint.ErrMayBeRestricted.Error()+"; cannot read list.groups: the UserInfo request failed")
	if strings.Contains(failure, "no binding rule") || strings.Contains(failure, "contractors") {
		t.Errorf("the error is misleading or reveals a rule: %s", failure)
	}
}

func TestOIDCCertificateOfAnotherKey(t *testing.T) {
	s, config := newACLServer(t), oidctest.Config("https://issuer.example")
	maps.Copy(config, assertionConfig(newClientKey(t).keyPEM+newClientKey(t).certPEM, ""))
	set := &wire.ACLAuthMethodSetRequest{AuthMethod: wire.ACLAuthMethod{Name: "m", Type: "oidc", MaxTokenTTL: endpoint.MinTokenTTL, Config: config}}
	s.wantPart("auth method", s.call(&endpoint.ACLAuthMethodSet, set, new(wire.ACLAuthMethod)), "belongs to its private key")
}

func (s *aclServer) bindOIDC(selector, bindType, name string) {
	rule := wire.ACLBindingRule{AuthMethod: "oidc", Selector: selector, BindType: bindType, BindName: name}
	s.want("binding rule", s.call(&endpoint.ACLBindingRuleSet, &wire.ACLBindingRuleSetRequest{BindingRule: rule}, new(wire.ACLBindingRule)), "")
}

// oidcServices logs in, and returns the token's service identities.
func (s *aclServer) oidcServices() (services, failure string) {
	authURL, failure := s.authURL(oidctest.RedirectURI)
	if failure != "" {
		return "", failure
	}
	token, failure := s.callback(oidctest.Authorize(authURL))
	var names []string
	for _, id := range token.ServiceIdentities {
		names = append(names, id.ServiceName)
	}
	slices.Sort(names)
	if strings.HasPrefix(token.Description, wire.ACLIncompleteLogin) {
		names = append(names, "(incomplete)")
	}
	return strings.Join(names, " "), failure
}

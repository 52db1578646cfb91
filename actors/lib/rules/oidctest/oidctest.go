// Package oidctest is a minimal OpenID provider for tests that cannot run a real one, or that need it to misbehave. It keeps no state, so
// unlike a real provider it accepts a code twice.
package oidctest

import (
	"crypto/ed25519"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/oauth2"
)

// The only client that the provider knows.
const (
	ClientID     = "consul"
	ClientSecret = "the-client-secret"
	RedirectURI  = "http://localhost:8550/oidc/callback"
)

// Provider is an http.Handler. The zero value authenticates everyone as alice.
type Provider struct {
	// Claims replace those of the ID token. A nil value removes a claim.
	Claims map[string]any
	// UserInfo is the response of the UserInfo endpoint. If it is nil, the endpoint rejects the access token.
	UserInfo map[string]any
	// SecretInBody makes the provider expect the client secret in the request body instead of a header.
	SecretInBody bool
	// Authenticate replaces the check of the client secret. It returns an error description, or "" to accept the client.
	Authenticate func(*http.Request) string
	// SignUserInfo makes the UserInfo endpoint return a JWT.
	SignUserInfo bool
	// Discovery replaces fields of the discovery document. A nil value removes a field.
	Discovery map[string]any
	// OtherKeys precede the signing key in the JWKS.
	OtherKeys []any
	// KeysQuery is the query string without which discovery does not lead to the signing key.
	KeysQuery string
	// Bodies replace the responses at their paths.
	Bodies map[string]string
}

var key = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

// Config returns the configuration of an auth method for the provider at a URL.
func Config(providerURL string) map[string]any {
	return map[string]any{
		"OIDCDiscoveryURL": providerURL, "OIDCClientID": ClientID, "OIDCClientSecret": ClientSecret,
		"AllowedRedirectURIs": []string{RedirectURI}, "ClaimMappings": map[string]string{"name": "name"},
	}
}

// Authorize acts as the user who opens a login URL, and returns the parameters of the provider's redirect. They are empty if the URL is
// invalid.
func Authorize(authURL string) (state, code string) {
	u, err := url.Parse(authURL)
	if err != nil {
		return "", ""
	}
	query := u.Query()
	state = query.Get("state")
	query.Del("state")
	return state, query.Encode()
}

// ServeHTTP implements http.Handler.
func (p *Provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	issuer := "http://" + r.Host
	switch {
	case p.Bodies[r.URL.Path] != "":
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, p.Bodies[r.URL.Path]) // the client reports an incomplete response
	case r.URL.Path == "/.well-known/openid-configuration":
		respond(w, http.StatusOK, replace(map[string]any{
			"issuer": issuer, "jwks_uri": issuer + "/keys?" + r.URL.RawQuery, "authorization_endpoint": issuer + "/authorize",
			"token_endpoint": issuer + "/token", "userinfo_endpoint": issuer + "/userinfo",
		}, p.Discovery))
	case r.URL.Path == "/keys" && r.URL.RawQuery == p.KeysQuery:
		respond(w, http.StatusOK, map[string]any{"keys": append(slices.Clip(p.OtherKeys), jose.JSONWebKey{Key: key.Public()})})
	case r.URL.Path == "/token":
		p.token(w, r, issuer)
	case r.URL.Path == "/userinfo":
		p.userInfo(w, r, issuer)
	default:
		http.NotFound(w, r)
	}
}

func (p *Provider) userInfo(w http.ResponseWriter, r *http.Request, issuer string) {
	switch {
	case p.UserInfo == nil || r.Header.Get("Authorization") != "Bearer access":
		respond(w, http.StatusUnauthorized, map[string]string{"error": "invalid_token"})
	case p.SignUserInfo:
		signed, err := sign(replace(map[string]any{"iss": issuer, "aud": ClientID}, p.UserInfo))
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "application/jwt")
		_, _ = io.WriteString(w, signed) // the client reports an incomplete response
	default:
		respond(w, http.StatusOK, p.UserInfo)
	}
}

func (p *Provider) authenticate(r *http.Request) string {
	if p.Authenticate != nil {
		return p.Authenticate(r)
	}
	id, secret, _ := r.BasicAuth()
	if p.SecretInBody {
		id, secret = r.PostFormValue("client_id"), r.PostFormValue("client_secret")
	}
	if id != ClientID || secret != ClientSecret {
		return "wrong secret " + r.PostFormValue("client_secret")
	}
	return ""
}

func (p *Provider) token(w http.ResponseWriter, r *http.Request, issuer string) {
	if reason := p.authenticate(r); reason != "" {
		respond(w, http.StatusUnauthorized, map[string]string{"error": "invalid_client", "error_description": reason})
		return
	}
	request, err := url.ParseQuery(r.PostFormValue("code"))
	if err != nil || request.Get("redirect_uri") != r.PostFormValue("redirect_uri") ||
		request.Has("code_challenge") && request.Get("code_challenge") != oauth2.S256ChallengeFromVerifier(r.PostFormValue("code_verifier")) {
		respond(w, http.StatusBadRequest, map[string]string{"error": "invalid_grant"})
		return
	}
	now := time.Now()
	claims := map[string]any{
		"iss": issuer, "aud": ClientID, "sub": "1", "name": "alice", "nonce": request.Get("nonce"), "iat": now.Unix(), "exp": now.Add(time.Hour).Unix(),
	}
	idToken, err := sign(replace(claims, p.Claims))
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	respond(w, http.StatusOK, map[string]string{"access_token": "access", "token_type": "Bearer", "id_token": idToken})
}

func respond(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client reports an incomplete response
}

func replace(fields, changes map[string]any) map[string]any {
	for name, value := range changes {
		if fields[name] = value; value == nil {
			delete(fields, name)
		}
	}
	return fields
}

func sign(claims map[string]any) (string, error) {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: key}, nil)
	if err != nil {
		return "", err
	}
	return jwt.Signed(signer).Claims(claims).Serialize()
}

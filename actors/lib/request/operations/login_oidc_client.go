package operations

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/oauth2"

	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/actors/lib/rules/oidcstate"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// oidcClient makes one auth method's requests to its provider.
type oidcClient struct {
	method  string
	config  *authmethod.OIDC
	states  *oidcstate.Cipher
	issuers *issuers
}

// providerEndpoints are the URLs in a provider's discovery document.
type providerEndpoints struct {
	Authorization string `json:"authorization_endpoint"`
	Token         string `json:"token_endpoint"`
	UserInfo      string `json:"userinfo_endpoint"` // optional
}

func (c *oidcClient) issuerURL() issuerURL {
	return issuerURL{discovery: c.config.OIDCDiscoveryURL, ca: c.config.OIDCDiscoveryCACert}
}

// discover returns the provider's keys and endpoints, not older than maxAge.
func (c *oidcClient) discover(ctx context.Context, maxAge time.Duration) (issuerKeys, error) {
	provider, err := c.issuers.keysOf(ctx, c.issuerURL(), maxAge)
	if err == nil && (!authmethod.IsWebURL(provider.endpoints.Authorization) || !authmethod.IsWebURL(provider.endpoints.Token)) {
		err = errors.New("its discovery document has no valid authorization_endpoint and token_endpoint")
	}
	if err != nil {
		return provider, c.unavailable(err)
	}
	return provider, nil
}

func (c *oidcClient) unavailable(err error) error {
	return fmt.Errorf("%w: %w; check that the servers can reach the provider of the auth method %q", wire.ErrOIDCUnavailable, err, c.method)
}

func (c *oidcClient) oauth(provider issuerKeys, p *oidcstate.Login) *oauth2.Config {
	return &oauth2.Config{
		ClientID: c.config.OIDCClientID, ClientSecret: c.config.OIDCClientSecret.Reveal(), RedirectURL: p.RedirectURI, Scopes: c.config.Scopes(),
		Endpoint: oauth2.Endpoint{AuthURL: provider.endpoints.Authorization, TokenURL: provider.endpoints.Token},
	}
}

// authURL returns the provider's login page. It requires a recent response from the provider, so that an outage is reported here
// and not by the user's browser.
func (c *oidcClient) authURL(ctx context.Context, p *oidcstate.Login, state string) (string, error) {
	provider, err := c.discover(ctx, newKeysAfter)
	if err != nil {
		return "", err
	}
	options := []oauth2.AuthCodeOption{oauth2.SetAuthURLParam("nonce", p.Nonce)}
	if c.config.UsesPKCE() {
		options = append(options, oauth2.S256ChallengeOption(p.CodeVerifier()))
	}
	if values := c.config.OIDCACRValues; len(values) > 0 {
		options = append(options, oauth2.SetAuthURLParam("acr_values", strings.Join(values, " ")))
	}
	return c.oauth(provider, p).AuthCodeURL(state, options...), nil
}

// redeem exchanges an authorization code for the user's identity.
func (c *oidcClient) redeem(ctx context.Context, p *oidcstate.Login, code string) (*authmethod.Identity, error) {
	provider, err := c.discover(ctx, keysFor)
	if err != nil {
		return nil, err
	}
	tokens, err := c.exchange(ctx, provider, p, code)
	if err != nil {
		return nil, err
	}
	idToken, ok := tokens.Extra("id_token").(string)
	if !ok {
		return nil, oidcRejected("the provider returned no ID token; allow the scope openid for this client")
	}
	var claims authmethod.UserClaims
	err = c.issuers.try(ctx, c.issuerURL(), keysFor, func(known issuerKeys) (err error) {
		claims, err = c.config.VerifyIDToken(idToken, known.issuer, known.keys, p.Nonce, time.Now())
		return err
	})
	if err != nil {
		return nil, oidcRejected("cannot verify the provider's ID token: %w", err)
	}
	id, err := c.config.UserIdentity(claims, func() (authmethod.UserClaims, error) {
		return c.userInfo(ctx, provider.endpoints.UserInfo, tokens.AccessToken, claims)
	})
	if err != nil {
		return nil, oidcRejected("%w; correct ClaimMappings or ListClaimMappings in the auth method %q", err, c.method)
	}
	return id, nil
}

// userInfo returns the claims from the UserInfo endpoint. A provider without that endpoint has no further claims.
func (c *oidcClient) userInfo(ctx context.Context, address, accessToken string, idToken authmethod.UserClaims) (authmethod.UserClaims, error) {
	var info authmethod.UserClaims
	if address == "" {
		return info, nil
	}
	request := remoteJSON{method: http.MethodGet, url: secret.URL(address), ca: c.config.OIDCDiscoveryCACert, token: accessToken}
	response, err := request.send(ctx, "application/json, application/jwt")
	if err != nil {
		return nil, err
	}
	err = c.issuers.try(ctx, c.issuerURL(), keysFor, func(known issuerKeys) (err error) {
		info, err = c.config.VerifyUserInfo(response, idToken, known.issuer, known.keys)
		return err
	})
	return info, err
}

// invalidGrant is the OAuth error code for an authorization code that is unknown, expired or already used.
const invalidGrant = "invalid_grant"

// clientAuth is one form of client authentication at the token endpoint.
type clientAuth struct {
	style     oauth2.AuthStyle
	assertion secret.Text // replaces the client secret
}

// clientAuths returns the forms to try, in order. The discovery document does not say which one a client is registered with.
func (c *oidcClient) clientAuths(provider issuerKeys) (auths []clientAuth, err error) {
	if c.config.OIDCClientAssertion == nil {
		return []clientAuth{{style: oauth2.AuthStyleInHeader}, {style: oauth2.AuthStyleInParams}}, nil
	}
	for _, audience := range c.config.OIDCClientAssertion.Audiences(provider.issuer, provider.endpoints.Token) {
		assertion, err := c.config.Assertion(audience, rand.Text(), time.Now())
		if err != nil {
			return nil, err
		}
		auths = append(auths, clientAuth{oauth2.AuthStyleInParams, secret.Text(assertion)})
	}
	return auths, nil
}

// exchange calls the token endpoint with each form of client authentication until one is accepted. The library's own detection would
// also resend a rejected code, and then report a misleading second error.
func (c *oidcClient) exchange(ctx context.Context, provider issuerKeys, p *oidcstate.Login, code string) (tokens *oauth2.Token, err error) {
	auths, err := c.clientAuths(provider)
	if err != nil {
		return nil, err
	}
	ctx = context.WithValue(ctx, oauth2.HTTPClient, loginClient(c.config.OIDCDiscoveryCACert))
	config := c.oauth(provider, p)
	escaped := url.QueryEscape(config.ClientSecret)
	basic := base64.StdEncoding.EncodeToString([]byte(url.QueryEscape(config.ClientID) + ":" + escaped))
	credentials := []string{basic, escaped, config.ClientSecret, p.CodeVerifier()}
	for _, auth := range auths {
		var options []oauth2.AuthCodeOption
		if c.config.UsesPKCE() {
			options = append(options, oauth2.VerifierOption(p.CodeVerifier()))
		}
		if assertion := auth.assertion.Reveal(); assertion != "" {
			credentials = append(credentials, assertion)
			options = append(options, oauth2.SetAuthURLParam("client_assertion", assertion),
				oauth2.SetAuthURLParam("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"))
		}
		config.Endpoint.AuthStyle = auth.style
		if tokens, err = config.Exchange(ctx, code, options...); err == nil {
			return tokens, nil
		}
		e, ok := errors.AsType[*oauth2.RetrieveError](err)
		if !ok || e.ErrorCode == invalidGrant || e.Response.StatusCode >= http.StatusInternalServerError {
			break
		}
	}
	return nil, c.explainExchange(err, credentials)
}

// explainExchange describes a failed token request. The caller is anonymous, and a provider may echo the request, so the error contains
// neither the response body nor the request's credentials.
func (c *oidcClient) explainExchange(err error, credentials []string) error {
	e, ok := errors.AsType[*oauth2.RetrieveError](err)
	switch {
	case !ok:
		return c.unavailable(secret.URLError(err))
	case e.ErrorCode == "" || e.Response.StatusCode >= http.StatusInternalServerError:
		return c.unavailable(fmt.Errorf("the token endpoint responded with status %d", e.Response.StatusCode))
	}
	var pairs []string
	for _, credential := range credentials {
		if credential != "" {
			pairs = append(pairs, credential, secret.Hidden)
		}
	}
	redact := strings.NewReplacer(pairs...).Replace
	reason := wire.OIDCProviderError(redact(e.ErrorCode), redact(e.ErrorDescription))
	if e.ErrorCode == invalidGrant {
		return oidcRejected("the code has expired, has already been used, or belongs to another login (%s); log in again", reason)
	}
	if c.config.OIDCClientAssertion != nil {
		return oidcRejected("the provider denied the token request (%s); check OIDCClientAssertion in the auth method %q: "+
			"the provider may need PrivateKey.KeyID, or the certificate in PrivateKey.PemKey", reason, c.method)
	}
	return oidcRejected("the provider denied the token request (%s); check the client ID and credentials in the auth method %q", reason, c.method)
}

package authmethod

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/secret"
)

// OIDC is the configuration of an auth method that sends users to an OpenID Connect provider. The field names are Consul Enterprise's.
type OIDC struct {
	JWT // the provider's URL, and how claims are checked and mapped

	OIDCClientID        string
	OIDCClientSecret    secret.Text
	OIDCClientAssertion *ClientAssertion // replaces the secret
	OIDCClientUsePKCE   *boolean         // default: true
	OIDCScopes          list             // requested in addition to "openid"
	OIDCACRValues       list
	AllowedRedirectURIs list
	VerboseOIDCLogging  boolean // has no effect: ID tokens are never logged
}

// boolean also accepts a string, because Terraform's config attribute is a map of strings.
type boolean bool

// UnmarshalJSON implements json.Unmarshaler.
func (b *boolean) UnmarshalJSON(data []byte) error {
	if string(data) == "null" {
		return nil
	}
	value, err := strconv.ParseBool(strings.Trim(string(data), `"`))
	if err != nil {
		return fmt.Errorf("%s is neither true nor false", data)
	}
	*b = boolean(value)
	return nil
}

func (c *OIDC) check() error {
	for _, rule := range []struct {
		broken bool
		text   string
	}{
		{c.OIDCDiscoveryURL == "", "'OIDCDiscoveryURL' must be set"},
		{c.OIDCClientID == "", "'OIDCClientID' must be set"},
		{(c.OIDCClientSecret == "") == (c.OIDCClientAssertion == nil), "exactly one of 'OIDCClientSecret' or 'OIDCClientAssertion' must be set"},
		{len(c.AllowedRedirectURIs) == 0, "'AllowedRedirectURIs' must be set"},
		{c.JWKSURL != "", "'JWKSURL' must not be set"},
		{c.JWKSCACert != "", "'JWKSCACert' must not be set"},
		{len(c.JWTValidationPubKeys) > 0, "'JWTValidationPubKeys' must not be set"},
		{c.BoundIssuer != "", "'BoundIssuer' must not be set"},
		{c.ExpirationLeeway != 0, "'ExpirationLeeway' must not be set"},
		{c.NotBeforeLeeway != 0, "'NotBeforeLeeway' must not be set"},
		{c.ClockSkewLeeway != 0, "'ClockSkewLeeway' must not be set"},
		{!IsWebURL(c.OIDCDiscoveryURL), "'OIDCDiscoveryURL' must be an http or https URL"},
	} {
		if rule.broken {
			return fmt.Errorf("%s for type %q", rule.text, TypeOIDC)
		}
	}
	for _, uri := range c.AllowedRedirectURIs {
		if u, err := url.Parse(uri); err != nil || !u.IsAbs() || u.Fragment != "" {
			return fmt.Errorf("Invalid AllowedRedirectURIs provided: %q is not an absolute URI without a fragment", uri)
		}
	}
	if c.OIDCClientAssertion != nil {
		if _, err := c.OIDCClientAssertion.signer(); err != nil {
			return fmt.Errorf("invalid 'OIDCClientAssertion': %w", err)
		}
	}
	return c.JWT.check()
}

// IsWebURL reports whether a string is an http or https URL with a host.
func IsWebURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != ""
}

// UsesPKCE reports whether logins send a code challenge (RFC 7636).
func (c *OIDC) UsesPKCE() bool { return c.OIDCClientUsePKCE == nil || bool(*c.OIDCClientUsePKCE) }

// Scopes returns the scopes that a login requests.
func (c *OIDC) Scopes() []string {
	const openID = "openid"
	return append([]string{openID}, slices.DeleteFunc(slices.Clone(c.OIDCScopes), func(s string) bool { return s == openID })...)
}

// AllowsRedirect reports whether a URI is in AllowedRedirectURIs. The port of a loopback URI is ignored (RFC 8252, section 7.3).
func (c *OIDC) AllowsRedirect(uri string) bool {
	uri = withoutLoopbackPort(uri)
	return slices.ContainsFunc(c.AllowedRedirectURIs, func(allowed string) bool { return withoutLoopbackPort(allowed) == uri })
}

func withoutLoopbackPort(uri string) string {
	u, err := url.Parse(uri)
	if err != nil || !slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, u.Hostname()) {
		return uri
	}
	u.Host = strings.TrimSuffix(u.Host, ":"+u.Port())
	return u.String()
}

// UserClaims are the verified claims about a user.
type UserClaims map[string]any

// VerifyIDToken checks that the provider issued an ID token to this client for the login with this nonce.
func (c *OIDC) VerifyIDToken(token, issuer string, keys []any, nonce string, now time.Time) (UserClaims, error) {
	claims, all, err := signedClaims(token, keys, c.allowedAlgorithms())
	if err != nil {
		return nil, err
	}
	switch party, hasParty := all["azp"]; {
	case claims.Expiry == nil || claims.Subject == "":
		return nil, errors.New("the exp or sub claim is missing")
	case !claims.Audience.Contains(c.OIDCClientID), hasParty && party != c.OIDCClientID:
		return nil, errors.New("it was issued to another client")
	case all["nonce"] != nonce:
		return nil, errors.New("its nonce belongs to another login")
	}
	return all, c.checkClaims(claims, issuer, now)
}

// UserIdentity returns the identity for an ID token's claims. If a mapped claim is absent, it calls userInfo, because many providers
// return some claims only from that endpoint. If the call fails, those claims are unreadable.
func (c *OIDC) UserIdentity(claims UserClaims, userInfo func() (UserClaims, error)) (*Identity, error) {
	id, err := c.Identity(claims)
	if err != nil || len(id.Absent) == 0 {
		return id, err
	}
	info, err := userInfo()
	if err != nil {
		failure := fmt.Sprintf("the UserInfo request failed (%.200s); make the provider send the claims in the ID token", err)
		return c.identity(&claimReader{sources: []UserClaims{claims}, failure: failure})
	}
	return c.identity(&claimReader{sources: []UserClaims{claims, info}})
}

// VerifyUserInfo returns the claims of a UserInfo response, which is JSON or a signed JWT. It must describe the ID token's user.
func (c *OIDC) VerifyUserInfo(response []byte, idToken UserClaims, issuer string, keys []any) (info UserClaims, err error) {
	if response = bytes.TrimSpace(response); bytes.HasPrefix(response, []byte("{")) {
		in := json.NewDecoder(bytes.NewReader(response))
		in.UseNumber()
		err = in.Decode(&info)
	} else {
		info, err = c.signedUserInfo(string(response), issuer, keys)
	}
	if err != nil {
		return nil, err
	}
	if subject, ok := info["sub"].(string); !ok || subject != idToken["sub"] {
		return nil, errors.New("the response describes a different user than the ID token")
	}
	return info, nil
}

// signedUserInfo checks iss and aud only if they are present, because an unsigned response needs neither.
func (c *OIDC) signedUserInfo(token, issuer string, keys []any) (UserClaims, error) {
	claims, all, err := signedClaims(token, keys, c.allowedAlgorithms())
	if err != nil {
		return nil, err
	}
	if claims.Issuer != "" && claims.Issuer != issuer || len(claims.Audience) > 0 && !claims.Audience.Contains(c.OIDCClientID) {
		return nil, errors.New("the response has the wrong issuer or audience")
	}
	return all, nil
}

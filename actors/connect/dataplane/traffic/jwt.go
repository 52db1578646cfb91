package traffic

import (
	"cmp"
	"encoding/base64"
	"errors"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// Provider is a JWT provider.
type Provider struct {
	*api.JWTProviderConfigEntry
	Keys []Key // the keys embedded in the config entry
	// anyIssuer is set at an API gateway if the provider has no Issuer. As in Consul, intentions always compare the issuer.
	anyIssuer bool
}

// providersOf returns the providers that intentions name, sorted. An unknown provider is skipped, so no JWT satisfies it.
func providersOf(list []*wire.Intention, known *proxy.JWTProviders) (all []*Provider) {
	add := func(required *api.IntentionJWTRequirement) {
		if required == nil || known == nil {
			return
		}
		for _, p := range required.Providers {
			entry := known.Providers[p.Name]
			if entry == nil || slices.ContainsFunc(all, func(p *Provider) bool { return p.JWTProviderConfigEntry == entry }) {
				continue
			}
			provider := &Provider{JWTProviderConfigEntry: entry}
			if set := entry.JSONWebKeySet; set != nil && set.Local != nil {
				text, _ := base64.StdEncoding.DecodeString(set.Local.JWKS) // validated on write
				provider.Keys, _ = KeysIn(text)
			}
			all = append(all, provider)
		}
	}
	for _, in := range list {
		add(in.JWT)
		for _, p := range in.Permissions {
			if p != nil {
				add(p.JWT)
			}
		}
	}
	slices.SortFunc(all, func(a, b *Provider) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// FoundJWT is a JWT found in a request.
type FoundJWT struct {
	Token  string
	Remove string // the header to strip if the JWT is valid; "": none
}

// defaultJWTLocations applies if a provider has no Locations, as in Envoy.
var defaultJWTLocations = []*api.JWTLocation{
	{Header: &api.JWTLocationHeader{Name: "Authorization", ValuePrefix: "Bearer "}}, {QueryParam: &api.JWTLocationQueryParam{Name: "access_token"}},
}

// Find returns the JWTs at the provider's locations in a request.
func (p *Provider) Find(r *Request) (all []FoundJWT) {
	places := p.Locations
	if len(places) == 0 {
		places = defaultJWTLocations
	}
	for _, l := range places {
		switch {
		case l.Header != nil:
			for _, value := range r.Header.Values(l.Header.Name) {
				if _, token, ok := strings.Cut(value, l.Header.ValuePrefix); ok { // as in Envoy, other text may precede the prefix
					place := FoundJWT{Token: strings.TrimSpace(token)}
					if !l.Header.Forward {
						place.Remove = l.Header.Name
					}
					all = append(all, place)
				}
			}
		case l.QueryParam != nil:
			for _, value := range r.Query[l.QueryParam.Name] {
				if decoded, err := url.QueryUnescape(value); err == nil {
					value = decoded
				}
				all = append(all, FoundJWT{Token: value})
			}
		case l.Cookie != nil:
			for _, value := range r.Cookies(l.Cookie.Name) {
				all = append(all, FoundJWT{Token: value})
			}
		}
	}
	return all
}

// JWT is a parsed JWT. Its claims must not be trusted unless SignedBy is true.
type JWT struct {
	Claims map[string]any
	token  *jwt.JSONWebToken
}

// algorithms lists the algorithms that Envoy supports. A key's type limits them, so a public key is never an HMAC secret.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
	jose.HS256, jose.HS384, jose.HS512,
}

// SignedBy reports whether one of the keys has signed the JWT. Their key IDs and algorithms must agree, where both have one.
func (t *JWT) SignedBy(keys []Key) bool {
	header := t.token.Headers[0]
	agree := func(a, b string) bool { return a == "" || b == "" || a == b }
	return slices.ContainsFunc(keys, func(k Key) bool {
		return agree(k.KeyID, header.KeyID) && agree(k.Algorithm, header.Algorithm) && t.token.Claims(k.Key) == nil
	})
}

var errProvider = errors.New("the JWT has the wrong issuer or audience")

// Parse checks everything about a JWT that needs no key, so that a JWT for another provider never causes a JWKS fetch.
func (p *Provider) Parse(text string, now time.Time) (*JWT, error) {
	token, err := jwt.ParseSigned(text, algorithms)
	if err != nil {
		return nil, err
	}
	var claims struct {
		jwt.Claims
		Expires *float64 `json:"exp"` // some issuers write "never" as the largest integer, which is not a valid time
	}
	t := &JWT{token: token}
	if err := token.UnsafeClaimsWithoutVerification(&claims, &t.Claims); err != nil {
		return nil, err
	}
	if claims.Issuer != p.Issuer && !p.anyIssuer || !p.acceptsAudience(claims.Audience) {
		return nil, errProvider
	}
	if claims.Expires != nil {
		claims.Expiry = new(jwt.NumericDate(min(max(*claims.Expires, 0), 1<<40)))
	}
	claims.IssuedAt = nil // Envoy ignores it
	return t, claims.ValidateWithLeeway(jwt.Expected{Time: now}, time.Duration(p.ClockSkewSeconds)*time.Second)
}

// acceptsAudience compares audiences as Envoy does, without an HTTP scheme and a trailing slash.
func (p *Provider) acceptsAudience(audiences []string) bool {
	bare := func(audience string) string {
		rest, found := strings.CutPrefix(audience, "http://")
		if !found {
			rest = strings.TrimPrefix(rest, "https://")
		}
		return strings.TrimSuffix(rest, "/")
	}
	return len(p.Audiences) == 0 || slices.ContainsFunc(p.Audiences, func(want string) bool {
		return slices.ContainsFunc(audiences, func(have string) bool { return bare(have) == bare(want) })
	})
}

// Payload returns a valid JWT's payload, for the provider's forwarding header.
func (p *Provider) Payload(token string) string {
	_, rest, _ := strings.Cut(token, ".")
	payload, _, _ := strings.Cut(rest, ".")
	if p.Forwarding.PadForwardPayloadHeader && len(payload)%4 != 0 {
		payload += strings.Repeat("=", 4-len(payload)%4)
	}
	return payload
}

// JWTClaims holds the claims of a request's valid JWTs, by provider name.
type JWTClaims map[string][]map[string]any

// satisfy reports whether the JWTs meet a requirement: the request has a JWT from one of its providers, and all of that
// provider's JWTs have the required claims.
func (s JWTClaims) satisfy(required *api.IntentionJWTRequirement) bool {
	return slices.ContainsFunc(required.Providers, func(p *api.IntentionJWTProvider) bool {
		tokens := s[p.Name]
		return len(tokens) > 0 && !slices.ContainsFunc(tokens, func(claims map[string]any) bool {
			return slices.ContainsFunc(p.VerifyClaims, func(c *api.IntentionJWTClaimVerification) bool { return !hasClaim(claims, c) })
		})
	})
}

func hasClaim(claims map[string]any, wanted *api.IntentionJWTClaimVerification) bool {
	if wanted == nil {
		return false
	}
	var value any = claims
	for _, name := range wanted.Path {
		inner, _ := value.(map[string]any)
		value = inner[name]
	}
	text, ok := value.(string) // as in Envoy, a list never matches
	return ok && text == wanted.Value
}

package authmethod

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// JWT is the configuration of an auth method that trusts the signed tokens of an issuer. The names of
// its fields are Consul's.
type JWT struct {
	// The keys of the issuer: one of these.
	JWTValidationPubKeys list
	JWKSURL              string
	OIDCDiscoveryURL     string

	// The authority that signs the certificate of the server at the URL, in PEM. Default: those of
	// the system.
	JWKSCACert, OIDCDiscoveryCACert string

	JWTSupportedAlgs  list
	BoundAudiences    list
	BoundIssuer       string
	ClaimMappings     map[string]string // claims to the names that binding rules use
	ListClaimMappings map[string]string // the same for claims that are lists

	// How much the clocks of the issuer and of this server may differ. A negative one stands for 0.
	ExpirationLeeway, NotBeforeLeeway, ClockSkewLeeway duration
}

// algorithms are the ways to sign that can be checked with a public key.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.ES256, jose.ES384, jose.ES512, jose.PS256, jose.PS384, jose.PS512, jose.EdDSA,
}

// The defaults of the leeways.
const (
	defaultLeeway    = 150 * time.Second
	defaultClockSkew = time.Minute
)

// fields are what selectors look into.
type jwtFields struct {
	Value map[string]string   `bexpr:"value"`
	List  map[string][]string `bexpr:"list"`
}

func (c *JWT) check() error {
	sources := 0
	for _, is := range []bool{len(c.JWTValidationPubKeys) > 0, c.JWKSURL != "", c.OIDCDiscoveryURL != ""} {
		if is {
			sources++
		}
	}
	switch {
	case sources != 1:
		return errors.New(`exactly one of 'JWTValidationPubKeys', 'JWKSURL', or 'OIDCDiscoveryURL' must be set for type "jwt"`)
	case c.JWKSCACert != "" && c.JWKSURL == "":
		return errors.New("'JWKSCACert' should not be set unless 'JWKSURL' is set")
	case c.OIDCDiscoveryCACert != "" && c.OIDCDiscoveryURL == "":
		return errors.New("'OIDCDiscoveryCACert' should not be set unless 'OIDCDiscoveryURL' is set")
	}
	if _, err := c.StaticKeys(); err != nil {
		return err
	}
	for _, pems := range []struct{ name, text string }{{"JWKSCACert", c.JWKSCACert}, {"OIDCDiscoveryCACert", c.OIDCDiscoveryCACert}} {
		if pems.text != "" && !x509.NewCertPool().AppendCertsFromPEM([]byte(pems.text)) {
			return fmt.Errorf("error checking %s: could not parse CA PEM value successfully", pems.name)
		}
	}
	for _, a := range c.JWTSupportedAlgs {
		if !slices.Contains(algorithms, jose.SignatureAlgorithm(a)) {
			return fmt.Errorf("Invalid supported algorithm: %s", a)
		}
	}
	for what, names := range map[string]map[string]string{"ClaimMappings": c.ClaimMappings, "ListClaimMappings": c.ListClaimMappings} {
		seen := map[string]bool{}
		for _, name := range names {
			if seen[name] {
				return fmt.Errorf("%s contains multiple mappings for key %q", what, name)
			}
			seen[name] = true
		}
	}
	return nil
}

// StaticKeys returns the keys that are in the configuration.
func (c *JWT) StaticKeys() (keys []any, err error) {
	for i, text := range c.JWTValidationPubKeys {
		key, err := publicKey([]byte(text))
		if err != nil {
			return nil, fmt.Errorf("error parsing public key JWTValidationPubKeys[%d]: %w", i, err)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// publicKey reads a public key, or that of a certificate.
func publicKey(text []byte) (any, error) {
	var key any
	if block, _ := pem.Decode(text); block != nil {
		var err error
		if key, err = x509.ParsePKIXPublicKey(block.Bytes); err != nil {
			cert, certErr := x509.ParseCertificate(block.Bytes)
			if certErr != nil {
				return nil, err
			}
			key = cert.PublicKey
		}
	}
	switch key.(type) {
	case *rsa.PublicKey, *ecdsa.PublicKey, ed25519.PublicKey:
		return key, nil
	default:
		return nil, errors.New("data does not contain any valid RSA, ECDSA, or ED25519 public keys")
	}
}

// PublicKeys returns the keys of a set (RFC 7517) that can verify a signature. An issuer may also have keys of kinds that
// are unknown here: they matter only if there is no other. A key counts without its certificates, which may be
// expired or damaged: the server that sent it has proved who it is.
func PublicKeys(set []map[string]any) (keys []any, err error) {
	for _, fields := range set {
		for _, name := range []string{"x5c", "x5u", "x5t", "x5t#S256"} {
			delete(fields, name)
		}
		text, failed := json.Marshal(fields)
		var key jose.JSONWebKey
		if failed == nil {
			failed = key.UnmarshalJSON(text)
		}
		switch {
		case failed != nil:
			err = cmp.Or(err, failed)
		case key.IsPublic() && key.Use != "enc":
			keys = append(keys, key.Key)
		}
	}
	if len(keys) > 0 {
		return keys, nil
	}
	return nil, err
}

// Blank implements Method.
func (c *JWT) Blank() *Identity {
	values := map[string]string{}
	for _, name := range c.ClaimMappings {
		values[name] = ""
	}
	return claimIdentity(values, map[string][]string{})
}

// claimIdentity returns the identity with these values. Claims that a token lacks have none.
func claimIdentity(values map[string]string, lists map[string][]string) *Identity {
	id := &Identity{Fields: jwtFields{Value: values, List: lists}, Variables: map[string]string{}}
	for name, value := range values {
		id.Variables["value."+name] = value
	}
	return id
}

// Verify returns the identity that a token proves. keys are those of the issuer: public keys, or
// jose.JSONWebKey. An issuer that was discovered is the only one that the token may have; "": that of
// the configuration.
func (c *JWT) Verify(token, issuer string, keys []any, now time.Time) (*Identity, error) {
	if token == "" {
		return nil, errors.New("missing jwt")
	}
	claims, all, err := signedClaims(token, keys, c.allowedAlgorithms())
	if err != nil {
		return nil, err
	}
	if issuer == "" {
		issuer = c.BoundIssuer
	}
	if err := c.checkClaims(claims, issuer, now); err != nil {
		return nil, err
	}
	return c.Identity(all)
}

func (c *JWT) allowedAlgorithms() (allowed []jose.SignatureAlgorithm) {
	if len(c.JWTSupportedAlgs) == 0 {
		return algorithms
	}
	for _, a := range c.JWTSupportedAlgs {
		allowed = append(allowed, jose.SignatureAlgorithm(a))
	}
	return allowed
}

func signedClaims(token string, keys []any, allowed []jose.SignatureAlgorithm) (*jwt.Claims, map[string]any, error) {
	if strings.Count(token, ".") == 4 {
		return nil, nil, errors.New("error parsing token: encrypted JWTs are not supported; turn off encryption for this client at the issuer")
	}
	parsed, err := jwt.ParseSigned(token, allowed)
	if err != nil {
		return nil, nil, fmt.Errorf("error parsing token: %w", err)
	}
	if !slices.ContainsFunc(keys, func(key any) bool { return parsed.Claims(key) == nil }) {
		return nil, nil, errors.New("no known key successfully validated the token signature")
	}
	claims, all, err := readClaims(parsed)
	if err != nil {
		return nil, nil, fmt.Errorf("error reading claims: %w", err)
	}
	return claims, all, nil
}

// googleIssuer is Google's documented second spelling of its issuer, without a scheme.
const googleIssuer = "accounts.google.com"

// checkClaims checks who a token is for, who has issued it, and when.
func (c *JWT) checkClaims(claims *jwt.Claims, issuer string, now time.Time) error {
	if err := c.setTimes(claims); err != nil {
		return err
	}
	if c.OIDCDiscoveryURL != "" && issuer == "https://"+googleIssuer && claims.Issuer == googleIssuer {
		issuer = googleIssuer
	}
	if err := claims.ValidateWithLeeway(jwt.Expected{Issuer: issuer, Time: now}, leeway(c.ClockSkewLeeway, defaultClockSkew)); err != nil {
		return fmt.Errorf("error validating claims: %w", err)
	}
	switch {
	case len(c.BoundAudiences) == 0 && len(claims.Audience) > 0 && c.OIDCDiscoveryURL == "": // OpenID Connect gives every token an audience
		return errors.New("error validating claims: audience claim found in JWT but no audiences are bound")
	case len(c.BoundAudiences) > 0 && !slices.ContainsFunc(c.BoundAudiences, claims.Audience.Contains):
		return errors.New("error validating claims: aud claim does not match any bound audience")
	default:
		return nil
	}
}

// setTimes sets the time from which, and until which, a token is valid, if it has only one of them.
func (c *JWT) setTimes(claims *jwt.Claims) error {
	seconds := func(at *jwt.NumericDate) int64 {
		if at == nil {
			return 0
		}
		return int64(*at)
	}
	issued, from, until := seconds(claims.IssuedAt), seconds(claims.NotBefore), seconds(claims.Expiry)
	if issued == 0 && from == 0 && until == 0 {
		return errors.New("no issue time, notbefore, or expiration time encoded in token")
	}
	if until == 0 {
		until = max(issued, from) + int64(leeway(c.ExpirationLeeway, defaultLeeway).Seconds())
	}
	if from == 0 {
		if from = issued; from == 0 {
			from = until - int64(leeway(c.NotBeforeLeeway, defaultLeeway).Seconds())
		}
	}
	notBefore, expiry := jwt.NumericDate(from), jwt.NumericDate(until)
	claims.NotBefore, claims.Expiry = &notBefore, &expiry
	return nil
}

// leeway returns a leeway of the configuration: 0 stands for the default.
func leeway(d duration, byDefault time.Duration) time.Duration {
	if d == 0 {
		return byDefault
	}
	return max(time.Duration(d), 0)
}

package authmethod

import (
	"cmp"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/actor-consul/consul/messages/secret"
)

// ClientAssertion authenticates the client with a signed JWT (RFC 7523).
type ClientAssertion struct {
	Audience   list // default: see Audiences
	PrivateKey struct {
		PemKey secret.Text // may also contain the key's certificate, for the x5t and x5t#S256 headers
		KeyID  string      // the kid header. It has no default, because providers reject an unknown ID
	}
	KeyAlgorithm string // RS256, which is also the default
}

// assertionLifetime is how long the provider accepts a client assertion.
const assertionLifetime = 5 * time.Minute

// Audiences returns the aud claims to try, in order. Some providers require their issuer, and others their token endpoint. The latter
// must be on the issuer's host, so that a discovery document cannot obtain an assertion for another provider.
func (a *ClientAssertion) Audiences(issuer, tokenEndpoint string) [][]string {
	if len(a.Audience) > 0 {
		return [][]string{a.Audience}
	}
	from, issuerErr := url.Parse(issuer)
	to, err := url.Parse(tokenEndpoint)
	if issuerErr != nil || err != nil || from.Host != to.Host {
		return [][]string{{issuer}}
	}
	return [][]string{{issuer}, {tokenEndpoint}}
}

// Assertion returns a signed client assertion with a unique ID. OIDCClientAssertion must be set.
func (c *OIDC) Assertion(audience []string, id string, now time.Time) (string, error) {
	signer, err := c.OIDCClientAssertion.signer()
	if err != nil {
		return "", err
	}
	return jwt.Signed(signer).Claims(jwt.Claims{
		Issuer: c.OIDCClientID, Subject: c.OIDCClientID, Audience: audience, ID: id, IssuedAt: jwt.NewNumericDate(now),
		NotBefore: jwt.NewNumericDate(now.Add(-defaultClockSkew)), Expiry: jwt.NewNumericDate(now.Add(assertionLifetime)),
	}).Serialize()
}

func (a *ClientAssertion) signer() (jose.Signer, error) {
	if algorithm := cmp.Or(a.KeyAlgorithm, string(jose.RS256)); algorithm != string(jose.RS256) {
		return nil, fmt.Errorf("'KeyAlgorithm' must be RS256, not %q", algorithm)
	}
	key, certificates := splitBundle(a.PrivateKey.PemKey)
	if key == nil {
		return nil, errors.New("'PrivateKey.PemKey' must be an unencrypted RSA private key in PEM format")
	}
	options := new(jose.SignerOptions).WithType("JWT")
	if len(certificates) > 0 {
		i := slices.IndexFunc(certificates, func(der []byte) bool {
			cert, err := x509.ParseCertificate(der)
			return err == nil && key.PublicKey.Equal(cert.PublicKey)
		})
		if i < 0 {
			return nil, errors.New("no certificate in 'PrivateKey.PemKey' belongs to its private key; append the one that the provider has")
		}
		short, long := sha1.Sum(certificates[i]), sha256.Sum256(certificates[i]) // RFC 7515 defines x5t with SHA-1; it only selects a key
		options.WithHeader("x5t", base64.RawURLEncoding.EncodeToString(short[:]))
		options.WithHeader("x5t#S256", base64.RawURLEncoding.EncodeToString(long[:]))
	}
	return jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: jose.JSONWebKey{Key: key, KeyID: a.PrivateKey.KeyID}}, options)
}

// splitBundle returns the first RSA private key of a PEM bundle, or nil, and its certificates in DER format.
func splitBundle(text secret.Text) (key *rsa.PrivateKey, certificates [][]byte) {
	for block, rest := pem.Decode([]byte(text.Reveal())); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			certificates = append(certificates, block.Bytes)
		} else if key == nil {
			key = rsaPrivateKey(block.Bytes)
		}
	}
	return key, certificates
}

// rsaPrivateKey parses a key in PKCS #1 or PKCS #8 format. It returns nil for anything else.
func rsaPrivateKey(der []byte) *rsa.PrivateKey {
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key
	}
	parsed, _ := x509.ParsePKCS8PrivateKey(der) // nil after an error
	key, _ := parsed.(*rsa.PrivateKey)
	return key
}

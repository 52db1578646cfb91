package traffic

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/hashicorp/consul/api"
)

func orPanic[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func acceptsJWT(set, token string) bool {
	p := &Provider{JWTProviderConfigEntry: &api.JWTProviderConfigEntry{Audiences: []string{"https://api/"}}, anyIssuer: true}
	keys, _ := KeysIn([]byte(set))
	parsed, err := p.Parse(token, time.Now())
	return err == nil && parsed.SignedBy(keys)
}

func signJWT(algorithm string, key crypto.PrivateKey) string {
	signer := orPanic(jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(algorithm), Key: key}, nil))
	return orPanic(jwt.Signed(signer).Claims(jwt.Claims{Issuer: "idp", Audience: []string{"api"}}).Serialize())
}

// hmacJWT signs with HMAC-SHA256, whatever the header says.
func hmacJWT(header, payload string, secret []byte) string {
	encode, mac := base64.RawURLEncoding.EncodeToString, hmac.New(sha256.New, secret)
	content := encode([]byte(header)) + "." + encode([]byte(payload))
	mac.Write([]byte(content))
	return content + "." + encode(mac.Sum(nil))
}

func jwksOf(key crypto.PrivateKey) string {
	return string(orPanic(json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key}}})))
}

// TestJWTAlgorithms tries each algorithm with each key.
func TestJWTAlgorithms(t *testing.T) {
	keys := map[string]crypto.PrivateKey{
		"RS256 RS384 RS512 PS256 PS384 PS512": orPanic(rsa.GenerateKey(rand.Reader, 2048)),
		"HS256 HS384 HS512":                   make([]byte, 64),
		"EdDSA":                               ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)),
	}
	for algorithm, curve := range map[string]elliptic.Curve{"ES256": elliptic.P256(), "ES384": elliptic.P384(), "ES512": elliptic.P521()} {
		keys[algorithm] = orPanic(ecdsa.GenerateKey(curve, rand.Reader))
	}
	for algorithms, key := range keys {
		for algorithm := range strings.FieldsSeq(algorithms) {
			token := signJWT(algorithm, key)
			for others, other := range keys {
				if got := acceptsJWT(jwksOf(other), token); got != (others == algorithms) {
					t.Errorf("%s with the key for %s: accepted %t", algorithm, others, got)
				}
			}
			parts := strings.Split(token, ".")
			changed := base64.RawURLEncoding.EncodeToString([]byte(`{"aud":"api"}`))
			if acceptsJWT(jwksOf(key), parts[0]+"."+changed+"."+parts[2]) || acceptsJWT(jwksOf(key), parts[0]+"."+parts[1]+".") {
				t.Errorf("%s: a changed or unsigned JWT is accepted", algorithm)
			}
		}
	}
}

func TestJWTForms(t *testing.T) {
	const shared, hs256, claims = `{"keys":[1,{"kty":"new"},{"kty":"oct","kid":"a","k":"cw=="}]}`, `{"alg":"HS256"}`, `{"aud":"api"}`
	secret, edwards := []byte("s"), ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public().(ed25519.PublicKey)
	private, curve := orPanic(rsa.GenerateKey(rand.Reader, 1024)), orPanic(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	der := orPanic(x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, private.Public(), private))
	point, encode := orPanic(curve.PublicKey.Bytes()), base64.URLEncoding.EncodeToString
	for name, tt := range map[string]struct {
		set, token string
		want       bool
	}{
		"padding and a short secret":  {shared, hmacJWT(hs256, claims, secret), true},
		"the key's ID":                {shared, hmacJWT(`{"alg":"HS256","kid":"a"}`, claims, secret), true},
		"certificates by key ID":      {fmt.Sprintf(`{"a":%q}`, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), signJWT("RS256", private), true},
		"padded coordinates":          {fmt.Sprintf(`{"keys":[{"kty":"EC","crv":"P-256","x":%q,"y":%q}]}`, encode(point[1:33]), encode(point[33:])), signJWT("ES256", curve), true},
		"the largest expiry":          {shared, hmacJWT(hs256, `{"aud":"api","exp":9223372036854775807}`, secret), true},
		"another key ID":              {shared, hmacJWT(`{"alg":"HS256","kid":"b"}`, claims, secret), false},
		"a key for another algorithm": {strings.Replace(jwksOf(private), `"kty"`, `"alg":"PS256","kty"`, 1), signJWT("RS256", private), false},
		"an HMAC labelled as RSA":     {shared, hmacJWT(`{"alg":"RS256"}`, claims, secret), false},
		"the algorithm none":          {shared, hmacJWT(`{"alg":"none"}`, claims, secret), false},
		"no algorithm":                {shared, hmacJWT(`{}`, claims, secret), false},
		"an RSA key as the secret":    {jwksOf(private.Public()), hmacJWT(hs256, claims, private.N.Bytes()), false},
		"an OKP key as the secret":    {jwksOf(edwards), hmacJWT(hs256, claims, edwards), false},
		"an empty secret":             {`{"keys":[{"kty":"oct","k":""}]}`, hmacJWT(hs256, claims, nil), false},
		"a critical extension":        {shared, hmacJWT(`{"alg":"HS256","crit":["x"]}`, claims, secret), false},
		"a repeated claim":            {shared, hmacJWT(hs256, `{"aud":"db","aud":"api"}`, secret), false},
	} {
		if got := acceptsJWT(tt.set, tt.token); got != tt.want {
			t.Errorf("%s: accepted %t", name, got)
		}
	}
	if _, err := KeysIn([]byte(`{"keys":[{"kty":"OKP","crv":"Ed25519","x":"` + encode(make([]byte, ed25519.PublicKeySize)) + `"}]}`)); err == nil {
		t.Error("a low-order point is accepted as a key")
	}
}

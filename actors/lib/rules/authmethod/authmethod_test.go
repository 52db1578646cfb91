package authmethod

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/actor-consul/consul/messages/wire"
)

var noon = time.Date(2000, 1, 1, 12, 0, 0, 0, time.UTC)

func errorIs(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil && want != "" || err != nil && err.Error() != want {
		t.Errorf("err = %v, want %q", err, want)
	}
}

func newKey(t *testing.T) (key *ecdsa.PrivateKey, public string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		t.Fatal(err)
	}
	return key, string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
}

// signatures are the algorithms that errors name.
const signatures = `["RS256" "RS384" "RS512" "ES256" "ES384" "ES512" "PS256" "PS384" "PS512" "EdDSA"]`

// unsigned returns a token that says that it needs no signature.
func unsigned(t *testing.T, claims map[string]any) string {
	t.Helper()
	payload, err := json.Marshal(claims)
	if err != nil {
		t.Fatal(err)
	}
	encode := base64.RawURLEncoding.EncodeToString
	return encode([]byte(`{"alg":"none","typ":"JWT"}`)) + "." + encode(payload) + "."
}

// certificate returns a certificate in PEM.
func certificate(t *testing.T) string {
	t.Helper()
	key, _ := newKey(t)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{SerialNumber: big.NewInt(1)}, &x509.Certificate{}, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func sign(t *testing.T, alg jose.SignatureAlgorithm, key any, claims map[string]any) string {
	t.Helper()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: alg, Key: key}, nil)
	if err != nil {
		t.Fatal(err)
	}
	token, err := jwt.Signed(signer).Claims(claims).Serialize()
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func parse(kind string, config map[string]any) (Method, error) {
	return Parse(&wire.ACLAuthMethod{Name: "m", Type: kind, Config: config})
}

func TestConfigurations(t *testing.T) {
	_, public := newKey(t)
	file := filepath.Join(t.TempDir(), "ca.pem") // no auth method makes a server read its files
	if err := os.WriteFile(file, []byte(certificate(t)), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, kind string
		config     map[string]any
		err        string
	}{
		{"key", "jwt", map[string]any{"JWTValidationPubKeys": []any{public}, "ClockSkewLeeway": "5s", "BoundAudiences": "one"}, ""},
		{"single key", "jwt", map[string]any{"JWTValidationPubKeys": public, "ExpirationLeeway": float64(time.Second)}, ""},
		{"JWKS", "jwt", map[string]any{"JWKSURL": "https://issuer.example/keys", "JWTSupportedAlgs": []any{"RS256", "EdDSA"}}, ""},
		{"no source of keys", "jwt", nil, `exactly one of 'JWTValidationPubKeys', 'JWKSURL', or 'OIDCDiscoveryURL' must be set for type "jwt"`},
		{"two sources", "jwt", map[string]any{"JWKSURL": "a", "OIDCDiscoveryURL": "b"}, `exactly one of 'JWTValidationPubKeys', 'JWKSURL', or 'OIDCDiscoveryURL' must be set for type "jwt"`},
		{"no key", "jwt", map[string]any{"JWTValidationPubKeys": []any{public, "x"}}, "error parsing public key JWTValidationPubKeys[1]: data does not contain any valid RSA, ECDSA, or ED25519 public keys"},
		{"secret algorithm", "jwt", map[string]any{"JWKSURL": "a", "JWTSupportedAlgs": []any{"HS256"}}, "Invalid supported algorithm: HS256"},
		{"no authority", "jwt", map[string]any{"JWKSURL": "a", "JWKSCACert": "x"}, "error checking JWKSCACert: could not parse CA PEM value successfully"},
		{"claims with one name", "jwt", map[string]any{"JWKSURL": "a", "ClaimMappings": map[string]any{"a": "x", "b": "x"}}, `ClaimMappings contains multiple mappings for key "x"`},
		{"unknown field", "jwt", map[string]any{"JWKS": "a"}, `error decoding config: json: unknown field "JWKS"`},
		{"no host", "kubernetes", map[string]any{}, "Config.Host is required"},
		{"no certificate", "kubernetes", map[string]any{"Host": "h", "CACert": "x"}, "error parsing kubernetes ca cert: data does not contain any valid certificates"},
		{"certificate in a file", "kubernetes", map[string]any{"Host": "h", "CACert": file}, "error parsing kubernetes ca cert: data does not contain any valid certificates"},
		{"authority in a file", "jwt", map[string]any{"JWKSURL": "a", "JWKSCACert": file}, "error checking JWKSCACert: could not parse CA PEM value successfully"},
		{"key in a file", "jwt", map[string]any{"JWTValidationPubKeys": file}, "error parsing public key JWTValidationPubKeys[0]: data does not contain any valid RSA, ECDSA, or ED25519 public keys"},
		{"account with a token that only the API can check", "kubernetes", map[string]any{"Host": "h", "CACert": certificate(t), "ServiceAccountJWT": sign(t, jose.HS256, make([]byte, 32), nil)}, ""},
		{"account without a token", "kubernetes", map[string]any{"Host": "h", "CACert": certificate(t), "ServiceAccountJWT": "x"}, "Config.ServiceAccountJWT is not a valid JWT: go-jose/go-jose: compact JWS format must have three parts"},
		{"other type", "ldap", nil, "Type should be one of: [aws-iam jwt kubernetes oidc]"},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := parse(c.kind, c.config)
			errorIs(t, err, c.err)
		})
	}
}

func TestVerify(t *testing.T) {
	key, public := newKey(t)
	other, _ := newKey(t)
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	method, err := parse("jwt", map[string]any{
		"JWTValidationPubKeys": public, "BoundIssuer": "issuer", "BoundAudiences": []any{"consul", "x"},
		"ClaimMappings":     map[string]any{"team": "team", "/env/name": "env", "level": "level", "/list/1/a~1b": "deep"},
		"ListClaimMappings": map[string]any{"groups": "groups", "one": "one"},
	})
	if err != nil {
		t.Fatal(err)
	}
	config := method.(*JWT)
	keys, err := config.StaticKeys()
	if err != nil {
		t.Fatal(err)
	}
	good := map[string]any{
		"iss": "issuer", "aud": []string{"consul"}, "iat": noon.Unix(), "exp": noon.Add(time.Hour).Unix(),
		"team": "web", "env": map[string]any{"name": "prod"}, "level": 7, "groups": []any{"dev", true, ""}, "one": "single",
		"list": []any{0, map[string]any{"a/b": "here"}},
	}
	with := func(changes map[string]any) map[string]any {
		all := maps.Clone(good)
		for name, value := range changes {
			if all[name] = value; value == nil {
				delete(all, name)
			}
		}
		return all
	}
	id, err := config.Verify(sign(t, jose.ES256, key, good), "", keys, noon)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprint(id.Fields), "{map[deep:here env:prod level:7 team:web] map[groups:[dev true] one:[single]]}"; got != want {
		t.Errorf("fields %s, want %s", got, want)
	}
	if got, want := fmt.Sprint(id.Variables), "map[value.deep:here value.env:prod value.level:7 value.team:web]"; got != want {
		t.Errorf("variables %s, want %s", got, want)
	}
	for _, c := range []struct{ name, token, err string }{
		{"none", "", "missing jwt"},
		{"no JWT", "abc", "error parsing token: go-jose/go-jose: compact JWS format must have three parts"},
		{"another key", sign(t, jose.ES256, other, good), "no known key successfully validated the token signature"},
		{"another kind of key", sign(t, jose.RS256, rsaKey, good), "no known key successfully validated the token signature"},
		{"the public key as a secret", sign(t, jose.HS256, []byte(public), good), `error parsing token: unexpected signature algorithm "HS256"; expected ` + signatures},
		{"unsigned", unsigned(t, good), `error parsing token: unexpected signature algorithm "none"; expected ` + signatures},
		{"expired", sign(t, jose.ES256, key, with(map[string]any{"exp": noon.Add(-2 * time.Minute).Unix()})), "error validating claims: go-jose/go-jose/jwt: validation failed, token is expired (exp)"},
		{"expired within the leeway", sign(t, jose.ES256, key, with(map[string]any{"exp": noon.Add(-time.Second).Unix()})), ""},
		{"not yet valid", sign(t, jose.ES256, key, with(map[string]any{"nbf": noon.Add(time.Hour).Unix()})), "error validating claims: go-jose/go-jose/jwt: validation failed, token not valid yet (nbf)"},
		{"without a time", sign(t, jose.ES256, key, with(map[string]any{"exp": nil, "iat": nil})), "no issue time, notbefore, or expiration time encoded in token"},
		{"issued long ago, without an end", sign(t, jose.ES256, key, with(map[string]any{"exp": nil, "iat": noon.Add(-time.Hour).Unix()})), "error validating claims: go-jose/go-jose/jwt: validation failed, token is expired (exp)"},
		{"with an end only, which is far away", sign(t, jose.ES256, key, with(map[string]any{"iat": nil})), "error validating claims: go-jose/go-jose/jwt: validation failed, token not valid yet (nbf)"},
		{"another issuer", sign(t, jose.ES256, key, with(map[string]any{"iss": "x"})), "error validating claims: go-jose/go-jose/jwt: validation failed, invalid issuer claim (iss)"},
		{"another audience", sign(t, jose.ES256, key, with(map[string]any{"aud": "y"})), "error validating claims: aud claim does not match any bound audience"},
		{"no issuer", sign(t, jose.ES256, key, with(map[string]any{"iss": nil})), "error validating claims: go-jose/go-jose/jwt: validation failed, invalid issuer claim (iss)"},
		{"no audience", sign(t, jose.ES256, key, with(map[string]any{"aud": nil})), "error validating claims: aud claim does not match any bound audience"},
		{"a part of the audience", sign(t, jose.ES256, key, with(map[string]any{"aud": "consu"})), "error validating claims: aud claim does not match any bound audience"},
		{"an audience that is a number", sign(t, jose.ES256, key, with(map[string]any{"aud": 7})), "error reading claims: go-jose/go-jose/jwt: expected string or array value to unmarshal to Audience"},
		{"an issuer that is a list", sign(t, jose.ES256, key, with(map[string]any{"iss": []string{"issuer"}})), "error reading claims: json: cannot unmarshal array into Go value of type string"},
		{"an end that is a text", sign(t, jose.ES256, key, with(map[string]any{"exp": "never"})), "error reading claims: go-jose/go-jose/jwt: expected number value to unmarshal NumericDate"},
		{"an end after all times", sign(t, jose.ES256, key, with(map[string]any{"exp": 1e300})), "error reading claims: go-jose/go-jose/jwt: expected number value to unmarshal NumericDate"},
		{"a number that is too large", sign(t, jose.ES256, key, with(map[string]any{"level": 1e30})), "error converting claim 'level' to string from unknown type json.Number"},
		{"a claim that is an object", sign(t, jose.ES256, key, with(map[string]any{"team": map[string]any{}})), "error converting claim 'team' to string from unknown type map[string]interface {}"},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := config.Verify(c.token, "", keys, noon)
			errorIs(t, err, c.err)
		})
	}
}

func TestTokenReview(t *testing.T) {
	review := func(change func(*TokenReview)) *TokenReview {
		r := new(TokenReview)
		r.Status.Authenticated, r.Status.User.Username, r.Status.User.UID = true, "system:serviceaccount:shop:web", "u"
		change(r)
		return r
	}
	named := new(ServiceAccount)
	named.Metadata.Annotations = map[string]string{"consul.hashicorp.com/service-name": "other"}
	for _, c := range []struct {
		name      string
		review    *TokenReview
		account   *ServiceAccount
		want, err string
	}{
		{"account", review(func(*TokenReview) {}), new(ServiceAccount), "shop web u", ""},
		{"another name", review(func(*TokenReview) {}), named, "shop other u", ""},
		{"refused", review(func(r *TokenReview) { r.Status.Authenticated = false }), nil, "", "lookup failed: service account jwt not valid"},
		{"error", review(func(r *TokenReview) { r.Status.Error = "no" }), nil, "", "lookup failed: no"},
		{"a person", review(func(r *TokenReview) { r.Status.User.Username = "admin" }), nil, "", "lookup failed: username returned is not a service account"},
	} {
		t.Run(c.name, func(t *testing.T) {
			id, err := c.review.Identity(c.account)
			errorIs(t, err, c.err)
			if err != nil {
				return
			}
			v := id.Variables
			if got := strings.Join([]string{v["serviceaccount.namespace"], v["serviceaccount.name"], v["serviceaccount.uid"]}, " "); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
			if blank := new(Kubernetes).Blank(); !slices.Equal(slices.Sorted(maps.Keys(blank.Variables)), slices.Sorted(maps.Keys(v))) {
				t.Errorf("the blank identity has the variables %v", blank.Variables)
			}
		})
	}
}

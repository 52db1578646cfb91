package traffic

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

// Keys and signatures are read here rather than by go-jose, which rejects forms that Envoy accepts and issuers use: padded base64,
// coordinates with more or fewer leading zeros, and HMAC secrets that are shorter than the hash.

// Key is a key from a JWKS.
type Key struct {
	id, algorithm string           // "": any
	public        crypto.PublicKey // or a sharedSecret
}

type sharedSecret []byte

// KeysIn returns the signing keys in a JWKS (RFC 7517), or in an object of PEM certificates by key ID, as Firebase publishes it. An
// unusable key is an error only if there is no other.
func KeysIn(text []byte) (keys []Key, err error) {
	var set struct{ Keys []json.RawMessage }
	if err := json.Unmarshal(text, &set); err != nil {
		return nil, err
	}
	for _, raw := range set.Keys {
		key, unusable := parseJWK(raw)
		if err = cmp.Or(err, unusable); unusable == nil {
			keys = append(keys, key)
		}
	}
	var certificates map[string]string
	if set.Keys == nil && json.Unmarshal(text, &certificates) == nil {
		keys = certificateKeys(certificates)
	}
	if len(keys) == 0 {
		return nil, cmp.Or(err, errors.New("the JWKS contains no signing key"))
	}
	return keys, nil
}

func certificateKeys(certificates map[string]string) (keys []Key) {
	for id, text := range certificates {
		if block, _ := pem.Decode([]byte(text)); block != nil {
			if c, err := x509.ParseCertificate(block.Bytes); err == nil && c.PublicKeyAlgorithm == x509.RSA {
				keys = append(keys, Key{id: id, public: c.PublicKey})
			}
		}
	}
	return keys
}

// base64URL is a binary field of a JWK.
type base64URL []byte

// UnmarshalText implements encoding.TextUnmarshaler.
func (b *base64URL) UnmarshalText(text []byte) (err error) {
	*b, err = decodeBase64URL(string(text))
	return err
}

func decodeBase64URL(text string) ([]byte, error) {
	return base64.RawURLEncoding.DecodeString(strings.TrimRight(text, "="))
}

func integer(b []byte) *big.Int { return new(big.Int).SetBytes(b) }

func parseJWK(text []byte) (key Key, err error) {
	var k struct {
		Kty, Alg, Use, Crv string
		Kid                any // Envoy ignores one that is not a string
		N, E, X, Y, K      base64URL
	}
	if err := json.Unmarshal(text, &k); err != nil {
		return key, err
	}
	key.id, _ = k.Kid.(string)
	switch key.algorithm = k.Alg; {
	case k.Use == "enc":
		err = fmt.Errorf("the key %q is for encryption, not for signatures", key.id)
	case k.Kty == "RSA" && integer(k.N).BitLen() >= 1024 && len(k.E) > 0 && integer(k.E).BitLen() < 32:
		key.public = &rsa.PublicKey{N: integer(k.N), E: int(integer(k.E).Int64())}
	case k.Kty == "EC":
		key.public, err = curvePoint(curves[cmp.Or(k.Crv, k.Alg, "P-256")], k.X, k.Y)
	case k.Kty == "OKP" && k.Crv == "Ed25519" && len(k.X) == ed25519.PublicKeySize:
		key.public = ed25519.PublicKey(k.X)
		_, err = jose.JSONWebKey{Key: key.public}.MarshalJSON() // rejects low-order points, for which anyone can sign
	case k.Kty == "oct" && len(k.K) > 0:
		key.public = sharedSecret(k.K)
	default:
		err = fmt.Errorf("the key %q of type %q is incomplete, too short or unsupported", key.id, k.Kty)
	}
	return key, err
}

// curves lists the curves by their names and by their algorithms.
var curves = map[string]elliptic.Curve{
	"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521(),
	"ES256": elliptic.P256(), "ES384": elliptic.P384(), "ES512": elliptic.P521(),
}

func coordinateSize(c elliptic.Curve) int { return (c.Params().BitSize + 7) / 8 }

func curvePoint(c elliptic.Curve, x, y []byte) (*ecdsa.PublicKey, error) {
	if c == nil || max(integer(x).BitLen(), integer(y).BitLen()) > c.Params().BitSize {
		return nil, errors.New("an EC key is not on P-256, P-384 or P-521")
	}
	point := []byte{4} // the uncompressed form
	for _, coordinate := range [][]byte{x, y} {
		point = append(point, integer(coordinate).FillBytes(make([]byte, coordinateSize(c)))...)
	}
	return ecdsa.ParseUncompressedPublicKey(c, point)
}

var hashes = map[string]crypto.Hash{"256": crypto.SHA256, "384": crypto.SHA384, "512": crypto.SHA512}

// signed reports whether the key has signed a JWT. The key's type limits the algorithms, so a public key is never an HMAC secret.
func (k Key) signed(t *JWT) bool {
	if k.id != "" && t.keyID != "" && k.id != t.keyID || k.algorithm != "" && k.algorithm != t.algorithm || len(t.algorithm) < 2 {
		return false
	}
	if key, ok := k.public.(ed25519.PublicKey); ok {
		return t.algorithm == "EdDSA" && ed25519.Verify(key, t.content, t.signature)
	}
	family, hash := t.algorithm[:2], hashes[t.algorithm[2:]]
	if hash == 0 {
		return false
	}
	digest := hash.New()
	digest.Write(t.content)
	switch key := k.public.(type) {
	case *rsa.PublicKey:
		return family == "RS" && rsa.VerifyPKCS1v15(key, hash, digest.Sum(nil), t.signature) == nil ||
			family == "PS" && rsa.VerifyPSS(key, hash, digest.Sum(nil), t.signature, nil) == nil
	case *ecdsa.PublicKey:
		size := coordinateSize(key.Curve)
		return family == "ES" && curves[t.algorithm] == key.Curve && len(t.signature) == 2*size &&
			ecdsa.Verify(key, digest.Sum(nil), integer(t.signature[:size]), integer(t.signature[size:]))
	case sharedSecret:
		mac := hmac.New(hash.New, key)
		mac.Write(t.content)
		return family == "HS" && hmac.Equal(mac.Sum(nil), t.signature)
	}
	return false
}

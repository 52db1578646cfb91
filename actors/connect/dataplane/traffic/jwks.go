package traffic

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

// Key is a public key or a shared secret from a JWKS.
type Key = jose.JSONWebKey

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
				keys = append(keys, Key{KeyID: id, Key: c.PublicKey})
			}
		}
	}
	return keys
}

// parseJWK reads only the fields that verification needs, so that a faulty certificate chain does not matter. Like Envoy, it accepts
// padded base64 and short secrets.
func parseJWK(text []byte) (key Key, err error) {
	var all map[string]json.RawMessage
	if err := json.Unmarshal(text, &all); err != nil {
		return key, err
	}
	field := func(name string) (value string) {
		_ = json.Unmarshal(all[name], &value) // another type counts as absent
		return value
	}
	needed := map[string]string{"kid": field("kid")}
	for _, name := range []string{"kty", "alg", "use", "crv", "n", "e", "x", "y", "k"} {
		if value := strings.TrimRight(field(name), "="); value != "" {
			needed[name] = value
		}
	}
	text, _ = json.Marshal(needed) // plain strings
	if err := key.UnmarshalJSON(text); err != nil {
		return key, fmt.Errorf("the key %q: %w", needed["kid"], err)
	}
	switch secret, shared := key.Key.([]byte); {
	case key.Use == "enc", shared && len(secret) == 0:
		return key, fmt.Errorf("the key %q is empty, or is meant for encryption", key.KeyID)
	case shared && len(secret) < sha256.BlockSize: // HMAC pads its key in the same way
		key.Key = append(secret, make([]byte, sha256.BlockSize-len(secret))...)
	}
	return key, nil
}

package ui

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"net"
	"strings"
	"time"
)

// sealer encrypts the web interface's cookies. Browsers send a host's cookies to all of its ports, so other processes on that host also
// receive them.
type sealer struct {
	aead cipher.AEAD
	id   string // identifies the key in cookie names

	formKey []byte // signs form tokens
}

// sealedVersion prefixes each value, so that a later release can change the format.
const sealedVersion = "1."

// sealedNonceEnd is the length of a value's version and nonce, whose 12 bytes take 16 characters.
const sealedNonceEnd = len(sealedVersion) + 16

// sealer returns the sealer for the current secret.
func (u *ui) sealer() *sealer {
	var secret []byte
	if u.cfg.Secret != nil {
		secret = u.cfg.Secret()
	}
	if len(secret) == 0 {
		secret = u.ownSecret
	}
	return newSealer(secret, u.cfg.Datacenter)
}

// newSealer derives its key from a secret, for one datacenter.
func newSealer(secret []byte, datacenter string) *sealer {
	derive := func(purpose string, size int) []byte {
		key, err := hkdf.Key(sha256.New, secret, nil, "consul web interface, "+purpose+" of "+datacenter, size)
		if err != nil {
			panic(err) // the size is too large for the hash
		}
		return key
	}
	block, err := aes.NewCipher(derive("key", 32))
	if err != nil {
		panic(err) // the size of the key is wrong
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		panic(err) // only for a cipher other than AES
	}
	return &sealer{aead: aead, id: hex.EncodeToString(derive("name", 4)), formKey: derive("form key", 32)}
}

// name returns a cookie's name. It includes the agent's port and the key's ID, so that a browser can stay logged in to several clusters on
// one host. host is the Host header.
func (s *sealer) name(kind, host string) string {
	if _, port, err := net.SplitHostPort(host); err == nil && port != "" && strings.Trim(port, "0123456789") == "" {
		kind += "-" + port
	}
	return kind + "-" + s.id
}

// seal encrypts text into a cookie value that expires at the given time.
func (s *sealer) seal(name, text string, until time.Time) string {
	plain := binary.BigEndian.AppendUint64(nil, uint64(until.Unix()))
	return sealedVersion + base64.RawURLEncoding.EncodeToString(s.aead.Seal(nil, nil, append(plain, text...), []byte(name)))
}

var (
	errNotSealed = errors.New("the cookie was not written with this key")
	errTooOld    = errors.New("the cookie has expired")
)

// open is the reverse of seal.
func (s *sealer) open(name, value string, now time.Time) (string, error) {
	encoded, ok := strings.CutPrefix(value, sealedVersion)
	sealed, err := base64.RawURLEncoding.DecodeString(encoded)
	if !ok || err != nil {
		return "", errNotSealed
	}
	plain, err := s.aead.Open(nil, nil, sealed, []byte(name))
	if err != nil || len(plain) < 8 {
		return "", errNotSealed
	}
	if now.Unix() >= int64(binary.BigEndian.Uint64(plain)) {
		return "", errTooOld
	}
	return string(plain[8:]), nil
}

// Package oidcstate encrypts a pending OIDC login into its state parameter, so that any server can finish the login.
package oidcstate

import (
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"golang.org/x/crypto/chacha20poly1305"

	"github.com/actor-consul/consul/messages/wire"
)

const (
	// Lifetime is how long a user has to log in at the provider.
	Lifetime = 10 * time.Minute
	// maxState limits the length of the state parameter, which must fit into the provider's URLs.
	maxState = 2048
)

// Login is an OIDC login between its two requests. It travels encrypted in the state parameter, so servers store nothing for it.
type Login struct {
	Nonce       string            `json:"n"` // the ID token must repeat it; it also identifies the login
	Verifier    []byte            `json:"v"` // for PKCE
	RedirectURI string            `json:"r"`
	ClientHash  []byte            `json:"c"` // of the ClientNonce
	Meta        map[string]string `json:"m,omitempty"`
	Expires     int64             `json:"e"` // Unix time
}

// Begin returns a new login with a random nonce and verifier.
func Begin(params *wire.ACLOIDCAuthURLParams, now time.Time) *Login {
	hash := sha256.Sum256([]byte(params.ClientNonce))
	return &Login{
		Nonce: rand.Text(), Verifier: randomBytes(32), RedirectURI: params.RedirectURI, ClientHash: hash[:], Meta: params.Meta,
		Expires: now.Add(Lifetime).Unix(),
	}
}

// CodeVerifier returns the PKCE code verifier.
func (p *Login) CodeVerifier() string { return base64.RawURLEncoding.EncodeToString(p.Verifier) }

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // it never fails
	return b
}

// Cipher encrypts and authenticates the state parameters of one auth method. Anonymous clients can request any number of states,
// so it uses XChaCha20-Poly1305, whose random nonces do not collide.
type Cipher struct{ aead cipher.AEAD }

// NewCipher derives a key from a secret that the servers share. A recreated auth method gets a different key.
func NewCipher(serverSecret string, m *wire.ACLAuthMethod) (*Cipher, error) {
	if serverSecret == "" {
		return nil, errors.New("the leader has not initialized ACLs yet; try again")
	}
	key, err := hkdf.Key(sha256.New, []byte(serverSecret), nil, fmt.Sprint("OIDC state 1, auth method ", m.CreateIndex), chacha20poly1305.KeySize)
	if err != nil {
		return nil, err
	}
	aead, err := chacha20poly1305.NewX(key)
	return &Cipher{aead}, err
}

// Seal returns the state parameter for a login.
func (s *Cipher) Seal(p *Login) (string, error) {
	plain, err := json.Marshal(p)
	if err != nil {
		return "", err
	}
	nonce := randomBytes(s.aead.NonceSize())
	state := base64.RawURLEncoding.EncodeToString(s.aead.Seal(nonce, nonce, plain, nil))
	if len(state) > maxState {
		return "", fmt.Errorf("Meta and RedirectURI are too long: the state would have %d bytes, and the limit is %d", len(state), maxState)
	}
	return state, nil
}

var errUnknownState = errors.New("the state was not issued for this auth method in this datacenter; log in again")

// Open returns the login of a state parameter, if it has not expired and belongs to the client with this nonce.
func (s *Cipher) Open(state, clientNonce string, now time.Time) (*Login, error) {
	if len(state) > maxState {
		return nil, errUnknownState
	}
	sealed, err := base64.RawURLEncoding.DecodeString(state)
	size := s.aead.NonceSize()
	if err != nil || len(sealed) < size {
		return nil, errUnknownState
	}
	p := new(Login)
	if plain, err := s.aead.Open(nil, sealed[:size], sealed[size:], nil); err != nil || json.Unmarshal(plain, p) != nil {
		return nil, errUnknownState
	}
	switch hash := sha256.Sum256([]byte(clientNonce)); {
	case now.Unix() >= p.Expires:
		return nil, fmt.Errorf("the state has expired, because the login took more than %.0f minutes; log in again", Lifetime.Minutes())
	case subtle.ConstantTimeCompare(hash[:], p.ClientHash) != 1:
		return nil, errors.New("the ClientNonce does not match, so another client or browser window began this login; log in again")
	}
	return p, nil
}

package operations

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// keyServer gives out the public key of an issuer, unless respond is set.
type keyServer struct {
	*httptest.Server
	key     atomic.Pointer[ecdsa.PrivateKey]
	asked   atomic.Int64
	respond atomic.Pointer[http.HandlerFunc]
}

func newKeyServer(t *testing.T) *keyServer {
	s := new(keyServer)
	s.changeKey(t)
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.asked.Add(1)
		if respond := s.respond.Load(); respond != nil {
			(*respond)(w, r)
			return
		}
		_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: s.key.Load().Public()}}})
	}))
	t.Cleanup(s.Close)
	return s
}

func (s *keyServer) changeKey(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	s.key.Store(key)
}

// method returns an auth method that trusts the issuer.
func (s *keyServer) method() *wire.ACLAuthMethod {
	return &wire.ACLAuthMethod{Name: "m", Type: authmethod.TypeJWT, Config: map[string]any{"JWKSURL": s.URL}}
}

// token returns a token that is signed with a key and valid now.
func token(t *testing.T, key *ecdsa.PrivateKey) string {
	t.Helper()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
	if err != nil {
		t.Fatal(err)
	}
	text, err := jwt.Signed(signer).Claims(jwt.Claims{IssuedAt: jwt.NewNumericDate(time.Now())}).Serialize()
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// TestKeysOfIssuerChange has an issuer replace its key. The new key counts soon, the old one no longer, and invalid
// tokens do not make the server ask the issuer all the time.
func TestKeysOfIssuerChange(t *testing.T) {
	s := newKeyServer(t)
	synctest.Test(t, func(t *testing.T) {
		i := new(issuers)
		login := func(key *ecdsa.PrivateKey) error {
			_, err := i.proven(t.Context(), s.method(), token(t, key))
			return err
		}
		was := s.key.Load()
		if err := login(was); err != nil {
			t.Fatal(err)
		}
		s.changeKey(t)
		for range 100 {
			if login(s.key.Load()) == nil {
				t.Fatal("the new key is known too early for this test")
			}
		}
		if n := s.asked.Load(); n != 1 {
			t.Errorf("the issuer was asked %d times, want once", n)
		}
		time.Sleep(newKeysAfter)
		if err := login(s.key.Load()); err != nil {
			t.Errorf("with the new key: %v", err)
		}
		if login(was) == nil {
			t.Error("the old key still counts")
		}
		now := s.key.Load()
		s.changeKey(t)
		time.Sleep(keysFor)
		if login(now) == nil {
			t.Error("a key that was withdrawn counts for ever")
		}
	})
}

// TestIssuerWithoutKeys has an issuer that answers in all wrong ways.
func TestIssuerWithoutKeys(t *testing.T) {
	other := newKeyServer(t)
	gone := newKeyServer(t)
	gone.Close()
	for _, c := range []struct {
		name    string
		respond http.HandlerFunc // nil: it is down
		err     string
	}{
		{"down", nil, "connection refused"},
		{"no JSON", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html>") }, "returned invalid JSON"},
		{"too much", func(w http.ResponseWriter, _ *http.Request) {
			for range 100 {
				if _, err := w.Write([]byte(strings.Repeat(" ", maxAnswer/10))); err != nil {
					return
				}
			}
		}, "is too large: the limit is 1048576 bytes"},
		{"half an answer", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "100")
			fmt.Fprint(w, `{"keys"`)
		}, "the response is incomplete"},
		{"another server", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, other.URL, http.StatusFound) }, "is a redirect to"},
		{"a secret key", func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, `{"keys": [{"kty": "oct", "k": "c2VjcmV0"}]}`)
		}, "no known key"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := gone
			if c.respond != nil {
				s = newKeyServer(t)
				s.respond.Store(&c.respond)
			}
			i := new(issuers)
			for range 10 {
				if _, err := i.proven(t.Context(), s.method(), token(t, other.key.Load())); err == nil || !strings.Contains(err.Error(), c.err) {
					t.Fatalf("err = %v, want %s", err, c.err)
				}
			}
		})
	}
	t.Run("a file", func(t *testing.T) {
		m := other.method()
		m.Config["JWKSURL"] = "file:///etc/hostname"
		if _, err := new(issuers).proven(t.Context(), m, token(t, other.key.Load())); err == nil || !strings.Contains(err.Error(), "unsupported protocol scheme") {
			t.Errorf("err = %v, want that a file is no issuer", err)
		}
	})
	if n := other.asked.Load(); n > 0 {
		t.Errorf("a redirect made the server ask another one %d times", n)
	}
}

// TestDiscoveredIssuer logs in without BoundAudiences, as with Consul. The issuer has keys of all kinds.
func TestDiscoveredIssuer(t *testing.T) {
	s := newKeyServer(t)
	public, err := json.Marshal(jose.JSONWebKey{Key: s.key.Load().Public()})
	if err != nil {
		t.Fatal(err)
	}
	with := func(fields string) string { return strings.TrimSuffix(string(public), "}") + fields + "}" }
	other, err := json.Marshal(jose.JSONWebKey{Key: newKeyServer(t).key.Load().Public(), KeyID: "a"})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ name, keys, err string }{
		{"bare", string(public), ""},
		{"with a key of an unknown type", `{"kty": "AKP", "alg": "ML-DSA-44", "pub": "eA"},` + string(public), ""},
		{"with a key on an unknown curve", string(public) + `,{"kty": "EC", "crv": "secp256k1", "x": "eA", "y": "eA"}`, ""},
		{"with keys without a type", `{}, null, ` + string(public), ""},
		{"with a damaged certificate", with(`,"x5c": ["eA=="], "x5t": "eA"`), ""},
		{"with the name of another key", string(other) + "," + with(`,"kid": "a"`), ""},
		{"for signatures", with(`,"use": "sig", "alg": "ES256"`), ""},
		{"for encryption", with(`,"use": "enc"`), "no known key successfully validated the token signature"},
		{"of an unknown type only", `{"kty": "AKP"}`, "/keys has no usable key: go-jose/go-jose: unsupported key type"},
	} {
		t.Run(c.name, func(t *testing.T) {
			respond := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/keys" {
					fmt.Fprintf(w, `{"keys": [%s]}`, c.keys)
					return
				}
				fmt.Fprintf(w, `{"issuer": %q, "jwks_uri": %q}`, s.URL, s.URL+"/keys")
			})
			s.respond.Store(&respond)
			signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: s.key.Load()}, nil)
			if err != nil {
				t.Fatal(err)
			}
			proof, err := jwt.Signed(signer).Claims(jwt.Claims{Issuer: s.URL, Audience: jwt.Audience{"client"}, Expiry: jwt.NewNumericDate(time.Now().Add(time.Minute))}).Serialize()
			if err != nil {
				t.Fatal(err)
			}
			for _, audiences := range [][]string{nil, {"client"}} {
				m := &wire.ACLAuthMethod{Name: "m", Type: authmethod.TypeJWT, Config: map[string]any{"OIDCDiscoveryURL": s.URL, "BoundAudiences": audiences}}
				if _, err := new(issuers).proven(t.Context(), m, proof); (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
					t.Errorf("audiences %v: err = %v, want %q", audiences, err, c.err)
				}
			}
			m := &wire.ACLAuthMethod{Name: "m", Type: authmethod.TypeJWT, Config: map[string]any{"OIDCDiscoveryURL": s.URL, "BoundAudiences": "other"}}
			if _, err := new(issuers).proven(t.Context(), m, proof); err == nil {
				t.Error("a token for another audience was accepted")
			}
		})
	}
}

// TestIssuerGoesDown checks that invalid tokens do not make the server forget the keys of an issuer that is down.
func TestIssuerGoesDown(t *testing.T) {
	s, other := newKeyServer(t), newKeyServer(t)
	synctest.Test(t, func(t *testing.T) {
		i := new(issuers)
		login := func(key *ecdsa.PrivateKey) error {
			_, err := i.proven(t.Context(), s.method(), token(t, key))
			return err
		}
		if err := login(s.key.Load()); err != nil {
			t.Fatal(err)
		}
		down := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
		s.respond.Store(&down)
		time.Sleep(newKeysAfter)
		for range 100 {
			if err := login(other.key.Load()); err == nil || !strings.Contains(err.Error(), "502") {
				t.Fatalf("err = %v, want that of the issuer", err)
			}
		}
		if n := s.asked.Load(); n != 2 {
			t.Errorf("the issuer was asked %d times, want twice", n)
		}
		if err := login(s.key.Load()); err != nil {
			t.Errorf("with a valid token: %v", err)
		}
	})
}

// TestSlowIssuer has many clients log in while the issuer does not answer.
func TestSlowIssuer(t *testing.T) {
	s := newKeyServer(t)
	answer := make(chan struct{})
	slow := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		<-answer
		_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: s.key.Load().Public()}}})
	})
	s.respond.Store(&slow)
	i := new(issuers)
	proof := token(t, s.key.Load())
	errs := make(chan error)
	impatient, leave := context.WithCancelCause(t.Context())
	for n := range maxLogins + 10 {
		ctx := t.Context()
		if n == 0 {
			ctx = impatient
		}
		go func() {
			_, err := i.proven(ctx, s.method(), proof)
			errs <- err
		}()
	}
	for range 10 {
		if err := <-errs; !errors.Is(err, messages.ErrOverloaded) {
			t.Errorf("err = %v, want that there are too many logins", err)
		}
	}
	gone := errors.New("the client has gone")
	leave(gone)
	close(answer)
	for range maxLogins {
		if err := <-errs; err != nil && !errors.Is(err, gone) {
			t.Errorf("err = %v after the issuer has answered", err)
		}
	}
	if n := s.asked.Load(); n != 1 {
		t.Errorf("the issuer was asked %d times, want once", n)
	}
}

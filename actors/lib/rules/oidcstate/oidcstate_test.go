package oidcstate

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

func TestState(t *testing.T) {
	cipherOf := func(secret string, created uint64) *Cipher {
		c, err := NewCipher(secret, &wire.ACLAuthMethod{RaftIndex: wire.RaftIndex{CreateIndex: created}})
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	now := time.Now()
	pending := Begin(&wire.ACLOIDCAuthURLParams{ClientNonce: "mine", Meta: map[string]string{"a": "b"}}, now)
	state, err := cipherOf("servers", 1).Seal(pending)
	if err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		cipher             *Cipher
		state, nonce, want string
		after              time.Duration
	}{
		"at another server": {cipherOf("servers", 1), state, "mine", "<nil>", Lifetime - time.Second},
		"expired":           {cipherOf("servers", 1), state, "mine", "the state has expired", Lifetime},
		"another client":    {cipherOf("servers", 1), state, "", "the ClientNonce does not match", 0},
		"another method":    {cipherOf("servers", 2), state, "mine", "was not issued", 0},
		"another cluster":   {cipherOf("others", 1), state, "mine", "was not issued", 0},
		"truncated":         {cipherOf("servers", 1), state[:len(state)-4], "mine", "was not issued", 0},
		"too short":         {cipherOf("servers", 1), "AAAA", "mine", "was not issued", 0},
	} {
		got, err := tt.cipher.Open(tt.state, tt.nonce, now.Add(tt.after))
		if !strings.Contains(fmt.Sprint(err), tt.want) || err == nil && fmt.Sprint(got) != fmt.Sprint(pending) {
			t.Errorf("%s: %v, %v; want %s", name, got, err, tt.want)
		}
	}
	pending.Meta["a"] = strings.Repeat("x", maxState)
	if _, err := cipherOf("servers", 1).Seal(pending); err == nil {
		t.Error("a state may have any length")
	}
	if _, err := NewCipher("", new(wire.ACLAuthMethod)); err == nil {
		t.Error("a key can be derived without a secret")
	}
}

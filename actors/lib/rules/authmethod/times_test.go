package authmethod

import (
	"fmt"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// TestTimes checks tokens at the first and the last second at which they are valid.
func TestTimes(t *testing.T) {
	key, public := newKey(t)
	at := func(seconds int) int64 { return noon.Add(time.Duration(seconds) * time.Second).Unix() }
	const none = 1 << 30 // a claim that the token does not have
	for _, c := range []struct {
		name          string
		iat, nbf, exp int // seconds from now
		leeways       map[string]any
		valid         bool
	}{
		{"end, last second", -300, none, -60, nil, true},
		{"end, a second later", -300, none, -61, nil, false},
		{"beginning, first second", none, 60, 300, nil, true},
		{"beginning, a second earlier", none, 61, 300, nil, false},
		{"issue, first second", 60, -300, 300, nil, true},
		{"issue, a second earlier", 61, -300, 300, nil, false},
		{"no end, last second", -150 - 60, none, none, nil, true},
		{"no end, a second later", -150 - 61, none, none, nil, false},
		{"no beginning, first second", none, none, 150 + 60, nil, true},
		{"no beginning, a second earlier", none, none, 150 + 61, nil, false},
		{"no leeway, last second", -300, none, 0, map[string]any{"ClockSkewLeeway": "-1s"}, true},
		{"no leeway, a second later", -300, none, -1, map[string]any{"ClockSkewLeeway": "-1s"}, false},
		{"own leeways, last second", -30, none, none, map[string]any{"ClockSkewLeeway": "10s", "ExpirationLeeway": "20s"}, true},
		{"own leeways, a second later", -31, none, none, map[string]any{"ClockSkewLeeway": "10s", "ExpirationLeeway": "20s"}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			config := map[string]any{"JWTValidationPubKeys": public}
			for name, value := range c.leeways {
				config[name] = value
			}
			method, err := parse("jwt", config)
			if err != nil {
				t.Fatal(err)
			}
			claims := map[string]any{}
			for name, seconds := range map[string]int{"iat": c.iat, "nbf": c.nbf, "exp": c.exp} {
				if seconds != none {
					claims[name] = at(seconds)
				}
			}
			_, err = method.(*JWT).Verify(sign(t, jose.ES256, key, claims), "", []any{key.Public()}, noon)
			if (err == nil) != c.valid {
				t.Errorf("err = %v, valid = %t", err, c.valid)
			}
		})
	}
}

// TestNumbersStayDifferent: issuers may number their users. No two of them have the same identity.
func TestNumbersStayDifferent(t *testing.T) {
	key, public := newKey(t)
	method, err := parse("jwt", map[string]any{"JWTValidationPubKeys": public, "ClaimMappings": map[string]any{"uid": "uid"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, uid := range []uint64{123456789012345678, 123456789012345679, 1<<64 - 1} {
		id, err := method.(*JWT).Verify(sign(t, jose.ES256, key, map[string]any{"iat": noon.Unix(), "uid": uid}), "", []any{key.Public()}, noon)
		if err != nil {
			t.Fatal(err)
		}
		if got := id.Variables["value.uid"]; got != fmt.Sprint(uid) {
			t.Errorf("user %d has the identity %s", uid, got)
		}
	}
}

package dataplane

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
)

const keyServerTimeout = 10 * time.Second

// keyServers has the providers "fast" and "slow" with one issuer. The key of "fast" is its name.
type keyServers struct {
	sidecar
	slowKey atomic.Pointer[string] // nil: the server hangs
}

func encodePart(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }

func (k *keyServers) fetch(_ context.Context, url, _ string) ([]byte, error) {
	key := &url
	if url == "slow" {
		key = k.slowKey.Load()
	}
	if key == nil {
		ctx, cancel := context.WithTimeout(k.ctx, keyServerTimeout)
		defer cancel()
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return []byte(`{"keys":[{"kty":"oct","k":"` + encodePart(*key) + `"}]}`), nil
}

// verify returns how many providers accept a JWT, for a rule that needs one of some providers.
func (k *keyServers) verify(issuer, key string, needs []string) int {
	var providers []*traffic.Provider
	for _, name := range []string{"slow", "fast"} {
		providers = append(providers, &traffic.Provider{JWTProviderConfigEntry: &api.JWTProviderConfigEntry{
			Name: name, Issuer: "idp", JSONWebKeySet: &api.JSONWebKeySet{Remote: &api.RemoteJWKS{URI: name}},
		}})
	}
	content, mac := encodePart(`{"alg":"HS256"}`)+"."+encodePart(`{"iss":"`+issuer+`"}`), hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(content))
	r := httptest.NewRequest(http.MethodGet, "/?access_token="+content+"."+encodePart(string(mac.Sum(nil))), nil)
	return len(k.verifiedJWTs(providers, r, requestOf(r), func(claims traffic.JWTClaims) bool {
		return needs == nil || slices.ContainsFunc(needs, func(name string) bool { return claims[name] != nil })
	}))
}

func TestHungKeyServerDelaysOnlyItsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := new(keyServers)
		k.ctx, k.log, k.jwks.fetch = t.Context(), zap.NewNop(), k.fetch
		expect := func(what string, accepted int, delay time.Duration, issuer, key string, needs ...string) {
			start := time.Now()
			if got := k.verify(issuer, key, needs); got != accepted || time.Since(start) != delay {
				t.Errorf("%s: accepted by %d after %v, want %d after %v", what, got, time.Since(start), accepted, delay)
			}
		}
		expect("another issuer", 0, 0, "other", "old", "slow")
		expect("the first request", 1, jwksGrace, "idp", "fast", "fast")
		expect("either provider", 1, 0, "idp", "fast", "slow", "fast")
		expect("a public rule", 0, 0, "idp", "old")
		expect("the hung provider", 0, keyServerTimeout-jwksGrace, "idp", "old", "slow")
		time.Sleep(time.Minute)
		expect("a public rule during a retry", 0, 0, "idp", "old")
		time.Sleep(time.Minute)
		k.slowKey.Store(new("old"))
		expect("after recovery", 1, 0, "idp", "old", "slow")
		time.Sleep(time.Minute)
		k.slowKey.Store(new("new"))
		expect("a rotated key", 1, 0, "idp", "new", "slow")
		expect("a removed key", 0, 0, "idp", "old", "slow")
		time.Sleep(time.Minute)
		k.slowKey.Store(nil)
		expect("a cached key", 1, 0, "idp", "new", "slow")
		time.Sleep(jwksCacheDuration)
		expect("an expired cache", 0, keyServerTimeout, "idp", "new", "slow")
	})
}

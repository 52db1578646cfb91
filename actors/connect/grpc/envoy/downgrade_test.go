package envoy

import (
	"math/rand/v2"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// TestOtherIdentities checks that every edit of a SPIFFE ID matches exactly one of the two patterns.
func TestOtherIdentities(t *testing.T) {
	r := &rules{peers: map[string]string{"east": "e-1.consul"}}
	for _, service := range append([]string{"*", "a-b]^"}, generatedNames...) {
		same := regexp.MustCompile("^" + r.identity(wire.IntentionSource{Peer: "east", Name: service}, anyPart) + "$")
		other := regexp.MustCompile("^(?:" + otherIdentities("e-1.consul", service) + ")$")
		id := identity.KindService.Pattern("e-1.consul", "d", url.PathEscape(service))
		for at := len(spiffeScheme); at <= len(id); at++ {
			for _, edit := range []string{"", "x", "/", "%", "%7", "%77", "%2e", "%2E", "\n", "é", "-", "/svc/web"} {
				for _, rest := range []string{"", id[at:], id[min(at+1, len(id)):]} {
					if name := id[:at] + edit + rest; same.MatchString(name) == other.MatchString(name) {
						t.Fatalf("%s: both patterns give %t for %q", service, same.MatchString(name), name)
					}
				}
			}
		}
	}
}

// TestLegacyPrincipals checks that an old Envoy decides as a new one does, and that a forged DNS name never adds access.
func TestLegacyPrincipals(t *testing.T) {
	random, compiled := rand.New(rand.NewPCG(1, 2)), map[string]*regexp.Regexp{}
	for round := range 150 {
		r := &rules{http: round%3 > 0, defaultDeny: round%2 == 0, domains: anyOf([]string{"td.consul"}), peers: map[string]string{"east": "east.consul"}}
		policy := r.policy(generateIntentions(random))
		latest := r.of(policy)
		r.legacyPrincipals = true
		legacy := r.of(policy)
		for range 20 {
			request := generateRequest(random, wire.IntentionSource{Peer: "east", Name: pick(random, append([]string{"other"}, generatedNames...)...)}, r.http)
			request.uri = pick(random, request.uri, request.uri, "spiffe://east.consul/agent/client/dc/dc2/id/n")
			request.compiled, request.dns = compiled, "web.example.com"
			want := request.allowedBy(latest)
			if request.allowedBy(legacy) != want {
				t.Fatalf("round %d: only one version allows %s", round, request.uri)
			}
			request.dns = identity.KindService.Pattern("east.consul", "dc2", url.PathEscape(pick(random, generatedNames...)))
			if !want && request.allowedBy(legacy) {
				t.Fatalf("round %d: %s gains access with the DNS name %s", round, request.uri, request.dns)
			}
		}
	}
}

func TestUpgradeToTLSIsIgnored(t *testing.T) {
	snap := httpSidecar(upstreamTo("db", 9191))
	for _, version := range []string{"1.33.2", "1.34.0", "1.33.2", ""} { // they share the upstream's listener
		built, err := (&Builder{EnvoyVersion: version}).Build(snap)
		for _, name := range []string{public, toDB} {
			if got := plain(t, built.Of[Listener][name]); err != nil || strings.Contains(got, "ignoreHttp11Upgrade") == (version == "1.33.2") {
				t.Errorf("Envoy %s: %v, %s", version, err, got)
			}
		}
	}
}

func gatewayWithJWTRule() *proxy.Snapshot {
	snap := apiOf(api.APIGatewayListener{Name: "l", Port: 80, Protocol: "http"}, &api.HTTPRouteConfigEntry{Name: "r", Rules: []api.HTTPRouteRule{
		{
			Matches: []api.HTTPMatch{{Path: api.HTTPPathMatch{Match: api.HTTPPathMatchPrefix, Value: "/staff"}}}, Services: []api.HTTPService{{Name: "a"}},
			Filters: api.HTTPFilters{JWT: &api.JWTFilter{Providers: []*api.APIGatewayJWTProvider{{Name: "idp"}}}},
		},
		{Services: []api.HTTPService{{Name: "b"}}},
	}})
	snap.Tokens = &proxy.JWTProviders{Providers: map[string]*api.JWTProviderConfigEntry{
		"idp": {Name: "idp", JSONWebKeySet: &api.JSONWebKeySet{Remote: &api.RemoteJWKS{URI: "http://idp.test/keys"}}},
	}}
	return snap
}

func TestOldEnvoyRefusesOnlyWhatItCannotEnforce(t *testing.T) {
	snap := gatewayWithJWTRule()
	built, err := (&Builder{EnvoyVersion: "1.28.1"}).Build(snap)
	if err == nil || !strings.Contains(err.Error(), "Envoy 1.28.1 does not support JWT requirements") {
		t.Errorf("the error is %v", err)
	}
	expect(t, built, Route, map[string][]string{"80": {`"/staff"},"directResponse":{"status":503`, `"cluster":"b.default.dc1.internal.td"`}})

	built, _ = (&Builder{EnvoyVersion: "1.24.0"}).Build(snap)
	expect(t, built, Listener, map[string][]string{"http:10.0.0.5:80": {`"useRemoteAddress":true,"xffNumTrustedHops":1`}})

	snap.Service.Proxy.Config = map[string]any{"forwarded_headers": "replace"}
	built, err = (&Builder{EnvoyVersion: "1.24.0"}).Build(snap)
	if err == nil || !strings.Contains(err.Error(), "Envoy 1.24.0 does not support forwarded_headers") {
		t.Errorf("the error is %v", err)
	}
	expect(t, built, Listener, map[string][]string{"http:10.0.0.5:80": {`"filterChains":[{}]`}})
}

func TestListenerDoesNotWaitForJWKS(t *testing.T) {
	built, err := new(Builder).Build(gatewayWithJWTRule())
	got := plain(t, built.Of[Listener]["http:10.0.0.5:80"]) + plain(t, built.Of[Cluster][jwksClusterName("idp")])
	if err != nil || !strings.Contains(got, `"fastListener":true`) || !strings.Contains(got, `"waitForWarmOnInit":false`) {
		t.Errorf("%v, %s", err, got)
	}
}

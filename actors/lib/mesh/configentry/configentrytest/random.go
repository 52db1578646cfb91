package configentrytest

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/messages/wire"
)

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// someOf returns a random subset.
func someOf[T any](r *rand.Rand, choices ...T) []T {
	return slices.DeleteFunc(slices.Clone(choices), func(T) bool { return r.IntN(2) == 0 })
}

var services = []string{"a", "b", "c"}

// Random returns an entry from a small space, so that entries often depend on each other.
func Random(r *rand.Rand) wire.ConfigEntry {
	name, other, subset := oneOf(r, services...), oneOf(r, services...), oneOf(r, "", "", "v1", "v2")
	protocol, mode := oneOf(r, "tcp", "http", "http", "grpc"), oneOf(r, "", api.MutualTLSModeStrict, api.MutualTLSModePermissive)
	switch r.IntN(13) {
	case 0, 1:
		return &api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: name, Protocol: oneOf(r, protocol, protocol, ""), MutualTLSMode: mode}
	case 2:
		return &api.ProxyConfigEntry{Kind: api.ProxyDefaults, Name: api.ProxyConfigGlobal, Config: map[string]any{"protocol": protocol}, MutualTLSMode: mode}
	case 3:
		return &api.MeshConfigEntry{AllowEnablingPermissiveMutualTLS: r.IntN(3) > 0}
	case 4:
		to := &api.ServiceRouteDestination{Service: other, ServiceSubset: subset}
		return &api.ServiceRouterConfigEntry{Kind: api.ServiceRouter, Name: name, Routes: []api.ServiceRoute{{Destination: to}}}
	case 5:
		return &api.ServiceSplitterConfigEntry{Kind: api.ServiceSplitter, Name: name, Splits: []api.ServiceSplit{{Weight: 100, Service: other, ServiceSubset: subset}}}
	case 6, 7:
		e := &api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: name, Subsets: map[string]api.ServiceResolverSubset{oneOf(r, "v1", "v2"): {OnlyPassing: true}}}
		if choice := r.IntN(4); choice == 0 {
			e.Redirect = &api.ServiceResolverRedirect{Service: other, ServiceSubset: subset}
		} else if choice > 1 {
			e.Failover = map[string]api.ServiceResolverFailover{"*": {Service: other, ServiceSubset: subset}}
		}
		return e
	case 8:
		listeners := []api.IngressListener{{Port: 80, Protocol: protocol, Services: []api.IngressService{{Name: name}}}}
		return oneOf[wire.ConfigEntry](r, &api.IngressGatewayConfigEntry{Kind: api.IngressGateway, Name: oneOf(r, "g1", "g2"), Listeners: listeners},
			&api.IngressGatewayConfigEntry{Kind: api.IngressGateway, Name: "g3", Listeners: listeners},
			&api.TerminatingGatewayConfigEntry{Kind: api.TerminatingGateway, Name: "g1"})
	case 9:
		keys := &api.JSONWebKeySet{Remote: &api.RemoteJWKS{URI: "https://example.com/keys"}}
		return &api.JWTProviderConfigEntry{Kind: api.JWTProvider, Name: oneOf(r, "p", "q"), Issuer: oneOf(r, "x", "y"), JSONWebKeySet: keys}
	default:
		return randomIntentions(r, oneOf(r, name, name, "*"))
	}
}

func randomIntentions(r *rand.Rand, destination string) *wire.ServiceIntentions {
	jwt := func() *api.IntentionJWTRequirement {
		return oneOf(r, nil, nil, nil, &api.IntentionJWTRequirement{Providers: []*api.IntentionJWTProvider{{Name: oneOf(r, "p", "q")}}})
	}
	e, created := &wire.ServiceIntentions{Kind: api.ServiceIntentions, Name: destination, JWT: jwt()}, time.Unix(1, 0).UTC()
	for _, name := range someOf(r, "a", "b", "*") {
		s := &api.SourceIntention{Name: name, Action: oneOf(r, api.IntentionActionAllow, api.IntentionActionDeny)}
		switch r.IntN(4) {
		case 0:
			s.Action, s.Permissions = "", []*api.IntentionPermission{{Action: api.IntentionActionAllow, HTTP: &api.IntentionHTTPPermission{PathExact: oneOf(r, "/1", "/2")}, JWT: jwt()}}
		case 1, 2:
			s.LegacyID, s.LegacyCreateTime, s.LegacyUpdateTime = name+destination+oneOf(r, "1", "2"), &created, &created
		}
		e.Sources = append(e.Sources, s)
	}
	return e
}

// AllowedTraffic returns everything that entries from Random allow, under either default policy.
func AllowedTraffic(all []wire.ConfigEntry) map[string]bool {
	intentions, allowed, issuers, modes := wire.Intentions(all), map[string]bool{}, map[string]string{}, map[string]api.MutualTLSMode{}
	for _, e := range all {
		switch e := e.(type) {
		case *api.JWTProviderConfigEntry:
			issuers[e.Name] = e.Issuer
		case *api.ServiceConfigEntry:
			modes[e.Name] = e.MutualTLSMode
		case *api.ProxyConfigEntry:
			modes[api.ProxyConfigGlobal] = e.MutualTLSMode
		}
	}
	accepts := func(jwt *api.IntentionJWTRequirement, issuer string) bool {
		return jwt == nil || issuers[jwt.Providers[0].Name] == issuer
	}
	for _, to := range append([]string{"other"}, services...) {
		allowed["plaintext to "+to] = cmp.Or(modes[to], modes[api.ProxyConfigGlobal]) == api.MutualTLSModePermissive
		for _, from := range []string{"a", "b", "other"} {
			by := mesh.Decide(intentions, wire.IntentionSource{Name: from}, to, true).By
			for _, request := range [][3]string{{"/1", "x"}, {"/1", "y"}, {"/1", ""}, {"/2", "x"}, {"/2", "y"}, {"/2", ""}} {
				path, issuer := request[0], request[1]
				text := fmt.Sprintf("%s => %s %s with a JWT of %q", from, to, path, issuer)
				allowed[text] = by != nil && accepts(by.JWT, issuer) && (by.Action == api.IntentionActionAllow ||
					len(by.Permissions) > 0 && by.Permissions[0].HTTP.PathExact == path && accepts(by.Permissions[0].JWT, issuer))
				allowed[text+" under default allow"] = by == nil || allowed[text]
			}
		}
	}
	return allowed
}

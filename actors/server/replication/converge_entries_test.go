package replication

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

var pairs = flag.Int("pairs", 100, "how many pairs of states the generated tests try")

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// someOf returns a random subset.
func someOf[T any](r *rand.Rand, choices ...T) []T {
	return slices.DeleteFunc(slices.Clone(choices), func(T) bool { return r.IntN(2) == 0 })
}

var services = []string{"a", "b", "c"}

// randomEntry returns an entry from a small space, so that entries often depend on each other.
func randomEntry(r *rand.Rand) wire.ConfigEntry {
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

// randomEntries returns the state after random writes by clients. Every discovery chain in it is valid.
func randomEntries(t *testing.T, r *rand.Rand) *state.View {
	t.Helper()
	d := newDatacenter(t)
	valid := d.View()
	for range 10 + r.IntN(80) {
		request := &wire.ConfigEntryRequest{Op: oneOf(r, wire.ConfigEntryDelete, wire.ConfigEntryUpsert, wire.ConfigEntryUpsert, wire.ConfigEntryUpsert), Entry: randomEntry(r)}
		if configentry.Normalize(request.Entry); configentry.Check(request.Entry) != nil {
			continue
		}
		entry, err := wire.Encode(wire.ConfigEntryRequestType, request)
		if err != nil {
			t.Fatal(err)
		}
		d.apply(entry) // the state rejects many
		if _, err := d.View().InvalidChains(nil); err == nil {
			valid = d.View()
		}
	}
	return valid
}

// allowedTraffic returns everything that the config entries allow, under either default policy.
func allowedTraffic(view *state.View) map[string]bool {
	_, all := view.AllConfigEntries(nil)
	set, intentions, allowed := entriesOf(all, configentry.ReplicatedKinds), wire.Intentions(all), map[string]bool{}
	accepts := func(jwt *api.IntentionJWTRequirement, issuer string) bool {
		return jwt == nil || find[*api.JWTProviderConfigEntry](set, keyOf(api.JWTProvider, jwt.Providers[0].Name)).Issuer == issuer
	}
	for _, to := range append([]string{"other"}, services...) {
		own := find[*api.ServiceConfigEntry](set, keyOf(api.ServiceDefaults, to))
		allowed["plaintext to "+to] = isPermissive(set[keyOf(api.ServiceDefaults, to)]) || (own == nil || own.MutualTLSMode == "") && isPermissive(set[proxyDefaultsKey])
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

// converge replaces the primary datacenter's state, as a disaster recovery does: no query wakes up, and indexes repeat. It checks after
// each write that the secondary allows nothing that both its earlier state and the new state deny.
func (f *fixture) converge(seed int, next *state.View, allowed func(*state.View) map[string]bool) {
	f.Helper()
	before, after := allowed(f.secondary.View()), allowed(next)
	f.mu.Lock()
	f.history = nil
	f.mu.Unlock()
	f.recovered.Store(next)
	time.Sleep(compareInterval)
	f.settle()
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, view := range f.history {
		for what, is := range allowed(view) {
			if is && !before[what] && !after[what] {
				f.Fatalf("seed %d: write %d of %d allows %s, which the old and the new state deny", seed, i+1, len(f.history), what)
			}
		}
	}
	if f.rejected.Load() > 0 {
		f.Fatalf("seed %d: the state rejected a log entry; the log has %v", seed, f.log.TakeAll())
	}
}

// interrupt lets the secondary datacenter make only the first writes towards a state, so that holds and detours stay in place.
func (f *fixture) interrupt(seed int, next *state.View, allowed func(*state.View) map[string]bool) {
	f.Helper()
	f.lastIndex.Store(f.secondary.index.Load() + 1 + uint64(seed%7))
	f.converge(seed, next, allowed)
	f.lastIndex.Store(0)
}

// TestEntriesConverge takes a secondary datacenter through a sequence of unrelated valid states.
func TestEntriesConverge(t *testing.T) { entriesConverge(t) }

// TestEntriesConvergeWithConsul does so under the stricter rules of a Consul server in the secondary datacenter.
func TestEntriesConvergeWithConsul(t *testing.T) {
	tags := map[string]string{"role": "consul", "port": "8300", "build": "1.19.2:abc", "ft_fs": "1"}
	entriesConverge(t, messages.Member{Addr: netip.MustParseAddr("127.0.0.1"), Status: messages.MemberAlive, Tags: tags})
}

func entriesConverge(t *testing.T, servers ...messages.Member) {
	t.Helper()
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, "s", func(c *Config) { c.ACL = false })
		f.lan.Publish(&messages.PoolView{Members: servers})
		f.lead(1)
		for seed := range *pairs {
			next := randomEntries(t, rand.New(rand.NewPCG(uint64(seed), 1)))
			if seed%3 == 2 {
				f.interrupt(seed, randomEntries(t, rand.New(rand.NewPCG(uint64(seed), 3))), allowedTraffic)
			}
			was := f.entries()
			f.log.TakeAll()
			f.converge(seed, next, allowedTraffic)
			_, all := next.AllConfigEntries(nil)
			for key, e := range f.entries().changesTo(entriesOf(all, configentry.ReplicatedKinds)) {
				if !lacksOnlyWildcardID(f.entries()[key], e) {
					t.Fatalf("seed %d: %s differs\nbefore: %s\nprimary: %s\nlog: %v", seed, key, asJSON(slices.Collect(maps.Values(was))), asJSON(all), f.log.All())
				}
			}
			writes := f.secondary.writes.Load()
			if f.converge(seed, next, allowedTraffic); f.secondary.writes.Load() != writes {
				t.Fatalf("seed %d: replication keeps writing", seed)
			}
		}
	})
}

// TestBrokenChain has a primary in which a write has broken a chain two hops away. The secondary must name the cause, keep replicating
// other entries, and catch up after the correction.
func TestBrokenChain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, "s")
		for _, service := range []string{"web", "api", "db"} {
			f.primary.entry(defaults(service, "http"))
		}
		f.primary.entry(&api.ServiceSplitterConfigEntry{Kind: api.ServiceSplitter, Name: "api", Splits: []api.ServiceSplit{{Weight: 100, Service: "db"}}})
		f.primary.entry(&api.ServiceRouterConfigEntry{Kind: api.ServiceRouter, Name: "web", Routes: []api.ServiceRoute{{Destination: &api.ServiceRouteDestination{Service: "api"}}}})
		f.primary.entry(defaults("db", "grpc"))
		f.primary.entry(&wire.ServiceIntentions{Kind: api.ServiceIntentions, Name: "db", Sources: []*api.SourceIntention{{Name: "*", Action: api.IntentionActionDeny}}})
		missing := func() []entryKey {
			_, all := f.primary.View().AllConfigEntries(nil)
			return f.entries().changesTo(entriesOf(all, configentry.ReplicatedKinds)).ordered()
		}
		f.lead(1)
		if want := []entryKey{keyOf(api.ServiceSplitter, "api")}; !slices.Equal(missing(), want) {
			t.Errorf("the secondary lacks %v, want %v", missing(), want)
		}
		if log := fmt.Sprint(f.log.All()); !strings.Contains(log, "the primary datacenter has invalid routing for web;") {
			t.Errorf("the log has %s", log)
		}
		f.primary.entry(defaults("db", "http"))
		if f.settle(); len(missing()) > 0 {
			t.Errorf("after the correction, the secondary lacks %v", missing())
		}
	})
}

// lacksOnlyWildcardID recognizes the one difference that may remain: see withReachableIDs.
func lacksOnlyWildcardID(have, want wire.ConfigEntry) bool {
	source := indexSources(want)[anySource]
	if source == nil || allowsAll(want.(*wire.ServiceIntentions), source) {
		return false
	}
	return sameEntry(have, edited(want, func(e *wire.ServiceIntentions) {
		plain := *source
		plain.LegacyID, plain.LegacyCreateTime, plain.LegacyUpdateTime = "", nil, nil
		e.Sources = slices.Clone(e.Sources)
		e.Sources[slices.Index(e.Sources, source)] = &plain
	}))
}

func asJSON(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

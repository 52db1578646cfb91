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

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry/configentrytest"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/state/entryplan"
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

// randomEntries returns the state after random writes by clients. Every discovery chain in it is valid.
func randomEntries(t *testing.T, r *rand.Rand) *state.View {
	t.Helper()
	d := newDatacenter(t)
	valid := d.View()
	for range 10 + r.IntN(80) {
		request := &wire.ConfigEntryRequest{Op: oneOf(r, wire.ConfigEntryDelete, wire.ConfigEntryUpsert, wire.ConfigEntryUpsert, wire.ConfigEntryUpsert), Entry: configentrytest.Random(r)}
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

func allowedTraffic(view *state.View) map[string]bool {
	_, all := view.AllConfigEntries(nil)
	return configentrytest.AllowedTraffic(all)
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
			for key, e := range f.entries().ChangesTo(entryplan.SetOf(all, configentry.ReplicatedKinds)) {
				if e == nil || !lacksOnlyWildcardID(f.entries()[key], e) {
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
		missing := func() []entryplan.Key {
			_, all := f.primary.View().AllConfigEntries(nil)
			return f.entries().ChangesTo(entryplan.SetOf(all, configentry.ReplicatedKinds)).Ordered()
		}
		f.lead(1)
		if want := []entryplan.Key{entryplan.KeyOf(api.ServiceSplitter, "api")}; !slices.Equal(missing(), want) {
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

// lacksOnlyWildcardID recognizes the one difference that may remain: see entryplan's withReachableIDs.
func lacksOnlyWildcardID(have, want wire.ConfigEntry) bool {
	e, ok := wire.EntryContent(want).(*wire.ServiceIntentions)
	if !ok {
		return false
	}
	at := slices.IndexFunc(e.Sources, func(s *api.SourceIntention) bool { return s.Name == wire.WildcardName })
	if at < 0 || e.Sources[at].Action == api.IntentionActionAllow && e.JWT == nil {
		return false
	}
	plain := *e.Sources[at]
	plain.LegacyID, plain.LegacyCreateTime, plain.LegacyUpdateTime = "", nil, nil
	e.Sources = slices.Clone(e.Sources)
	e.Sources[at] = &plain
	return entryplan.Same(have, e)
}

func asJSON(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

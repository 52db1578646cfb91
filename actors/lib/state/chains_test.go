package state

import (
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/wire"
)

func chainOf(service string) discoverychain.Request {
	return discoverychain.Request{Service: service, Datacenter: "dc1", TrustDomain: "x.consul"}
}

// TestDiscoveryChainIndex checks which writes wake the clients that block on a chain.
func TestDiscoveryChainIndex(t *testing.T) {
	s := newConfigStore(t)
	s.apply(&api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "web", Redirect: &api.ServiceResolverRedirect{Service: "api"}})
	was, _, since, err := s.store.View().DiscoveryChain(nil, chainOf("web"))
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		name    string
		entry   wire.ConfigEntry
		op      wire.ConfigEntryOp
		changes bool
	}{
		{"another service", &api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "db", ConnectTimeout: time.Second}, wire.ConfigEntryUpsert, false},
		{"the name of a target only", &api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "api", Meta: map[string]string{"a": "b"}}, wire.ConfigEntryUpsert, false},
		{"a target", &api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "api", ConnectTimeout: time.Second}, wire.ConfigEntryUpsert, true},
		{"the end of its entry", &api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "api"}, wire.ConfigEntryDelete, true},
	} {
		ws := memdb.NewWatchSet()
		s.store.View().DiscoveryChain(ws, chainOf("web"))
		if err := s.try(step.op, step.entry); err != nil {
			t.Fatal(err)
		}
		is, index, changed, _ := s.store.View().DiscoveryChain(nil, chainOf("web"))
		if (is != was) != step.changes || (changed > since) != step.changes || changed > index {
			t.Errorf("%s: another chain %v, changed at %d after %d, index %d; want a change: %v", step.name, is != was, changed, since, index, step.changes)
		}
		if step.changes && !woken(ws) {
			t.Errorf("%s: nothing wakes the clients", step.name)
		}
		was, since = is, changed
	}
}

// woken reports whether a channel of a watch set is closed.
func woken(ws memdb.WatchSet) bool {
	for ch := range ws {
		select {
		case <-ch:
			return true
		default:
		}
	}
	return false
}

// TestDiscoveryChainIsShared asks for one chain from many goroutines, at two states.
func TestDiscoveryChainIsShared(t *testing.T) {
	s := newConfigStore(t)
	old := s.store.View()
	s.apply(&api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "web", ConnectTimeout: time.Second})
	first, _, _, _ := s.store.View().DiscoveryChain(nil, chainOf("web"))
	var all sync.WaitGroup
	for range 20 {
		all.Go(func() {
			if found, _, _, _ := s.store.View().DiscoveryChain(nil, chainOf("web")); found != first {
				t.Error("the chain was compiled again")
			}
			if found, _, _, _ := old.DiscoveryChain(nil, chainOf("web")); !found.Default {
				t.Error("an old state gives the chain of the new one")
			}
		})
	}
	all.Wait()
}

// TestDiscoveryChainsAreForgotten checks that the chain cache is bounded.
func TestDiscoveryChainsAreForgotten(t *testing.T) {
	v := newConfigStore(t).store.View()
	for i := range 3 * maxChainParts {
		v.chains.find(v, chainOf(strconv.Itoa(i)))
	}
	if n := len(v.chains.recent) + len(v.chains.older); n == 0 || n > 2*maxChainParts {
		t.Errorf("%d chains are known", n)
	}
}

// services are the names in generated entries. There are few, so that the entries lead to each other.
var services = []string{"a", "b", "c", "d", "e"}

// randomEntries returns entries that may or may not be consistent.
func randomEntries(r *rand.Rand) (entries []wire.ConfigEntry) {
	name := func() string { return services[r.IntN(len(services))] }
	subset := func() string { return []string{"", "", "v1", "v2"}[r.IntN(4)] }
	if r.IntN(4) > 0 {
		entries = append(entries, &api.ProxyConfigEntry{Kind: api.ProxyDefaults, Name: api.ProxyConfigGlobal, Config: map[string]any{"protocol": "http"}})
	}
	for _, service := range services {
		if r.IntN(4) == 0 {
			entries = append(entries, &api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: service, Protocol: []string{"tcp", "http"}[r.IntN(2)]})
		}
		if r.IntN(2) == 0 {
			e := &api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: service, Subsets: map[string]api.ServiceResolverSubset{"v1": {}, "v2": {}}}
			switch r.IntN(4) {
			case 0:
				e.Redirect = &api.ServiceResolverRedirect{Service: name(), ServiceSubset: subset()}
			case 1:
				e.Failover = map[string]api.ServiceResolverFailover{"*": {Targets: []api.ServiceResolverFailoverTarget{{Service: name()}, {Datacenter: "dc2"}, {Peer: "east"}}}}
			case 2:
				e.DefaultSubset = "v1"
			}
			entries = append(entries, e)
		}
		if r.IntN(3) == 0 {
			e, rest := &api.ServiceSplitterConfigEntry{Kind: api.ServiceSplitter, Name: service}, 10_000
			for range r.IntN(4) {
				part := r.IntN(rest + 1)
				e.Splits, rest = append(e.Splits, api.ServiceSplit{Weight: float32(part) / 100, Service: name(), ServiceSubset: subset()}), rest-part
			}
			e.Splits = append(e.Splits, api.ServiceSplit{Weight: float32(rest) / 100, Service: name()})
			entries = append(entries, e)
		}
		if r.IntN(3) == 0 {
			e := &api.ServiceRouterConfigEntry{Kind: api.ServiceRouter, Name: service}
			for range r.IntN(3) {
				e.Routes = append(e.Routes, api.ServiceRoute{Destination: &api.ServiceRouteDestination{Service: name(), ServiceSubset: subset()}})
			}
			entries = append(entries, e)
		}
	}
	return entries
}

// TestDiscoveryChainProperties writes generated entries, any of which may be rejected. The accepted ones must yield complete
// chains in any write order.
func TestDiscoveryChainProperties(t *testing.T) {
	compiled := 0
	for seed := range uint64(tier.Size(30, 150)) {
		r := rand.New(rand.NewPCG(seed, 0))
		s := newConfigStore(t)
		var accepted []wire.ConfigEntry
		for _, e := range randomEntries(r) {
			if s.try(wire.ConfigEntryUpsert, e) == nil {
				accepted = append(accepted, e)
			}
		}
		again := newConfigStore(t)
		r.Shuffle(len(accepted), func(i, j int) { accepted[i], accepted[j] = accepted[j], accepted[i] })
		for rest := accepted; len(rest) > 0; { // an entry may need another one
			refused := slices.DeleteFunc(slices.Clone(rest), func(e wire.ConfigEntry) bool { return again.try(wire.ConfigEntryUpsert, wire.EntryContent(e)) == nil })
			if len(refused) == len(rest) {
				rest, accepted = nil, nil // they are valid only in the order in which they were written
			} else {
				rest = refused
			}
		}
		for _, service := range services {
			c, _, _, err := s.store.View().DiscoveryChain(nil, chainOf(service))
			if err != nil {
				t.Fatalf("seed %d: accepted entries give no chain of %s: %v", seed, service, err)
			}
			checkComplete(t, seed, c)
			if accepted == nil {
				continue
			}
			compiled++
			other, _, _, err := again.store.View().DiscoveryChain(nil, chainOf(service))
			if err != nil || !reflect.DeepEqual(withoutAddress(c), withoutAddress(other)) {
				t.Errorf("seed %d: the chain of %s depends on the order of the writes: %v", seed, service, err)
			}
		}
	}
	if compiled < tier.Size(60, 300) {
		t.Errorf("only %d chains were compared", compiled)
	}
}

// withoutAddress returns a copy without the virtual address, which depends on the order of the writes.
func withoutAddress(c *wire.DiscoveryChain) wire.DiscoveryChain {
	plain := *c
	plain.AutoVirtualIPs, plain.ManualVirtualIPs = nil, nil
	return plain
}

// checkComplete checks that every path through a chain ends at a target, and that each splitter's weights add up to 100%.
func checkComplete(t *testing.T, seed uint64, c *wire.DiscoveryChain) {
	t.Helper()
	reached := map[string]bool{}
	var walk func(node string)
	walk = func(node string) {
		n := c.Nodes[node]
		if reached[node] {
			return
		}
		reached[node] = true
		if n == nil {
			t.Fatalf("seed %d: a way of %s ends at %q, which does not exist", seed, c.ServiceName, node)
		}
		for _, route := range n.Routes {
			walk(route.NextNode)
		}
		sum := 0.0
		for _, split := range n.Splits {
			sum += float64(split.Weight)
			walk(split.NextNode)
			if c.Nodes[split.NextNode].Resolver == nil {
				t.Errorf("seed %d: a splitter leads to %s", seed, split.NextNode)
			}
		}
		if n.Type == "splitter" && math.Abs(sum-100) > 0.0001 {
			t.Errorf("seed %d: the splits of %s add up to %v", seed, node, sum)
		}
		if n.Resolver == nil {
			if len(n.Routes)+len(n.Splits) == 0 {
				t.Errorf("seed %d: %s leads nowhere", seed, node)
			}
			return
		}
		ids := []string{n.Resolver.Target}
		if n.Resolver.Failover != nil {
			ids = append(ids, n.Resolver.Failover.Targets...)
		}
		for _, id := range ids {
			if c.Targets[id] == nil {
				t.Errorf("seed %d: %s leads to %s, which is no target", seed, node, id)
			}
		}
	}
	walk(c.StartNode)
	if len(reached) != len(c.Nodes) {
		t.Errorf("seed %d: %d of %d nodes of %s are reached", seed, len(reached), len(c.Nodes), c.ServiceName)
	}
}

func TestChainsOfUnknownServicesAreEvicted(t *testing.T) {
	s := newConfigStore(t)
	s.apply(&api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "web", ConnectTimeout: time.Second})
	v := s.store.View()
	idle, polled := v.chains.find(v, chainOf("web")), v.chains.find(v, chainOf("polled"))
	for i := range 4 * maxChainIdle {
		v.chains.find(v, chainOf(strconv.Itoa(i)))
		v.chains.find(v, chainOf("polled"))
	}
	if n := len(v.chains.recent); n < maxChainIdle || n > 2*maxChainIdle || v.chains.parts != n {
		t.Errorf("%d chains with %d parts are cached", n, v.chains.parts)
	}
	if v.chains.find(v, chainOf("web")) != idle || v.chains.find(v, chainOf("polled")) != polled {
		t.Error("a chain in use was evicted")
	}
}

package endpoint

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// meshNames are the names in a generated mesh. Two differ only in case.
var meshNames = []string{"a", "A", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "gate", wire.WildcardName}

type meshGenerator struct{ *rand.Rand }

func (g meshGenerator) oneOf(values ...string) string { return values[g.IntN(len(values))] }

func (g meshGenerator) service() string { return g.oneOf(meshNames[:len(meshNames)-2]...) }

func (g meshGenerator) instance() *wire.NodeService {
	s := &wire.NodeService{ID: fmt.Sprint("i", g.IntN(14)), Service: g.service()}
	mode := g.oneOf("", "", "transparent")
	switch kind := g.IntN(20); {
	case kind == 0:
		s.Service, s.Kind, s.Proxy.Mode = "gate", wire.ServiceKindTerminatingGateway, mode
	case kind == 1:
		s.Connect.Native = true
	case kind < 10:
		s.Proxy = wire.ConnectProxyConfig{DestinationServiceName: s.Service, DestinationServiceID: fmt.Sprint("i", g.IntN(14)), Mode: mode}
		s.Service, s.Kind = s.Service+"-proxy", wire.ServiceKindConnectProxy
		for range g.IntN(3) {
			s.Proxy.Upstreams = append(s.Proxy.Upstreams, wire.Upstream{
				DestinationName: g.service(), DestinationPeer: g.oneOf("", "", "", "", "east"), CentrallyConfigured: g.IntN(8) == 0,
			})
		}
	}
	return s
}

func (g meshGenerator) entry() wire.ConfigEntry {
	switch g.IntN(12) {
	case 0:
		return &api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: g.service(), Redirect: &api.ServiceResolverRedirect{Service: g.service()}}
	case 1:
		overrides := &api.UpstreamConfiguration{Overrides: []*api.UpstreamConfig{{Name: g.service()}}}
		return &api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: g.service(), UpstreamConfig: overrides, Mode: api.ProxyMode(g.oneOf("", "transparent"))}
	case 2:
		return &api.TerminatingGatewayConfigEntry{Kind: api.TerminatingGateway, Name: "gate", Services: []api.LinkedService{{Name: g.oneOf(meshNames...)}}}
	}
	e := &wire.ServiceIntentions{Kind: wire.IntentionKind, Name: g.oneOf(meshNames...)}
	for _, at := range g.Perm(len(meshNames))[:1+g.IntN(3)] {
		e.Sources = append(e.Sources, &api.SourceIntention{
			Name: meshNames[at], Peer: g.oneOf("", "", "", "east"), Action: api.IntentionAction(g.oneOf("allow", "allow", "deny")),
			Precedence: wire.IntentionPrecedence(meshNames[at], e.Name), LegacyID: g.oneOf("", fmt.Sprint("id-", g.Uint64())),
		})
	}
	return e
}

// step makes a random write. Writes replace and delete earlier ones, so that an outdated index key would show.
func (g meshGenerator) step(tx *state.Tx) error {
	node := g.oneOf("n1", "n2")
	switch s := g.instance(); g.IntN(10) {
	case 0:
		tx.DeleteService(node, s.ID)
	case 1, 2, 3:
		op := wire.ConfigEntryOp(g.oneOf("upsert", "upsert", "upsert", "delete"))
		_, _ = tx.ConfigEntryApply(&wire.ConfigEntryRequest{Op: op, Entry: g.entry()}) // it may conflict with other entries
	default:
		check := &wire.HealthCheck{Node: node, CheckID: s.ID, ServiceID: s.ID, Status: g.oneOf("passing", "passing", "passing", "critical")}
		return tx.EnsureRegistration(&wire.RegisterRequest{Node: node, Address: "10.0.0.1", Service: s, Check: check})
	}
	return nil
}

// eachGeneratedMesh calls check for each name in generated meshes, with both default policies and with a restricted token.
func eachGeneratedMesh(t *testing.T, check func(env func() *Env, name string)) {
	for seed := range uint64(150) {
		g, s := meshGenerator{rand.New(rand.NewPCG(seed, 0))}, state.NewStore()
		for key, value := range map[string]string{wire.MetadataIntentionFormat: wire.IntentionsInConfigEntries, wire.MetadataVirtualIPs: "true"} {
			write(t, s, func(tx *state.Tx) error {
				return tx.SystemMetadataApply(&wire.SystemMetadataRequest{Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: key, Value: value}})
			})
		}
		for range 20 + g.IntN(60) {
			write(t, s, g.step)
		}
		for _, name := range meshNames {
			for _, rights := range []acl.Rights{acl.Everything, allowOnly{name: true, "b": true, "c": true, "n1": true}} {
				check(func() *Env {
					return &Env{View: s.View(), Rights: rights, DenyIntentions: seed%2 == 0, Datacenter: "dc1"}
				}, name)
				if t.Failed() {
					t.Fatalf("seed %d, service %s, permissions %v", seed, name, rights)
				}
			}
		}
	}
}

func evaluated[A, R any](t *testing.T, read Read[A, R], env *Env, args *A) *R {
	t.Helper()
	reply := new(R)
	if err := read.Eval(env, args, reply); err != nil {
		t.Error(err)
	}
	return reply
}

func sameItems[T any](t *testing.T, what string, got, want []T) {
	t.Helper()
	if len(got)+len(want) > 0 && !reflect.DeepEqual(got, want) {
		t.Errorf("%s = %v, want %v", what, got, want)
	}
}

func TestIntentionLookupsMatchScan(t *testing.T) {
	eachGeneratedMesh(t, func(env func() *Env, name string) {
		index, entries := env().View.ConfigEntries(nil, wire.IntentionKind)
		all, source := wire.Intentions(entries), wire.IntentionSource{Name: name}
		query := &wire.IntentionQueryRequest{Match: &wire.IntentionMatch{Type: "source", Entries: []wire.IntentionMatchEntry{{Name: name}}}}
		matched := evaluated(t, IntentionMatch, env(), query)
		sameItems(t, "matches by source", matched.Matches[0], mesh.Matching(all, source, ""))
		equal(t, "their index", matched.Index, index)

		_, behind := env().View.GatewayServices(nil, name)
		sameItems(t, "a gateway's intentions", evaluated(t, GatewayIntentions, env(), query).Intentions, slices.DeleteFunc(slices.Clone(all), func(i *wire.Intention) bool {
			applies := func(s *wire.GatewayService) bool {
				return i.DestinationName == wire.WildcardName || i.DestinationName == s.Service.Name
			}
			return !slices.ContainsFunc(behind, applies) || !canReadIntention(env().Rights, i)
		}))

		listed := func(query wire.ConfigEntryQuery, wanted func(wire.ConfigEntry) bool) {
			query.Kind = wire.IntentionKind
			got := evaluated(t, ConfigEntryList, env(), &query)
			sameItems(t, "the narrowed list", got.Entries, slices.DeleteFunc(slices.Clone(entries), func(e wire.ConfigEntry) bool { return !wanted(e) || !canReadEntry(env().Rights, e) }))
			equal(t, "its metadata", fmt.Sprint(got.Index, got.ResultsFilteredByACLs), fmt.Sprint(index, false))
		}
		listed(wire.ConfigEntryQuery{Destination: name}, func(e wire.ConfigEntry) bool { return identity.Equal(e.GetName(), name) })
		for _, i := range all {
			if i.ID != "" {
				holder, _ := configentry.FindIntention(entries, i.ID)
				listed(wire.ConfigEntryQuery{IntentionID: i.ID, Destination: name}, func(e wire.ConfigEntry) bool { return e.GetName() == holder.Name })
			}
			if canReadIntention(env().Rights, i) {
				exact := &wire.IntentionPair{SourcePeer: i.SourcePeer, SourceName: i.SourceName, DestinationName: i.DestinationName}
				sameItems(t, "the intention", evaluated(t, IntentionGet, env(), &wire.IntentionQueryRequest{IntentionID: i.ID, Exact: exact}).Intentions, []*wire.Intention{i})
			}
		}
	})
}

// scannedLinks applies the topology's rules to all services and intentions. registered holds the configured links.
func scannedLinks(env *Env, service string, upstream bool, registered []string) map[string]wire.IntentionSummary {
	_, entries := env.View.ConfigEntries(nil, wire.IntentionKind)
	_, services := env.View.MeshServices(nil)
	links := map[string]wire.IntentionSummary{}
	for _, other := range slices.Concat(services, registered) {
		source, destination := other, service
		if upstream {
			source, destination = service, other
		}
		d := mesh.Decide(wire.Intentions(entries), wire.IntentionSource{Name: source}, destination, env.DenyIntentions)
		_, follows := env.proxiesOf(source)
		if env.allows(acl.ServiceRead(other)) && (slices.Contains(registered, other) || follows && d.AllowsSome() && other != service) {
			exact := d.By != nil && d.By.SourceName != wire.WildcardName && d.By.DestinationName != wire.WildcardName
			links[other] = wire.IntentionSummary{Allowed: d.Allowed, HasExact: exact, DefaultAllow: !env.DenyIntentions}
		}
	}
	return links
}

// scannedDownstreams returns the services whose proxies have an upstream that is a service, or is redirected to it.
func scannedDownstreams(env *Env, service string) (names []string) {
	_, proxies := env.View.ServiceDump(nil, new(wire.ServiceKindConnectProxy))
	for _, n := range proxies {
		for _, u := range n.Service.Proxy.Upstreams {
			chain, _, _, err := env.View.DiscoveryChain(nil, discoverychain.Request{Service: u.DestinationName, Datacenter: "dc1"})
			if err != nil || u.DestinationPeer != "" || u.CentrallyConfigured {
				continue
			}
			for _, target := range chain.Targets {
				if identity.Equal(target.Service, service) {
					names = append(names, n.Service.Proxy.DestinationServiceName)
				}
			}
		}
	}
	return names
}

func TestTopologyMatchesScan(t *testing.T) {
	eachGeneratedMesh(t, func(env func() *Env, name string) {
		got := evaluated(t, ServiceTopology, env(), &wire.ServiceSpecificRequest{ServiceName: name, Datacenter: "dc1"}).ServiceTopology
		equal(t, "upstreams", fmt.Sprint(got.UpstreamDecisions), fmt.Sprint(scannedLinks(env(), name, true, env().View.UpstreamsOf(name))))
		equal(t, "downstreams", fmt.Sprint(got.DownstreamDecisions), fmt.Sprint(scannedLinks(env(), name, false, scannedDownstreams(env(), name))))
	})
}

// ringStore returns a mesh in which each service calls the next one.
func ringStore(t *testing.T, services int, mode api.ProxyMode) *state.Store {
	s := state.NewStore()
	for i := range services {
		name, next := fmt.Sprint("s", i), fmt.Sprint("s", (i+1)%services)
		write(t, s, func(tx *state.Tx) error {
			_, err := tx.ConfigEntryApply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: &wire.ServiceIntentions{
				Kind: wire.IntentionKind, Name: next, Sources: []*api.SourceIntention{{Name: name, Action: "allow", Precedence: 9, LegacyID: "id-" + name}},
			}})
			proxy := wire.ConnectProxyConfig{DestinationServiceName: name, Mode: string(mode), Upstreams: []wire.Upstream{{DestinationName: next}}}
			return errors.Join(err, tx.EnsureRegistration(&wire.RegisterRequest{Node: "n", Address: "10.0.0.1", Service: &wire.NodeService{ID: name, Service: name}}),
				tx.EnsureService("n", &wire.NodeService{Kind: wire.ServiceKindConnectProxy, ID: name + "-proxy", Service: name + "-proxy", Proxy: proxy}))
		})
	}
	return s
}

// staysFlat fails if a read allocates more in a larger mesh. Transparent proxies are tested with default deny, and others with default allow.
func staysFlat[A, R any](t *testing.T, read Read[A, R], args *A) {
	t.Helper()
	for _, mode := range []api.ProxyMode{api.ProxyModeDirect, api.ProxyModeTransparent} {
		allocations := func(services int) float64 {
			view := ringStore(t, services, mode).View()
			return testing.AllocsPerRun(5, func() {
				evaluated(t, read, &Env{View: view, Rights: acl.Everything, DenyIntentions: mode == api.ProxyModeTransparent, Datacenter: "dc1"}, args)
			})
		}
		if small, large := allocations(20), allocations(200); large > 1.2*small+2 {
			t.Errorf("%s with %s proxies: %v allocations among 20 services, and %v among 200", read.Name(), mode, small, large)
		}
	}
}

func TestMeshReadsIgnoreUnrelatedServices(t *testing.T) {
	staysFlat(t, ServiceTopology, &wire.ServiceSpecificRequest{ServiceName: "s7", Datacenter: "dc1"})
	staysFlat(t, IntentionGet, &wire.IntentionQueryRequest{IntentionID: "id-s7"})
	staysFlat(t, IntentionMatch, &wire.IntentionQueryRequest{Match: &wire.IntentionMatch{Type: "source", Entries: []wire.IntentionMatchEntry{{Name: "s7"}}}})
	staysFlat(t, ConfigEntryList, &wire.ConfigEntryQuery{Kind: wire.IntentionKind, Destination: "s7"})
}

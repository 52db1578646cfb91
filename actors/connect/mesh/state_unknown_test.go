package mesh

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/wire"
)

func TestLostDatacenter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const current, lost = "port 21000 db=1 db?dc=dc2=1", "port 21000 db=1 db?dc=dc2=1 (last resort)"
		f := newFixture(t, true)
		f.connectWAN()
		f.register("n1", inMesh("db-1"))
		f.publish("web", sidecar("db", "db@dc2"))
		w := f.watch("", "")
		w.want("at first", time.Second, current)

		f.disconnect()
		w.want("without local servers", tier.Size(10*time.Minute, time.Hour), "nothing")
		f.connect()
		w.want("with local servers again", time.Minute, current)

		f.wan.Load().lose()
		w.want("during the grace period", watchTimeout-time.Second, "nothing")
		w.want("without dc2", 2*time.Second, lost)
		f.disconnect()
		w.want("without any servers", tier.Size(10*time.Minute, time.Hour), "nothing")
		f.connect()
		w.want("with only the local servers", time.Minute, lost)
		f.connectWAN()
		w.want("after dc2 has returned unchanged", time.Minute, current)
	})
}

// TestRestartWithLostDatacenter also has servers that return the discovery chain only after the first snapshot.
func TestRestartWithLostDatacenter(t *testing.T) {
	for _, delay := range []time.Duration{0, 2 * watchTimeout} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, true)
			f.connectWAN()
			f.wan.Load().lose()
			f.update(func(tx *state.Tx) error {
				_, err := tx.ConfigEntryApply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: &api.ServiceResolverConfigEntry{
					Kind: api.ServiceResolver, Name: "db", Failover: map[string]api.ServiceResolverFailover{"*": {Datacenters: []string{"dc2"}}},
				}})
				return err
			})
			f.publish("web", sidecar("db"))
			if delay > 0 {
				f.overloaded.Store(new(endpoint.DiscoveryChainGet.Name()))
			}
			w := f.watch("", "")
			time.Sleep(delay)
			f.overloaded.Store(nil)
			time.Sleep(time.Minute)
			synctest.Wait()
			var lastResort []bool
			for len(w.updates) > 0 {
				for _, u := range (<-w.updates).Snapshot.Upstreams {
					lastResort = append(lastResort, u.Targets["db.default.default.dc2"].LastResort)
				}
			}
			if len(lastResort) == 0 || slices.Contains(lastResort, false) {
				t.Errorf("with a delay of %v, dc2 is the last resort in these snapshots: %v", delay, lastResort)
			}
		})
	}
}

// TestConnectionsThroughGatewaysAreReplaced follows Target.Generation, each of whose values gets its own connections.
func TestConnectionsThroughGatewaysAreReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, true)
		f.connectWAN()
		register := func(id string, port int, tags ...string) {
			s := inMesh(id)
			s.Port, s.Tags = port, tags
			f.register("n1", s)
		}
		register("db-1", 1)
		register("db-2", 2)
		web := sidecar("db@dc2")
		web.Proxy.Upstreams[0].MeshGateway.Mode = string(api.MeshGatewayModeLocal)
		f.publish("web", web)
		w, last := f.watch("", ""), ""
		expect := func(when string, within time.Duration, want int) {
			t.Helper()
			time.Sleep(within)
			synctest.Wait()
			changes := 0
			for len(w.updates) > 0 {
				if now := (<-w.updates).Snapshot.Upstreams[0].Targets["db.default.default.dc2"].Generation(false); now != last {
					changes, last = changes+1, now
				}
			}
			if changes != want {
				t.Errorf("%s, the connections are replaced %d times, want %d", when, changes, want)
			}
		}
		setStatus := func(status string) {
			check := &wire.HealthCheck{Node: "n1", CheckID: "c", ServiceID: "db-1", Status: status}
			f.update(func(tx *state.Tx) error {
				return tx.EnsureRegistration(&wire.RegisterRequest{Datacenter: "dc1", Node: "n1", Address: "10.0.0.1", Check: check})
			})
		}
		expect("at the start", time.Second, 1)
		for _, event := range []struct {
			name  string
			apply func()
		}{
			{"a failure", func() { setStatus(api.HealthCritical) }},
			{"a recovery", func() { setStatus(api.HealthPassing) }},
			{"a move", func() { register("db-1", 3) }},
			{"a deregistration", func() { f.update(func(tx *state.Tx) error { tx.DeleteService("n1", "db-1"); return nil }) }},
		} {
			event.apply()
			expect("after "+event.name, firstRenewal-time.Second, 1)
			expect("at the first renewal after "+event.name, 2*time.Second, 1)
			expect("in the hour after "+event.name, time.Hour, maxRenewals-1)
			register("db-2", 2, event.name)
			expect("after a change of tags", time.Minute, 0)
		}
	})
}

func TestLeaderlessDatacenter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const current, lost = "port 21000 db?dc=dc2=1 x?dc=dc2=0", "port 21000 db?dc=dc2=1 (last resort) x?dc=dc2=0 (last resort)"
		f := newFixture(t, true)
		f.connectWAN()
		f.register("n1", inMesh("db-1"))
		f.publish("web", sidecar("db@dc2", "x@dc2"))
		since := time.Now().Add(-time.Hour)
		f.leaderLost.Store(&since)
		w := f.watch("", "")
		w.want("starting during an outage", time.Second, lost)
		f.leaderLost.Store(nil)
		w.want("with a leader", 5*time.Second, current)
		f.leaderLost.Store(&since)
		w.want("during an election", 25*time.Second, "nothing")
		if polls := f.leaderPolls.Load(); polls > 7 {
			t.Errorf("%d polls, want one every 5 s", polls)
		}
		f.disconnect()
		w.want("without local servers", tier.Size(10*time.Minute, time.Hour), "nothing")
		f.connect()
		w.want("during another election", 25*time.Second, current)
		w.want("without a quorum", 15*time.Second, lost)
		f.disconnect()
		w.want("without local servers either", tier.Size(10*time.Minute, time.Hour), "nothing")
	})
}

func TestQueryWithUnansweredDatacenter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, service := newFixture(t, true), sidecar("q")
		service.Proxy.Upstreams[0].DestinationType = "prepared_query"
		f.queryReply.Store(&wire.PreparedQueryExecuteResponse{Nodes: wire.CheckServiceNodes{{Node: &wire.Node{Datacenter: "dc2"}, Service: inMesh("db-1")}}})
		f.publish("web", service)
		w := f.watch("", "")
		w.want("at first", time.Second, "port 21000 prepared_query:q=1")
		f.queryReply.Store(&wire.PreparedQueryExecuteResponse{Unanswered: []wire.UnansweredTarget{{Datacenter: "dc2"}}})
		w.want("without dc2", time.Minute, "nothing")
		f.queryReply.Store(&wire.PreparedQueryExecuteResponse{Unanswered: []wire.UnansweredTarget{{Datacenter: "dc3"}}})
		w.want("with an empty dc2", time.Minute, "port 21000 prepared_query:q=0")
	})
}

func TestQueryAfterRestartNamesUnansweredDatacenters(t *testing.T) {
	res := resultsOf(nil)
	res.results[queryOf{"q", "dc1"}] = watchResult{err: &unansweredError{[]string{"dc3"}}}
	u := res.registeredUpstreams(sidecarWith(wire.Upstream{DestinationName: "q", DestinationType: "prepared_query", LocalBindPort: 1}))[0]
	if u.Targets[""].Instances != nil || fmt.Sprint(u.Unanswered) != "[dc3]" {
		t.Errorf("the instances are %v, and %v have not answered", u.Targets[""].Instances, u.Unanswered)
	}
}

func TestTransparentProxyWaitsForAddressesAtStart(t *testing.T) {
	for _, slow := range []string{"Internal.IntentionUpstreams", "Internal.PeeredUpstreams", "DiscoveryChain.Get", "Health.ServiceNodes"} {
		synctest.Test(t, func(t *testing.T) {
			f, service := newFixture(t, true), sidecar()
			service.Proxy.Mode = string(api.ProxyModeTransparent)
			f.register("n1", inMesh("db-1"))
			f.overloaded.Store(&slow)
			f.publish("web", service)
			w := f.watch("", "")
			time.Sleep(time.Minute)
			synctest.Wait()
			for len(w.updates) > 0 {
				if u := <-w.updates; u.Snapshot != nil || len(u.Unknown) == 0 {
					t.Errorf("without %s: %s", slow, textOfUpdate(u))
				}
			}
			f.overloaded.Store(nil)
			w.want("with "+slow, time.Minute, "port 21000 db=1")

			f.overloaded.Store(&slow)
			changed := *service
			changed.Port++
			other := inMesh("new-1")
			other.Service, other.Proxy.DestinationServiceName = "new-proxy", "new"
			f.register("n1", other)
			f.publish("web", &changed)
			time.Sleep(time.Minute)
			synctest.Wait()
			var last string
			for len(w.updates) > 0 {
				last = textOfUpdate(<-w.updates)
			}
			if !strings.HasPrefix(last, "port 21001 db=1") {
				t.Errorf("a running proxy without %s: %s", slow, last)
			}
		})
	}
}

func TestOnlySlowServersDelayTransparentProxy(t *testing.T) {
	for name, tt := range map[string]struct {
		dep dependency
		err error
	}{
		"an invalid chain":       {chainOf{service: "db", in: "dc1"}, wire.RemoteError("failed to compile discovery chain: a cycle")},
		"a denied chain":         {chainOf{service: "db", in: "dc1"}, wire.ErrPermissionDenied},
		"an invalid subset":      {instancesOf{"db", "dc1", "=="}, errNoResponse},
		"a different datacenter": {instancesOf{service: "db", datacenter: "dc2"}, errNoResponse},
		"an older server":        {imports{}, wire.ErrUnknownMethod},
	} {
		res, snap := resultsOf(nil), sidecarWith()
		snap.Service.Kind, snap.Service.Proxy.Mode = wire.ServiceKindConnectProxy, string(api.ProxyModeTransparent)
		res.needed[tt.dep], res.results[tt.dep] = struct{}{}, watchResult{err: tt.err}
		if res.awaitsAddresses(snap) {
			t.Errorf("the proxy waits because of %s", name)
		}
	}
}

func TestRemoteGatewaysInLocalMode(t *testing.T) {
	healthy := wire.CheckServiceNode{Service: &wire.NodeService{}}
	critical := wire.CheckServiceNode{Service: &wire.NodeService{}, Checks: []*wire.HealthCheck{{Status: api.HealthCritical}}}
	for name, c := range map[string]struct {
		nodes                 wire.CheckServiceNodes
		hidden, unknown, want bool
		reader                acl.Rights
	}{
		"no token":                             {reader: &acl.Grant{Rights: acl.Nothing, Anonymous: true}},
		"no token, but everything is readable": {reader: &acl.Grant{Rights: acl.Everything, Anonymous: true}, want: true},
		"no ACLs":                              {reader: acl.Everything, want: true},
		"one healthy":                          {nodes: wire.CheckServiceNodes{critical, healthy}},
		"critical":                             {nodes: wire.CheckServiceNodes{critical}, want: true},
		"deregistered":                         {want: true},
		"partly hidden":                        {nodes: wire.CheckServiceNodes{critical}, hidden: true},
		"hidden":                               {hidden: true},
		"unknown":                              {unknown: true},
	} {
		res := resultsOf(map[dependency]any{gatewaysOf{"dc1"}: &proxy.Instances{Nodes: wire.CheckServiceNodes{healthy}}})
		if !c.unknown {
			down := gatewaysDown(&wire.IndexedNodesWithGateways{Nodes: c.nodes, QueryMeta: wire.QueryMeta{ResultsFilteredByACLs: c.hidden}}, cmp.Or[acl.Rights](c.reader, &acl.Grant{Rights: acl.Nothing}))
			res.results[gatewayHealthOf{"dc2"}] = watchResult{value: &down}
		}
		target := &wire.DiscoveryTarget{Service: "db", Datacenter: "dc2"}
		target.MeshGateway.Mode = api.MeshGatewayModeLocal
		if got := res.target(sidecarWith(), target).LastResort; got != c.want {
			t.Errorf("%s: LastResort is %v", name, got)
		}
	}
}

// In TestGatewaysHiddenFromLocalToken, dc2 lists no gateways, although its federation state has one.
func TestGatewaysHiddenFromLocalToken(t *testing.T) {
	const hideService, hideNode = `service "gateway" { policy = "deny" }`, `node "far" { policy = "deny" }`
	for name, tt := range map[string]struct {
		anonymous, status  string
		global, lastResort bool
	}{
		"hidden service":                {anonymous: hideService, status: api.HealthPassing},
		"hidden node":                   {anonymous: hideNode, status: api.HealthPassing},
		"hidden and critical":           {anonymous: hideService, status: api.HealthCritical, lastResort: true},
		"outdated report":               {status: api.HealthPassing, lastResort: true},
		"outdated report, global token": {anonymous: hideService, status: api.HealthPassing, global: true, lastResort: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, true)
			f.connectWAN()
			f.noRemoteGateways.Store(true)
			own := &wire.ACLToken{AccessorID: "own", SecretID: "own-secret", Local: !tt.global}
			own.ServiceIdentities = []*wire.ACLServiceIdentity{{ServiceName: "web"}}
			anonymous := &wire.ACLToken{AccessorID: wire.ACLTokenAnonymousID, SecretID: wire.ACLTokenAnonymousSecret, Policies: []wire.ACLLink{{ID: "agent"}, {ID: "hide"}}}
			gateway := &wire.NodeService{Kind: wire.ServiceKindMeshGateway, ID: "gateway", Service: "gateway", Port: 8443}
			reported := wire.CheckServiceNodes{{Node: &wire.Node{Node: "far"}, Service: gateway, Checks: []*wire.HealthCheck{{Status: tt.status}}}}
			f.update(func(tx *state.Tx) error {
				return cmp.Or(
					tx.ACLPolicySet(&wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{{ID: "hide", Name: "hide", Rules: tt.anonymous}}}),
					tx.ACLTokenSet(&wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{own, anonymous}}),
					tx.FederationStateApply(&wire.FederationStateRequest{Op: wire.FederationStateUpsert, State: &wire.FederationState{Datacenter: "dc2", MeshGateways: reported}}),
				)
			})
			f.register("n1", gateway)
			web := sidecar("db@dc2")
			web.Proxy.Upstreams[0].MeshGateway.Mode = string(api.MeshGatewayModeLocal)
			f.publish(own.SecretID, web)
			snap := f.watch("", "").snapshotAfter(time.Second)
			if got := snap.Upstreams[0].Targets["db.default.default.dc2"].LastResort; got != tt.lastResort {
				t.Errorf("%s: LastResort is %v", name, got)
			}
		})
	}
}

func TestMissingData(t *testing.T) {
	snap := sidecarWith(
		wire.Upstream{DestinationName: "slow", LocalBindPort: 1}, wire.Upstream{DestinationName: "denied", LocalBindPort: 2},
		wire.Upstream{DestinationName: "db", DestinationPeer: "deleted", LocalBindPort: 3},
		wire.Upstream{DestinationName: "deleted", DestinationType: "prepared_query", LocalBindPort: 4},
		wire.Upstream{DestinationName: "far", DestinationType: "prepared_query", Datacenter: "dc2", LocalBindPort: 5},
		wire.Upstream{DestinationName: "db", DestinationPort: "sql", Datacenter: "dc2", LocalBindPort: 6},
	)
	res := resultsOf(map[dependency]any{peersOf{}: new([]*proxy.Peer), chainOf{service: "db", in: "dc2"}: chainWith()})
	for dep, err := range map[dependency]error{
		chainOf{service: "slow", in: "dc1"}: errNoResponse, chainOf{service: "denied", in: "dc1"}: wire.ErrPermissionDenied,
		queryOf{"deleted", "dc1"}: endpoint.ErrQueryNotFound, queryOf{"far", "dc2"}: wire.ErrNoDCPath,
	} {
		res.results[dep] = watchResult{err: err}
	}
	snap.Roots = &wire.IndexedCARoots{}
	queries := res.registeredUpstreams(snap)
	if got := idsOf(snap.Pending); got != "db?dc=dc2&port=sql slow" {
		t.Errorf("pending upstreams: %q", got)
	}
	if deleted, far := queries[0].Targets[""].Instances, queries[1].Targets[""].Instances; deleted != noInstances || far != nil {
		t.Errorf("a deleted query has %v, want no instances; an unreachable one has %v, want nil", deleted, far)
	}
}

func TestListenerIsDeletedWithoutCA(t *testing.T) {
	res := resultsOf(map[dependency]any{
		servicesAt{"edge"}: &wire.IndexedGatewayServices{}, leafOf{service: "edge", names: "admin.example"}: &wire.IssuedCert{Service: "edge"},
	})
	for _, listeners := range [][]api.IngressListener{{{Services: []api.IngressService{{Hosts: []string{"admin.example"}}}}}, nil} {
		e := &api.IngressGatewayConfigEntry{TLS: api.GatewayTLSConfig{Enabled: true}, Listeners: listeners}
		res.results[entryOf{api.IngressGateway, "edge"}] = watchResult{value: &wire.ConfigEntryResponse{Entry: e}}
		if !res.buildIngress(&proxy.Snapshot{Service: &wire.NodeService{Service: "edge"}}, "") {
			t.Errorf("no snapshot with %d listeners", len(listeners))
		}
	}
}

func TestUpstreamIsRemovedWithoutServers(t *testing.T) {
	before, after := &localProxy{service: sidecar("kept", "removed")}, &localProxy{service: sidecar("kept", "added")}
	res := resultsOf(map[dependency]any{
		settingsOf{before}:                  &wire.ServiceConfigResponse{ProxyConfig: map[string]any{"protocol": "http"}},
		chainOf{service: "kept", in: "dc1"}: chainWith(), chainOf{service: "added", in: "dc1"}: chainWith(),
	})
	res.results[settingsOf{after}] = watchResult{err: wire.ErrNoServers}
	snap := sidecarWith()
	for _, own := range []*localProxy{before, after} {
		res.results[localProxyOf{}] = watchResult{value: own}
		if _, ok := res.register(snap, proxyKey{}); !ok || snap.Service.Proxy.Config["protocol"] != "http" {
			t.Fatalf("no settings for the upstreams %v", own.service.Proxy.Upstreams)
		}
	}
	if got := idsOf(res.registeredUpstreams(snap)); got != "kept" || idsOf(snap.Pending) != "added" {
		t.Errorf("the upstreams are %q, and %q are pending", got, idsOf(snap.Pending))
	}
	other := sidecar("kept")
	other.Proxy.DestinationServiceName = "other"
	if res.centralSettings(&localProxy{service: other}) != nil {
		t.Error("a proxy got a different service's settings")
	}
}

func TestGatewaysOfUnreachableDatacenter(t *testing.T) {
	reported := &proxy.Instances{Nodes: wire.CheckServiceNodes{{}}}
	res := resultsOf(map[dependency]any{
		federatedGateways{}: &map[string]*proxy.Instances{"unreachable": reported, "emptied": reported},
		datacenters{}:       &[]string{"dc1", "emptied"}, gatewaysOf{"emptied"}: noInstances,
	})
	if got := res.otherDatacenters(sidecarWith()); len(got) != 1 || got[0].Name != "unreachable" {
		t.Errorf("the gateway routes to %v", got)
	}
}

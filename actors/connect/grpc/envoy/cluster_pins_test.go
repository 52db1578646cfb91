package envoy

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func failingOverTo(services ...string) api.ServiceResolverConfigEntry {
	var f api.ServiceResolverFailover
	for _, s := range services {
		f.Targets = append(f.Targets, api.ServiceResolverFailoverTarget{Service: s})
	}
	return api.ServiceResolverConfigEntry{Failover: map[string]api.ServiceResolverFailover{"*": f}}
}

// compiledWith returns an upstream whose chain was compiled with a certain resolver for shop. Only shop has no instances.
func compiledWith(t *testing.T, service string, shop api.ServiceResolverConfigEntry) *proxy.Upstream {
	t.Helper()
	shop.Name = "shop"
	entries := map[string]wire.ConfigEntry{
		"proxy-defaults/global": discoverychain.AllHTTP, "service-resolver/shop": &shop,
		"service-resolver/admin": &api.ServiceResolverConfigEntry{Name: "admin", DefaultSubset: "v1", Subsets: map[string]api.ServiceResolverSubset{"v1": {}}},
		"service-resolver/alias": &api.ServiceResolverConfigEntry{Name: "alias", Redirect: &api.ServiceResolverRedirect{Service: "shop"}},
	}
	chain, err := discoverychain.Compile(func(kind, name string) wire.ConfigEntry { return entries[kind+"/"+name] },
		discoverychain.Request{Service: service, Datacenter: "dc1", TrustDomain: "td"})
	if err != nil {
		t.Fatal(err)
	}
	u := &proxy.Upstream{ID: service, Settings: &wire.Upstream{DestinationName: service}, Chain: proxy.NewChain(chain), Targets: map[string]*proxy.Target{}}
	for id, to := range chain.Targets {
		u.Targets[id] = &proxy.Target{Instances: instancesOf()}
		if to.Service == "spare" || to.Service == "admin" {
			u.Targets[id].Instances = instancesOf(instanceOf(to.Service, "dc1", "10.0.0.2", 21000, "passing"))
		}
	}
	return u
}

// shopGateway serves shop and its alias on port 80, and admin with a JWT on port 81. The two chains may have different versions of shop's resolver.
func shopGateway(t *testing.T, inShop, inAlias api.ServiceResolverConfigEntry) *proxy.Snapshot {
	snap := apiOf(api.APIGatewayListener{Name: "public", Port: 80, Protocol: "http"},
		&api.HTTPRouteConfigEntry{Name: "shop", Rules: []api.HTTPRouteRule{{Services: []api.HTTPService{{Name: "shop"}, {Name: "alias"}}}}})
	snap.API.Listeners = append(snap.API.Listeners, &proxy.APIListener{
		APIGatewayListener: &api.APIGatewayListener{Name: "protected", Port: 81, Protocol: "http"},
		HTTPRoutes: []*api.HTTPRouteConfigEntry{{Name: "admin", Rules: []api.HTTPRouteRule{{
			Services: []api.HTTPService{{Name: "admin"}}, Filters: api.HTTPFilters{JWT: &api.JWTFilter{Providers: []*api.APIGatewayJWTProvider{{Name: "idp"}}}},
		}}}},
	})
	snap.Tokens = &proxy.JWTProviders{Providers: map[string]*api.JWTProviderConfigEntry{
		"idp": {Name: "idp", JSONWebKeySet: &api.JSONWebKeySet{Local: &api.LocalJWKS{Filename: "/keys"}}},
	}}
	snap.Upstreams = []*proxy.Upstream{compiledWith(t, "admin", inShop), compiledWith(t, "alias", inAlias), compiledWith(t, "shop", inShop)}
	return snap
}

// reaches reports whether a route configuration or cluster leads to a cluster that accepts a service's identity.
func reaches(t *testing.T, from *Resource, clusters map[string]*Resource, service string) bool {
	text := textOf(t, from)
	refs := strings.Join(clusterRefs.FindAllString(text, -1), "")
	for name, cluster := range clusters {
		if strings.Contains(refs, `"`+name+`"`) && reaches(t, cluster, clusters, service) {
			return true
		}
	}
	return strings.Contains(text, "/svc/"+service+`"`)
}

var clusterRefs = regexp.MustCompile(`"cluster":"[^"]*"|"clusters":\[[^]]*`)

func TestOldRoutesReachNoProtectedService(t *testing.T) {
	versions := map[string]api.ServiceResolverConfigEntry{
		"none": {}, "spare": failingOverTo("spare"), "admin": failingOverTo("admin"),
		"spare, admin": failingOverTo("spare", "admin"), "admin, spare": failingOverTo("admin", "spare"),
		"a subset's name": {Redirect: &api.ServiceResolverRedirect{Service: "v1.admin"}},
	}
	for before, old := range versions {
		first, _ := new(Builder).Build(shopGateway(t, old, old))
		if !reaches(t, first.Of[Route]["81"], first.Of[Cluster], "admin") || reaches(t, first.Of[Route]["80"], first.Of[Cluster], "spare") != strings.Contains(before, "spare") {
			t.Errorf("%q: the permitted services are not reached", before)
		}
		for after, edited := range versions {
			for chains, snap := range map[string]*proxy.Snapshot{"shop": shopGateway(t, edited, old), "alias": shopGateway(t, old, edited), "both": shopGateway(t, edited, edited)} {
				next, _ := new(Builder).Build(snap)
				clusters := maps.Clone(first.Of[Cluster])
				maps.Copy(clusters, next.Of[Cluster])
				if reaches(t, first.Of[Route]["80"], clusters, "admin") || reaches(t, next.Of[Route]["80"], clusters, "admin") {
					t.Errorf("from %q to %q in %s: a public route reaches admin", before, after, chains)
				}
			}
		}
	}
}

func TestPinsKeepConsulsNames(t *testing.T) {
	statName := regexp.MustCompile(`"altStatName":"([^"]*)"`)
	for _, tt := range []struct {
		failover string
		jwt      bool
		pinned   int
	}{{"spare", true, 0}, {"admin", false, 0}, {"admin", true, 3}} {
		snap := shopGateway(t, failingOverTo(tt.failover), failingOverTo(tt.failover))
		if !tt.jwt {
			snap.API.Listeners[1].HTTPRoutes[0].Rules[0].Filters.JWT = nil
		}
		built, _ := new(Builder).Build(snap)
		var stats []string
		pinned := 0
		for name, cluster := range built.Of[Cluster] {
			stat := statName.FindStringSubmatch(textOf(t, cluster))[1]
			stats = append(stats, stat)
			if stat != name {
				pinned++
			}
		}
		slices.Sort(stats)
		if want := slices.Sorted(maps.Keys(CalleesOf(snap))); pinned != tt.pinned || !slices.Equal(stats, want) {
			t.Errorf("%+v: %d clusters are pinned, and the metrics are named %q, want %q", tt, pinned, stats, want)
		}
	}
}

func TestTCPRouteWithProtectedFailover(t *testing.T) {
	for failover, want := range map[string]bool{"spare": true, "admin": false} {
		snap := shopGateway(t, failingOverTo(failover), failingOverTo(failover))
		l := snap.API.Listeners[0]
		l.Protocol, l.HTTPRoutes, l.TCPRoutes = "tcp", nil, []*api.TCPRouteConfigEntry{{Name: "r", Services: []api.TCPService{{Name: "shop"}}}}
		built, err := new(Builder).Build(snap)
		if serves := built.Of[Listener]["shop:10.0.0.5:80"] != nil; serves != want || (err == nil) != want {
			t.Errorf("with a failover to %s, the port serves: %t; the problems are %v", failover, serves, err)
		}
	}
}

func TestEditsKeepTCPRouteToDottedService(t *testing.T) {
	listeners := map[string]bool{}
	for _, jwt := range []bool{false, true} {
		for _, failover := range []bool{false, true} {
			redirect := api.ServiceResolverConfigEntry{Redirect: &api.ServiceResolverRedirect{Service: "a.b"}}
			snap := shopGateway(t, redirect, redirect)
			l := snap.API.Listeners[0]
			l.Protocol, l.HTTPRoutes, l.TCPRoutes = "tcp", nil, []*api.TCPRouteConfigEntry{{Name: "r", Services: []api.TCPService{{Name: "shop"}}}}
			if !jwt {
				snap.API.Listeners[1].HTTPRoutes[0].Rules[0].Filters.JWT = nil
			}
			if failover {
				shop, spare := snap.Upstreams[2], compiledWith(t, "spare", redirect)
				maps.Copy(shop.Chain.Targets, spare.Chain.Targets)
				maps.Copy(shop.Targets, spare.Targets)
				shop.Chain.Nodes[shop.Chain.StartNode].Resolver.Failover = &wire.DiscoveryFailover{Targets: slices.Collect(maps.Keys(spare.Targets))}
			}
			built, _ := new(Builder).Build(snap)
			listeners[textOf(t, built.Of[Listener]["shop:10.0.0.5:80"])] = true
		}
	}
	if len(listeners) != 1 {
		t.Errorf("the listener changes, so Envoy drains it: %v", listeners)
	}
}

func TestLinkedServicesShareNoNames(t *testing.T) {
	build := func(in *proxy.Inbound) *Resources {
		snap := gatewayOf(wire.ServiceKindTerminatingGateway, nil)
		snap.Inbound = []*proxy.Inbound{in}
		built, err := withSystemRoots().Build(snap)
		if err != nil {
			t.Fatal(err)
		}
		return built
	}
	const sni = "v1.db.default.dc1.internal.td"
	db, dotted := outsider("db", &wire.GatewayService{}, "http"), outsider("v1.db", &wire.GatewayService{}, "http")
	db.Behind.Resolver = &api.ServiceResolverConfigEntry{Subsets: map[string]api.ServiceResolverSubset{"v1": {}}}
	db.Behind.Subsets = map[string]*proxy.Instances{"v1": instancesOf()}
	ofSubset, ofDotted, name := build(db), build(dotted), linkedName("v1.db", sni)
	for _, kind := range []Kind{Cluster, Endpoint, Route} {
		if ofSubset.Of[kind][sni] == nil || ofSubset.Of[kind][name] != nil || ofDotted.Of[kind][sni] != nil || ofDotted.Of[kind][name] == nil {
			t.Errorf("db has %v, and v1.db has %v", ofSubset.Of[kind], ofDotted.Of[kind])
		}
	}
	for id := range ofDotted.Of[Listener] {
		expect(t, ofDotted, Listener, map[string][]string{id: {`"serverNames":["` + sni, `"routeConfigName":"` + name}})
	}
	expect(t, ofDotted, Cluster, map[string][]string{name: {`"altStatName":"` + sni}})
	dotted.Behind.Settings.EnvoyExtensions = []api.EnvoyExtension{
		{Name: api.BuiltinAWSLambdaExtension, Arguments: map[string]any{"ARN": "arn:aws:lambda:us-east-1:111111111111:function:db"}},
	}
	expect(t, build(dotted), Cluster, map[string][]string{name: {`"altStatName":"` + sni, "lambda.us-east-1"}})
}

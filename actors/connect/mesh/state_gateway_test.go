package mesh

import (
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/apigateway"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// gatewayResults returns the results that every gateway needs to start. The gateway is named gw.
func gatewayResults(kind wire.ServiceKind, more map[dependency]any) *watchResults {
	own := &localProxy{node: &wire.Node{Node: "n"}, service: &wire.NodeService{Kind: kind, ID: "gw", Service: "gw"}}
	res := newWatchResults()
	for dep, value := range map[dependency]any{
		localProxyOf{"gw"}: own, settingsOf{own}: &wire.ServiceConfigResponse{}, rootsOf{}: &wire.IndexedCARoots{},
		entryOf{api.MeshConfig, api.MeshConfigMesh}: &wire.ConfigEntryResponse{}, jwtProviders{}: &proxy.JWTProviders{},
	} {
		res.results[dep] = watchResult{value: value}
	}
	for dep, value := range more {
		res.results[dep] = watchResult{value: value}
	}
	return res
}

func (res *watchResults) gateway() *proxy.Snapshot {
	return res.buildSnapshot(settings{datacenter: "dc1", domains: "consul. "}, proxyKey{service: "gw"})
}

// chainResult returns the dependency and result for a service's discovery chain.
func chainResult(service string) (dependency, any) {
	return chainOf{service: service, in: "dc1"}, &proxy.Chain{DiscoveryChain: &wire.DiscoveryChain{ServiceName: service}}
}

func linksTo(port int, services ...string) *wire.IndexedGatewayServices {
	links := &wire.IndexedGatewayServices{}
	for _, s := range services {
		links.Services = append(links.Services, &wire.GatewayService{Service: wire.ServiceName{Name: s}, Port: port})
	}
	return links
}

func TestIngressGateway(t *testing.T) {
	ten, five, zero := uint32(10), uint32(5), uint32(0)
	e := &api.IngressGatewayConfigEntry{
		Defaults: &api.IngressServiceConfig{MaxConnections: &ten, PassiveHealthCheck: &api.PassiveHealthCheck{MaxFailures: 7, MaxEjectionPercent: &zero}},
		Listeners: []api.IngressListener{
			{Port: 1, TLS: &api.GatewayTLSConfig{Enabled: true}, Services: []api.IngressService{{Name: "web", Hosts: []string{"web.example.com:1", "ü", "web.example.com"}}, {Name: "*", MaxPendingRequests: &five}}},
			{Port: 2, Services: []api.IngressService{{Name: "web", MaxConnections: &five, PassiveHealthCheck: &api.PassiveHealthCheck{MaxFailures: 3}}}},
		},
	}
	links := linksTo(1, "web", "db")
	links.Services = append(links.Services, linksTo(2, "web").Services...)
	web, toWeb := chainResult("web")
	db, toDB := chainResult("db")
	leaf := leafOf{service: "gw", names: "*.ingress.consul *.ingress.dc1.consul web.example.com"}
	res := gatewayResults(wire.ServiceKindIngressGateway, map[dependency]any{
		entryOf{api.IngressGateway, "gw"}: &wire.ConfigEntryResponse{Entry: e}, servicesAt{"gw"}: links, web: toWeb, db: toDB,
	})
	if snap := res.gateway(); snap != nil {
		t.Errorf("without a certificate, the gateway begins with %+v", snap)
	}
	if _, ok := res.needed[leaf]; !ok {
		t.Fatalf("no question for the certificate %+v: %+v", leaf, res.needed)
	}
	res.results[leaf] = watchResult{value: &wire.IssuedCert{}}
	snap := res.gateway()
	if snap == nil || len(snap.Ingress.Services) != 3 || snap.Ingress.Services[1].IngressService != &e.Listeners[0].Services[1] || len(snap.Upstreams) != 2 {
		t.Fatalf("the gateway is %+v", snap)
	}
	for i, want := range []struct {
		id          string
		connections int
		pending     *int
		failures    uint32
	}{{"db", 10, ptr(5), 7}, {"web", 5, nil, 3}} {
		u := snap.Upstreams[i]
		got, err := proxy.ToUpstreamOf(u.Settings.Config)
		if err != nil || u.ID != want.id || *got.Limits.MaxConnections != want.connections || (got.Limits.MaxPendingRequests == nil) != (want.pending == nil) ||
			got.PassiveHealthCheck.MaxFailures != want.failures || got.PassiveHealthCheck.MaxEjectionPercent != nil {
			t.Errorf("upstream %s has %+v, %v; want %+v", u.ID, got, err, want)
		}
	}
	if again := res.gateway(); again.Upstreams[0].Settings != snap.Upstreams[0].Settings {
		t.Error("the same answers give other settings")
	}
}

func ptr[T any](v T) *T { return &v }

func TestIngressGatewayWithoutEntry(t *testing.T) {
	res := gatewayResults(wire.ServiceKindIngressGateway, map[dependency]any{entryOf{api.IngressGateway, "gw"}: &wire.ConfigEntryResponse{}, servicesAt{"gw"}: linksTo(1)})
	if snap := res.gateway(); snap == nil || snap.Ingress.Entry != nil {
		t.Errorf("the gateway waits for an entry: %+v", snap)
	}
}

// A terminating gateway does not wait for a service whose certificate it may not have.
func TestTerminatingGateway(t *testing.T) {
	links := linksTo(0, "hosts", "web", "secret")
	links.Services[0].ServiceKind = wire.GatewayServiceDestination
	resolver := &api.ServiceResolverConfigEntry{Subsets: map[string]api.ServiceResolverSubset{"v1": {Filter: "x"}}}
	results := map[dependency]any{
		servicesAt{"gw"}: links, entryOf{api.ServiceResolver, "web"}: &wire.ConfigEntryResponse{Entry: resolver},
		plainInstancesOf{"web", "dc1", ""}: &proxy.Instances{}, plainInstancesOf{"web", "dc1", "x"}: &proxy.Instances{}, plainInstancesOf{"secret", "dc1", ""}: &proxy.Instances{},
	}
	for _, service := range []string{"hosts", "web", "secret"} {
		results[serviceSettingsOf{service}], results[intentionsTo{service}] = &wire.ServiceConfigResponse{}, &proxy.Intentions{}
		if service != "secret" {
			results[leafOf{service: service}] = &wire.IssuedCert{}
		}
	}
	snap := gatewayResults(wire.ServiceKindTerminatingGateway, results).gateway()
	if snap == nil || len(snap.Inbound) != 2 || snap.Inbound[0].Behind.Instances != nil || snap.Inbound[1].Behind.Subsets["v1"] == nil {
		t.Errorf("the gateway is %+v", snap)
	}
}

func TestMeshGateway(t *testing.T) {
	names := &wire.IndexedServiceList{Services: []wire.ServiceName{{Name: "consul"}, {Name: "web"}}}
	snap := gatewayResults(wire.ServiceKindMeshGateway, map[dependency]any{
		services{}: names, instancesOf{service: "consul", datacenter: "dc1"}: &proxy.Instances{},
		instancesOf{service: "web", datacenter: "dc1"}: &proxy.Instances{Nodes: make(wire.CheckServiceNodes, 1)},
		datacenters{}: &[]string{"dc1", "dc2", "dc3"}, gatewaysOf{"dc2"}: &proxy.Instances{}, gatewaysOf{"dc3"}: &proxy.Instances{Nodes: make(wire.CheckServiceNodes, 1)},
	}).gateway()
	if snap == nil || len(snap.Mesher.Services) != 1 || snap.Mesher.Services[0].Name != "web" || len(snap.Mesher.Datacenters) != 1 || snap.Mesher.Datacenters[0].Name != "dc3" {
		t.Errorf("the gateway is %+v", snap)
	}
}

func TestAPIGateway(t *testing.T) {
	bound := &apigateway.Bound{Listeners: []apigateway.BoundListener{
		{Name: "http", Routes: []apigateway.Reference{{Kind: api.HTTPRoute, Name: "r"}, {Kind: api.HTTPRoute, Name: "deleted"}}, Certificates: []apigateway.Reference{{Kind: api.InlineCertificate, Name: "c"}}},
		{Name: "tcp", Routes: []apigateway.Reference{{Kind: api.TCPRoute, Name: "r"}}},
	}}
	e := &api.APIGatewayConfigEntry{Listeners: []api.APIGatewayListener{{Name: "idle", Protocol: "tcp"}, {Name: "tcp", Protocol: "tcp"}, {Name: "http", Hostname: "*.example.com", TLS: api.APIGatewayTLSConfiguration{Certificates: []api.ResourceReference{
		{Name: "c"}, {Kind: api.FileSystemCertificate, Name: "c"},
	}}}, {Name: "only unbound routes"}}}
	attached := []api.ResourceReference{{Name: "gw"}}
	rejected := api.ConfigEntryStatus{Conditions: []api.Condition{{Type: "Accepted", Status: api.ConditionStatusFalse}}}
	web, toWeb := chainResult("web")
	db, toDB := chainResult("db")
	snap := gatewayResults(wire.ServiceKindAPIGateway, map[dependency]any{
		entryOf{api.APIGateway, "gw"}: &wire.ConfigEntryResponse{Entry: e}, boundRoutesOf{"gw"}: bound, leafOf{service: "gw"}: &wire.IssuedCert{}, web: toWeb, db: toDB,
		httpRoutes{}: &[]*api.HTTPRouteConfigEntry{
			{Name: "r", Rules: []api.HTTPRouteRule{{Services: []api.HTTPService{{Name: "web"}, {Name: "unknown"}}}}},
			{Name: "new", Parents: attached}, {Name: "elsewhere", Status: rejected}, {Name: "rejected", Parents: attached, Status: rejected},
			{Name: "new with JWT", Parents: attached, Rules: []api.HTTPRouteRule{{Filters: api.HTTPFilters{JWT: &api.JWTFilter{}}}}},
		},
		entryOf{api.FileSystemCertificate, "c"}: &wire.ConfigEntryResponse{Entry: &api.FileSystemCertificateConfigEntry{}},
		entryOf{api.TCPRoute, "r"}:              &wire.ConfigEntryResponse{Entry: &api.TCPRouteConfigEntry{Services: []api.TCPService{{Name: "db"}}}},
		entryOf{api.InlineCertificate, "c"}:     &wire.ConfigEntryResponse{Entry: &api.InlineCertificateConfigEntry{}},
	}).gateway()
	if snap == nil || len(snap.API.Listeners) != 3 || len(snap.API.Listeners[0].TCPRoutes) != 1 || len(snap.API.Listeners[1].HTTPRoutes) != 1 || len(snap.API.Listeners[1].Certificates) != 1 {
		t.Fatalf("the gateway is %+v", snap)
	}
	if l := snap.API.Listeners[1]; len(l.Files) != 1 || len(l.Unbound) != 2 || l.Unbound[0].Name != "rejected" || l.Unbound[1].Name != "new with JWT" {
		t.Errorf("the listener is %+v", l)
	}
	var ids []string
	for _, u := range snap.Upstreams {
		ids = append(ids, u.ID)
	}
	if !slices.Equal(ids, []string{"db", "web"}) {
		t.Errorf("upstreams %s", strings.Join(ids, " "))
	}
}

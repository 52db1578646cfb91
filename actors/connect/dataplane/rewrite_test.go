package dataplane_test

import (
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// TestRewriteKeepsItsPrefix checks that no client of an ingress or API gateway reaches a path outside a rewritten prefix.
func TestRewriteKeepsItsPrefix(t *testing.T) {
	free, m := ports(t, 3), newMesh(t)
	m.add("a", "http", free[0], echo(t, "a"))
	ingress := m.gateway("edge", wire.ServiceKindIngressGateway, 0)
	ingress.Upstreams = []*proxy.Upstream{routed(to(m.domain, "a", "http", 0, free[0]),
		rewriting(api.ServiceRouteHTTPMatch{PathPrefix: "/v1/"}, "/pub/"), rewriting(api.ServiceRouteHTTPMatch{PathPrefix: "/v1"}, "/pub/"),
	)}
	services := []api.IngressService{{Name: "a", Hosts: []string{"*"}}}
	ingress.Ingress = &proxy.Ingress{
		Entry: &api.IngressGatewayConfigEntry{Listeners: []api.IngressListener{{Port: free[1], Protocol: "http", Services: services}}},
		Leaf:  m.leaf("edge"), Services: []proxy.IngressService{{Name: "a", IngressService: &services[0]}},
	}
	gateway := m.gateway("gw", wire.ServiceKindAPIGateway, 0)
	gateway.Upstreams = []*proxy.Upstream{distinct(to(m.domain, "a", "http", 0, free[0]))}
	gateway.API = &proxy.API{Entry: &api.APIGatewayConfigEntry{Name: "gw"}, Leaf: m.leaf("gw"), Listeners: []*proxy.APIListener{{
		APIGatewayListener: &api.APIGatewayListener{Name: "plain", Port: free[2], Protocol: "http"},
		HTTPRoutes: []*api.HTTPRouteConfigEntry{{Name: "r", Rules: []api.HTTPRouteRule{{
			Matches: []api.HTTPMatch{{Path: api.HTTPPathMatch{Match: api.HTTPPathMatchPrefix, Value: "/v1"}}},
			Filters: api.HTTPFilters{URLRewrite: &api.URLRewrite{Path: "/pub/"}}, Services: []api.HTTPService{{Name: "a"}},
		}}}},
	}}}
	m.run()
	cases := map[string]string{"/v1/x": "200 a/pub/x[]", "/v1/..x": "200 a/pub/..x[]", "/v1/x..?to=/../": "200 a/pub/x..[]"}
	for _, path := range []string{"/v1../x", "/v1..", "/v1..?a", "/v1/../x", "/v1/a/../../x", "/v1%2e%2E/x", "/v1/..%2fx", "/v1/..;/x", "/v1/.%252e%5cx"} {
		cases[path] = "403 RBAC: access denied"
	}
	for _, port := range free[1:] {
		for path, want := range cases {
			until(t, path+" "+want, func() string { return path + " " + browse(port, false, "a.example", path) })
		}
	}
}

package proxy

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// gatewayWith returns an API gateway whose listeners all serve one route. Both are given as JSON.
func gatewayWith(t *testing.T, gateway, rules string) *Snapshot {
	t.Helper()
	snap := &Snapshot{API: &API{Entry: &api.APIGatewayConfigEntry{}}, Tokens: &JWTProviders{Providers: map[string]*api.JWTProviderConfigEntry{
		"idp":     {JSONWebKeySet: &api.JSONWebKeySet{Remote: &api.RemoteJWKS{}}},
		"keyless": {JSONWebKeySet: &api.JSONWebKeySet{Local: &api.LocalJWKS{JWKS: "e30="}}},
	}}}
	snap.Upstreams = []*Upstream{{ID: "a", Chain: &Chain{DiscoveryChain: &wire.DiscoveryChain{Protocol: "http", StartNode: "a", Nodes: map[string]*wire.DiscoveryNode{"a": {}}}}}}
	route := &api.HTTPRouteConfigEntry{Name: "r"}
	if json.Unmarshal([]byte(gateway), snap.API.Entry) != nil || json.Unmarshal([]byte(rules), &route.Rules) != nil {
		t.Fatalf("invalid JSON: %s %s", gateway, rules)
	}
	for i := range snap.API.Entry.Listeners {
		snap.API.Listeners = append(snap.API.Listeners, &APIListener{
			APIGatewayListener: &snap.API.Entry.Listeners[i], HTTPRoutes: []*api.HTTPRouteConfigEntry{route},
			TCPRoutes: []*api.TCPRouteConfigEntry{{Services: []api.TCPService{{Name: "a"}}}},
		})
	}
	return snap
}

const (
	plainGateway = `{"Listeners":[{}]}`
	toA          = `"Services":[{"Name":"a"}]`
	jwtOfIDP     = `{"JWT":{"Providers":[{"Name":"idp"}]}}`
)

// An unenforceable rule must keep its place before the open rule that would otherwise get its requests.
func TestRulesAreNeverDropped(t *testing.T) {
	const admin = `"Matches":[{"Path":{"Match":"prefix","Value":"/admin"}}],`
	for rule, want := range map[string]string{
		admin + `"Filters":{"JWT":{"Providers":[{"Name":"gone"}]}},` + toA:                     "does not exist",
		admin + `"Filters":{"JWT":{"Providers":[{"Name":"idp"},{"Name":"keyless"}]}},` + toA:   "contains no keys",
		admin + `"Filters":{"JWT":{"Providers":[null]}},` + toA:                                "names no provider",
		admin + `"Services":[{"Name":"a","Filters":{"ExtProc":[{}]}}]`:                         "ExtProc",
		admin + `"Services":[{"Name":"a","TLS":{"SDS":{"CertResource":"c"}}}]`:                 "does not use TLS",
		admin + `"Services":[{"Name":"a"},{"Name":"a","Filters":{"URLRewrite":{"Path":"/"}}}]`: "different URLRewrite",
		admin + `"Services":[{"Name":"unreadable"}]`:                                           "discovery chains",
		`"Matches":[{"Path":{"Match":"regex","Value":"/admin("}}],` + toA:                      "missing closing",
		`"Filters":{"ExtAuthz":{"Enabled":true}},` + toA:                                       "ExtAuthz",
	} {
		ports, problems := gatewayWith(t, plainGateway, `[{`+toA+`},{`+rule+`}]`).APIPorts()
		host := ports[0].Hosts[0]
		routes := host.Chain.Nodes["router"].Routes // the first one denies hidden dot segments
		if len(routes) != len(host.Policies) || routes[1].NextNode != "" || host.Policies[1].Err == nil || !host.Policies[len(routes)-1].Open() {
			t.Errorf("%s: the policies are %+v", rule, host.Policies)
		}
		if len(problems) != 1 || !strings.Contains(problems[0].Error(), want) {
			t.Errorf("%s: the problems are %v, want %q", rule, problems, want)
		}
	}
}

func TestPortsThatRefuse(t *testing.T) {
	for gateway, want := range map[string]string{
		`{"Listeners":[{"Protocol":"tcp","Default":` + jwtOfIDP + `}]}`:                                     "cannot verify a JWT",
		`{"Listeners":[{"TLS":{"Certificates":[{"Kind":"file-system-certificate","Name":"c"}]}}]}`:          `"c" not found`,
		`{"TLS":{"SDS":{"CertResource":"c"}},"Listeners":[{}]}`:                                             "needs both",
		`{"Listeners":[{"TLS":{"SDS":{"ClusterName":"s","CertResource":"c"}}},{}]}`:                         "different TLS settings",
		`{"TLS":{"Enabled":true,"TLSMinVersion":"TLSv1_3"},"Listeners":[{"TLS":{"CipherSuites":["any"]}}]}`: "cipher suites",
	} {
		if ports, _ := gatewayWith(t, gateway, `[{`+toA+`}]`).APIPorts(); len(ports) != 1 || ports[0].Refused == nil || !strings.Contains(ports[0].Refused.Error(), want) {
			t.Errorf("%s: the ports are %+v, want one that refuses with %q", gateway, ports, want)
		}
	}
}

func TestListenersOnOnePortKeepTheirPolicies(t *testing.T) {
	for _, listeners := range []string{`{},{"Override":` + jwtOfIDP + `}`, `{"Override":` + jwtOfIDP + `},{}`} {
		ports, problems := gatewayWith(t, `{"Listeners":[`+listeners+`]}`, `[{`+toA+`}]`).APIPorts()
		if len(ports) != 1 || problems != nil || len(ports[0].Hosts[0].Policies[1].JWT) != 1 {
			t.Errorf("%s: the ports are %+v, the problems %v", listeners, ports, problems)
		}
	}
}

package envoy

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func certificateFor(t *testing.T, name string, hosts ...string) *api.InlineCertificateConfigEntry {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: hosts[0]}, DNSNames: hosts}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return &api.InlineCertificateConfigEntry{Name: name, Certificate: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), PrivateKey: "key"}
}

// apiOf returns a gateway with one listener for HTTP, and the routes a and b.
func apiOf(l api.APIGatewayListener, routes ...*api.HTTPRouteConfigEntry) *proxy.Snapshot {
	snap := gatewayOf(wire.ServiceKindAPIGateway, nil)
	snap.API = &proxy.API{
		Entry: &api.APIGatewayConfigEntry{Name: "gw", Listeners: []api.APIGatewayListener{l}}, Leaf: &wire.IssuedCert{},
		Listeners: []*proxy.APIListener{{APIGatewayListener: &l, HTTPRoutes: routes}},
	}
	for _, name := range []string{"a", "b"} {
		u := upstreamTo(name, 0)
		u.Chain.Protocol = "http"
		snap.Upstreams = append(snap.Upstreams, u)
	}
	return snap
}

func TestAPIGatewayCertificates(t *testing.T) {
	refs := []api.ResourceReference{{Name: "one"}, {Name: "two"}}
	snap := apiOf(api.APIGatewayListener{Name: "l", Port: 443, Protocol: "http", TLS: api.APIGatewayTLSConfiguration{Certificates: refs, MinVersion: "TLSv1_2"}},
		&api.HTTPRouteConfigEntry{Name: "r", Rules: []api.HTTPRouteRule{{Services: []api.HTTPService{{Name: "a"}}}}})
	snap.API.Listeners[0].Certificates = []*api.InlineCertificateConfigEntry{
		certificateFor(t, "one", "A.example.com", "both.example.com"), certificateFor(t, "two", "b.example.com", "both.example.com"),
	}
	built, err := new(Builder).Build(snap)
	if err != nil {
		t.Fatal(err)
	}
	expect(t, built, Listener, map[string][]string{"http:10.0.0.5:443": {
		`"filterChainMatch":{"serverNames":["a.example.com","both.example.com"]}`, `"filterChainMatch":{"serverNames":["b.example.com"]}`,
		`"tlsMinimumProtocolVersion":"TLSv1_2"`, `"name":"certificate:one"`, `"statPrefix":"ingress_upstream_default"`,
	}})
	if len(built.Of[Secret]) != 4 { // including the gateway's leaf and the roots
		t.Errorf("%d secrets, want 4", len(built.Of[Secret]))
	}
	snap.API.Listeners[0].Certificates = nil
	built, err = new(Builder).Build(snap)
	if text := textOf(t, built.Of[Listener]["http:10.0.0.5:443"]); !strings.Contains(text, `"filterChains":[{}]`) || err == nil || !strings.Contains(err.Error(), `"one" not found`) {
		t.Errorf("without its certificates, the listener must close connections: %s, %v", text, err)
	}
}

func TestAPIGatewayRoutes(t *testing.T) {
	match := func(path string) []api.HTTPMatch {
		return []api.HTTPMatch{{Path: api.HTTPPathMatch{Match: api.HTTPPathMatchPrefix, Value: path}}}
	}
	set := func(value string) api.HTTPFilters {
		return api.HTTPFilters{Headers: []api.HTTPHeaderFilter{{Set: map[string]string{"x": value}}}}
	}
	snap := apiOf(api.APIGatewayListener{Name: "l", Port: 80, Protocol: "http", Hostname: "*.example.com"},
		&api.HTTPRouteConfigEntry{Name: "first", Hostnames: []string{"a.example.com", "a.example.org"}, Rules: []api.HTTPRouteRule{
			{Matches: match("/"), Services: []api.HTTPService{{Name: "b"}}},
			{Matches: match("/long"), Filters: set("rule"), Services: []api.HTTPService{{Name: "a", Filters: set("service")}}},
		}},
		&api.HTTPRouteConfigEntry{Name: "second", Hostnames: []string{"a.example.com"}, Rules: []api.HTTPRouteRule{
			{Matches: match("/for-some-only"), Filters: api.HTTPFilters{JWT: &api.JWTFilter{}}, Services: []api.HTTPService{{Name: "a"}}},
			{Matches: match("/split"), Services: []api.HTTPService{{Name: "a", Weight: 3}, {Name: "b", Weight: 1}, {Name: "unknown", Weight: 0}}},
		}})
	// The service a has a router, whose last route leads on to a splitter.
	a := snap.Upstreams[0]
	target := a.Chain.StartNode
	a.Chain.Nodes["splitter:a"] = &wire.DiscoveryNode{Type: "splitter", Splits: []*wire.DiscoverySplit{{Weight: 50, NextNode: target}, {Weight: 50, NextNode: target, Definition: &api.ServiceSplit{RequestHeaders: &api.HTTPHeaderModifiers{Remove: []string{"y"}}}}}}
	a.Chain.Nodes["router:a"] = &wire.DiscoveryNode{Type: "router", Routes: []*wire.DiscoveryRoute{{NextNode: "splitter:a"}}}
	a.Chain.StartNode = "router:a"
	built, err := new(Builder).Build(snap)
	if err == nil || !strings.HasPrefix(err.Error(), "rule 0 of http-route/second refuses traffic: a JWT requirement names no provider") {
		t.Errorf("error %v", err)
	}
	const toA = `"name":"a.default.dc1.internal.td"`
	expect(t, built, Route, map[string][]string{"80": {
		`"virtualHosts":[{"name":"gw-l-`, `"domains":["a.example.com","a.example.com."],"routes":[`, `{"match":{"prefix":"/for-some-only"},"directResponse":{"status":503,`,
		`{"match":{"prefix":"/split","runtimeFraction":{"defaultValue":{"numerator":750000,"denominator":"MILLION"}}},` +
			`"route":{"weightedClusters":{"clusters":[{` + toA + `,"weight":5001},{` + toA + `,"weight":5000,"requestHeadersToRemove":["y"]}]}}},` +
			`{"match":{"prefix":"/split"},"route":{"cluster":"b.default.dc1.internal.td"}},` +
			`{"match":{"prefix":"/long"},"route":{"weightedClusters":{"clusters":[{` + toA + `,"weight":5000},{` + toA + `,"weight":5000,"requestHeadersToRemove":["y"]}]}},` +
			`"requestHeadersToAdd":[{"header":{"key":"x","value":"service"},"appendAction":"OVERWRITE_IF_EXISTS_OR_ADD"}]},` +
			`{"match":{"prefix":"/"},"route":{"cluster":"b.default.dc1.internal.td"}}]}]`,
	}})
}

func TestAPIGatewayRouteToTCPService(t *testing.T) {
	exact := func(path string) []api.HTTPMatch {
		return []api.HTTPMatch{{Path: api.HTTPPathMatch{Match: api.HTTPPathMatchExact, Value: path}}}
	}
	route := &api.HTTPRouteConfigEntry{Name: "r", Rules: []api.HTTPRouteRule{
		{Matches: exact("/a"), Services: []api.HTTPService{{Name: "a"}}}, {Services: []api.HTTPService{{Name: "a"}, {Name: "b"}}},
	}}
	snap := apiOf(api.APIGatewayListener{Name: "l", Port: 80, Protocol: "http"}, route)
	snap.Upstreams[0].Chain.Protocol = "tcp"
	built, err := new(Builder).Build(snap)
	expect(t, built, Route, map[string][]string{"80": {`{"path":"/a"},"directResponse":{"status":503`, `{"prefix":"/"},"route":{"cluster":"b.default.dc1.internal.td"}`}})
	if err == nil || strings.Count(err.Error(), `the service "a" refuses traffic: its protocol is tcp`) != 2 {
		t.Errorf("the problems are %v", err)
	}
	l := snap.API.Listeners[0]
	l.HTTPRoutes, l.Unbound = nil, l.HTTPRoutes
	if built, err = new(Builder).Build(snap); len(built.Of[Listener]) != 1 || err == nil || !strings.Contains(err.Error(), "the route to a, b is not bound") {
		t.Fatalf("without a bound route, the listeners are %v, and the problems are %v", built.Of[Listener], err)
	}
	expect(t, built, Route, map[string][]string{"80": {`{"path":"/a"},"directResponse":{"status":503`, `{"prefix":"/"},"directResponse":{"status":503`}})
}

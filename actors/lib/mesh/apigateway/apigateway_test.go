package apigateway

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// TestBind has an HTTP listener "web" for *.example.com with a certificate, and a TCP listener "db".
func TestBind(t *testing.T) {
	gateway := &api.APIGatewayConfigEntry{Name: "api", Listeners: []api.APIGatewayListener{
		{Name: "web", Protocol: "http", Hostname: "*.example.com", TLS: api.APIGatewayTLSConfiguration{Certificates: []api.ResourceReference{{Kind: api.InlineCertificate, Name: "cert"}}}},
		{Name: "db", Port: 5432, Protocol: "tcp"},
	}}
	protocols := map[string]string{"shop": "http", "native": "tcp"}
	http := func(name, listener, service string, hosts ...string) *api.HTTPRouteConfigEntry {
		r := &api.HTTPRouteConfigEntry{Name: name, Hostnames: hosts, Parents: []api.ResourceReference{{Name: "api", SectionName: listener}}}
		if service != "" {
			r.Rules = []api.HTTPRouteRule{{Services: []api.HTTPService{{Name: "shop"}, {Name: service}}}}
		}
		return r
	}
	tcp := func(name, parent string) *api.TCPRouteConfigEntry {
		return &api.TCPRouteConfigEntry{Name: name, Parents: []api.ResourceReference{{Name: parent}}, Services: []api.TCPService{{Name: "native"}}}
	}
	for _, tt := range []struct {
		name        string
		http        []*api.HTTPRouteConfigEntry
		tcp         []*api.TCPRouteConfigEntry
		certificate bool
		want        []string // parts of the result
	}{
		{"no_certificate", []*api.HTTPRouteConfigEntry{http("r", "", "shop")}, nil, false, []string{
			"api-gateway/api: Accepted False InvalidCertificates gateway references invalid certificates", `ResolvedRefs False InvalidCertificateRef certificate "cert" not found (web)`,
			"http-route/r: Accepted True Accepted route is valid; Bound False FailedToBind failed to bind route to gateway api: gateway has not been accepted",
		}},
		{"other_port_stays_bound", []*api.HTTPRouteConfigEntry{http("r", "", "shop")}, []*api.TCPRouteConfigEntry{tcp("t", "api")}, false, []string{
			"listener web: , certificates 0", "listener db: tcp-route/t",
		}},
		{"bound", []*api.HTTPRouteConfigEntry{http("r", "", "shop", "a.example.com")}, []*api.TCPRouteConfigEntry{tcp("t", "api")}, true, []string{
			"api-gateway/api: Accepted True Accepted gateway is valid", "Conflicted False NoConflict listener has no route conflicts (db)",
			"http-route/r: Accepted True Accepted route is valid; Bound True Bound successfully bound route",
			"listener web: http-route/r, certificates 1", "listener db: tcp-route/t, certificates 0", "service shop: http-route/r", "service native: tcp-route/t",
		}},
		{"conflict", nil, []*api.TCPRouteConfigEntry{tcp("t", "api"), tcp("u", "api")}, true, []string{"Conflicted True RouteConflict TCP-based listeners currently only support binding a single route (db)"}},
		{"no_gateway", nil, []*api.TCPRouteConfigEntry{tcp("t", "x")}, true, []string{"Bound False GatewayNotFound gateway was not found"}},
		{"no_service", []*api.HTTPRouteConfigEntry{http("r", "web", "")}, nil, true, []string{
			"Accepted False NoUpstreamServicesTargeted route must target at least one upstream service; Bound False FailedToBind failed to bind route to gateway api: route has not been accepted (web)"}},
		{"other_host", []*api.HTTPRouteConfigEntry{http("r", "web", "shop", "a.example.org", "badexample.com")}, nil, true, []string{"listener web is does not have any hostnames that match the route"}},
		{"other_protocol", []*api.HTTPRouteConfigEntry{http("r", "db", "shop")}, nil, true, []string{"failed to bind route r to gateway api: listener db is not a http listener"}},
		{"other_listener", []*api.HTTPRouteConfigEntry{http("r", "x", "shop")}, nil, true, []string{"failed to bind route r to gateway api with listener 'x'"}},
		{"one_tcp_service", []*api.HTTPRouteConfigEntry{http("r", "", "native")}, nil, true, []string{
			`successfully bound route; Enforced False TrafficRefused the service "native" refuses traffic: route protocol does not match`, "listener web: http-route/r",
		}},
		{"one_bad_chain", []*api.HTTPRouteConfigEntry{http("r", "", "y")}, nil, true, []string{`the service "y" refuses traffic: no y`, "listener web: http-route/r"}},
		{"only_tcp_services", []*api.HTTPRouteConfigEntry{{Name: "r", Rules: []api.HTTPRouteRule{{Services: []api.HTTPService{{Name: "native"}, {Name: "native"}}}}}}, nil, true,
			[]string{"Accepted False InvalidDiscoveryChain route protocol does not match targeted service protocol"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := describe(Bind(Entries{
				Gateways: []*api.APIGatewayConfigEntry{gateway}, HTTPRoutes: tt.http, TCPRoutes: tt.tcp,
				HasCertificate: func(kind, name string) bool { return tt.certificate && kind+"/"+name == "inline-certificate/cert" },
				Protocol: func(service string) (string, error) {
					if protocols[service] == "" {
						return "", errors.New("no " + service)
					}
					return protocols[service], nil
				},
			}))
			for _, want := range tt.want {
				if !strings.Contains(got, want) {
					t.Errorf("%s\nlacks %s", got, want)
				}
			}
		})
	}
}

func describe(r *Result) string {
	var lines []string
	for of, conditions := range r.Conditions {
		var texts []string
		for _, c := range conditions {
			text := fmt.Sprint(c.Type, " ", c.Status, " ", c.Reason, " ", c.Message)
			if c.Resource.SectionName != "" {
				text += " (" + c.Resource.SectionName + ")"
			}
			texts = append(texts, text)
		}
		lines = append(lines, of.Kind+"/"+of.Name+": "+strings.Join(texts, "; "))
	}
	names := func(refs []Reference) string {
		var all []string
		for _, ref := range refs {
			all = append(all, ref.Kind+"/"+ref.Name)
		}
		return strings.Join(all, " ")
	}
	for _, b := range r.Bound {
		for _, l := range b.Listeners {
			lines = append(lines, fmt.Sprintf("listener %s: %s, certificates %d", l.Name, names(l.Routes), len(l.Certificates)))
		}
		for service, routes := range b.Services {
			lines = append(lines, "service "+service.Name+": "+names(routes))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// TestEntry checks that Consul servers and the HTTP API can read a gateway's bindings.
func TestEntry(t *testing.T) {
	route := Reference{Kind: api.TCPRoute, Name: "t"}
	e, err := (&Bound{Name: "api", Listeners: []BoundListener{{Name: "db", Routes: []Reference{route}}}, Services: map[wire.ServiceName][]Reference{{Name: "native"}: {route}}}).Entry()
	if err != nil {
		t.Fatal(err)
	}
	if got := BoundBy(e); got.Name != "api" || len(got.Listeners) != 1 || got.Listeners[0].Name != "db" || !slices.Equal(got.Listeners[0].Routes, []Reference{route}) {
		t.Errorf("the entry is read as %+v", got)
	}
	if got := BoundBy(nil); len(got.Listeners) != 0 {
		t.Errorf("without an entry, the gateway serves %+v", got)
	}
	text, err := e.(*wire.OpaqueConfigEntry).MarshalJSON()
	const want = `{"Kind":"bound-api-gateway","Listeners":[{"Certificates":null,"Name":"db","Routes":[{"Kind":"tcp-route","Name":"t","SectionName":""}]}],"Name":"api","Services":{"native":[{"Kind":"tcp-route","Name":"t","SectionName":""}]}}`
	if err != nil || string(text) != want {
		t.Errorf("%s, %v", text, err)
	}
}

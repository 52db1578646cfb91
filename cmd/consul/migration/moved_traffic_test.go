package migration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
)

var routedShop = map[string][]json.RawMessage{
	api.HTTPRoute:       {[]byte(`{"Kind":"http-route","Name":"r","Rules":[{"Services":[{"Name":"shop"},{"Name":"cart"}]}]}`)},
	api.ServiceRouter:   {[]byte(`{"Kind":"service-router","Name":"shop","Routes":[{}]}`), []byte(`{"Kind":"service-router","Name":"db","Routes":[{}]}`)},
	api.ServiceResolver: {[]byte(`{"Kind":"service-resolver","Name":"cart"}`)},
}

func TestChainsBehindAPIGatewaysAreReported(t *testing.T) {
	c := &cluster{}
	affected := reportEnforced(c, routedShop)
	if !affected[api.HTTPRoute] || !c.mayRefuse || len(c.findings) != 2 ||
		c.findings[0].Subject != "http-route r: the service-router of shop" || c.findings[1].Subject != "http-route r: the service-resolver of cart" {
		t.Errorf("the findings are %v", c.findings)
	}
}

func TestFailoverIsReported(t *testing.T) {
	c := &cluster{}
	reportEnforced(c, map[string][]json.RawMessage{api.ServiceResolver: {
		[]byte(`{"Kind":"service-resolver","Name":"cart"}`), []byte(`{"Kind":"service-resolver","Name":"db","Failover":{"*":{"Datacenters":["dc2"]}}}`),
	}})
	if len(c.findings) != 1 || c.findings[0].Subject != "failover of db" {
		t.Errorf("the findings are %v", c.findings)
	}
}

func TestChainsOfNamedPortsAreReported(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ports := map[string]string{"/v1/health/service/db": `{"Name":"sql"}`}[r.URL.Path]
		_, _ = fmt.Fprintf(w, `[{"Service":{"Ports":[%s]}}]`, ports)
	}))
	defer server.Close()
	agent, err := api.NewClient(&api.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{agent: agent}
	if err := reportPortChains(t.Context(), c, routedShop); err != nil || len(c.findings) != 1 || !strings.HasSuffix(c.findings[0].Subject, "named ports: db") {
		t.Errorf("the findings are %v, the error %v", c.findings, err)
	}
}

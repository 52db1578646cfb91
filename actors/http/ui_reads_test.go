package http

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/http/ui"
)

// TestSmallerResponsesAreOnlyForPages alternates between a page and an API client, which must not get each other's cached response.
func TestSmallerResponsesAreOnlyForPages(t *testing.T) {
	s := newTestAgent(t)
	a := s.api(t)
	s.register(t, a, `{"Node":"ext","Address":"10.1.1.1","Service":{"Service":"db","Tags":["v1"]}}`)
	for target, want := range map[string]string{
		"/v1/internal/ui/services":        `[{"Name":"db","Tags":["v1"],"Nodes":["ext"],"InstanceCount":1}]`,
		"/v1/internal/ui/services?health": `[{"Name":"db","Tags":["v1"],"Nodes":["ext"],"InstanceCount":1,"Listed":true}]`,
		"/v1/catalog/services?only=index": `{}`,
	} {
		full := call(a, http.MethodGet, target, "")
		for range 3 {
			page := serveOne(a, httptest.NewRequestWithContext(ui.WithMemory(t.Context(), &pageMemory{}), http.MethodGet, target, nil))
			if page.Body.String() != want || page.Header().Get("X-Consul-Index") != full.Header().Get("X-Consul-Index") {
				t.Errorf("%s: a page gets %s with %v, want %s", target, page.Body, page.Header(), want)
			}
			if got := call(a, http.MethodGet, target, "").Body.String(); got != full.Body.String() || len(got) <= len(want) {
				t.Errorf("%s: a client gets %s", target, got)
			}
		}
	}
}

// TestMapFindsDeadProxyAmongFailures makes the page select the dead proxy with a filter, because many services are critical.
func TestMapFindsDeadProxyAmongFailures(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.UI.Path = "/ui/"
	a := s.api(t)
	const register = `{"Node":"n","Address":"10.0.0.1","Service":{"Service":%[1]q%[2]s},"Checks":[
		{"CheckID":"%[1]s-1","ServiceID":%[1]q,"Status":"passing"},{"CheckID":"%[1]s-2","ServiceID":%[1]q,"Status":%[3]q}]}`
	for i := range 12 {
		name, own, proxy := fmt.Sprint("s", i), "critical", "passing"
		if i == 5 {
			own, proxy = proxy, own
		}
		s.register(t, a, fmt.Sprintf(register, name, "", own))
		s.register(t, a, fmt.Sprintf(register, name+"-sidecar-proxy", `,"Kind":"connect-proxy","Port":1,"Proxy":{"DestinationServiceName":"`+name+`"}`, proxy))
	}
	if page := call(a, http.MethodGet, "/ui/dc1/mesh", "").Body.String(); !strings.Contains(page, "the proxy is down on 1 instance") {
		t.Errorf("the page omits the dead proxy:\n%s", page)
	}
}

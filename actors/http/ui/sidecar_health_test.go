package ui

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// deadSidecar has two passing instances of web. The proxy of the first is down, and has the given name and ID.
func deadSidecar(name, id string) *fakeAPI {
	node := &wire.Node{Node: "elm"}
	dead := &wire.HealthCheck{Node: "elm", CheckID: "listening", Status: wire.HealthCritical, ServiceName: name, ServiceID: id, Output: "connection refused"}
	proxy := func(id, of string) *wire.NodeService {
		s := &wire.NodeService{Kind: wire.ServiceKindConnectProxy, Service: name, ID: id}
		s.Proxy.DestinationServiceName, s.Proxy.DestinationServiceID = "web", of
		return s
	}
	all := wire.CheckServiceNodes{
		{Node: node, Service: &wire.NodeService{Service: "web", ID: "a"}}, {Node: node, Service: &wire.NodeService{Service: "web", ID: "b"}},
		{Node: node, Service: proxy(id, "a"), Checks: wire.HealthChecks{dead}}, {Node: node, Service: proxy("b-sidecar-proxy", "b")},
	}
	api := withMesh(cluster("web"), "web")
	api.answers["/v1/internal/ui/services"], api.answers["/v1/health/state/critical"] = servicehealth.Summarize(all, nil), wire.HealthChecks{dead}
	api.answers["/v1/health/service/web"], api.answers["/v1/health/connect/web"] = all[:2], all[2:]
	api.answers["/v1/health/service/"+name] = all[2:]
	api.answers["/v1/internal/ui/mesh"] = &wire.MeshMap{Services: []*wire.MeshService{{Name: "web", Instances: 2, Critical: 1, Proxied: true}}}
	api.answers["/v1/internal/ui/node/elm"] = &wire.NodeInfo{Node: "elm", Services: []*wire.NodeService{all[0].Service, all[2].Service}, Checks: wire.HealthChecks{dead}}
	api.answers["/v1/session/node/elm"], api.answers["/v1/coordinate/nodes"] = wire.Sessions{}, wire.Coordinates{}
	api.answers["/v1/operator/autopilot/state"], api.answers["/v1/operator/raft/configuration"] = "403 Permission denied", "403 Permission denied"
	api.answers["/v1/operator/usage"] = "403 Permission denied"
	return api
}

func TestDeadSidecar(t *testing.T) {
	for name, id := range map[string]string{"web-sidecar-proxy": "a-sidecar-proxy", "envoy": "envoy-1"} {
		h := handler(deadSidecar(name, id))
		for page, want := range map[string]string{
			"services":                     "1 of 2|>web</a>|the proxy is down: connection refused",
			"overview":                     "1 of 2|web is degraded|the proxy is down: connection refused",
			"services/web/instances":       "1 of 2|the proxy is down on 1 instance|critical|>a</a>|the proxy is down: connection refused|passing|>b</a>",
			"services/web/instances/elm/a": "critical|the proxy is down: connection refused",
			"services/web/topology":        "1 of 2|the proxy is down on 1 instance|1 of 2 instances healthy: the proxy is down",
			"mesh":                         "degraded|1 of 2 instances healthy: the proxy is down on 1 instance",
			"mesh/proxies":                 "down</span>|>" + id + "</th>|>web</a>|>elm</a>|The proxy is down: connection refused",
			"nodes/elm":                    ">a</a>|the proxy is down: connection refused",
		} {
			text := get(h, "/ui/dc1/"+page, "Cookie", loginWith("x")).Body.String()
			shows(t, text, page, want)
			if strings.Contains(text, "2 of 2") || page != "nodes/elm" && strings.Contains(text, ">"+name+"</a>") {
				t.Errorf("%s ignores the proxy %s, or lists it as a service:\n%s", page, name, text)
			}
		}
	}
}

// TestMapReadsOnlyServicesWithDeadProxies has more critical services than a page reads by name, but only one with a dead proxy.
func TestMapReadsOnlyServicesWithDeadProxies(t *testing.T) {
	api := deadSidecar("envoy", "envoy-1")
	m := api.answers["/v1/internal/ui/mesh"].(*wire.MeshMap)
	for i := range maxServiceReads {
		m.Services = append(m.Services, &wire.MeshService{Name: fmt.Sprint("other-", i), Instances: 2, Critical: 1, Proxied: true})
	}
	shows(t, get(handler(api), "/ui/dc1/mesh").Body.String(), "the map", "the proxy is down on 1 instance")
	for _, r := range api.asked {
		if r.URL.Path == summariesPath && r.FormValue("filter") == "" || strings.Contains(r.URL.Path, "other-") {
			t.Errorf("the page reads %s", r.URL)
		}
	}
}

func TestConnectedProxyIsDown(t *testing.T) {
	api := deadSidecar("envoy", "envoy-1")
	api.answers["/v1/agent/proxies"] = json.RawMessage(`[{"ID": "envoy-1", "Service": "web", "EnvoyVersion": "1.40.0"}]`)
	for node, rows := range map[string]int{"elm": 1, "oak": 2} {
		api.answers["/v1/agent/self"] = json.RawMessage(`{"Config": {"NodeName": "` + node + `"}}`)
		text := get(handler(api), "/ui/dc1/mesh/proxies").Body.String()
		if shows(t, text, node, "down</span>|Envoy 1.40.0"); strings.Count(text, ">envoy-1</th>") != rows {
			t.Errorf("the agent %s should list envoy-1 %d times:\n%s", node, rows, text)
		}
	}
}

func TestProxiesOfOtherAgents(t *testing.T) {
	api := deadSidecar("envoy", "envoy-1")
	for want, check := range map[string]*wire.HealthCheck{
		"checks passing":  {ServiceID: "b-sidecar-proxy", Status: wire.HealthPassing},
		"checks critical": {CheckID: "serfHealth", Status: wire.HealthCritical},
		"no checks":       {CheckID: "serfHealth", Status: wire.HealthPassing},
	} {
		api.answers["/v1/health/service/envoy"].(wire.CheckServiceNodes)[1].Checks = wire.HealthChecks{check}
		shows(t, get(handler(api), "/ui/dc1/mesh/proxies").Body.String(), want, ">envoy-1</th>|"+want+"|>b-sidecar-proxy</th>|>web</a>|>elm</a>")
	}
}

func TestMissingUpstreams(t *testing.T) {
	api, web := healthyShop("web"), &wire.MeshService{Name: "web", Instances: 1, Proxied: true}
	mesh := &wire.MeshMap{Services: []*wire.MeshService{web}}
	for _, name := range []string{"a", "b", "c", "d", "tax"} {
		web.Calls, mesh.Services = append(web.Calls, &wire.MeshCall{To: name, Decision: "deny"}), append(mesh.Services, &wire.MeshService{Name: name})
	}
	api.answers["/v1/internal/ui/mesh"], api.answers["/v1/health/service/tax"] = mesh, wire.CheckServiceNodes{}
	for page, want := range map[string]string{
		"mesh":                  `missing|>c</a>|more problems below the map|class="map"|tax is not registered|id="problems"|missing|>d</a>`,
		"services/web/topology": "missing|correct the upstream",
		"services/tax/topology": "Nothing is registered under this name",
		"services/tax/traffic":  "No instance of tax is registered|correct the upstream",
	} {
		text := get(handler(api), "/ui/dc1/"+page).Body.String()
		if shows(t, text, page, want); strings.Contains(text, "Allow…") || strings.Contains(text, "has no proxy") {
			t.Errorf("%s blames an intention or a proxy:\n%s", page, text)
		}
	}
}

func TestServiceWithOnlyAProxyIsNotMissing(t *testing.T) {
	api := healthyShop("web")
	api.answers["/v1/internal/ui/mesh"] = &wire.MeshMap{Services: []*wire.MeshService{
		{Name: "web", Instances: 1, Proxied: true, Calls: []*wire.MeshCall{{To: "tax", Decision: "allow"}}}, {Name: "tax", Proxied: true},
	}}
	text := get(handler(api), "/ui/dc1/mesh").Body.String()
	if shows(t, text, "the map", ">down<|>tax</a>|only its proxy is registered"); strings.Contains(text, "missing") {
		t.Errorf("the map calls the service missing:\n%s", text)
	}
}

func TestDeadSidecarInLastHour(t *testing.T) {
	const sidecar = "web" + servicehealth.SidecarSuffix
	api, passing := deadSidecar(sidecar, "a"+servicehealth.SidecarSuffix), strings.Repeat("p", wire.HourMinutes)
	dead := wire.HealthHistory{
		Services:  []wire.HealthHour{{Service: sidecar, Minutes: passing[3:] + "wcc"}},
		Instances: []wire.HealthHour{{Service: sidecar, Node: "elm", ServiceID: "a" + servicehealth.SidecarSuffix, Minutes: passing[3:] + "ccc"}},
		Changes:   []wire.InstanceChange{{Node: "elm", ServiceID: "a" + servicehealth.SidecarSuffix, From: "passing", To: "critical", Output: "no listener"}},
	}
	h := handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if api.answers["/v1/health/history"] = dead; r.FormValue("service") == "web" {
			api.answers["/v1/health/history"] = wire.HealthHistory{Services: []wire.HealthHour{{Service: "web", Minutes: passing}}}
		}
		api.ServeHTTP(w, r)
	}))
	shows(t, get(h, "/ui/dc1/services/web/history").Body.String(), "the tab", "All instances|down for 2 min, degraded for 1 min|>a-sidecar-proxy</a>|critical for 3 min|no listener")
	shows(t, get(h, "/ui/dc1/services").Body.String(), "the list", "Last hour: down for 2 min, degraded for 1 min")
	if got := withProxyMinutes("?-ppcw", "ccc-pc", false); got != "?-wpcw" {
		t.Errorf("with proxies for only some instances, the minutes are %s", got)
	}
}

func TestUnboundRoute(t *testing.T) {
	api := deadSidecar("envoy", "envoy-1")
	api.answers["/v1/config/tcp-route"] = json.RawMessage(`[{"Name": "orphan"},
		{"Name": "fine", "Parents": [{"Name": "edge"}], "Status": {"Conditions": [{"Type": "Bound", "Status": "True"}]}},
		{"Name": "typo", "Parents": [{"Name": "egde"}], "Status": {"Conditions": [{"Type": "Bound", "Status": "False", "Message": "gateway was not found", "Resource": {"Name": "egde"}}]}}]`)
	text := get(handler(api), "/ui/dc1/mesh").Body.String()
	shows(t, text, "mesh", "The tcp-route orphan is not bound to a gateway|/config/tcp-route/typo|The tcp-route typo is not bound to egde|gateway was not found")
	if strings.Contains(text, "tcp-route fine") {
		t.Error("the page reports a bound route")
	}
}

func TestEmptyMeshAsksForLogin(t *testing.T) {
	api := withMesh(cluster("web"), "web")
	for path := range api.answers {
		if strings.HasPrefix(path, "/v1/config/") || path == "/v1/connect/intentions" || path == "/v1/peerings" || strings.HasSuffix(path, "proxy-troubles") {
			api.answers[path] = []string{}
		}
	}
	api.answers["/v1/internal/ui/mesh"], api.answers["/v1/agent/proxies"] = &wire.MeshMap{}, "403 Permission denied: anonymous token lacks permission 'agent:read'"
	delete(api.answers, "/v1/internal/federation-states")
	for _, allow := range []bool{false, true} {
		h := handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var questions []wire.ACLAuthorizationResponse
			if r.Method != http.MethodPost || json.NewDecoder(r.Body).Decode(&questions) != nil {
				api.ServeHTTP(w, r)
				return
			}
			for i := range questions {
				questions[i].Allow = allow
			}
			_ = json.NewEncoder(w).Encode(questions)
		}))
		for _, page := range []string{"mesh", "intentions", "mesh/gateways", "peers", "config"} {
			text := get(h, "/ui/dc1/"+page).Body.String()
			if asks := strings.Contains(text, `name="to" value="/ui/dc1/`+page+`"`); asks == allow || strings.Contains(text, " yet.") != allow {
				t.Errorf("%s, with permission %t:\n%s", page, allow, text)
			}
		}
		shows(t, get(h, "/ui/dc1/mesh/proxies", "Cookie", loginWith("x")).Body.String(), "proxies", "Log in to see proxies|Your token lacks the agent:read permission")
	}
}

func TestLeaderProbe(t *testing.T) {
	for leader, want := range map[string]int{`""`: http.StatusAccepted, `"10.0.0.1:8300"`: http.StatusNoContent} {
		api := cluster("web")
		api.answers["/v1/status/leader"] = json.RawMessage(leader)
		if got := get(handler(api), "/ui/dc1/kv/create?live=leader").Code; got != want {
			t.Errorf("with the leader %s: status %d, want %d", leader, got, want)
		}
	}
}

package ui

import (
	"html"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

// at returns an API whose agent runs on a node.
func at(node string, api *fakeAPI) *fakeAPI {
	api.answers["/v1/agent/self"] = map[string]any{"Config": map[string]string{"NodeName": node}}
	return api
}

func TestInstance(t *testing.T) {
	const page = "/ui/dc1/services/web/instances/web/b"
	h := handler(at("web", cluster("web")))
	shows(t, get(h, page).Body.String(), "an instance of this agent", `<h1>b |/b/remove">Remove|10.0.0.2|Begin the maintenance`)
	h = handler(at("other", cluster("web")))
	shows(t, get(h, page).Body.String(), "an instance of another agent", `<h1>b |consul maint -enable -service=b`)
	if got := get(h, "/ui/dc1/services/web/instances/web/x"); got.Code != http.StatusNotFound || !strings.Contains(got.Body.String(), "All instances of web") {
		t.Errorf("an instance that does not exist: %d %s", got.Code, got.Body)
	}
	if got := get(h, page+"/health-checks").Header().Get("Location"); got != page {
		t.Errorf("the address of Consul's page leads to %q", got)
	}

	api := cluster("web")
	instances := api.answers["/v1/health/service/web"].(wire.CheckServiceNodes)
	instances[1].Checks = append(instances[1].Checks, &wire.HealthCheck{CheckID: wire.ServiceMaintPrefix + "b", Status: wire.HealthCritical, Notes: "new disk"})
	shows(t, get(handler(at("web", api)), page).Body.String(), "an instance in maintenance", `In maintenance|new disk|End the maintenance`)

	hostileAPI := at(hostile, cluster(hostile))
	name := url.PathEscape(hostile)
	text := get(handler(hostileAPI), "/ui/dc1/services/"+name+"/instances/"+name+"/b").Body.String()
	if strings.Contains(text, "<script>") || strings.Contains(text, "<img src=x") || !strings.Contains(html.UnescapeString(text), hostile) {
		t.Errorf("the page has markup of a user, or not the text:\n%s", text)
	}
}

func TestInstanceChanges(t *testing.T) {
	for _, tt := range []struct {
		agent, page string
		form        url.Values
		sent        string // in this order
		next        string
	}{
		{"web", "web/b", url.Values{"enable": {"true"}, "reason": {"a b"}}, "PUT /v1/agent/service/maintenance/b?|enable=true|reason=a+b", "/web/b"},
		{"web", "web/b", url.Values{"enable": {"false"}}, "PUT /v1/agent/service/maintenance/b?|enable=false", "/web/b"},
		{"web", "web/b/remove", nil, "PUT /v1/agent/service/deregister/b", ""},
		{"other", "web/b/remove", nil, `PUT /v1/catalog/deregister|"Node":"web"|"ServiceID":"b"`, ""},
	} {
		api := at(tt.agent, cluster("web"))
		for _, path := range []string{"/v1/agent/service/maintenance/b", "/v1/agent/service/deregister/b", "/v1/catalog/deregister"} {
			api.answers[path] = true
		}
		h, sent := recorded(api)
		got := post(h, "/ui/dc1/services/web/instances/"+tt.page, tt.form)
		if want := "/ui/dc1/services/web/instances" + tt.next; got.Code != http.StatusSeeOther || got.Header().Get("Location") != want {
			t.Errorf("%s: %d to %q, want %q: %s", tt.page, got.Code, got.Header().Get("Location"), want, got.Body)
		}
		shows(t, *sent, tt.page, tt.sent)
	}
}

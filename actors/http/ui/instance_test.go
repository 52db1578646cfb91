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
	shows(t, get(h, page).Body.String(), "an instance of this agent", `<h1>b |/b/remove">Remove|10.0.0.2`)
	if got := get(h, "/ui/dc1/services/web/instances/web/x"); got.Code != http.StatusNotFound || !strings.Contains(got.Body.String(), "All instances of web") {
		t.Errorf("an instance that does not exist: %d %s", got.Code, got.Body)
	}
	if got := get(h, page+"/health-checks").Header().Get("Location"); got != page {
		t.Errorf("the address of Consul's page leads to %q", got)
	}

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
		sent        string // in this order
	}{
		{"web", "web/b/remove", "PUT /v1/agent/service/deregister/b"},
		{"other", "web/b/remove", `PUT /v1/catalog/deregister|"Node":"web"|"ServiceID":"b"`},
	} {
		api := at(tt.agent, cluster("web"))
		for _, path := range []string{"/v1/agent/service/deregister/b", "/v1/catalog/deregister"} {
			api.answers[path] = true
		}
		api.answers["/v1/internal/ui/node/web"] = &wire.NodeInfo{Node: "web", Services: []*wire.NodeService{{ID: "b", Service: "web"}}}
		h, sent := recorded(api)
		page := "/ui/dc1/services/web/instances/" + tt.page
		if got := post(h, page, nil); got.Code != http.StatusConflict || *sent != "" {
			t.Errorf("%s without a version: status %d, and the API got %q", tt.page, got.Code, *sent)
		}
		got := post(h, page, withVersion(h, page, nil))
		if want := "/ui/dc1/services/web/instances"; got.Code != http.StatusSeeOther || got.Header().Get("Location") != want {
			t.Errorf("%s: %d to %q, want %q: %s", tt.page, got.Code, got.Header().Get("Location"), want, got.Body)
		}
		shows(t, *sent, tt.page, tt.sent)
	}
}

package ui

import (
	"net/http"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// withImports responds to the request for imported instances. The peer east has the instances of cluster(name).
func withImports(fake *fakeAPI, name string) http.Handler {
	imports := &fakeAPI{answers: map[string]any{summariesPath: map[string]any{"east": fake.answers["/v1/health/service/"+name]}}}
	return handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("peer") == "*" {
			imports.ServeHTTP(w, r)
		} else {
			fake.ServeHTTP(w, r)
		}
	}))
}

func TestImportedServices(t *testing.T) {
	h := withImports(withMesh(cluster("web"), "web"), "web")
	shows(t, get(h, "/ui/dc1/peers/east").Body.String(), "the peer", `Imported|gone|no instance|web|10.0.0.1:80|10.0.0.2|critical|1 of 2|Exported`)
	shows(t, get(h, "/ui/dc1/services?filter=east").Body.String(), "services", `all</span> <b>1</b>|data-key="peer:east/web"|1 of 2|from east`)
	h = withImports(withMesh(cluster(hostile), hostile), hostile)
	staysText(t, get(h, "/ui/dc1/peers/east").Body.String())
	staysText(t, get(h, "/ui/dc1/services?filter=east").Body.String())
}

// TestMapWithUnknownCallees checks that the map does not vouch for a callee whose health it cannot read.
func TestMapWithUnknownCallees(t *testing.T) {
	for _, call := range []wire.MeshCall{{To: "db", Peer: "east"}, {To: "db", Datacenter: "dc2"}, {To: "db", Query: true}} {
		fake := cluster("web")
		fake.answers["/v1/internal/ui/mesh"] = wire.MeshMap{Services: []*wire.MeshService{{Name: "web", Instances: 1, Proxied: true, Calls: []*wire.MeshCall{&call}}}}
		page := get(handler(fake), "/ui/dc1/mesh").Body.String()
		shows(t, page, "the map", "The health of 1 connection|is unknown")
		if strings.Contains(page, "has a healthy instance") || strings.Contains(page, "cannot reach") {
			t.Errorf("%+v has a verdict:\n%s", call, page)
		}
	}
}

// TestCheckWithoutDefaultPolicy uses the responses of Consul's servers, which do not report the default policy.
func TestCheckWithoutDefaultPolicy(t *testing.T) {
	fake := withMesh(cluster("web"), "web")
	fake.answers["/v1/connect/intentions/check"] = wire.IntentionDecision{}
	for prefix, want := range map[string]string{"/": ">yes<", "/public": ">unknown<"} {
		permissions := []*api.IntentionPermission{{Action: "allow", HTTP: &api.IntentionHTTPPermission{PathPrefix: prefix}}}
		fake.answers["/v1/connect/intentions/match"] = map[string][]*wire.Intention{"db": {{SourceName: "web", DestinationName: "db", Permissions: permissions}}}
		shows(t, get(handler(fake), "/ui/dc1/intentions?source=web&destination=db").Body.String(), prefix, want)
	}
}

func TestCheckOfInvalidNames(t *testing.T) {
	h := handler(withMesh(cluster("web"), "web"))
	for _, query := range []string{"source=peer:east&destination=db", "source=a/b&destination=db", "source=web&destination=peer:east/db"} {
		if got := get(h, "/ui/dc1/intentions?"+query); got.Code != http.StatusBadRequest || !strings.Contains(got.Body.String(), "Invalid service name") {
			t.Errorf("%s: status %d:\n%s", query, got.Code, got.Body)
		}
	}
}

func TestSearchFindsAgentPages(t *testing.T) {
	fake := cluster("web")
	fake.answers["/v1/internal/ui/search"] = []wire.SearchGroup{}
	for text, page := range map[string]string{"members": "members", "servers": "servers", "usage": "top", "actors": "actors", "agent+log": "log"} {
		shows(t, get(handler(fake), "/ui/dc1/search?filter="+text).Body.String(), text, `<h2>Pages|href="/ui/dc1/agent/`+page+`"`)
	}
}

// A token with only peering:write cannot read the exported services, but the peering names them.
func TestDeletingAPeeringCountsHiddenExports(t *testing.T) {
	fake := cluster("web")
	fake.answers["/v1/peerings"] = []api.Peering{{Name: "east", State: api.PeeringStateActive, StreamStatus: api.PeeringStreamStatus{ExportedServices: []string{"db"}}}}
	for filtered, want := range map[string]string{"true": "stops exporting 1 service.", "": "stops exporting 0 services."} {
		h := handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/internal/ui/exported-services" {
				fake.ServeHTTP(w, r)
				return
			}
			w.Header().Set("X-Consul-Results-Filtered-By-ACLs", filtered)
			_, _ = w.Write([]byte("[]"))
		}))
		shows(t, get(h, "/ui/dc1/peers/east/delete").Body.String(), "the deletion", want)
	}
}

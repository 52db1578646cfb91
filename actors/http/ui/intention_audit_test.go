package ui

import (
	"encoding/json"
	"html"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

const auditPath = "/ui/dc1/intentions/audit"

func auditedCluster() *fakeAPI {
	api, now := cluster("web"), time.Now()
	pair := func(caller, callee, source string) telemetry.Pair {
		return telemetry.Pair{Caller: telemetry.Service{Name: caller}, Callee: telemetry.Service{Name: callee}, Source: source, LastSeen: now, LastAllowed: now}
	}
	api.answers["/v1/connect/traffic"] = telemetry.Summary{
		Since: now.Add(-time.Hour), Now: now, Coverage: []telemetry.Coverage{{Service: "db", Proxies: 1, Reporting: 1}},
		Pairs: []telemetry.Pair{pair("web", "db", telemetry.SourceBoth), pair("web", "tax", telemetry.SourceCaller), pair(hostile, "db", telemetry.SourceCallee)},
	}
	api.answers["/v1/connect/intentions"] = []*wire.Intention{{SourceName: "db", DestinationName: "old", Action: "allow"}, {SourceName: "x", DestinationName: "y", Action: "allow"}}
	api.answers["/v1/internal/ui/mesh"] = wire.MeshMap{DefaultAllow: true, Services: []*wire.MeshService{{Name: "db", Instances: 1}, {Name: "tax", Instances: 1}}}
	api.answers["/v1/config"] = true
	for _, kind := range []string{"router", "splitter", "resolver"} {
		api.answers["/v1/config/service-"+kind] = []string{}
	}
	return api
}

// auditWrites returns the query strings of the config entry writes.
func auditWrites(api *fakeAPI) (queries []string) {
	for _, r := range api.asked {
		if r.Method == http.MethodPut {
			queries = append(queries, r.URL.RawQuery)
		}
	}
	return queries
}

func TestAuditPage(t *testing.T) {
	page := get(New(Config{API: auditedCluster(), Datacenter: "dc1"}), auditPath).Body.String()
	if strings.Contains(page, "<script>") || strings.Count(page, `type="checkbox"`) != 2 {
		t.Errorf("the page has injected markup, or not two checkboxes:\n%s", page)
	}
	rest := html.UnescapeString(page)
	for _, want := range []string{
		"1 of 1", "would break 2 seen connections", "covers only 60 minutes", "Audit each", `value="web => db" checked`, "web → tax", "reported only by the caller",
		"Manual review", hostile, "Unused intentions", "db → old", "Intentions without data", "x → y", "Switch to default deny",
	} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("%q is missing or out of order:\n%s", want, page)
		}
	}
	if page := get(New(Config{API: auditedCluster(), Datacenter: "dc1", ReadOnly: true}), auditPath).Body.String(); strings.Contains(page, "checkbox") {
		t.Errorf("a read-only page offers a selection:\n%s", page)
	}
	if page := get(handler(cluster("web")), auditPath).Body.String(); !strings.Contains(page, "Not measured. The leader runs") {
		t.Errorf("without traffic figures:\n%s", page)
	}
}

func TestAuditWritesOnlyAfterConfirmation(t *testing.T) {
	both := []string{"web => db", "peer:east/web => tax"}
	for name, tt := range map[string]struct {
		form           url.Values
		status, writes int
		want           string
	}{
		"selected":  {url.Values{"connection": both}, http.StatusOK, 0, "Create 2 allow intentions?"},
		"confirmed": {url.Values{"connection": both, "confirmed": {"1"}}, http.StatusSeeOther, 2, ""},
		"empty":     {url.Values{"confirmed": {"1"}}, http.StatusBadRequest, 0, "No connection is selected"},
		"malformed": {url.Values{"connection": {"web => db", "web"}, "confirmed": {"1"}}, http.StatusBadRequest, 0, "Invalid connection"},
		"wildcard":  {url.Values{"connection": {"* => db"}, "confirmed": {"1"}}, http.StatusConflict, 0, "Skipped: * => db"},
		"partial":   {url.Values{"connection": {"web => db", "web => vault"}, "confirmed": {"1"}}, http.StatusForbidden, 1, "Created: web => db (allow)\nFailed: web => vault: Not allowed"},
	} {
		api := auditedCluster()
		api.answers["/v1/config/service-intentions/vault"] = `403 Permission denied: the token lacks permission 'intention:read' on "vault"`
		got := post(New(Config{API: api, Datacenter: "dc1", PrimaryDatacenter: func() string { return "dc2" }}), auditPath, tt.form)
		writes := auditWrites(api)
		if got.Code != tt.status || len(writes) != tt.writes || !strings.Contains(html.UnescapeString(got.Body.String()), tt.want) {
			t.Errorf("%s: status %d, writes %q, page\n%s", name, got.Code, writes, got.Body)
		}
		if len(writes) > 0 && writes[0] != "cas=0&dc=dc2" {
			t.Errorf("%s: the write has the parameters %s", name, writes[0])
		}
	}
}

func TestAuditPageExplainsFailoverTargets(t *testing.T) {
	const why = "failover target of db (service-resolver/db)"
	api := auditedCluster()
	api.answers["/v1/config/service-resolver"] = json.RawMessage(`[{"Kind": "service-resolver", "Name": "db", "Failover": {"*": {"Service": "backup"}}}]`)
	m := meshOf("web>db")
	m.DefaultAllow, api.answers["/v1/internal/ui/mesh"] = true, m
	page := html.UnescapeString(get(handler(api), auditPath).Body.String())
	for _, want := range []string{`name="note web => backup" value="` + why, why + "</td>", "from routing", "config entries of db"} {
		if !strings.Contains(page, want) {
			t.Errorf("%q is missing:\n%s", want, page)
		}
	}
	if page := post(handler(api), auditPath, url.Values{"connection": {"web => backup"}, "note web => backup": {why}}).Body.String(); !strings.Contains(page, why) {
		t.Errorf("the confirmation lacks the reason:\n%s", page)
	}
}

package ui

import (
	"html"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

// withMesh adds intentions and config entries to the answers of an API. All have the name.
func withMesh(api *fakeAPI, name string) *fakeAPI {
	all := []*wire.Intention{
		{SourceName: name, DestinationName: "db", Action: "allow", Description: name, Precedence: 9},
		{ID: "old", SourceName: "*", DestinationName: "db", Action: "deny", Precedence: 8, Meta: map[string]string{"a": "b"}},
	}
	entry := map[string]any{"Kind": "service-defaults", "Name": name, "Protocol": name, "CreateIndex": 3, "ModifyIndex": 7, "Meta": map[string]string{name: name}}
	for path, answer := range map[string]any{
		"/v1/connect/intentions": all, "/v1/connect/intentions/exact": all[0], "/v1/connect/intentions/old": all[1],
		"/v1/connect/intentions/check": map[string]bool{"Allowed": true}, "/v1/connect/intentions/match": map[string]any{"db": all, name: all},
		"/v1/internal/ui/mesh":        shop(name),
		"/v1/config/service-defaults": []any{entry}, "/v1/config/service-defaults/" + name: entry, "/v1/config": true,
	} {
		api.answers[path] = answer
	}
	for _, kind := range entryKinds {
		if path := "/v1/config/" + kind.Name; api.answers[path] == nil {
			api.answers[path] = []any{}
		}
	}
	maps.Copy(api.answers, meshParts(name))
	api.answers["/v1/config/jwt-provider"] = "500 invalid config entry kind: jwt-provider"
	return api
}

// meshTests has the texts that each page shows, in this order. NAME is the name in the address.
var meshTests = map[string]string{
	"intentions":                                        `aria-current="page">Intentions|<table class="matrix|all others|>db</a>|>pay</a>|<tr data-key="*">|class="deny own"|<tr data-key="web">|class="allow own" href="?source=web&amp;destination=db#verdict" title="web → db: allowed"|class="deny blocked"|web → pay: denied by a wildcard, but an upstream`,
	"intentions?filter=db+ALLOW":                        `web → db`,
	"intentions?source=NAME&destination=db":             `yes</span> web → db|Matching intention|web → db|Next in precedence|* → db|Change…`,
	"intentions/create?source=NAME":                     `value="web" list="services"`,
	"intentions/NAME/db":                                `value="allow" required checked|value="web"|Precedence 9`,
	"intentions/NAME/db/delete":                         `Delete the intention web to db?|It says: allow`,
	"intentions?view=list":                              `denied</span>|Allow…|deny</span>|* → db|allow</span>|/ui/dc1/intentions/web/db">web → db|in use`,
	"intentions?source=NAME&destination=db&view=unused": `yes</span>|No intention matches.`,
	"services/NAME/intentions":                          `aria-current="page">Intentions|denied</span>|Who may connect to web|?destination=web">Create|web → db|Where web may connect|decides: <b>deny`,
	"services/NAME/topology": `aria-current="page">Connections|down</span><b><a href="/ui/dc1/services/db/instances|0 of 2 instances healthy; called by|denied|as bill, but|intentions/%2A/pay">* → pay|source=web&amp;destination=pay&amp;action=allow">Allow…` +
		`|Envoy web-proxy rejected|Called by|gate</a>|allowed by the default policy|This service|3 of 4|Calls|3 of 3|denied|0 of 2|old</a>|some requests|through|out</a>|far</b> <small>in dc2`,
	"services/pay/topology": `Called by|denied|bill</a>|+ 2 that you may not see|No upstreams`,
	"mesh": `<b>6</b> in the mesh|<b>5</b> connections|<b>3</b> outside|down</span>|denied</span>|Envoy web-proxy rejected its configuration|cluster-1: web|4 more problems` +
		`|Traffic is not measured|wire denied|wire failing|?service=gate"|?service=web"|<b>out</b>|behind out` +
		`|Envoy far-proxy on elm rejected|Peering west is not active: lost|web <small>Open the port. Run <code>consul peering read</code>.|cannot renew 1 certificate` +
		`|Connections|db is down|intentions deny it|in dc2|through out`,
	"mesh?service=db":         `<h2>db</h2>|called by 1, calls 0|down</span>|?service=web"|is-critical chosen|href="/ui/dc1/services/db/topology"`,
	"mesh?filter=GAT&to=NAME": `<h2>gate</h2>|?service=web`,
	"mesh/proxies":            `rejected</span>|web-proxy|It rejected <code>cluster-1</code>|>web</pre>|rejected</span>|far-proxy|>elm</a>|port in use|up to date|cured|has accepted another version`,
	"mesh/certificates":       `Rotate the root|cannot renew 1 certificate|The certificate for web expires in|trust.consul|Active root|expires in 10 years|1 renewed in time|1 overdue`,
	"mesh/gateways": `Ingress|>edge</a>|no instance|http-route r: web|:443 http, TLS|<code>h.example|>db</a>|0 of 2|:9000 tcp|no route|>gate</a>|:8080 http<|<code>web.ingress.*|3 of 4|allowed by` +
		`|Egress|old.example|>old</a>|TLS, trusts ca.pem|To other datacenters|dc2|1 of 1|198.51.100.1:443`,
	"mesh/gateways?filter=8080": `Ingress</h2><section class="gateway" data-key="gate">`,
	"services/NAME/routing": `Requests to v1 go to db|No instance matches its filter|Route 2|Route 1 comes before` +
		`|path begins with /admin|rewritten to /v1|GET, path is /admin/x|unreachable|header x-v is 2|all others|Split|90 %|Instances|Failover|id="weight-1"|value="10"`,
	"services/NAME/routing?request=post+/admin/users": `<code>POST /admin/users</code> takes <b>route 1</b>|<b>v1</b>, which is down, and so to <b>db</b>, as <code>/v1/users</code>|<g class="spare taken">`,
	"services/NAME/routing?header=X-V:+2":             `<code>GET /</code> takes <b>route 3</b>|<b>db</b>`,
	"services/NAME/routing?request=/":                 `matches no route|<b>db</b> (90 %) or <b>v1</b> (10 %)`,
	"services/NAME/routing?request=GET+admin":         `Enter a method and a path`,
	"config":                                    `<td>service-defaults|service-defaults/web">web</a>|protocol, limits`,
	"peers":                                     `Add a peer|lost</span>|>west</a>|>web</td>|never|active</span>|>east</a>|1 service|1 service`,
	"peers/east":                                `active</span>|Imported|gone|Exported|>web</a>|1 of 2|stop?service=web|>db</a>|not exported|Export a service`,
	"peers/west":                                `web Open the port. Run <code>consul peering read</code>.`,
	"peers/west/stop?service=NAME":              `Stop exporting web to west?|name="stop" value="web"`,
	"config?filter=service-defaults":            `service-defaults/web">web</a>`,
	"config?kind=service-defaults":              `aria-current="true">service-defaults <b>1</b>|service-defaults/web">web</a>`,
	"config/service-defaults/NAME":              `<h1>service-defaults web|&#34;Protocol&#34;: &#34;web&#34;`,
	"config/service-defaults/NAME/edit":         `name="index" value="7"|&#34;Name&#34;: &#34;web&#34;`,
	"config/service-defaults/NAME/delete":       `Delete the entry service-defaults web?|name="index" value="7"`,
	"config/create":                             `?kind=service-router">`,
	"config/create?kind=service-router&to=NAME": `&#34;Kind&#34;: &#34;service-router&#34;`,
}

func TestMeshPages(t *testing.T) {
	h := handler(withMesh(cluster("web"), "web"))
	for target, want := range meshTests {
		text := get(h, "/ui/dc1/"+strings.ReplaceAll(target, "NAME", "web")).Body.String()
		shows(t, text, target, want)
		if strings.Contains(text, "CreateIndex") || strings.Contains(text, "an old report") {
			t.Errorf("%s shows the fields of servers, or what is over", target)
		}
	}
	if got := get(h, "/ui/dc1/intentions/old"); got.Header().Get("Location") != "/ui/dc1/intentions/%2A/db" {
		t.Errorf("the address with an ID leads to %q", got.Header().Get("Location"))
	}
	hostileHandler := handler(withMesh(cluster(hostile), hostile))
	for target := range meshTests {
		text := get(hostileHandler, "/ui/dc1/"+strings.ReplaceAll(target, "NAME", url.PathEscape(hostile)), "Cookie", loginWith("x")).Body.String()
		if strings.Contains(text, "<script>") || strings.Contains(text, "<img src=x") || strings.Contains(text, `"'>`) {
			t.Errorf("%s has markup of a user:\n%s", target, text)
		}
		if !strings.Contains(html.UnescapeString(text), hostile) {
			t.Errorf("%s does not show the text", target)
		}
	}
}

func TestMeshChanges(t *testing.T) {
	api := withMesh(cluster("web"), "web")
	h, sent := recorded(api)
	entry := `{"Kind": "service-defaults", "Name": "web"}`
	tests := []struct {
		page string
		form url.Values
		sent string // in this order
		next string
	}{
		{"intentions/web/db", withVersion(h, "/ui/dc1/intentions/web/db", url.Values{"action": {"deny"}, "description": {"d"}}), `exact?|destination=db&source=web|"Action":"deny"|"Description":"d"`, "intentions/web/db"},
		{"intentions/web/db/delete", withVersion(h, "/ui/dc1/intentions/web/db/delete", nil), `DELETE /v1/connect/intentions/exact?|destination=db&source=web`, "intentions"},
		{"config/service-defaults/web/edit", url.Values{"index": {"7"}, "text": {entry}}, `PUT /v1/config?cas=7|` + entry, "config/service-defaults/web"},
		{"services/web/routing", url.Values{"index": {"7"}, "weight-db": {"33.33"}, "weight-web/v1": {" 66.67"}, "confirm": {"33.33 % db, 66.67 % v1"}}, `PUT /v1/config?cas=7|"Weight":33.33,"Service":"db"|"Weight":66.67|"Meta":{"kept":"yes"}`, "services/web/routing"},
		{"peers/west", url.Values{"index": {"7"}, "export": {"db"}}, `PUT /v1/config?cas=7|"Kind":"exported-services"|"Name":"db","Consumers":[{"Peer":"east"},{"Peer":"west"}]`, "peers/west"},
		{"peers/west", url.Values{"index": {"7"}, "export": {"new"}}, `"Name":"web"|"Name":"db"|"Name":"new","Consumers":[{"Peer":"west"}]`, "peers/west"},
		{"peers/east/stop", url.Values{"stop": {"db"}}, `"Services":[{"Name":"web","Consumers":[{"Peer":"east"},{"Peer":"west"}]}]`, "peers/east"},
		{"peers/~/create", url.Values{"name": {"north"}, "token": {"ab\r\ncd "}}, `POST /v1/peering/establish|"PeerName":"north","PeeringToken":"abcd"`, "peers/north"},
		{"peers/east/delete", nil, `DELETE /v1/peering/east`, "peers"},
		{"config/create", url.Values{"index": {"0"}, "text": {`{"kind": "mesh"}`}}, `PUT /v1/config?cas=0`, "config/mesh/mesh"},
	}
	for _, tt := range tests {
		got := post(h, "/ui/dc1/"+tt.page, tt.form)
		if got.Code != http.StatusSeeOther || got.Header().Get("Location") != "/ui/dc1/"+tt.next {
			t.Errorf("%s: %d to %q, want %q: %s", tt.page, got.Code, got.Header().Get("Location"), tt.next, got.Body)
		}
		shows(t, *sent, tt.page, tt.sent)
	}

	delete(api.answers, "/v1/connect/intentions/exact")
	post(h, "/ui/dc1/intentions/create", url.Values{"source": {" web "}, "destination": {"db"}, "action": {"allow"}})
	shows(t, *sent, "a new intention", `PUT /v1/connect/intentions/exact?|destination=db&source=web|"Action":"allow"`)

	// An intention with an ID keeps it, with its metadata.
	api.answers["/v1/connect/intentions/exact"] = map[string]any{"ID": "old", "SourceName": "*", "DestinationName": "db", "Meta": map[string]string{"a": "b"}, "Action": "allow"}
	post(h, "/ui/dc1/intentions/%2A/db", withVersion(h, "/ui/dc1/intentions/%2A/db", url.Values{"action": {"deny"}, "description": {"d"}}))
	shows(t, *sent, "an intention with an ID", `PUT /v1/connect/intentions/old?|"Action":"deny"|"Meta":{"a":"b"}`)
}

// TestRefusedMesh checks what a page says about a change that would do harm, and that nothing was sent or saved.
func TestRefusedMesh(t *testing.T) {
	const entry, edit = `{"Kind": "service-defaults", "Name": "web"}`, "config/service-defaults/web/edit"
	tests := map[string]struct {
		page, answer string // of the API to a write
		form         url.Values
		want         string
	}{
		"form":      {edit, "", url.Values{"index": {"7"}, "text": {"{\n  \"Kind\" x\n}"}}, `Invalid JSON|line 2, column 10|2:   "Kind" x`},
		"no object": {edit, "", url.Values{"index": {"7"}, "text": {"[]"}}, `This is not a config entry`},
		"name":      {edit, "", url.Values{"index": {"7"}, "text": {`{"Kind": "service-defaults", "Name": "db"}`}}, `Kind and Name cannot be changed|"Name": "db"`},
		"field": {edit, `400 Request decoding failed: invalid config key "A[0].Acton"; did you mean Action?`, url.Values{"index": {"7"}, "text": {"{\"Kind\": \"service-defaults\", \"Name\": \"web\",\n\"Acton\": 1}"}},
			"did you mean Action?|2: \"Acton\": 1}\n    ^"},
		"race":        {edit, "false", url.Values{"index": {"5"}, "text": {entry}}, `Edit conflict|"Protocol": "web"|value="7"`},
		"delete":      {"config/service-defaults/web/delete", "false", url.Values{"index": {"5"}}, `Edit conflict`},
		"sum":         {"services/web/routing", "", url.Values{"index": {"7"}, "weight-db": {"80"}, "weight-web/v1": {"10"}}, `The weights add up to 90 %|value="80"`},
		"weight":      {"services/web/routing", "", url.Values{"index": {"7"}, "weight-db": {"NaN"}, "weight-web/v1": {"10"}}, `The weight of db is not a number`},
		"old weights": {"services/web/routing", "", url.Values{"index": {"5"}, "weight-db": {"50"}, "weight-web/v1": {"50"}}, `Edit conflict|90 % db, 10 % v1`},
		"existing":    {"intentions/create", "", url.Values{"source": {"web"}, "destination": {"db"}, "action": {"deny"}}, `An intention already exists for these services|/ui/dc1/intentions/web/db">Change it|value="web"|value="deny" checked`},
		"changed":     {"intentions/web/db", "", url.Values{"index": {"deny: web"}, "action": {"deny"}}, `Edit conflict|Action (changed by|allow|Description (changed by|web`},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			api := withMesh(cluster("web"), "web")
			wrote := false
			h := handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodGet || r.Method == http.MethodPost {
					api.ServeHTTP(w, r)
					return
				}
				wrote = true
				if tt.answer != "false" {
					w.WriteHeader(http.StatusBadRequest)
				}
				_, _ = w.Write([]byte(strings.TrimPrefix(tt.answer, "400 ")))
			}))
			got := post(h, "/ui/dc1/"+tt.page, tt.form)
			if got.Code < 400 || wrote != (tt.answer != "") {
				t.Errorf("status %d, and the API got a change: %t", got.Code, wrote)
			}
			shows(t, html.UnescapeString(got.Body.String()), tt.page, tt.want)
		})
	}
}

// shop is a mesh: web calls db, which is down, pay, which is denied, and a service of another datacenter. The gateway "gate" leads to web.
func shop(name string) *wire.MeshMap {
	return &wire.MeshMap{Outside: 3, Services: []*wire.MeshService{
		{Name: "db", Instances: 2, Critical: 2, Proxied: true},
		{Name: "gate", Kind: wire.ServiceKindIngressGateway, Instances: 1, Calls: []*wire.MeshCall{{To: name, Port: 8080, Source: wire.MeshCallGateway, Decision: "allow"}}},
		{Name: "old", Instances: 1},
		{Name: "out", Kind: wire.ServiceKindTerminatingGateway, Instances: 1, Calls: []*wire.MeshCall{{To: "old", Source: wire.MeshCallGateway}}},
		{Name: "pay", Instances: 3, Warning: 1, Proxied: true, HiddenCallers: 2},
		{Name: name, Instances: 4, Critical: 1, Proxied: true, Calls: []*wire.MeshCall{
			{To: "db", Port: 9191, Decision: "allow", Precedence: 9},
			{To: "far", Datacenter: "dc2", Port: 9192},
			{To: "old", Port: 9193, Decision: "permissions", Precedence: 9},
			{To: "pay", Port: 9194, Decision: "deny", Precedence: 8, Via: "bill"},
		}},
	}}
}

package http

import (
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages/wire"
)

const (
	webIsHTTP  = `{"Kind": "service-defaults", "Name": "web", "Protocol": "http"}`
	webSubsets = `{"Kind": "service-resolver", "Name": "web", "ConnectTimeout": "7s",
		"Subsets": {"v1": {"Filter": "Service.Meta.version == 1"}, "v2": {"Filter": "Service.Meta.version == 2"}}}`
	webSplit  = `{"Kind": "service-splitter", "Name": "web", "Splits": [{"Weight": %d, "ServiceSubset": "v1"}, {"Weight": %d, "ServiceSubset": "v2"}]}`
	webRouter = `{"Kind": "service-router", "Name": "web", "Routes": [{"Match": {"HTTP": {"PathPrefix": %q}}, "Destination": {"ServiceSubset": "v1"}}]}`

	webCanary  = "services/web/canary"
	webRouting = "services/web/routing"
)

// routingUI is the web interface on the real API and state store.
type routingUI struct {
	*testing.T
	agent *testAgent
	api   http.Handler
}

// newRoutingUI registers an instance of web with a proxy for each version, in this order.
func newRoutingUI(t *testing.T, versions ...string) routingUI {
	s := newTestAgent(t)
	s.cfg.UI.Path = "/ui/"
	s.addCA(t)
	format, err := wire.Encode(wire.SystemMetadataRequestType, &wire.SystemMetadataRequest{ // the servers check chains from then on
		Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: wire.MetadataIntentionFormat, Value: wire.IntentionsInConfigEntries},
	})
	if err != nil {
		t.Fatal(err)
	}
	s.index++
	s.fsm.Apply(&raft.Log{Index: s.index, Data: format})
	u := routingUI{t, s, s.api(t)}
	for i, v := range versions {
		u.register(fmt.Sprint("n", i), `"Service": {"Service": "web"}`)
		u.register(fmt.Sprint("n", i), `"Service": {"Service": "web-proxy", "Kind": "connect-proxy", "Port": 1, "Meta": {"version": "`+v+`"}, "Proxy": {"DestinationServiceName": "web"}}`)
	}
	return u
}

func (u routingUI) register(node, fields string) {
	u.Helper()
	u.agent.register(u, u.api, `{"Node": "`+node+`", "Address": "10.0.0.1", `+fields+`}`)
}

func (u routingUI) write(entries ...string) {
	u.Helper()
	for _, e := range entries {
		if got := call(u.api, "PUT", "/v1/config", e); got.Code != http.StatusOK {
			u.Fatalf("%s: %s", e, got.Body)
		}
	}
}

func (u routingUI) entry(path string) *httptest.ResponseRecorder {
	return call(u.api, "GET", "/v1/config/"+path, "")
}

func (u routingUI) get(page string) *httptest.ResponseRecorder {
	return call(u.api, "GET", "/ui/dc1/"+page, "")
}

var hiddenOrConfirm = regexp.MustCompile(`(?:type="hidden"|<button) name="(index|confirm)" value="([^"]*)"`)

// post submits fields, as names and values in turn, together with the version and the confirmation on a page.
func (u routingUI) post(page string, shown *httptest.ResponseRecorder, fields ...string) *httptest.ResponseRecorder {
	form := url.Values{}
	for _, m := range hiddenOrConfirm.FindAllStringSubmatch(shown.Body.String(), -1) {
		form.Add(m[1], html.UnescapeString(m[2]))
	}
	for pair := range slices.Chunk(fields, 2) {
		form.Set(pair[0], pair[1])
	}
	return call(u.api, "POST", "/ui/dc1/"+page, form.Encode(), "Content-Type", "application/x-www-form-urlencoded")
}

func (u routingUI) preview() *httptest.ResponseRecorder {
	return u.post(webCanary, u.get(webCanary), "by", "meta:version", "stable", "=1", "canary", "=2", "weight", "50", "protocol", "http")
}

// want checks a response's status and texts. A text that begins with "!" must be absent.
func (u routingUI) want(got *httptest.ResponseRecorder, status int, texts ...string) {
	u.Helper()
	page := html.UnescapeString(got.Body.String())
	if _, main, found := strings.Cut(page, "<main"); found {
		page = main
	}
	for _, text := range texts {
		if text, absent := strings.CutPrefix(text, "!"); strings.Contains(page, text) == absent {
			u.Errorf("want %q (absent: %t) in:\n%s", text, absent, page)
		}
	}
	if got.Code != status {
		u.Errorf("status %d, want %d:\n%s", got.Code, status, page)
	}
}

func TestUICreateNeverReplacesAnEntry(t *testing.T) {
	u := newRoutingUI(t)
	u.write(webIsHTTP)
	page := u.get("config/create?kind=service-defaults")
	for range 2 {
		page = u.post("config/create", page, "text", `{"Kind": "service-defaults", "Name": "web", "Protocol": "grpc"}`)
		u.want(page, http.StatusConflict, "The service-defaults web already exists", `"grpc"`)
	}
	u.want(u.entry("service-defaults/web"), http.StatusOK, `"Protocol":"http"`)
	u.want(u.post("config/create", page, "text", `{"Kind": "service-defaults", "Name": "db"}`), http.StatusSeeOther)
}

func TestUIEntryInput(t *testing.T) {
	u := newRoutingUI(t)
	create := func(text string) *httptest.ResponseRecorder {
		return u.post("config/create", u.get("config/create?kind=mesh"), "text", text)
	}
	for text, want := range map[string]string{
		`{"Kind": "service-defaults", "Name": 5}`:                                   "Kind and Name are strings",
		`{"Kind": "service-defaults", "Name": "a", "Protocol": {"a": 1}}`:           "The value of Protocol has the wrong type",
		`{"Kind": "service-resolver", "Name": "a", "ConnectTimeout": "1d"}`:         "The value of ConnectTimeout has the wrong type",
		`{"Kind": "service-splitter", "Name": "a", "Splits": [{"Weight": "half"}]}`: "The value of Splits[0].Weight has the wrong type",
		`{"Kind": "service-defaults", "Name": "a", "Protocl": "http"}`:              "did you mean Protocol?",
	} {
		u.want(create(text), http.StatusBadRequest, want, "!Go struct", "!interface {}", "!strconv")
	}
	if got := create(`{"Kind": "proxy-defaults"}`); got.Header().Get("Location") != "/ui/dc1/config/proxy-defaults/global" {
		t.Errorf("proxy-defaults without a name leads to %q", got.Header().Get("Location"))
	}
}

func TestUIUnknownSelector(t *testing.T) {
	u := newRoutingUI(t, "1", "2")
	const page, reason = "config/service-resolver/web", `Selector "Service.Metadata.version" is not valid`
	wrong := strings.Replace(webSubsets, "Meta.version == 2", "Metadata.version == 2", 1)
	u.want(u.post("config/create", u.get("config/create?kind=mesh"), "text", wrong), http.StatusBadRequest, "Subsets.v2.Filter", reason)
	u.want(u.post("config/create", u.get("config/create?kind=mesh"), "text", webSubsets), http.StatusSeeOther)
	u.want(u.get(page), http.StatusOK, "!is invalid")
	u.write(webIsHTTP, wrong, fmt.Sprintf(webSplit, 50, 50))
	u.want(u.get(page), http.StatusOK, "Subsets.v2.Filter", reason, "!Subsets.v1")
	u.want(u.get(webRouting), http.StatusOK, "Requests to v2 fail", reason, "!Requests to v1 fail")
}

func TestUICanaryIsValidatedAsAWhole(t *testing.T) {
	const ingress = `{"Kind": "ingress-gateway", "Name": "edge", "Listeners": [{"Port": 1, "Protocol": %q, "Services": [{"Name": %q}]}]}`
	for want, entries := range map[string][]string{
		"This would break the ingress gateway edge": {fmt.Sprintf(ingress, "tcp", "web")},
		"This would break the tcp-route r":          {`{"Kind": "tcp-route", "Name": "r", "Services": [{"Name": "web"}]}`},
		"This would break the routing of old":       {`{"Kind": "service-resolver", "Name": "old", "Failover": {"*": {"Service": "web"}}}`},
		"No request would reach the splitter":       {webIsHTTP, webSubsets, fmt.Sprintf(webRouter, "/")},
	} {
		u := newRoutingUI(t, "1", "2")
		u.write(entries...)
		u.want(u.preview(), http.StatusConflict, want, "!Start the canary")
	}

	u := newRoutingUI(t, "1", "2")
	u.write(fmt.Sprintf(ingress, "tcp", "db"))
	u.want(u.preview(), http.StatusOK, "Start the canary", "All mesh traffic for web will go to v1 with 50 % (1 of 1 instance healthy), and to v2 with 50 %", "!may still reject")

	// The remedy works: the servers let a service change its protocol before its listener does.
	u.write(fmt.Sprintf(ingress, "tcp", "web"), webIsHTTP, fmt.Sprintf(ingress, "http", "web"), webSubsets, fmt.Sprintf(webRouter, "/admin"))
	u.want(u.preview(), http.StatusOK, "Start the canary", "Requests that match route 1 will go to v1 (", "All other requests will go to v1 with 50 %")
}

func TestUIDeletionSaysWhatHappens(t *testing.T) {
	u := newRoutingUI(t, "1", "2")
	u.write(webIsHTTP, webSubsets, fmt.Sprintf(webSplit, 100, 0), `{"Kind": "exported-services", "Name": "default"}`, `{"Kind": "ingress-gateway", "Name": "edge"}`,
		`{"Kind": "file-system-certificate", "Name": "c", "Certificate": "/c", "PrivateKey": "/k"}`, `{"Kind": "mesh"}`)
	for entry, want := range map[string]string{
		"service-splitter/web":      "will go to all instances of web, whatever their subset (2 of 2 instances healthy)",
		"service-resolver/web":      `does not have a subset named "v1"`,
		"service-defaults/web":      "will have the protocol tcp",
		"exported-services/default": "all calls from peers will fail",
		"ingress-gateway/edge":      "all traffic through it will fail",
		"file-system-certificate/c": "will reject all connections",
		"mesh/mesh":                 "The effect on the traffic is unknown",
	} {
		u.want(u.get("config/"+entry+"/delete"), http.StatusOK, want, "!revert to the defaults")
	}
	u.write(strings.Replace(webSubsets, `"Subsets"`, `"DefaultSubset": "v1", "Subsets"`, 1))
	u.want(u.get("config/service-splitter/web/delete"), http.StatusOK, "will go to v1 (1 of 1 instance healthy).")
}

func TestUIWeightsWarnBeforeTheWrite(t *testing.T) {
	u := newRoutingUI(t, "1", "2")
	u.write(webIsHTTP, webSubsets, fmt.Sprintf(webSplit, 90, 10))
	save := func(shown *httptest.ResponseRecorder, v1, v2 string) *httptest.ResponseRecorder {
		return u.post(webRouting, shown, "weight-web/v1", v1, "weight-web/v2", v2)
	}
	u.want(save(u.get(webRouting), "80", "20"), http.StatusSeeOther)
	u.register("n1", `"Check": {"CheckID": "_node_maintenance", "Name": "m", "Status": "critical"}`)
	u.want(save(u.get(webRouting), "100", "0"), http.StatusSeeOther)

	warning := save(u.get(webRouting), "0", "100")
	u.want(warning, http.StatusConflict, "will go to v2 (no healthy instance: this traffic will fail)")
	u.want(save(warning, "1", "99"), http.StatusConflict, "v2 with 99 % (no healthy instance")
	u.want(u.entry("service-splitter/web"), http.StatusOK, `"Weight":100,"ServiceSubset":"v1"`)
	u.want(save(warning, "0", "100"), http.StatusSeeOther)
	u.want(u.entry("service-splitter/web"), http.StatusOK, `"Weight":100,"ServiceSubset":"v2"`)

	u.want(u.get(webRouting), http.StatusOK, "Requests to v2 fail", "!The splitter gets no requests")
	u.write(fmt.Sprintf(webRouter, "/"))
	u.want(u.get(webRouting), http.StatusOK, "!Requests to v2 fail", "The splitter gets no requests")
	u.want(save(u.get(webRouting), "50", "50"), http.StatusConflict, "All mesh traffic for web will go to v1 (")
}

func TestUIWeightsStayWithTheirTargets(t *testing.T) {
	u := newRoutingUI(t, "1", "2")
	u.write(webIsHTTP, webSubsets, fmt.Sprintf(webSplit, 90, 10))
	shown := u.get(webRouting)
	u.write(`{"Kind": "service-splitter", "Name": "web", "Splits": [{"Weight": 5, "ServiceSubset": "v2"}, {"Weight": 95, "ServiceSubset": "v1"}]}`)
	conflict := u.post(webRouting, shown, "weight-web/v1", "70", "weight-web/v2", "30")
	u.want(conflict, http.StatusConflict, `value="30" aria-label="Share of v2"`)

	u.write(`{"Kind": "service-splitter", "Name": "web", "Splits": [{"Weight": 50, "ServiceSubset": "v1"},
		{"Weight": 50, "ServiceSubset": "v1", "RequestHeaders": {"Set": {"a": "b"}}}]}`)
	u.want(u.post(webRouting, u.get(webRouting), "weight-web/v1", "70", "weight-web/v1+", "30"), http.StatusSeeOther)
	u.want(u.entry("service-splitter/web"), http.StatusOK, `"Weight":70,"ServiceSubset":"v1"}`, `"Weight":30,"ServiceSubset":"v1","RequestHeaders"`)
}

func TestUIEndsACanaryDespiteABrokenRoute(t *testing.T) {
	u := newRoutingUI(t, "1", "2")
	u.write(webIsHTTP, webSubsets, fmt.Sprintf(webSplit, 90, 10), `{"Kind": "tcp-route", "Name": "r", "Services": [{"Name": "web"}]}`)
	page := webCanary + "?keep=v1"
	u.want(u.post(page, u.get(page)), http.StatusSeeOther)
}

func TestUIRoutingOutsideTheMesh(t *testing.T) {
	u := newRoutingUI(t, "1")
	u.register("a", `"Service": {"Service": "edge", "Kind": "ingress-gateway"}`)
	u.register("a", `"Service": {"Service": "plain"}`)
	u.want(u.get("services/edge/routing"), http.StatusOK, "edge is a gateway", "! fail")
	u.want(u.get("services/plain/routing"), http.StatusOK, "plain is outside the mesh", "! fail")
	u.register("n0", `"Check": {"Name": "disk", "Status": "critical"}`)
	u.want(u.get(webRouting), http.StatusOK, "Requests to web fail", "!outside the mesh")
}

func TestUIEndsACanary(t *testing.T) {
	for _, keep := range []string{"v1", "v2"} {
		u := newRoutingUI(t, "1", "2")
		u.write(webIsHTTP, webSubsets)
		u.want(u.get(webRouting), http.StatusOK, "!End the canary")
		u.write(fmt.Sprintf(webSplit, 90, 10))
		page := webCanary + "?keep=" + keep
		u.want(u.get(webRouting), http.StatusOK, page)
		outdated := u.get(page)
		u.write(fmt.Sprintf(webSplit, 50, 50))
		shown := u.post(page, outdated)
		u.want(shown, http.StatusConflict, "Edit conflict", "All mesh traffic for web will go to "+keep+" (1 of 1 instance healthy).")
		u.want(u.post(page, shown), http.StatusSeeOther)
		u.want(u.entry("service-splitter/web"), http.StatusNotFound)
		u.want(u.entry("service-resolver/web"), http.StatusOK, `"DefaultSubset":"`+keep+`"`, `"ConnectTimeout":"7s"`)
		u.want(u.post(page, shown), http.StatusConflict, "It may have ended already")
	}
}

var chosen = regexp.MustCompile(`<option value="=?([^"]*)" selected|name="weight" value="([^"]*)"`)

func TestUICanaryProposal(t *testing.T) {
	for _, tt := range []struct {
		versions string
		entries  []string
		want     string // stable, canary and weight
	}{
		{"1 2 2", nil, "1 2 10"},
		{"v1.10 v1.9", nil, "v1.9 v1.10 10"},
		{"green blue blue", nil, "green blue 10"},
		{"1", nil, "others 1 10"},
		{"1 2 2 3", []string{webIsHTTP, webSubsets, fmt.Sprintf(webSplit, 65, 35)}, "1 2 35"},
		{"1 1 2 3", []string{strings.Replace(webSubsets, `"Subsets"`, `"DefaultSubset": "v2", "Subsets"`, 1)}, "2 3 10"},
	} {
		u := newRoutingUI(t, strings.Fields(tt.versions)...)
		u.write(tt.entries...)
		var got []string
		for _, m := range chosen.FindAllStringSubmatch(u.get(webCanary).Body.String(), -1) {
			got = append(got, m[1]+m[2])
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("with the versions %s, the form has %q, want %s", tt.versions, got, tt.want)
		}
	}
}

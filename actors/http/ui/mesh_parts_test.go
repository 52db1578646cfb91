package ui

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"math/big"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	conditions "github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// meshParts has the answers about the proxies, certificates, gateways and routes of the mesh of shop.
func meshParts(name string) map[string]any {
	now := time.Now()
	raw := func(text string) json.RawMessage {
		quoted, _ := json.Marshal(name)
		return json.RawMessage(strings.ReplaceAll(text, "NAME", string(quoted)))
	}
	refusal := &messages.ProxyNACK{Time: now, Resources: []string{"cluster-1"}, Reason: name}
	return map[string]any{
		"/v1/agent/proxies": []messages.ConnectedProxy{
			{ID: "cured", ProxyStream: &messages.ProxyStream{Service: "db", Described: now, LastRefusal: refusal}},
			{ID: name + "-proxy", ProxyStream: &messages.ProxyStream{Service: name, Described: now, LastRefusal: refusal, Refusing: true}},
		},
		"/v1/internal/ui/proxy-troubles": []wire.ProxyError{
			{Agent: "here", ID: "cured", Refused: now, Reason: "an old report"}, {Agent: "elm", ID: "far-proxy", Service: "pay", Refused: now, Resources: "l", Reason: "port in use"},
		},
		"/v1/connect/ca/roots":         wire.IndexedCARoots{TrustDomain: "trust.consul", Roots: []*wire.CARoot{{Name: name, Active: true, NotBefore: now, NotAfter: now.AddDate(10, 0, 0)}}},
		"/v1/connect/ca/status":        wire.CAStatus{},
		"/v1/connect/ca/configuration": wire.CAConfiguration{Provider: "consul"},
		"/v1/agent/connect/ca/leaves":  []messages.LeafState{{Service: name, ValidBefore: now.Add(5 * time.Hour), Overdue: true}, {Service: "db", ValidBefore: now.Add(70 * time.Hour)}},

		"/v1/config/ingress-gateway":     raw(`[{"Name": "gate", "Listeners": [{"Port": 8080, "Protocol": "http", "Services": [{"Name": NAME}]}]}]`),
		"/v1/config/terminating-gateway": raw(`[{"Name": "out", "Services": [{"Name": "old", "CAFile": "ca.pem", "SNI": "old.example"}]}]`),
		"/v1/config/api-gateway":         raw(`[{"Name": "edge", "Listeners": [{"Port": 443, "Protocol": "http", "TLS": {"Certificates": [{"Name": "c"}]}}, {"Port": 9000, "Protocol": "tcp"}]}]`),
		"/v1/config/http-route": raw(`[{"Name": "r", "Parents": [{"Name": "edge"}], "Hostnames": ["h.example"], "Rules": [{"Services": [{"Name": "db"}]}],
			"Status": {"Conditions": [{"Type": "Accepted", "Status": "True"}, {"Type": "Bound", "Status": "False", "Message": NAME}]}}]`),
		"/v1/internal/federation-states": raw(`[{"Datacenter": "dc1"}, {"Datacenter": "dc2", "MeshGateways": [{"Node": {}, "Service": {"Address": "198.51.100.1", "Port": 443}}]}]`),

		"/v1/peerings": raw(`[{"Name": "east", "State": "ACTIVE", "StreamStatus": {"ImportedServices": ["gone"], "ExportedServices": ["db"]}},
			{"Name": "west", "State": "FAILING", "Explanation": {"Reason": NAME, "Remedy": "Open the port. Run \u0060consul peering read\u0060."}}]`),
		"/v1/config/exported-services/default": raw(`{"Name": "default", "ModifyIndex": 7, "Services": [
			{"Name": NAME, "Consumers": [{"Peer": "east"}, {"Peer": "west"}]}, {"Name": "db", "Consumers": [{"Peer": "east"}]}]}`),
		"/v1/internal/ui/exported-services": raw(`[{"Name": NAME}]`),
		"/v1/peering/token":                 map[string]string{"PeeringToken": "t0ken"}, "/v1/peering/establish": struct{}{}, "/v1/peering/east": struct{}{},

		"/v1/health/service/pay":              raw(`[]`),
		"/v1/health/connect/" + name:          raw(`[]`),
		"/v1/health/connect/db":               raw(`[{"Service": {}}]`),
		"/v1/config/service-splitter/" + name: raw(`{"Name": NAME, "Splits": [{"Weight": 90, "Service": "db"}, {"Weight": 10, "ServiceSubset": "v1"}], "Meta": {"kept": "yes"}, "ModifyIndex": 7}`),
		"/v1/discovery-chain/" + name: raw(`{"Chain": {"Protocol": "http", "StartNode": "router", "Nodes": {
			"router": {"Type": "router", "Routes": [
				{"Definition": {"Match": {"HTTP": {"PathPrefix": "/admin"}}, "Destination": {"PrefixRewrite": "/v1"}}, "NextNode": "v1"},
				{"Definition": {"Match": {"HTTP": {"PathExact": "/admin/x", "Methods": ["GET"]}}}, "NextNode": "db"},
				{"Definition": {"Match": {"HTTP": {"Header": [{"Name": "x-v", "Exact": "2"}]}}}, "NextNode": "db"},
				{"Definition": {"Match": {"HTTP": {"PathPrefix": "/"}}}, "NextNode": "split"}]},
			"split": {"Type": "splitter", "Name": "web.default.default", "Splits": [{"Weight": 90, "NextNode": "db"}, {"Weight": 10, "NextNode": "v1"}]},
			"v1": {"Resolver": {"ConnectTimeout": "5s", "Target": "v1", "Failover": {"Targets": ["db"]}}}, "db": {"Resolver": {"Target": "db", "Default": true}}},
			"Targets": {"v1": {"ID": "v1", "Service": NAME, "ServiceSubset": "v1", "Datacenter": "dc1", "Subset": {"Filter": NAME}}, "db": {"ID": "db", "Service": "db", "Datacenter": "dc1"}}}}`),
	}
}

// TestMeshAddresses follows the addresses of Consul's interface.
func TestMeshAddresses(t *testing.T) {
	h := handler(withMesh(cluster("web"), "web"))
	for from, to := range map[string]string{
		"intentions/:default:reports::default:payments":            "intentions/reports/payments",
		"intentions/default:default:%252A:default:default:a%253Ab": "intentions/%2A/a:b",
		"intentions/default:a:default:b":                           "intentions/a/b",
		"intentions/peer:east:default:a::default:b":                "intentions/peer:east%2Fa/b",
		"services/db/intentions/:default:a::default:db":            "intentions/a/db",
		"services/db/intentions/old":                               "intentions/%2A/db",
		"services/db/intentions/create":                            "intentions/create?destination=db",
		"services/gate/upstreams":                                  "services/gate/topology",
		"services/out/services":                                    "services/out/topology",
		"peers/east/imported-services":                             "peers/east",
		"routing-config/db":                                        "services/db/routing",
	} {
		if got := get(h, "/ui/dc1/"+from); got.Code != http.StatusFound || got.Header().Get("Location") != "/ui/dc1/"+to {
			t.Errorf("%s: %d to %q, want %q", from, got.Code, got.Header().Get("Location"), to)
		}
	}
}

// TestServersWithoutMap: intentions are listed although the servers are Consul's.
func TestServersWithoutMap(t *testing.T) {
	fake := withMesh(cluster("web"), "web")
	fake.answers["/v1/internal/ui/mesh"] = "500 rpc: can't find method Internal.MeshMap"
	for target, want := range map[string]string{"mesh": "do not support the mesh map", "intentions": "web → db", "services/web/intentions": "web → db"} {
		shows(t, get(handler(fake), "/ui/dc1/"+target).Body.String(), target, want)
	}
}

func TestShadows(t *testing.T) {
	type m = api.ServiceRouteHTTPMatch
	header := []api.ServiceRouteHTTPMatchHeader{{Name: "a", Present: true}}
	for _, tt := range []struct {
		earlier, later m
		want           bool
	}{
		{m{}, m{PathRegex: "/a.*"}, true},
		{m{PathPrefix: "/a"}, m{PathExact: "/ab", Header: header}, true},
		{m{PathPrefix: "/ab"}, m{PathPrefix: "/a"}, false},
		{m{PathExact: "/a"}, m{PathPrefix: "/a"}, false},
		{m{PathPrefix: "/a"}, m{PathPrefix: "/ab", CaseInsensitive: true}, false},
		{m{PathPrefix: "/A", CaseInsensitive: true}, m{PathPrefix: "/ab"}, true},
		{m{Header: header}, m{PathPrefix: "/a"}, false},
		{m{Methods: []string{"GET"}}, m{}, false},
		{m{Methods: []string{"GET", "PUT"}}, m{Methods: []string{"PUT"}}, true},
	} {
		if got := shadows(tt.earlier, tt.later); got != tt.want {
			t.Errorf("%v before %v: %t", routeConditions(tt.earlier), routeConditions(tt.later), got)
		}
	}
}

// TestCertificatesThatEnd: only the certificates in use are warned of, and a short-lived intermediate only when its renewal is overdue.
func TestCertificatesThatEnd(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	public, key, _ := ed25519.GenerateKey(nil)
	certificate := func(id byte, age, left time.Duration) string {
		c := &x509.Certificate{SerialNumber: big.NewInt(1), SubjectKeyId: []byte{id, id}, NotBefore: now.Add(-age), NotAfter: now.Add(left)}
		der, err := x509.CreateCertificate(rand.Reader, c, c, public, key)
		if err != nil {
			t.Fatal(err)
		}
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	for _, tt := range []struct {
		root          time.Duration
		intermediates []string
		want          string
	}{
		{900 * day, []string{certificate(2, 300*day, -day), certificate(1, 300*day, day), certificate(1, day, 300*day), "garbage"}, ""},
		{900 * day, []string{certificate(1, 4*day, 5*day)}, ""},
		{900 * day, []string{certificate(1, 8*day, day)}, "warning The mesh intermediate certificate expires in 24 hours"},
		{20 * day, nil, "warning The mesh root certificate expires in 20 days"},
		{-day, nil, "critical The mesh root certificate has expired"},
	} {
		root := &wire.CARoot{SigningKeyID: "01:01", IntermediateCerts: tt.intermediates}
		a := authority{Certs: append(intermediatesOf(root), &authorityCert{Root: true, InUse: true, NotAfter: now.Add(tt.root)}, &authorityCert{Root: true, NotAfter: now})}
		got := ""
		for _, f := range a.findings() {
			got += f.Status + " " + f.Title
		}
		if got != tt.want {
			t.Errorf("%q, want %q", got, tt.want)
		}
	}
}

func TestFailingCA(t *testing.T) {
	api := withMesh(cluster("web"), "web")
	api.answers["/v1/connect/ca/status"] = wire.CAStatus{Error: "Vault cannot be reached"}
	h, _ := recorded(api)
	inOrder(t, get(h, "/ui/dc1/mesh/certificates").Body.String(), "The service mesh CA is failing|Vault cannot be reached")
}

// TestPeeringToken: the token is in the answer to the form, and on no page that an address leads to.
func TestPeeringToken(t *testing.T) {
	h, sent := recorded(withMesh(cluster("web"), "web"))
	got := post(h, "/ui/dc1/peers/~/create", url.Values{"name": {"north"}, "addresses": {"a:1, b:2"}})
	shows(t, got.Body.String(), "the token", `The token for north|>t0ken</pre>|/ui/dc1/peers/north"`)
	shows(t, *sent, "the request", `POST /v1/peering/token|"PeerName":"north"|["a:1","b:2"]`)
	if text := get(h, "/ui/dc1/peers/~/create").Body.String(); strings.Contains(text, "t0ken") || len(got.Result().Cookies()) > 0 {
		t.Errorf("the token is kept: %v\n%s", got.Result().Cookies(), text)
	}
}

// TestOverviewAgreesWithStatus breaks proxies, certificates, routes and peerings. The overview must list them only if the status does.
func TestOverviewAgreesWithStatus(t *testing.T) {
	keys := regexp.MustCompile(`<li[^>]* data-key="([^"]*)">\s*<p class="line">`)
	overview := func(fake *fakeAPI, listed ...statusrpc.NodeCondition) (page string, findings []string) {
		fake.answers["/v1/operator/status"] = conditions.Group(&statusrpc.Snapshot{Conditions: listed}, func(statusrpc.NodeCondition) bool { return true }, nil)
		page = get(handler(fake), "/ui/dc1/overview").Body.String()
		for _, m := range keys.FindAllStringSubmatch(page, -1) {
			findings = append(findings, m[1])
		}
		return page, findings
	}
	_, ofChecks := overview(agents("web"))
	broken := agents("web")
	maps.Copy(broken.answers, meshParts("web"))
	if _, got := overview(broken); !slices.Equal(got, ofChecks) {
		t.Errorf("with a passing status, the findings are %q, want only %q", got, ofChecks)
	}
	page, got := overview(broken,
		statusrpc.NodeCondition{Condition: statusrpc.Condition{Cause: conditions.PeeringFailing, Subject: "west"}},
		statusrpc.NodeCondition{Condition: statusrpc.Condition{Cause: conditions.RouteNotInEffect, Subject: "http-route/r"}})
	if len(got) != len(ofChecks)+2 {
		t.Errorf("with two problems in the status, the findings are %q", got)
	}
	shows(t, page, "overview", `/ui/dc1/peers/west">west: A peering has failed|consul peering read -name=west|/ui/dc1/config/http-route/r"`)
}

// TestManyIntentions: with too many services the list is the default. The table then has those that matter most, and a search brings it back.
func TestManyIntentions(t *testing.T) {
	fake := withMesh(cluster("web"), "web")
	var all []*wire.Intention
	for i := range 2 * maxMatrix {
		all = append(all, &wire.Intention{SourceName: fmt.Sprint("a", i), DestinationName: fmt.Sprint("b", i), Action: "allow", Precedence: 9})
	}
	fake.answers["/v1/connect/intentions"] = all
	for query, want := range map[string]string{
		"":            `aria-current="true">List <b>80</b>|a79 → b79`,
		"?view=table": `a0 → b0: allowed|web → pay: denied by a wildcard, but an upstream|only 40 sources and 40 destinations`,
		"?filter=a79": `aria-current="true">Table|a79 → b79: allowed`,
	} {
		shows(t, get(handler(fake), "/ui/dc1/intentions"+query).Body.String(), query, want)
	}
}

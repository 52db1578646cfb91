package supervisor

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/trafficrpc"
)

// readTraffic returns one line for each pair and each service's coverage, and whether the response says that it was filtered.
func readTraffic(t *testing.T, s *site, query, token string) (lines []string, filtered bool) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.at("http")+"/v1/connect/traffic?window=1h"+query, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("X-Consul-Token", token)
	response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	var summary trafficrpc.Traffic
	if err := json.NewDecoder(response.Body).Decode(&summary); err != nil {
		t.Fatalf("%s: %v", response.Status, err)
	}
	for _, p := range summary.Pairs {
		lines = append(lines, fmt.Sprintf("%s>%s%s %d", p.Caller.Name, p.Callee.Name, p.Callee.Peer, p.Requests))
	}
	for _, c := range summary.Coverage {
		lines = append(lines, fmt.Sprintf("%s %d/%d %v", c.Service, c.Reporting, c.Proxies, c.Silent))
	}
	for _, service := range slices.Sorted(maps.Keys(summary.Hidden)) {
		lines = append(lines, service+" has hidden traffic")
	}
	return lines, response.Header.Get("X-Consul-Results-Filtered-By-ACLs") == "true"
}

// TestTrafficFigures reports and reads through a client agent that has only a node identity, in a cluster with default deny.
func TestTrafficFigures(t *testing.T) {
	t.Parallel()
	c := newMatrixServer(t)
	c.client = newACLSite(t, "client", 2, c.server, false)
	c.client.cfg.Settings.Tokens[messages.TokenForAgent] = jsonField(
		c.must(t, c.server, "PUT /v1/acl/token", `{"NodeIdentities":[{"NodeName":"client","Datacenter":"dc1"}]}`), "SecretID")
	c.startAgent(c.client)
	c.must(t, c.client, "PUT /v1/agent/service/register", `{"Kind":"connect-proxy","Name":"p","Port":1,"Proxy":{"DestinationServiceName":"web"}}`)
	c.must(t, c.client, "PUT /v1/agent/service/register", `{"Kind":"terminating-gateway","Name":"gate","Port":2}`)
	c.must(t, c.server, "PUT /v1/config", `{"Kind":"terminating-gateway","Name":"gate","Services":[{"Name":"legacy"}]}`)
	for node, service := range map[string]string{"pod1": "db", "pod2": "web"} {
		c.must(t, c.server, "PUT /v1/catalog/register", fmt.Sprintf(
			`{"Node":%q,"Address":"127.0.1.1","Service":{"Kind":"connect-proxy","Service":"p","Port":1,"Proxy":{"DestinationServiceName":%q}}}`, node, service))
	}
	c.client.await("the registrations", func() bool {
		return strings.Count(c.must(t, c.server, "GET /v1/catalog/node-services/client", ""), `"Kind"`) == 2
	})

	report := func(s *site, node, id, service string, sample telemetry.Sample) {
		sample.Requests = 1
		s.tell("telemetry", &messages.RecordTraffic{Node: node, ID: id, Service: service, Samples: []telemetry.Sample{sample}})
	}
	forged := telemetry.Sample{Side: telemetry.Outbound, Other: telemetry.Service{Name: "forged"}}
	report(c.client, "pod1", "p", "db", forged) // on another node
	report(c.client, "", "p", "db", forged)     // another service's proxy
	report(c.client, "", "", "db", forged)      // not registered
	report(c.client, "", "gate", "gate", telemetry.Sample{Side: telemetry.Inbound, Other: forged.Other, Linked: "db"})
	report(c.client, "", "gate", "gate", telemetry.Sample{Side: telemetry.Inbound, Other: telemetry.Service{Name: "web"}, Linked: "legacy"})
	report(c.client, "", "p", "web", telemetry.Sample{Side: telemetry.Outbound, Other: telemetry.Service{Name: "db"}})
	report(c.client, "", "p", "web", telemetry.Sample{Side: telemetry.Outbound, Other: telemetry.Service{Name: "db", Peer: "@peer"}})
	report(c.server, "pod1", "p", "db", telemetry.Sample{Side: telemetry.Inbound, Counts: telemetry.Counts{Errors: 1}}) // as for consul-dataplane

	all := []string{">db 1", "web>db 1", "web>db@peer 1", "web>legacy 1", "db 1/1 []", "gate 1/1 []", "web 1/2 [pod2/p]"}
	c.client.await("the figures", func() bool {
		lines, _ := readTraffic(t, c.client, "", matrixManager)
		return len(lines) >= len(all)
	})
	for _, read := range []struct {
		query, token string
		want         []string
		filtered     bool
	}{
		{"&dc=dc1&stale", matrixManager, all, false},
		{"&service=legacy&series", matrixManager, []string{"web>legacy 1", "web 1/2 [pod2/p]"}, false},
		{"&service=gate", matrixManager, all[5:], false},
		{"&failing", matrixManager, all[:1], false},
		{"", c.newToken(t, `service "web" { policy = "read" } service "db" { policy = "read" }`).secret, []string{">db 1", "web>db 1", "db 1/1 []", "web 1/2 []", "web has hidden traffic"}, true},
		{"&service=web", c.newToken(t, `service "web" { policy = "read" }`).secret, []string{"web 1/2 []", "web has hidden traffic"}, true},
		{"&service=legacy", c.newToken(t, `service "web" { policy = "read" }`).secret, []string{"web 1/2 []"}, true},
		{"", "", nil, false},
	} {
		if got, filtered := readTraffic(t, c.client, read.query, read.token); !reflect.DeepEqual(got, read.want) || filtered != read.filtered {
			t.Errorf("%q: got %q, filtered %v; want %q, filtered %v", read.query, got, filtered, read.want, read.filtered)
		}
	}
	c.must(t, c.server, "PUT /v1/catalog/deregister", `{"Node":"pod2"}`)
	if got, _ := readTraffic(t, c.client, "&service=gate", matrixManager); !reflect.DeepEqual(got, []string{"gate 1/1 []"}) {
		t.Errorf("after the silent proxy was deregistered: %q", got)
	}
	for _, query := range []string{"window=2h", "window=0s", "window=5", "series", "service=", "service=web&failing", "service=web&series=perhaps"} {
		if status, text := c.client.ask(t, http.MethodGet, "/v1/connect/traffic?"+query, "", matrixManager); status != http.StatusBadRequest {
			t.Errorf("?%s: %d %s", query, status, text)
		}
	}
}

// TestFailingTrafficFromPrometheus checks that ?failing includes the calls of a proxy that only Prometheus measures.
func TestFailingTrafficFromPrometheus(t *testing.T) {
	t.Parallel()
	var rows []string
	for _, row := range [][2]string{{"bad", "http"}, {"bad", "responses"}, {"bad", "server_errors"}, {"good", "http"}, {"good", "responses"}} {
		rows = append(rows, fmt.Sprintf(
			`{"metric": {"consul_source_service": "web", "consul_destination_service": %q, "figure": %q}, "value": [1, "1000"]}`, row[0], row[1]))
	}
	prometheus := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"status": "success", "data": {"result": [%s]}}`, strings.Join(rows, ","))
	}))
	t.Cleanup(prometheus.Close)
	c := newMatrixServer(t)
	c.client = newACLSite(t, "client", 2, c.server, false)
	c.client.cfg.Settings.HTTP.MetricsProxy = messages.MetricsProxy{BaseURL: prometheus.URL, Prometheus: true}
	c.startAgent(c.client)
	c.must(t, c.server, "PUT /v1/catalog/register",
		`{"Node":"pod","Address":"127.0.1.1","Service":{"Kind":"connect-proxy","Service":"p","Port":1,"Proxy":{"DestinationServiceName":"web"}}}`)
	var lines []string
	c.client.await("the figures", func() bool {
		lines, _ = readTraffic(t, c.client, "&failing", matrixManager)
		return len(lines) > 0
	})
	if len(lines) != 1 || !strings.HasPrefix(lines[0], "web>bad ") {
		t.Errorf("got %q, want only web>bad", lines)
	}
}

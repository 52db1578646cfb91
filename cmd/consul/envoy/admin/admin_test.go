package admin

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"
)

// pages holds the admin responses of an Envoy with upstreams in every state.
var pages = map[string]string{
	"/config_dump": `{"configs": [
		{"@type": "type.googleapis.com/envoy.admin.v3.BootstrapConfigDump", "bootstrap": {}},
		{"dynamic_listeners": [
			{"name": "db:127.0.0.1:1", "active_state": {"listener": {"filter_chains": [{"filters": [
				{"typed_config": {"cluster": {"of": "another filter"}}}, {"typed_config": {"cluster": "db.consul"}}]}]}}},
			{"name": "ill:127.0.0.1:2", "active_state": {"listener": {"filter_chains": [{"filters": [
				{"typed_config": {"weighted_clusters": {"clusters": [{"name": "db.consul"}, {"name": "ill.consul"}]}}}]}]}}},
			{"name": "api:127.0.0.1:3", "active_state": {"listener": {"filter_chains": [{"filters": [{"typed_config": {"rds": {"route_config_name": "api"}}}]}]}}},
			{"name": "late:127.0.0.1:4", "active_state": {"listener": {"filter_chains": [{"filters": [{"typed_config": {"rds": {"route_config_name": "late"}}}]}]}}},
			{"name": "new:127.0.0.1:5", "warming_state": {}, "error_state": {"details": "no such field"}},
			{"name": "prepared_query:geo:127.0.0.1:6", "active_state": {"listener": {"filter_chains": [{"filters": [{"typed_config": {"route_config":
				{"virtual_hosts": [{"routes": [{"route": {"cluster": "lost.consul"}}]}]}}}]}]}}},
			{"name": "public_listener:0.0.0.0:7", "active_state": {}},
			{"name": "exposed_path_health:0.0.0.0:8", "active_state": {}},
			{"name": "outbound_listener:127.0.0.1:15001", "active_state": {"listener": {"filter_chains": [
				{"filter_chain_match": {"prefix_ranges": [{"address_prefix": "240.0.0.1", "prefix_len": 32}]}, "filters": [{"typed_config": {"cluster": "some.consul"}}]},
				{"filters": [{"typed_config": {"cluster": "original-destination"}}]}]}}}
		]},
		{"dynamic_active_clusters": [{"cluster": {"name": "db.consul"}}, {"cluster": {"name": "ill.consul"}},
			{"cluster": {"name": "some.consul", "cluster_type": {"typed_config": {"clusters": ["ill.consul", "db.consul"]}}}}]},
		{"dynamic_route_configs": [{"route_config": {"name": "api", "virtual_hosts": [{"routes": [{"route": {"cluster": "db.consul"}}]}]}}]}
	]}`,
	"/clusters": `{"cluster_statuses": [
		{"name": "db.consul", "host_statuses": [{"health_status": {"eds_health_status": "HEALTHY"}}]},
		{"name": "ill.consul", "host_statuses": [{"health_status": {"eds_health_status": "HEALTHY", "failed_outlier_check": true}}, {"health_status": {"eds_health_status": "UNHEALTHY"}}]}]}`,
	"/certs":                   `{"certificates": [{"ca_cert": [{"expiration_time": "2030-01-01T00:00:00Z"}], "cert_chain": [{"expiration_time": "2028-01-01T00:00:00Z"}]}]}`,
	"control_plane":            `{"stats": [{"name": "control_plane.connected_state", "value": 1}]}`,
	"update_rejected":          `{"stats": [{"name": "listener_manager.lds.update_rejected", "value": 0}]}`,
	"upstream_cx_connect_fail": `{"stats": [{"name": "a", "value": 2}, {"name": "b", "value": 1}]}`,
}

// running returns an Envoy that serves pages, with some of them replaced.
func running(t *testing.T, replaced map[string]string) *Envoy {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		page := r.URL.Path
		if page == "/stats" {
			page, _, _ = strings.Cut(r.URL.Query().Get("filter"), ".")
		}
		if text, ok := replaced[page]; ok {
			fmt.Fprint(w, text)
			return
		}
		fmt.Fprint(w, pages[page])
	}))
	t.Cleanup(server.Close)
	return New(server.Listener.Addr().String())
}

func TestUpstreams(t *testing.T) {
	all, err := running(t, nil).Upstreams(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprint(all.IDs, all.IPs), "[api db ill late new prepared_query:geo] [{[240.0.0.1] [some.consul] false}]"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestCheck(t *testing.T) {
	well := "+Certificates are valid\n+Envoy has 0 rejected configurations\n-Envoy rejects the listener \"new:127.0.0.1:5\": no such field\n+Envoy has detected 3 connection failure(s)\n"
	tests := []struct {
		id, ip string
		want   string // after the general findings
	}{
		{id: "db", want: `+Listener for upstream "db" found
+Cluster "db.consul" for upstream "db" found
+Healthy endpoints for cluster "db.consul" for upstream "db" found
+Upstream resources are valid`},
		{id: "ill", want: `+Listener for upstream "ill" found
+Cluster "db.consul" for upstream "ill" found
+Healthy endpoints for cluster "db.consul" for upstream "ill" found
+Cluster "ill.consul" for upstream "ill" found
-No healthy endpoints for cluster "ill.consul" for upstream "ill"`},
		{id: "api", want: `+Listener for upstream "api" found
+Route for upstream "api" found
+Cluster "db.consul" for upstream "api" found
+Healthy endpoints for cluster "db.consul" for upstream "api" found
+Upstream resources are valid`},
		{id: "late", want: `+Listener for upstream "late" found
-No route for upstream "late"
-No clusters found on route or listener`},
		{id: "new", want: `-Listener for upstream "new" is waiting for its certificates or routes
-No listener for upstream "new"
-No clusters found on route or listener`},
		{id: "prepared_query:geo", want: `+Listener for upstream "prepared_query:geo" found
-No cluster "lost.consul" for upstream "prepared_query:geo"`},
		{ip: "240.0.0.1", want: `+Listener for upstream "240.0.0.1" found
+Cluster "some.consul" for upstream "240.0.0.1" found
+Healthy endpoints for aggregate cluster "some.consul" for upstream "240.0.0.1" found
+Upstream resources are valid`},
		{ip: "240.0.0.2", want: `-No listener for upstream "240.0.0.2"
-No clusters found on route or listener`},
	}
	for _, tt := range tests {
		ip, _ := netip.ParseAddr(tt.ip)
		if got := check(t, running(t, nil), tt.id, ip); got != well+tt.want {
			t.Errorf("%s%s:\n%s\nwant\n%s", tt.id, tt.ip, got, well+tt.want)
		}
	}
}

func TestCheckAtGateway(t *testing.T) {
	e := running(t, map[string]string{"/config_dump": `{"configs": [
		{"dynamic_listeners": [{"name": "http:0.0.0.0:80", "active_state": {"listener": {"filter_chains": [{"filters": [{"typed_config": {"rds": {"route_config_name": "80"}}}]}]}}}]},
		{"dynamic_active_clusters": [{"cluster": {"name": "v1.shop.default.dc1"}}]},
		{"dynamic_route_configs": [{"route_config": {"name": "80", "virtual_hosts": [{"routes": [
			{"route": {"cluster": "v1.shop.default.dc1"}}, {"route": {"cluster": "workshop.default.dc1"}}]}]}}]}]}`,
		"/clusters": `{"cluster_statuses": [{"name": "v1.shop.default.dc1", "host_statuses": [{"health_status": {"eds_health_status": "HEALTHY"}}]}]}`,
	})
	for id, want := range map[string]string{"shop": "+Upstream resources are valid", "workshop": `-No cluster "workshop.default.dc1"`, "v1": "-No listener"} {
		if got := check(t, e, id, netip.Addr{}); !strings.Contains(got, want) {
			t.Errorf("%s:\n%s\nlacks %s", id, got, want)
		}
	}
}

// check returns a line for each finding, with + or - in front.
func check(t *testing.T, e *Envoy, id string, ip netip.Addr) string {
	t.Helper()
	found, err := e.Check(t.Context(), id, ip, time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC))
	if err != nil {
		t.Fatal(err)
	}
	lines := make([]string, len(found))
	for i, f := range found {
		lines[i] = "-" + f.Text
		if f.OK {
			lines[i] = "+" + f.Text
		}
	}
	return strings.Join(lines, "\n")
}

func TestGeneralFindings(t *testing.T) {
	const refusal = `"metadata": {"filter_metadata": {"consul.refusal": {"reason": "it refuses traffic: why"}}}`
	tests := []struct{ page, answer, want string }{
		{"/certs", `{"certificates": [{"cert_chain": [{"expiration_time": "2026-01-01T00:00:00Z"}]}]}`, "-Certificate chain is expired"},
		{"/certs", `{"certificates": [{"ca_cert": [{"expiration_time": "2026-01-01T00:00:00Z"}]}]}`, "-CA certificate is expired"},
		{"/config_dump", `{"configs": [{"dynamic_listeners": [{"active_state": {"listener": {` + refusal + `}}}]}]}`, "-it refuses traffic: why"},
		{"/config_dump", `{"configs": [{"dynamic_route_configs": [{"route_config": {"virtual_hosts": [{"routes": [{` + refusal + `}]}]}}]}]}`, "-it refuses traffic: why"},
		{"/config_dump", `{"configs": [{"dynamic_listeners": [{"active_state": {"listener": {"metadata": {"filter_metadata": {"consul.ignored": {"reason": "no effect"}}}}}}]}]}`, "-no effect"},
		{"/config_dump", `{"configs": [{"dynamic_listeners": [{"active_state": {"listener": {"filter_chains": [{}, {` + refusal + `}]}}}]}]}`, "-it refuses traffic: why"},
		{"/certs", `{}`, "-No certificates found"},
		{"control_plane", `{"stats": [{"name": "control_plane.connected_state", "value": 0}]}`, "-Envoy has no connection to the Consul agent"},
		{"update_rejected", `{"stats": [{"name": "a", "value": 2}]}`, "-Envoy has 2 rejected configurations"},
	}
	for _, tt := range tests {
		if got := check(t, running(t, map[string]string{tt.page: tt.answer}), "db", netip.Addr{}); !strings.Contains(got, tt.want) {
			t.Errorf("%s %s: there is no %s in\n%s", tt.page, tt.answer, tt.want, got)
		}
	}
}

func TestNoEnvoy(t *testing.T) {
	for _, page := range []string{"/config_dump", "/clusters", "/certs", "update_rejected"} {
		_, err := running(t, map[string]string{page: "<html>"}).Check(t.Context(), "db", netip.Addr{}, time.Now())
		if err == nil || !strings.Contains(err.Error(), "not an Envoy response") {
			t.Errorf("%s: %v", page, err)
		}
	}
}

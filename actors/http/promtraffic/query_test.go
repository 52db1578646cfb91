package promtraffic

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestQueryCountsEveryError evaluates the query with Prometheus's engine. The scrapes are 15 seconds apart, and the window contains
// the last four.
func TestQueryCountsEveryError(t *testing.T) {
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("needs promtool: run make monitoring")
	}
	const (
		envoy   = `instance="a",consul_source_service="web",consul_source_datacenter="dc1"`
		cluster = envoy + `,consul_destination_routing_type="internal",consul_destination_full_target="my.dot.default.dc1.internal.td"`
	)
	_, form := query{selection: selection{"dc1", "web", "my.dot", `my\.dot`}, period: time.Minute}.form(time.Unix(77, 0))
	var tests strings.Builder
	for name, tt := range map[string]struct {
		uptime, errors string
		want           int
	}{
		"steady":             {"900+15x5", "100+5x5", 20},
		"first errors":       {"900+15x5", "_ _ _ 20 20 21", 21},
		"in the last scrape": {"900+15x5", "_ _ _ _ _ 20", 20},
		"before the window":  {"900+15x5", "_ 20 20 20 20 21", 1},
		"new Envoy":          {"_ _ _ 5 20 35", "_ _ _ 20 20 20", 20},
		"newly scraped":      {"_ _ _ 900 915 930", "_ _ _ 5000 5001 5002", 2},
		"failed scrapes":     {"900 915 stale _ 960 975", "100 100 stale _ 107 108", 8},
		"restart":            {"900 915 930 5 20 35", "3 3 5 20 20 20", 22},
		"after a restart":    {"900 915 5 20 35 50", "20 20 stale _ 20 20", 20},
		"stopped":            {"900 915 930 stale", "1 1 8 stale", 7},
	} {
		fmt.Fprintf(&tests, `
- name: %s
  interval: 15s
  input_series:
  - {series: 'envoy_server_live{%[2]s}', values: %[4]s}
  - {series: 'envoy_server_uptime{%[2]s}', values: %[4]s}
  - {series: 'envoy_cluster_upstream_rq_xx{%[3]s,envoy_response_code_class="2"}', values: %[4]s}
  - {series: 'envoy_cluster_upstream_rq_xx{%[3]s,envoy_response_code_class="5"}', values: %[5]s}
  - {series: 'envoy_cluster_grpc_a_Get_14{%[3]s}', values: %[5]s}
  - {series: 'envoy_cluster_grpc_a_Put_14{%[3]s}', values: %[5]s}
  promql_expr_test:
  - expr: %[6]q
    eval_time: %[7]ss
    exp_samples: [{labels: '{figure="server_errors"}', value: %[8]d}, {labels: '{figure="grpc_errors"}', value: %[9]d}]`,
			name, envoy, cluster, tt.uptime, tt.errors,
			"round(60*sum by(figure)("+form.Get("query")+")) unless "+labeled(scraped, "vector(1)"), form.Get("time"), tt.want, 2*tt.want)
	}
	file := filepath.Join(t.TempDir(), "tests.yml")
	if err := os.WriteFile(file, []byte("evaluation_interval: 15s\ntests:"+tests.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

func TestQueryCostIsBounded(t *testing.T) {
	for period := time.Minute; period <= 75*time.Minute; period += time.Minute {
		_, form := query{period: period}.form(time.Unix(1e9, 0))
		at, err := time.ParseDuration(form.Get("time") + "s")
		if step := stepOf(period); err != nil || period/step > 15 || period%step != 0 || at%step != 0 {
			t.Errorf("%s has steps of %s, ending at %s", period, step, form.Get("time"))
		}
		if n := strings.Count(form.Get("query"), metric("upstream_cx_total")); n != 1 {
			t.Errorf("the query has %d plain selectors for connections, want 1", n)
		}
	}
}

func TestClusterWithoutSubsetHasItsServicesPercentiles(t *testing.T) {
	responses := labels{Figure: "responses", Caller: "web", Callee: "db", Target: "db.default.dc1.internal.td"}
	all := clustersOf([]row{{Labels: responses, Value: point{value: 1}}, {Labels: labels{Figure: p50, Caller: "web", Callee: "db"}, Value: point{value: 7}}}, nil)
	key, position := responses.cluster()
	if f, _ := (part{all[key], position}).figures(period{seconds: 60}); f.P50 != 7 {
		t.Errorf("got %+v", f)
	}
}

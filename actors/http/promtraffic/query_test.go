package promtraffic

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

// TestQueryCountsEveryError evaluates the query with Prometheus's engine. The scrapes are 15 seconds apart, and the window contains
// the last four.
func TestQueryCountsEveryError(t *testing.T) {
	const (
		envoy   = `instance="a",consul_source_service="web",consul_source_datacenter="dc1"`
		cluster = envoy + `,consul_destination_routing_type="internal",consul_destination_full_target="my.dot.default.dc1.internal.td"`
	)
	_, form := query{selection: selection{"dc1", "web", "my.dot", `my\.dot`, `v1\.dot`}, period: time.Minute}.form(time.Unix(77, 0))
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
	evaluate(t, tests.String())
}

// TestPercentilesOfDottedService has the service my.dot, which Envoy labels like the subset v1 of the service dot.
func TestPercentilesOfDottedService(t *testing.T) {
	const pair = `consul_source_service="web",consul_destination_service="dot"`
	d := newDirectory(Request{}, []wire.ConfigEntry{&api.ServiceResolverConfigEntry{Name: "dot", Subsets: map[string]api.ServiceResolverSubset{"v1": {}}}}, nil)
	var input strings.Builder
	for subset, buckets := range map[string][]int{"": {1, 1, 1, 1}, "v1": {0, 3, 3, 3}, "my": {0, 0, 90, 90}} {
		for i, le := range []string{"10", "40", "1000", "+Inf"} {
			fmt.Fprintf(&input, "\n  - {series: 'envoy_cluster_upstream_rq_time_bucket{%s,le=%q,consul_source_datacenter=\"dc1\",consul_destination_routing_type=\"internal\","+
				"consul_destination_service_subset=%q,consul_destination_full_target=%q}', values: 0+%dx5}",
				pair, le, subset, strings.TrimPrefix(subset+".dot.default.dc1.internal.td", "."), 15*buckets[i])
		}
	}
	_, form := query{selection: selection{datacenter: "dc1", subsets: anyOf(d.subsets())}, period: time.Minute}.form(time.Unix(77, 0))
	evaluate(t, fmt.Sprintf(`
- interval: 15s
  input_series:%s
  promql_expr_test:
  - expr: %q
    eval_time: %ss
    exp_samples: [{labels: '{}', value: 20}, {labels: '{consul_destination_service_subset="v1"}', value: 25}, {labels: '{consul_destination_service_subset="my"}', value: 520}]`,
		&input, "round(sum by(consul_destination_service_subset)(("+form.Get("query")+") and on(figure) "+labeled(p50, "vector(1)")+"))", form.Get("time")))
}

// evaluate runs a list of promtool's unit tests.
func evaluate(t *testing.T, tests string) {
	t.Helper()
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("needs promtool: run make monitoring")
	}
	file := filepath.Join(t.TempDir(), "tests.yml")
	if err := os.WriteFile(file, []byte("evaluation_interval: 15s\ntests:"+tests), 0o600); err != nil {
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

func TestDottedServiceDoesNotGetAnotherServicesPercentiles(t *testing.T) {
	rows := []row{{Labels: labels{Figure: p50, Caller: "web", Callee: "dot"}, Value: point{value: 7}}}
	var parts []part
	for _, target := range []string{"my.dot.default.dc1.internal.td", "0a1b~my.dot.default.dc1.internal.td"} {
		l := labels{Figure: "responses", Caller: "web", Callee: "dot", Subset: "my", Target: target}
		rows = append(rows, row{Labels: l, Value: point{value: 1}})
		l.Figure = p50
		rows = append(rows, row{Labels: l, Value: point{value: 500}})
	}
	m := merger{summary: &telemetry.Summary{Seconds: 60}, clusters: clustersOf(rows, nil)}
	for key, c := range m.clusters {
		if key.Target != "" {
			parts = append(parts, part{c, 0})
		}
	}
	p := telemetry.Pair{Callee: telemetry.Service{Name: "my.dot"}}
	if m.measure(&p, pair{"": parts}); p.P50 != 500 {
		t.Errorf("got %+v", p.Figures)
	}
}

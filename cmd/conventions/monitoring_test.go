package conventions

import (
	"encoding/json"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/actor-consul/consul/actors/lib/util/metric"
)

// alert is a rule in docs/monitoring/rules.yml.
type alert struct {
	Name        string `yaml:"alert"`
	Expr        string
	Annotations map[string]string
}

func alerts(t *testing.T) (all []alert) {
	t.Helper()
	var file struct {
		Groups []struct{ Rules []alert }
	}
	if err := yaml.Unmarshal([]byte(read(t, "docs/monitoring/rules.yml")), &file); err != nil {
		t.Fatal(err)
	}
	for _, g := range file.Groups {
		all = append(all, g.Rules...)
	}
	return all
}

// queries returns the queries of the dashboard by the title of their panel.
func queries(t *testing.T) map[string][]string {
	t.Helper()
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal([]byte(read(t, "docs/monitoring/dashboard.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	all := map[string][]string{}
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			all[p.Title] = append(all[p.Title], target.Expr)
		}
	}
	return all
}

// TestQueriesNameMetrics checks that the agent has the metrics and the labels that the alerts and the dashboard ask for.
func TestQueriesNameMetrics(t *testing.T) {
	all := queries(t)
	for _, a := range alerts(t) {
		all[a.Name] = append(all[a.Name], a.Expr)
	}
	ofSnapshotAgent := read(t, "cmd/consul/command/snapshot/backup/metrics.go")
	selector := regexp.MustCompile(`\b(consul_\w+)(?:\{([^}]*)\})?`)
	label := regexp.MustCompile(`(\w+)(?:=~|!~|!=|=)"`)
	// TestMonitoring checks the proxies' metrics, whose labels look like the agent's metric names.
	notOfAgent := regexp.MustCompile(`envoy_\w+\{[^}]*\}|by \([^)]*\)`)
	for _, where := range slices.Sorted(maps.Keys(all)) {
		for _, found := range selector.FindAllStringSubmatch(notOfAgent.ReplaceAllString(strings.Join(all[where], "\n"), ""), -1) {
			if name, ok := strings.CutPrefix(found[1], "consul_snapshot_agent_"); ok && strings.Contains(ofSnapshotAgent, `gauge("`+name+`"`) {
				continue
			}
			labels, ok := labelsOf(found[1])
			if !ok {
				t.Errorf("%s asks for %s, which no agent reports", where, found[1])
				continue
			}
			for _, l := range label.FindAllStringSubmatch(found[2], -1) {
				if !slices.Contains(append(labels, "job", "dc", "instance"), l[1]) {
					t.Errorf("%s asks for the label %s of %s, which does not have it", where, l[1], found[1])
				}
			}
		}
	}
}

// TestKnownDashboards checks that the agent has what dashboards and templates for Consul ask for.
func TestKnownDashboards(t *testing.T) {
	for who, names := range map[string]string{
		"HashiCorp": `raft_commitTime raft_apply raft_leader_lastContact raft_state_candidate raft_state_leader autopilot_healthy
			dns_domain_query dns_domain_query_count dns_ptr_query kvs_apply kvs_apply_count txn_apply acl_ResolveToken
			acl_ResolveToken_count catalog_register_count catalog_deregister_count catalog_register catalog_deregister`,
		"Google Cloud": `runtime_sys_bytes runtime_total_gc_pause_ns client_rpc client_rpc_exceeded client_rpc_failed`,
		"Netdata": `raft_thread_main_saturation raft_thread_fsm_saturation raft_rpc_installSnapshot server_isLeader
			autopilot_failure_tolerance raft_fsm_lastRestoreDuration raft_leader_oldestLogAge runtime_alloc_bytes`,
		"Zabbix": `memberlist_tcp_accept memberlist_tcp_connect memberlist_tcp_sent memberlist_udp_received memberlist_udp_sent
			memberlist_health_score memberlist_gossip memberlist_msg_alive memberlist_msg_dead memberlist_msg_suspect memberlist_probeNode
			memberlist_pushPullNode runtime_gc_pause_ns serf_member_flap serf_member_failed serf_member_join serf_member_left
			serf_member_update serf_snapshot_appendLine serf_snapshot_compact api_http api_http_count raft_leader_dispatchLog`,
	} {
		for _, name := range strings.Fields(names) {
			if _, ok := labelsOf("consul_" + name); !ok {
				t.Errorf("the dashboard of %s asks for consul_%s, which no agent reports", who, name)
			}
		}
	}
}

// labelsOf returns the labels of a series, or false if no metric has it.
func labelsOf(series string) ([]string, bool) {
	for _, d := range metric.All() {
		name := "consul_" + d.Prometheus()
		switch {
		case d.Type != metric.TypeSummary && series == name, d.Type == metric.TypeSummary && (series == name+"_sum" || series == name+"_count"):
			return d.Labels, true
		case d.Type == metric.TypeSummary && series == name:
			return append([]string{"quantile"}, d.Labels...), true
		}
	}
	return nil, false
}

// TestAlertsAreExplained: each alert is in the manual, links to a section that exists, and has a test.
func TestAlertsAreExplained(t *testing.T) {
	manual, tests := read(t, "docs/guides/monitoring.md"), read(t, "docs/monitoring/rules_test.yml")
	for _, a := range alerts(t) {
		if !strings.Contains(manual, "\n| `"+a.Name+"`") {
			t.Errorf("docs/guides/monitoring.md does not explain %s", a.Name)
		}
		if !strings.Contains(tests, `alertname="`+a.Name+`"`) {
			t.Errorf("docs/monitoring/rules_test.yml does not test %s", a.Name)
		}
		if a.Annotations["summary"] == "" || a.Annotations["description"] == "" {
			t.Errorf("%s needs a summary, and a description with the remedy", a.Name)
		}
		page, section, _ := strings.Cut(strings.TrimPrefix(a.Annotations["runbook_url"], "https://"+module+"blob/main/"), "#")
		if !strings.HasPrefix(page, "docs/") || filepath.Ext(page) != ".md" || section != "" && !slices.Contains(headings(read(t, page)), section) {
			t.Errorf("%s links to %s, which does not exist", a.Name, a.Annotations["runbook_url"])
		}
	}
}

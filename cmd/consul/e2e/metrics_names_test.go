package e2e

import (
	"bufio"
	"context"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// everyAgent has the metrics of client agents and servers that dashboards for Consul use. The names are those for
// Prometheus, without the prefix.
var everyAgent = strings.Fields(`
	api_http runtime_alloc_bytes runtime_sys_bytes runtime_num_goroutines runtime_heap_objects runtime_total_gc_pause_ns
	memberlist_gossip memberlist_msg_alive memberlist_udp_sent memberlist_udp_received memberlist_tcp_sent
	serf_member_join serf_coordinate_adjustment_ms
	client_api_catalog_nodes client_api_success_catalog_nodes client_api_catalog_register client_api_success_catalog_register
	host_memory_used_percent host_disk_available host_uptime
	client_rpc_error_catalog_register client_api_catalog_service_nodes dns_domain_query
`)

// everyServer has the additional metrics of a leader.
var everyServer = strings.Fields(`
	raft_apply raft_commitTime raft_state_candidate raft_state_leader raft_leader_dispatchLog raft_leader_oldestLogAge
	raft_thread_main_saturation raft_thread_fsm_saturation raft_peers
	server_isLeader version autopilot_healthy autopilot_failure_tolerance members_servers members_clients members_failed raft_last_index raft_applied_index
	state_checks state_nodes state_services state_service_instances state_billable_service_instances state_kv_entries state_connect_instances
	leader_barrier leader_reconcile leader_reconcileMember mesh_active_root_ca_expiry
	rpc_accept_conn rpc_request rpc_request_error rpc_query rpc_queries_blocking
	catalog_register catalog_deregister catalog_service_query catalog_service_not_found health_service_query health_service_not_found
	kvs_apply txn_apply txn_read session_apply session_renew session_ttl_active config_entry_apply config_entry_get
	prepared_query_apply prepared_query_execute prepared_query_explain
	fsm_register fsm_deregister fsm_kvs fsm_session fsm_txn fsm_prepared_query fsm_config_entry fsm_autopilot fsm_ca
`)

// TestMetricNames sends requests of all types to a client agent and a server. Each must then have the metrics for them,
// with Consul's names.
func TestMetricNames(t *testing.T) {
	t.Parallel()
	const telemetry = `telemetry { prometheus_retention_time = "1h", disable_hostname = true, enable_host_metrics = true }`
	server := agenttest.Start(t, agenttest.Options{Name: "server", Addr: loopback(81), Args: agenttest.Bootstrap("-hcl", telemetry)})
	client := agenttest.Start(t, agenttest.Options{Name: "client", Addr: loopback(82), Args: []string{"-retry-join", server.LANAddr, "-hcl", telemetry}})
	for _, a := range []*agenttest.Agent{server, client} {
		a.AwaitOutput(`Synced node info$`) // a session needs the node in the catalog
		exercise(t, a)
	}
	wantMetrics(t, server, slices.Concat(everyAgent, everyServer))
	wantMetrics(t, client, append(everyAgent, "client_rpc"))
	for _, a := range []*agenttest.Agent{server, client} {
		for name, kind := range families(a, a.HTTPClient()) {
			if !declares(name, kind) {
				t.Errorf("%s reports the %s %s, which actors/lib/util/metric does not declare", a.Name, kind, name)
			}
		}
	}
}

// declares reports whether actors/lib/util/metric has a metric, which Prometheus knows under this name.
func declares(name, kind string) bool {
	name, own := strings.CutPrefix(name, "consul_")
	return !own || slices.ContainsFunc(metric.All(), func(d metric.Declaration) bool {
		before, after, varies := strings.Cut(d.Prometheus(), "<")
		_, after, _ = strings.Cut(after, ">")
		return string(d.Type) == kind && (name == before || varies && strings.HasPrefix(name, before) && strings.HasSuffix(name, after))
	})
}

// exercise sends requests of all types to an agent.
func exercise(t *testing.T, a *agenttest.Agent) {
	t.Helper()
	c := a.Client()
	must := func(what string, err error) {
		if err != nil {
			t.Fatalf("%s: %s: %v", a.Name, what, err)
		}
	}
	_, err := c.KV().Put(&api.KVPair{Key: "a"}, nil)
	must("put", err)
	_, _, _, err = c.Txn().Txn(api.TxnOps{{KV: &api.KVTxnOp{Verb: api.KVSet, Key: "b"}}}, nil)
	must("a transaction that writes", err)
	_, _, _, err = c.Txn().Txn(api.TxnOps{{KV: &api.KVTxnOp{Verb: api.KVGet, Key: "b"}}}, nil)
	must("a transaction that reads", err)
	id, _, err := c.Session().CreateNoChecks(&api.SessionEntry{TTL: "20s"}, nil)
	must("create a session", err)
	_, _, err = c.Session().Renew(id, nil)
	must("renew it", err)
	_, err = c.Catalog().Register(&api.CatalogRegistration{Node: "n", Address: "10.0.0.1", Service: &api.AgentService{Service: "web"}}, nil)
	must("register", err)
	if _, err = c.Catalog().Register(&api.CatalogRegistration{Node: "n"}, nil); err == nil {
		t.Error("a node without an address was registered")
	}
	_, _, err = c.Catalog().Nodes(nil)
	must("nodes", err)
	for _, name := range []string{"web", "none"} {
		_, _, err = c.Catalog().Service(name, "", nil)
		must("catalog", err)
		_, _, err = c.Health().Service(name, "", false, nil)
		must("health", err)
	}
	_, _, err = c.ConfigEntries().Set(&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "web"}, nil)
	must("set a config entry", err)
	_, _, err = c.ConfigEntries().Get(api.ServiceDefaults, "web", nil)
	must("get it", err)
	query, _, err := c.PreparedQuery().Create(&api.PreparedQueryDefinition{Name: "of-" + a.Name, Service: api.ServiceQuery{Service: "web"}}, nil)
	must("define a query", err)
	_, _, err = c.PreparedQuery().Execute(query, nil)
	must("execute it", err)
	explained, err := a.HTTPClient().Get("http://" + a.HTTPAddr + "/v1/query/" + query + "/explain")
	must("explain it", err)
	_ = explained.Body.Close()
	_, err = c.Catalog().Deregister(&api.CatalogDeregistration{Node: "n"}, nil)
	must("deregister", err)
	_, err = c.Session().Destroy(id, nil)
	must("destroy the session", err)
	resolver := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, a.DNSAddr)
	}}
	_, _ = resolver.LookupHost(t.Context(), "web.service.consul.") // the result does not matter
}

// wantMetrics waits until an agent has metrics with all these names.
func wantMetrics(t *testing.T, a *agenttest.Agent, names []string) {
	t.Helper()
	var missing []string
	defer func() {
		if len(missing) > 0 {
			t.Errorf("%s does not have the metrics %s", a.Name, strings.Join(missing, ", "))
		}
	}()
	c := a.HTTPClient()
	a.Await("have all metrics", func() bool {
		has := families(a, c)
		missing = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return has["consul_"+name] != "" })
		return len(missing) == 0
	})
}

// families returns the names and types of the metrics that Prometheus gets from an agent. It leaves out counters and
// summaries of what has not happened, which are 0.
func families(a *agenttest.Agent, c *http.Client) map[string]string {
	types, used := map[string]string{}, map[string]string{}
	answer, err := c.Get("http://" + a.HTTPAddr + "/v1/agent/metrics?format=prometheus")
	if err != nil {
		return nil
	}
	defer answer.Body.Close()
	for lines := bufio.NewScanner(answer.Body); lines.Scan(); {
		f := strings.Fields(lines.Text())
		switch {
		case len(f) < 2:
			continue
		case len(f) == 4 && f[1] == "TYPE":
			types[f[2]] = f[3]
			continue
		}
		name, _, _ := strings.Cut(f[0], "{")
		if summary := strings.TrimSuffix(name, "_count"); types[summary] == "summary" {
			name = summary
		}
		if kind, ok := types[name]; ok && (kind == "gauge" || f[len(f)-1] != "0" && f[len(f)-1] != "NaN") {
			used[name] = kind
		}
	}
	return used
}

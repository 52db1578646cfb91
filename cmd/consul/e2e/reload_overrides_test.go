package e2e

import (
	"crypto/rand"
	"net"
	"net/http"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// overrides uses a separate server without ACLs, because ACLs also enable the profiles.
func (r *reloadTest) overrides() {
	s := startReloaded(r.t, agenttest.Options{Name: "tuned", Args: agenttest.Bootstrap()}, values{
		"raft_snapshot_interval": "50ms", "telemetry.prometheus_retention_time": "1h", "limits.rpc_max_conns_per_client": 0,
	})
	defer s.Kill()
	s.AwaitLeader()
	s.request("PUT", "/v1/agent/check/register", "", `{"Name": "c", "TTL": "1h"}`)
	entries := []values{
		{"kind": "service-router", "name": "tcp"}, // rejected, because the service does not use HTTP
		{"kind": "service-defaults", "name": "web", "protocol": "http"},
	}
	const scrape = "/v1/agent/metrics?format=prometheus"
	r.check([]reloadCase{
		{on: s, change: values{"enable_debug": true}, seen: func() bool { return s.status("/debug/pprof/") == http.StatusOK }},
		{on: s, change: values{"config_entries.bootstrap": entries}, seen: func() bool { return s.shows("/v1/config/service-defaults/web", `"http"`) }},
		{on: s, change: values{"discard_check_output": true}, seen: func() bool {
			s.request("PUT", "/v1/agent/check/pass/c?note=verbose", "", "")
			return !s.shows("/v1/agent/checks", "verbose")
		}},
		{on: s, with: values{"telemetry.prefix_filter": []string{"-consul.kvs"}}, change: values{"telemetry.prefix_filter": []string{}}, seen: func() bool {
			s.request("PUT", "/v1/kv/a", "", rand.Text())
			return s.shows(scrape, "consul_kvs_apply_count") && !s.shows(scrape, "consul_kvs_apply_count 0")
		}},
		{on: s, change: values{"limits.rpc_max_conns_per_client": 2}, seen: func() bool { return s.limitsRPC(101) }},
	})
	s.AwaitOutput("reload: write config_entries.bootstrap service-router/tcp")
	r.snapshots(s)
}

func (r *reloadTest) snapshots(s *reloadedAgent) {
	logs := func(text string) func() bool {
		return func() bool {
			s.request("PUT", "/v1/kv/a", "", rand.Text())
			return strings.Contains(s.Output(), text)
		}
	}
	for range 260 { // more than the fewest trailing entries that a reload can set
		s.request("PUT", "/v1/kv/a", "", rand.Text())
	}
	r.check([]reloadCase{ // the library would reject an interval of 1 ms
		{on: s, change: values{"raft_snapshot_threshold": 1, "raft_snapshot_interval": "1ms"}, seen: logs("snapshot complete")},
	})
	const restart = "raft_trailing_logs this far needs a restart"
	if strings.Contains(s.Output(), restart) {
		r.t.Error("an unchanged raft_trailing_logs causes a warning")
	}
	r.check([]reloadCase{
		{on: s, with: values{"raft_snapshot_threshold": 1}, change: values{"raft_trailing_logs": 1}, seen: logs("compacting logs")},
	})
	s.AwaitOutput(restart)
	s.AwaitOutput("reload: needs a restart: raft_trailing_logs")
}

// limitsRPC opens connections to the server port, and reports whether the agent has ever logged that there are too many.
func (a *reloadedAgent) limitsRPC(conns int) bool {
	for range conns {
		conn, err := net.DialTimeout("tcp", a.ServerAddr, agenttest.Patience)
		check(a.t, err)
		defer conn.Close()
	}
	a.status("/v1/agent/self")
	const key = "limits.rpc_max_conns_per_client"
	return strings.Contains(strings.ReplaceAll(a.Output(), "applied "+key, ""), key)
}

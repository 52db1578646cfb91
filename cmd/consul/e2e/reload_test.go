package e2e

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// values are the values of keys of the configuration, by their full names.
type values map[string]any

// reloadCase shows from outside of an agent that a reload puts new values in force.
type reloadCase struct {
	on     *reloadedAgent
	change values
	seen   func() bool // whether the new values are in force
	with   values      // other keys that the effect depends on, set before the change
}

// reloadTest has agents that run during the whole test, while their configurations change.
type reloadTest struct {
	t       *testing.T
	server  *reloadedAgent // of dc1
	client  *reloadedAgent // of dc1
	far     *reloadedAgent // the server of dc2, whose primary datacenter is dc1
	denied  string         // a token that may use no node, service or key
	covered map[string]bool

	ours, theirs *catest.CA // the server has a certificate of ours
	https, grpc  string     // the addresses of the server for HTTPS, and for gRPC with TLS
	moves        int        // of the service moving
}

// TestReload changes each reloadable key while the agents run, and looks at its effect.
func TestReload(t *testing.T) {
	t.Parallel()
	r := &reloadTest{t: t, covered: map[string]bool{}}
	r.start()
	r.check(r.general())
	r.overrides()
	r.check(r.tokens())
	r.tokenFiles()
	r.check(r.quotas())
	r.check(r.limits())
	r.check(r.dns())
	r.check(r.tls())
	r.registerPair()
	r.server.Kill()
	r.check(r.staleness())
	r.public()
	for _, k := range config.Keys() {
		if reloadable := k.Is(config.Supported | config.Reloadable); reloadable != r.covered[k.Path] {
			t.Errorf("%s: reloadable: %t, has a case in this test: %t", k.Path, reloadable, r.covered[k.Path])
		}
	}
}

func (r *reloadTest) check(cases []reloadCase) {
	r.t.Helper()
	for _, c := range cases {
		keys := slices.Sorted(maps.Keys(c.change))
		for _, key := range keys {
			r.covered[key] = true
		}
		c.on.reload(c.with)
		if !becomes(false, c.seen) {
			r.t.Errorf("%s: the effect is there before the change", keys)
			continue
		}
		applied := c.on.reload(c.with, c.change)
		for _, key := range keys {
			if !slices.Contains(applied, key) {
				r.t.Errorf("%s is not applied, only %s", key, applied)
			}
		}
		if !becomes(true, c.seen) {
			r.t.Errorf("%s: the reload has no effect", keys)
		}
	}
}

// becomes waits until a condition is as wanted, and reports whether it is.
func becomes(want bool, condition func() bool) bool {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(agenttest.Patience); time.Now().Before(deadline); <-tick.C {
		if condition() == want {
			return true
		}
	}
	return false
}

// reloadedAgent is an agent with a configuration file that the test changes.
type reloadedAgent struct {
	*agenttest.Agent
	t      *testing.T
	file   string
	client *http.Client
}

func startReloaded(t *testing.T, o agenttest.Options, first values) *reloadedAgent {
	t.Helper()
	dir := t.TempDir()
	a := &reloadedAgent{t: t, file: filepath.Join(dir, "2.json")}
	write(t, filepath.Join(dir, "1.json"), first)
	write(t, a.file, nil)
	o.Args = append(o.Args, "-config-dir", dir)
	a.Agent = agenttest.Start(t, o)
	a.client = a.HTTPClient()
	return a
}

// write writes a configuration file.
func write(t *testing.T, file string, all values) {
	t.Helper()
	top := map[string]any{}
	for key, value := range all {
		names, section := strings.Split(key, "."), top
		for _, name := range names[:len(names)-1] {
			if section[name] == nil {
				section[name] = map[string]any{}
			}
			section = section[name].(map[string]any)
		}
		section[names[len(names)-1]] = value
	}
	text, err := json.Marshal(top)
	check(t, err)
	check(t, os.WriteFile(file, text, 0o600))
}

// management is the token with all rights.
const management = "5e0f3b1c-5a0e-4f67-9d3e-0c8a7b6d5e4f"

// reload replaces the changes to the first configuration, and returns the keys that the agent reports as applied.
func (a *reloadedAgent) reload(changes ...values) []string {
	a.t.Helper()
	all := values{}
	for _, c := range changes {
		maps.Copy(all, c)
	}
	write(a.t, a.file, all)
	status, text := a.request("PUT", "/v1/agent/reload", management, "")
	var report struct{ Applied []string }
	if err := json.Unmarshal([]byte(text), &report); err != nil || status != http.StatusOK {
		a.t.Fatalf("reload of %s with %v: %d, %s", a.Name, all, status, text)
	}
	return report.Applied
}

func (a *reloadedAgent) request(method, path, token, body string) (status int, text string) {
	a.t.Helper()
	resp := a.response(method, path, token, body)
	defer resp.Body.Close()
	content, err := io.ReadAll(resp.Body)
	check(a.t, err)
	return resp.StatusCode, string(content)
}

func (a *reloadedAgent) response(method, path, token, body string) *http.Response {
	a.t.Helper()
	req, err := http.NewRequest(method, "http://"+a.HTTPAddr+path, strings.NewReader(body))
	check(a.t, err)
	req.Header.Set("X-Consul-Token", token)
	resp, err := a.client.Do(req)
	check(a.t, err)
	return resp
}

// status returns the status of a GET without a token.
func (a *reloadedAgent) status(path string) int {
	status, _ := a.request("GET", path, "", "")
	return status
}

// shows reports whether the answer to a GET contains a text.
func (a *reloadedAgent) shows(path, text string) bool {
	_, got := a.request("GET", path, "", "")
	return strings.Contains(got, text)
}

func (r *reloadTest) start() {
	t := r.t
	acl := values{"acl.enabled": true, "acl.default_policy": "allow", "acl.tokens.initial_management": management, "performance.rpc_hold_timeout": "100ms"}
	first := maps.Clone(acl)
	maps.Copy(first, r.serverTLS())
	first["locality.region"] = "eu"
	first["ui_config.enabled"] = true // the metrics proxy belongs to it
	r.server = startReloaded(t, agenttest.Options{Name: "server", Args: agenttest.Bootstrap()}, first)
	r.server.AwaitLeader()
	r.client = startReloaded(t, agenttest.Options{Name: "client", Args: []string{"-retry-join", r.server.LANAddr}}, acl)
	far := maps.Clone(acl)
	maps.Copy(far, values{"datacenter": "dc2", "primary_datacenter": "dc1", "acl.enable_token_replication": true})
	maps.Copy(far, r.farTLS())
	r.far = startReloaded(t, agenttest.Options{Name: "far", Args: agenttest.Bootstrap()}, far)

	r.client.AwaitLeader()
	r.client.AwaitOutput("Synced node info")
	admin := r.server.Client()
	admin.AddHeader("X-Consul-Token", management)
	_, _, err := admin.ACL().PolicyCreate(&api.ACLPolicy{Name: "nothing", Rules: `node_prefix "" { policy = "deny" } service_prefix "" { policy = "deny" } key_prefix "" { policy = "deny" }`}, nil)
	check(t, err)
	token, _, err := admin.ACL().TokenCreate(&api.ACLToken{Policies: []*api.ACLLink{{Name: "nothing"}}}, nil)
	check(t, err)
	r.denied = token.SecretID
}

func (r *reloadTest) general() []reloadCase {
	s := r.server
	lan, lanAsked := accepts(r.t)
	wan, wanAsked := accepts(r.t)
	var handled atomic.Bool
	target := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { handled.Store(true) }))
	r.t.Cleanup(target.Close)
	metrics := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "up: ", r.Header.Get("X-Tenant")) }))
	r.t.Cleanup(metrics.Close)
	watch := map[string]any{"type": "nodes", "handler_type": "http", "http_handler_config": map[string]any{"path": target.URL}}
	return []reloadCase{
		{on: s, change: values{"node_meta": map[string]string{"rack": "r7"}}, seen: func() bool {
			return s.shows("/v1/catalog/node/server", `"rack":"r7"`) && s.shows("/v1/agent/self", `"rack":"r7"`)
		}},
		{on: s, change: values{"retry_join": []string{lan}}, seen: lanAsked.Load},
		{on: s, change: values{"retry_join_wan": []string{wan}}, seen: wanAsked.Load},
		{on: s, change: values{"log_level": "debug"}, seen: func() bool {
			s.status("/v1/catalog/nodes")
			return strings.Contains(s.Output(), "[DEBUG]")
		}},
		{on: s, change: values{"services": []any{map[string]any{"name": "defined"}}}, seen: func() bool { return s.shows("/v1/catalog/services", `"defined"`) }},
		{on: s, change: values{"checks": []any{map[string]any{"name": "defined", "ttl": "1h"}}}, seen: func() bool { return s.shows("/v1/health/node/server", `"defined"`) }},
		{on: s, change: values{"watches": []any{watch}}, seen: handled.Load},
		{on: s, change: values{
			"ui_config.metrics_proxy.base_url": metrics.URL, "ui_config.metrics_proxy.path_allowlist": []string{"/up"},
			"ui_config.metrics_proxy.add_headers": []any{map[string]string{"name": "X-Tenant", "value": "seven"}},
		}, seen: func() bool {
			return s.shows("/v1/internal/ui/metrics-proxy/up", "up: seven") && s.status("/v1/internal/ui/metrics-proxy/down") == http.StatusForbidden
		}},
		{on: s, with: values{"ui_config.metrics_proxy.base_url": metrics.URL}, change: values{"ui_config.metrics_provider": "prometheus"}, seen: func() bool {
			s.request("PUT", "/v1/agent/service/register", "", `{"Kind": "ingress-gateway", "Name": "silent"}`)
			return s.shows("/v1/connect/traffic", "not a query result") // the server above is not Prometheus
		}},
		{on: s, change: values{"http_config.response_headers": map[string]string{"X-Reloaded": "yes"}}, seen: func() bool {
			resp := s.response("GET", "/v1/status/leader", "", "")
			resp.Body.Close()
			return resp.Header.Get("X-Reloaded") == "yes"
		}},
	}
}

// accepts listens at an address until the test ends, and closes each connection. asked is then true.
func accepts(t *testing.T) (addr string, asked *atomic.Bool) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { ln.Close() })
	asked = new(atomic.Bool)
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			asked.Store(true)
			conn.Close()
		}
	}()
	return ln.Addr().String(), asked
}

func (r *reloadTest) tokens() []reloadCase {
	s, c, far := r.server, r.client, r.far
	const recovery = "0b6c9d3e-54a0-4b9d-8e0f-0f8d8f3c2a11"
	// syncs lets the client agent compare itself with the catalog, and returns how often it has logged a line since the start.
	others := 0
	syncs := func(line string) int {
		others++
		c.request("PUT", "/v1/agent/service/register", "", fmt.Sprintf(`{"Name": "other", "Port": %d}`, others))
		return strings.Count(c.Output(), line)
	}
	return []reloadCase{
		{on: s, change: values{"acl.tokens.default": r.denied}, seen: func() bool { return s.status("/v1/kv/a") == http.StatusForbidden }},
		{on: s, change: values{"acl.tokens.dns": r.denied}, seen: func() bool { in := ask(s, "server.node.consul.", "A"); return in != nil && len(in.Answer) == 0 }},
		{on: s, change: values{"acl.tokens.agent_recovery": recovery}, seen: func() bool {
			status, _ := s.request("GET", "/v1/agent/self", recovery, "")
			return status == http.StatusOK
		}},
		{on: c, change: values{"acl.tokens.agent": r.denied}, seen: func() bool { return syncs("Synced node info") > 1 }}, // it cannot see that the catalog has the node
		{
			on: c, change: values{"acl.tokens.config_file_service_registration": r.denied}, seen: func() bool { return syncs("ACLs prevent this agent from syncing service 'defined'") > 0 },
			with: values{"services": []any{map[string]any{"name": "defined"}}, "acl.tokens.agent": r.denied},
		},
		{
			on: far, change: values{"acl.tokens.replication": management}, seen: func() bool { return far.shows("/v1/acl/replication", `"LastSuccess":"2`) },
			with: values{"retry_join_wan": []string{s.WANAddr}},
		},
	}
}

// In TestNewAgentTokenStartsASync, the new token cannot see the node in the catalog, so the sync writes it again.
func TestNewAgentTokenStartsASync(t *testing.T) {
	t.Parallel()
	r := &reloadTest{t: t}
	r.start()
	syncs := func() int { return strings.Count(r.client.Output(), "Synced node info") }
	for range 3 { // more than a periodic sync could explain
		before := syncs()
		r.client.request("PUT", "/v1/agent/token/agent", management, `{"Token": ""}`)
		r.client.request("PUT", "/v1/agent/token/agent", management, fmt.Sprintf(`{"Token": %q}`, r.denied))
		if !becomes(true, func() bool { return syncs() > before }) {
			t.Fatal("the agent has not synced")
		}
	}
}

// tokenFiles checks that a reload applies a token whose file has changed. The cases of tokens show each token's effect.
func (r *reloadTest) tokenFiles() {
	file := filepath.Join(r.t.TempDir(), "token")
	for _, name := range []string{"default", "dns", "agent_recovery", "agent", "config_file_service_registration", "replication"} {
		key := "acl.tokens." + name
		for _, token := range []string{r.denied, management} {
			check(r.t, os.WriteFile(file, []byte(token+"\n"), 0o600))
			if applied := r.server.reload(values{key + "_file": file}); !slices.Contains(applied, key) {
				r.t.Errorf("%s is not read from its file; the reload applied only %s", key, applied)
			}
		}
		r.covered[key+"_file"] = true
	}
}

func (r *reloadTest) quotas() []reloadCase {
	s, serial := r.server, 0
	rejects := func(path, body string) func() bool {
		return func() bool {
			serial++
			unique := strings.NewReplacer("$", fmt.Sprint(serial))
			status, _ := s.request("PUT", unique.Replace(path), "", unique.Replace(body))
			return status == http.StatusRequestEntityTooLarge
		}
	}
	newKey := rejects("/v1/kv/quota/$", "")
	newInstance := rejects("/v1/catalog/register", `{"Node": "quota", "Address": "127.0.0.9", "Service": {"Service": "quota", "ID": "$"}}`)
	return []reloadCase{
		{on: s, change: values{"limits.quotas.state_max_bytes": 1}, seen: newKey},
		{on: s, change: values{"limits.quotas.kv": []values{{"prefix": "quota/", "max_keys": 1}}}, seen: newKey},
		{on: s, change: values{"limits.quotas.services": []values{{"name": "quota", "max_instances": 1}}}, seen: newInstance},
	}
}

func (r *reloadTest) limits() []reloadCase {
	s, c := r.server, r.client
	fails := func(a *reloadedAgent, method string) func() bool {
		return func() bool {
			status, _ := a.request(method, "/v1/kv/a", "", "")
			return status >= http.StatusTooManyRequests
		}
	}
	succeeds := func() bool { return !fails(c, "GET")() }
	return []reloadCase{
		{on: s, change: values{"limits.http_max_conns_per_client": 5}, seen: func() bool { return refusesConnection(r.t, s.HTTPAddr, 5) }},
		{on: c, change: values{"limits.rpc_client_timeout": "1ns"}, seen: fails(c, "GET")},
		{on: c, change: values{"limits.rpc_rate": 0.001}, seen: fails(c, "GET"), with: values{"limits.rpc_max_burst": 1}},
		{on: c, change: values{"limits.rpc_max_burst": 1000}, seen: succeeds, with: values{"limits.rpc_rate": 0.001, "limits.rpc_max_burst": 1}},
		{on: s, change: values{"limits.request_limits.mode": "enforcing"}, seen: fails(s, "PUT"), with: values{"limits.request_limits.write_rate": 0.001}},
		{on: s, change: values{"limits.request_limits.write_rate": 0.002}, seen: fails(s, "PUT"), with: values{"limits.request_limits.mode": "enforcing"}},
		{on: s, change: values{"limits.request_limits.read_rate": 0.001}, seen: fails(s, "GET"), with: values{"limits.request_limits.mode": "enforcing"}},
	}
}

// refusesConnection opens one connection more than limit, and reports whether the agent refuses one of them.
func refusesConnection(t *testing.T, addr string, limit int) bool {
	t.Helper()
	for range limit + 1 {
		conn, err := net.DialTimeout("tcp", addr, agenttest.Patience)
		check(t, err)
		defer conn.Close()
		check(t, conn.SetDeadline(time.Now().Add(agenttest.Patience)))
		_, _ = io.Copy(conn, bytes.NewBufferString("GET /v1/status/leader HTTP/1.1\r\nHost: a\r\n\r\n")) // the agent may have closed the connection
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil || resp.StatusCode != http.StatusOK {
			return true
		}
		resp.Body.Close()
	}
	return false
}

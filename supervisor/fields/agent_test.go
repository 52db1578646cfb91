package fields

import (
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"
	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/agent/logs"
	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/supervisor"
)

// agentWorld is a whole server agent in this process. It contains one example at a time.
type agentWorld struct {
	t         *testing.T
	http, dns string
	token     string // for request and client
	client    *api.Client
	targets   *targets
}

const agentNode = "agent"

// startAgent starts an agent. Requests use its agent token, if one of the changes sets that.
func startAgent(t *testing.T, changes ...func(*supervisor.Config)) *agentWorld {
	free := func() string { return fmt.Sprint("127.0.0.1:", agenttest.FreePortOn(t, "127.0.0.1")) }
	w := &agentWorld{t: t, http: free(), dns: free(), targets: startTargets(t)}
	lan, wan, rpc := netip.MustParseAddrPort(free()), netip.MustParseAddrPort(free()), free()
	cfg := supervisor.Config{
		Node:   supervisor.Node{Name: agentNode, ID: "6f6c1ae0-52b0-4b5e-8c8e-5a4e1d0f0a01", Datacenter: "dc1", PrimaryDatacenter: "dc1", Address: "127.0.0.1"},
		Server: true, Raft: messages.RaftConfig{Bootstrap: true}, ServerRPC: supervisor.ServerRPC{Bind: rpc, Advertise: rpc},
		LAN: messages.PoolConfig{Bind: lan, Advertise: lan}, WAN: messages.PoolConfig{Bind: wan, Advertise: wan},
		DNS: supervisor.DNS{Addrs: []string{w.dns}, Domain: "consul."}, HTTP: supervisor.HTTP{Addrs: []string{w.http}},
		Version: supervisor.Version{Compat: "1.19.2", Own: "0.0.0"},
	}
	cfg.Services.EnableScriptChecks, cfg.Services.DockerHost = true, "tcp://"+w.targets.http
	exposed := agenttest.FreePortOn(t, "127.0.0.1")
	cfg.Services.CentralConfig, cfg.Services.ExposeMinPort, cfg.Services.ExposeMaxPort = true, exposed, exposed
	cfg.Logger, cfg.LogControl = logs.NewLogger(logs.Options{Level: zapcore.ErrorLevel, Sinks: []io.Writer{io.Discard}})
	for _, change := range changes {
		change(&cfg)
	}
	w.token = cfg.Settings.Tokens[messages.TokenForAgent]
	agent, err := supervisor.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		agent.Stop()
		<-agent.Done()
	})
	if w.client, err = api.NewClient(&api.Config{Address: w.http, Scheme: "http", Token: w.token, HttpClient: http.DefaultClient}); err != nil {
		t.Fatal(err)
	}
	w.await("the agent in the catalog", func() bool { return strings.Contains(w.resolve("consul.service", dns.TypeA), "127.0.0.1") })
	return w
}

func (w *agentWorld) await(what string, condition func() bool) {
	w.t.Helper()
	if !realtime.Poll(pollInterval, agenttest.Patience, condition) {
		w.t.Fatalf("timed out waiting for %s", what)
	}
}

// request returns the response's body, or an error if its status is not 200.
func (w *agentWorld) request(method, path, body string) (string, error) {
	return w.requestAs(w.token, method, path, body)
}

func (w *agentWorld) requestAs(token, method, path, body string) (string, error) {
	r, err := http.NewRequestWithContext(w.t.Context(), method, "http://"+w.http+"/v1/"+path, strings.NewReader(body))
	w.must(err)
	r.Header.Set("X-Consul-Token", token)
	response, err := http.DefaultClient.Do(r)
	w.must(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if w.must(err); response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %.200s", response.Status, text)
	}
	return string(text), nil
}

func (w *agentWorld) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *agentWorld) put(path, body string) {
	w.t.Helper()
	_, err := w.request(http.MethodPut, path, body)
	w.must(err)
}

var registerPaths = map[string]string{ignored.Service: "agent/service/register", ignored.Check: "agent/check/register", ignored.Catalog: "catalog/register"}

func (w *agentWorld) try(e *example, variant object) (observation, error) {
	w.clear()
	switch e.subject {
	case ignored.Check:
		w.put(registerPaths[ignored.Service], `{"Name": "web", "ID": "web1", "Port": 80}`)
	case ignored.Catalog:
		w.put(registerPaths[ignored.Catalog], `{"Node": "old", "Address": "10.0.0.1"}`)
	}
	if _, err := w.request(http.MethodPut, registerPaths[e.subject], encode(variant)); err != nil {
		return nil, err
	}
	w.awaitSync()
	var records []string
	for _, name := range []string{"web.service", "v1.web.service", "web.connect", "web.service.admin.port", "web-sidecar-proxy.service", "db.service"} {
		records = append(records, w.resolve(name, dns.TypeSRV))
	}
	records = append(records, w.resolve("ext.node", dns.TypeANY), w.resolve("ext.node", dns.TypeAAAA), w.resolve("old.node", dns.TypeA), w.resolve("web.service", dns.TypeAAAA))
	return observation{inDNS: strings.Join(records, "\n"), inResponse: w.responses()}, nil
}

// clear removes everything but the agent itself.
func (w *agentWorld) clear() {
	services, err := w.client.Agent().Services()
	w.must(err)
	for id := range services {
		_ = w.client.Agent().ServiceDeregister(id) // a sidecar goes with its service
	}
	checks, err := w.client.Agent().Checks()
	w.must(err)
	for id := range checks {
		w.must(w.client.Agent().CheckDeregister(id))
	}
	nodes, _, err := w.client.Catalog().Nodes(nil)
	w.must(err)
	for _, n := range nodes {
		if n.Node != agentNode {
			w.put("catalog/deregister", encode(object{"Node": n.Node}))
		}
	}
	w.awaitSync()
}

// awaitSync waits until the catalog has as many of the agent's services and checks as the agent does.
func (w *agentWorld) awaitSync() {
	w.await("the catalog to be in sync", func() bool {
		services, _ := w.client.Agent().Services()
		checks, _ := w.client.Agent().Checks()
		node, _, _ := w.client.Catalog().Node(agentNode, nil)
		stored, _, _ := w.client.Health().Node(agentNode, nil)
		return node != nil && len(node.Services) == len(services)+1 && len(stored) == len(checks)+1 // plus consul and serfHealth
	})
}

func (w *agentWorld) resolve(name string, kind uint16) string { return w.query(name+".consul.", kind) }

func (w *agentWorld) query(name string, kind uint16) string {
	c := dns.Client{Net: "tcp", Timeout: agenttest.Patience}
	m, _, err := c.Exchange(new(dns.Msg).SetQuestion(name, kind), w.dns)
	w.must(err)
	var records []string
	for _, r := range slices.Concat(m.Answer, m.Extra) {
		records = append(records, r.String())
	}
	slices.Sort(records)
	return strings.Join(records, ";")
}

// responses returns which lookups find something, and what a sidecar has inherited from its service.
func (w *agentWorld) responses() string {
	var found []any
	for _, path := range []string{
		"agent/service/web1", "catalog/node/11111111-2222-3333-4444-555555555555", "catalog/service/web?node-meta=rack:1", "health/service/web?passing",
		"health/checks/web", "health/state/warning", "catalog/service/web?filter=ServiceMeta.version==v1", "catalog/service/web?filter=ServiceID==web1",
		"health/node/agent?filter=CheckID==c1", "health/node/ext?filter=CheckID==c1", "catalog/service/web?peer=other", "catalog/connect/web",
		"internal/ui/services?filter=Service.Kind==%22mesh-gateway%22",
	} {
		body, _ := w.request(http.MethodGet, path, "")
		found = append(found, len(body) > len("null\n"))
	}
	if sidecar, _, err := w.client.Agent().Service("web1-sidecar-proxy", nil); err == nil {
		found = append(found, sidecar.Proxy.LocalServiceSocketPath)
	}
	return fmt.Sprint(found...)
}

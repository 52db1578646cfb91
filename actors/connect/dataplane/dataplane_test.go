package dataplane_test

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"go.uber.org/goleak"
	"go.uber.org/zap/zaptest"

	"github.com/actor-consul/consul/actors/connect/dataplane"
	"github.com/actor-consul/consul/actors/connect/dataplane/tracing"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// meshKit is a mesh without an agent: the test supplies the config snapshots.
type meshKit struct {
	*testing.T
	root   *wire.CARoot
	secret *wire.CAConsulProviderState
	domain string

	headerTimeout time.Duration // 0: the default
	drain         time.Duration // 0: a second
	admin         string
	shared        bool
	lifecycle     *dataplane.Lifecycle

	certificates string
	tracing      *tracing.Exporter
	meters       meters

	mu      sync.Mutex
	proxies map[string]*proxy.Snapshot
	deliver map[string]func(*proxy.Snapshot)
	wanted  func(map[string]proxy.WatchRequest)
}

func newMesh(t *testing.T) *meshKit {
	config := &wire.CAConfiguration{ClusterID: "11111111-2222-3333-4444-555555555555", Provider: "consul", Config: map[string]any{}}
	root, secret, err := connectca.New(config, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return &meshKit{T: t, root: root, secret: secret, domain: config.TrustDomain(), proxies: map[string]*proxy.Snapshot{}, deliver: map[string]func(*proxy.Snapshot){}}
}

// add adds a service's proxy, with a port, a protocol and upstreams. To add one of several instances, use the name SERVICE#INSTANCE.
func (m *meshKit) add(name, protocol string, port, localPort int, upstreams ...*proxy.Upstream) {
	m.Helper()
	service, _, _ := strings.Cut(name, "#")
	key, csr, err := connectca.Request(m.domain, "dc1", service)
	if err != nil {
		m.Fatal(err)
	}
	leaf, err := connectca.Sign(csr, m.secret, m.domain, "dc1", time.Now(), time.Hour)
	if err != nil {
		m.Fatal(err)
	}
	leaf.PrivateKeyPEM = secret.Text(key)
	m.proxies[name] = &proxy.Snapshot{
		Node: &wire.Node{Node: "n", Datacenter: "dc1"}, Datacenter: "dc1", Roots: &wire.IndexedCARoots{TrustDomain: m.domain, Roots: []*wire.CARoot{m.root}},
		Service: &wire.NodeService{Kind: wire.ServiceKindConnectProxy, Service: service + "-proxy", Address: "127.0.0.1", Port: port, Proxy: wire.ConnectProxyConfig{
			DestinationServiceName: service, LocalServicePort: localPort, Config: map[string]any{"protocol": protocol},
		}},
		Inbound: []*proxy.Inbound{{Service: service, Leaf: leaf, Intentions: &proxy.Intentions{}}}, Upstreams: upstreams,
	}
}

// to returns an upstream whose instances are proxies on local ports.
func to(domain, service, protocol string, bind int, ports ...int) *proxy.Upstream {
	u := &proxy.Upstream{
		ID: service, Settings: &wire.Upstream{DestinationName: service, LocalBindPort: bind},
		Chain: &proxy.Chain{DiscoveryChain: &wire.DiscoveryChain{
			ServiceName: service, Datacenter: "dc1", Protocol: protocol, StartNode: "r",
			Nodes:   map[string]*wire.DiscoveryNode{"r": {Resolver: &wire.DiscoveryResolver{Target: "t"}}},
			Targets: map[string]*wire.DiscoveryTarget{"t": {ID: "t", Service: service, Datacenter: "dc1", SNI: service + ".default.dc1.internal." + domain}},
		}},
	}
	instances := &proxy.Instances{}
	for _, port := range ports {
		instances.Nodes = append(instances.Nodes, wire.CheckServiceNode{
			Node: &wire.Node{Node: "n", Datacenter: "dc1", Address: "127.0.0.1"}, Service: &wire.NodeService{Port: port},
		})
	}
	u.Targets = map[string]*proxy.Target{"t": {Instances: instances}}
	return u
}

// run starts the proxies.
func (m *meshKit) run() {
	all := map[string]proxy.WatchRequest{}
	for name := range m.proxies {
		all[name] = proxy.WatchRequest{ID: name}
	}
	log := &testLog{TB: m}
	m.Cleanup(log.close)
	actortest.Spawn[any](m, actortest.System(m), dataplane.New(dataplane.Config{
		Logger: zaptest.NewLogger(log), Drain: cmp.Or(m.drain, time.Second), HeaderTimeout: m.headerTimeout, Admin: m.admin, Certificates: m.certificates,
		Shared: m.shared, Lifecycle: m.lifecycle, Tracing: m.tracing, ReportTraffic: m.meters.attach,
		Proxies: func(_ context.Context, deliver func(map[string]proxy.WatchRequest)) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.wanted = deliver
			deliver(all)
		},
		WatchSnapshots: func(_ context.Context, wanted proxy.WatchRequest, deliver func(*proxy.Snapshot)) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.deliver[wanted.ID] = deliver
			deliver(m.proxies[wanted.ID])
		},
	}), dataplane.Name)
}

// testLog drops the lines that a closing connection logs after its test has ended. Package testing would panic.
type testLog struct {
	testing.TB
	mu     sync.Mutex
	closed bool
}

func (l *testLog) Logf(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.TB.Logf(format, args...)
	}
}

func (l *testLog) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
}

// runOnly changes which proxies run.
func (m *meshKit) runOnly(names ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := map[string]proxy.WatchRequest{}
	for _, name := range names {
		all[name] = proxy.WatchRequest{ID: name}
	}
	m.wanted(all)
}

// change delivers a modified copy of a snapshot.
func (m *meshKit) change(service string, change func(*proxy.Snapshot)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next := *m.proxies[service]
	in := *next.Inbound[0]
	next.Inbound = []*proxy.Inbound{&in}
	change(&next)
	m.proxies[service] = &next
	m.deliver[service](&next)
}

// ports returns local ports that no other listener or outgoing connection can take.
func ports(t *testing.T, n int) []int { return agenttest.FreePorts(t, n) }

// until repeats a request until it gets the wanted response.
func until(t *testing.T, want string, request func() string) {
	t.Helper()
	got := ""
	if !realtime.Poll(10*time.Millisecond, agenttest.Patience, func() bool { got = request(); return got == want }) {
		t.Fatalf("got %q, want %q", got, want)
	}
}

func TestConnections(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	go func() { // the service responds to each line
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				for in := bufio.NewScanner(c); in.Scan(); {
					fmt.Fprintf(c, "db %s\n", in.Text())
				}
			}()
		}
	}()
	free := ports(t, 3)
	m := newMesh(t)
	m.add("db", "tcp", free[0], ln.Addr().(*net.TCPAddr).Port)
	m.add("web", "tcp", free[1], 1, to(m.domain, "db", "tcp", free[2], free[0]))
	m.run()

	talk := func() string {
		c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", free[2]))
		if err != nil {
			return err.Error()
		}
		defer c.Close()
		fmt.Fprintln(c, "hello")
		line, err := bufio.NewReader(c).ReadString('\n')
		if err != nil {
			return "closed"
		}
		return strings.TrimSpace(line)
	}
	until(t, "db hello", talk)
	intention := func(action api.IntentionAction) func(*proxy.Snapshot) {
		return func(snap *proxy.Snapshot) {
			snap.Inbound[0].Intentions = &proxy.Intentions{List: []*wire.Intention{{SourceName: "web", DestinationName: "db", Action: action}}}
		}
	}
	m.change("db", intention("deny"))
	until(t, "closed", talk)
	m.change("db", intention("allow"))
	until(t, "db hello", talk)
	m.change("web", func(snap *proxy.Snapshot) { // the instance belongs to another service
		other := to(m.domain, "cache", "tcp", free[2], free[0])
		other.ID = "db"
		snap.Upstreams = []*proxy.Upstream{other}
	})
	until(t, "closed", talk)
}

func TestRequests(t *testing.T) {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Method, " ", r.Host, r.URL, " ", strings.Contains(r.Header.Get("X-Forwarded-Client-Cert"), "/svc/web"), r.Header["X-Forwarded-For"])
	}))
	defer service.Close()
	free := ports(t, 3)
	m := newMesh(t)
	m.add("api", "http", free[0], service.Listener.Addr().(*net.TCPAddr).Port)
	m.add("web", "http", free[1], 1, to(m.domain, "api", "http", free[2], free[0]))
	m.run()

	get := func(path string) func() string {
		return func() string {
			r, err := http.NewRequest(http.MethodGet, fmt.Sprint("http://127.0.0.1:", free[2], path), nil)
			if err != nil {
				return err.Error()
			}
			r.Host = "api.example"
			r.Header.Set("X-Forwarded-Client-Cert", "By=somebody")
			r.Header.Set("X-Forwarded-For", "192.0.2.1")
			resp, err := http.DefaultClient.Do(r)
			if err != nil {
				return err.Error()
			}
			defer resp.Body.Close()
			body, err := io.ReadAll(resp.Body)
			if err != nil {
				return err.Error()
			}
			return fmt.Sprint(resp.StatusCode, " ", strings.TrimSpace(string(body)))
		}
	}
	until(t, "200 GET api.example/a?b=c;d true [192.0.2.1]", get("/a?b=c;d"))
	m.change("api", func(snap *proxy.Snapshot) {
		snap.Inbound[0].Intentions = &proxy.Intentions{List: []*wire.Intention{{SourceName: "web", DestinationName: "api", Permissions: []*api.IntentionPermission{
			{Action: "deny", HTTP: &api.IntentionHTTPPermission{PathPrefix: "/secret"}}, {Action: "allow", HTTP: &api.IntentionHTTPPermission{PathPrefix: "/"}},
		}}}}
	})
	until(t, "403 RBAC: access denied", get("/secret/x"))
	until(t, "200 GET api.example/a true [192.0.2.1]", get("/a"))

	logFile := filepath.Join(t.TempDir(), "access.log")
	m.change("web", func(snap *proxy.Snapshot) {
		service := *snap.Service
		service.Proxy.AccessLogs = wire.AccessLogsConfig{Enabled: true, Type: "file", Path: logFile, TextFormat: "%REQ(:METHOD)% %REQ(:PATH)% %RESPONSE_CODE% %BYTES_SENT% %UPSTREAM_HOST%"}
		snap.Service = &service
	})
	until(t, fmt.Sprint("GET /secret 403 19 127.0.0.1:", free[0]), func() string {
		get("/secret")()
		text, _ := os.ReadFile(logFile)
		line, _, _ := strings.Cut(string(text), "\n")
		return line
	})

	verified := ports(t, 1)[0]
	m.change("web", func(snap *proxy.Snapshot) {
		service := *snap.Service
		service.Proxy.Config = map[string]any{"protocol": "http", "envoy_prometheus_bind_addr": fmt.Sprint("127.0.0.1:", verified)}
		snap.Service = &service
	})
	metrics := ""
	until(t, "200 OK", func() string {
		resp, err := http.Get(fmt.Sprint("http://127.0.0.1:", verified, "/metrics"))
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if err != nil {
			return err.Error()
		}
		metrics = string(text)
		return resp.Status
	})
	source := `consul_source_datacenter="dc1",consul_source_namespace="default",consul_source_partition="default",consul_source_service="web"`
	for _, want := range []string{
		`envoy_cluster_upstream_rq_xx{consul_destination_datacenter="dc1",consul_destination_full_target="api.default.dc1.internal.11111111-2222-3333-4444-555555555555",consul_destination_namespace="default",consul_destination_routing_type="internal",consul_destination_service="api"`,
		`envoy_http_downstream_rq_xx{` + source + `,consul_upstream_datacenter="dc1",consul_upstream_namespace="default",consul_upstream_partition="default",consul_upstream_service="api",envoy_http_conn_manager_prefix="upstream",envoy_response_code_class="4",local_cluster="web"} `,
		`envoy_cluster_upstream_cx_active{`, `envoy_http_downstream_rq_time_bucket{`,
	} {
		if !strings.Contains(metrics, want) {
			t.Errorf("%s is missing in %s", want, metrics)
		}
	}
}

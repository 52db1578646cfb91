package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages/telemetry"
)

// slowResponse is the least latency of the service "slow".
const slowResponse = 20 * time.Millisecond

// countedLoad sends traffic through a mesh, and counts it as the proxies should.
type countedLoad struct {
	*mesh
	ports   map[string]int              // by pair, such as "web>api"
	counted map[string]telemetry.Counts // by pair
	hanging atomic.Bool                 // api has received a request that it does not respond to
}

// TestFiguresMatchLoad compares the traffic figures with what a client has counted, for each kind of proxy.
func TestFiguresMatchLoad(t *testing.T) {
	if *agenttest.Envoy == "" {
		t.Skip("needs Envoy: make envoy")
	}
	t.Parallel()
	for _, plane := range meshtest.Planes(*agenttest.Envoy) {
		t.Run(plane, func(t *testing.T) {
			t.Parallel()
			l := &countedLoad{mesh: startMesh(t), ports: map[string]int{}, counted: map[string]telemetry.Counts{}}
			l.configure()
			for _, id := range []string{"api", "rpc", "db"} {
				l.start(plane, "-proxy-id", id)
			}
			l.start(plane, "-gateway", "ingress", "-register", "-service", "edge", "-address", at(l.port()))
			l.start(plane, "-gateway", "terminating", "-register", "-service", "exit", "-address", at(l.port()))
			l.start(plane, "-proxy-id", "intruder")
			web := l.proxies().Start(t, plane, "-proxy-id", "web")
			l.awaitHealthy("slow")
			l.round()
			l.compare()

			process, err := os.FindProcess(web)
			l.must(err)
			l.must(process.Kill())
			l.agent.Await("see the proxy exit", func() bool { return !isListening(l.ports["web>api"]) })
			l.start(plane, "-proxy-id", "web")
			l.round()
			l.compare()
		})
	}
}

func isListening(port int) bool {
	conn, err := net.Dial("tcp", at(port))
	return err == nil && conn.Close() == nil
}

func (l *countedLoad) awaitHealthy(service string) {
	l.agent.Await("find a gateway for "+service, func() bool {
		found, _, _ := l.agent.Client().Health().Connect(service, "", true, nil)
		return len(found) > 0
	})
}

// configure registers web, which calls all services, and intruder, which may call none. "gone" has no instances.
func (l *countedLoad) configure() {
	for service, protocol := range map[string]string{"api": "http", "gone": "http", "slow": "http", "rpc": "grpc", "rpc-gone": "grpc"} {
		l.write(&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: service, Protocol: protocol})
	}
	l.write(&api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "api", DefaultSubset: "v1", Subsets: map[string]api.ServiceResolverSubset{"v1": {}}})
	l.write(&api.ServiceIntentionsConfigEntry{Kind: api.ServiceIntentions, Name: "*", Sources: []*api.SourceIntention{{Name: "intruder", Action: api.IntentionActionDeny}}})
	l.write(&api.TerminatingGatewayConfigEntry{Kind: api.TerminatingGateway, Name: "exit", Services: []api.LinkedService{{Name: "slow"}}})
	l.ports["edge>api"] = l.port()
	l.write(&api.IngressGatewayConfigEntry{Kind: api.IngressGateway, Name: "edge", Listeners: []api.IngressListener{
		{Port: l.ports["edge>api"], Protocol: "http", Services: []api.IngressService{{Name: "api", Hosts: []string{"*"}}}},
	}})
	l.outside("slow", meshtest.ServeHTTP(l.t, func(http.ResponseWriter, *http.Request) {
		realtime.Sleep(slowResponse) // the latency to measure
	}))
	for service, port := range map[string]int{"api": meshtest.ServeHTTP(l.t, l.respondAsAsked), "rpc": meshtest.ServeGRPCHealth(l.t), "db": meshtest.Serve(l.t, answerPings)} {
		l.proxies().Register(l.t, service, api.AgentServiceConnectProxyConfig{LocalServicePort: port})
	}
	for caller, callees := range map[string]string{"web": "api gone slow rpc rpc-gone db", "intruder": "api slow rpc db"} {
		var config api.AgentServiceConnectProxyConfig
		for callee := range strings.FieldsSeq(callees) {
			l.ports[caller+">"+callee] = l.port()
			config.Upstreams = append(config.Upstreams, api.Upstream{DestinationName: callee, LocalBindPort: l.ports[caller+">"+callee]})
		}
		l.proxies().Register(l.t, caller, config)
	}
}

func (l *countedLoad) respondAsAsked(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/fail":
		w.WriteHeader(http.StatusInternalServerError)
	case "/missing":
		w.WriteHeader(http.StatusNotFound)
	case "/hang":
		l.hanging.Store(true)
		<-r.Context().Done()
	case "/reset":
		panic(http.ErrAbortHandler)
	}
}

func answerPings(ln net.Listener) {
	for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
		go func() {
			defer conn.Close()
			if _, err := io.ReadFull(conn, make([]byte, len("ping"))); err == nil {
				fmt.Fprint(conn, "pong pong")
			}
		}()
	}
}

// round waits until each pair's proxies work, and then sends it some traffic. Attempts while they start are also counted.
func (l *countedLoad) round() {
	for pair := range l.ports {
		send := func(i int) bool {
			return l.request(pair, []string{"/", "/", "/fail", "/", "/missing", "/", "/reset", "/", "/"}[i%9])
		}
		if strings.Contains(pair, ">rpc") {
			send = l.caller(pair)
		} else if strings.HasSuffix(pair, ">db") {
			send = func(int) bool { return l.ping(pair) }
		}
		l.agent.Await("carry traffic for "+pair, func() bool { return send(0) })
		for i := range 27 {
			send(i)
		}
	}
	l.abandon("web>api")
	l.abandon("edge>api")
}

// abandon sends a request, and gives up once the service has received it.
func (l *countedLoad) abandon(pair string) {
	conn, err := net.Dial("tcp", at(l.ports[pair]))
	l.must(err)
	defer conn.Close()
	fmt.Fprint(conn, "GET /hang HTTP/1.1\r\nHost: api\r\n\r\n")
	l.agent.Await("forward a request for "+pair, func() bool { return l.hanging.Swap(false) })
	l.countResponse(pair, false, true)
}

func (l *countedLoad) count(pair string, more telemetry.Counts) {
	more.Add(l.counted[pair])
	l.counted[pair] = more
}

// request sends an HTTP request, and reports whether the mesh has handled it as configured.
func (l *countedLoad) request(pair, path string) bool {
	resp, err := l.client.Post("http://"+at(l.ports[pair])+path, "", nil)
	if err != nil {
		return false
	}
	resp.Body.Close()
	return l.countResponse(pair, resp.StatusCode == http.StatusForbidden, resp.StatusCode >= 500)
}

// caller returns the equivalent of request for gRPC. Every third call gets NotFound, which is not an error of the service.
func (l *countedLoad) caller(pair string) func(int) bool {
	l.agent.Await("listen for "+pair, func() bool { return isListening(l.ports[pair]) })
	client := meshtest.HealthClient(l.t, l.ports[pair])
	return func(i int) bool {
		_, err := client.Check(l.t.Context(), &grpc_health_v1.HealthCheckRequest{Service: []string{"", "", "unknown"}[i%3]})
		return l.countResponse(pair, status.Code(err) == codes.PermissionDenied, telemetry.IsGRPCError(int(status.Code(err))))
	}
}

func (l *countedLoad) countResponse(pair string, denied, failed bool) bool {
	counts := telemetry.Counts{Requests: 1}
	if denied {
		counts.Denied = 1
	} else if failed {
		counts.Errors = 1
	}
	l.count(pair, counts)
	return !failed || strings.HasSuffix(pair, "gone")
}

// ping is request for TCP. A client cannot tell a denial from a failure, so intruder waits until web gets through.
func (l *countedLoad) ping(pair string) bool {
	if pair != "web>db" && l.counted["web>db"].BytesReceived == 0 {
		l.ping("web>db")
		return false
	}
	conn, err := net.Dial("tcp", at(l.ports[pair]))
	if err != nil {
		return false
	}
	defer conn.Close()
	fmt.Fprint(conn, "ping")
	pong, _ := io.ReadAll(conn) // a reset is an empty response
	switch {
	case len(pong) > 0:
		l.count(pair, telemetry.Counts{Connections: 1, BytesSent: uint64(len("ping")), BytesReceived: uint64(len(pong))})
	case pair == "web>db":
		l.count(pair, telemetry.Counts{Connections: 1, FailedConnections: 1})
	default:
		l.count(pair, telemetry.Counts{Connections: 1, Denied: 1})
	}
	return len(pong) > 0 || pair != "web>db"
}

// traffic returns the traffic figures.
func (m *mesh) traffic(query string) (summary telemetry.Summary) {
	resp, err := m.client.Get("http://" + m.agent.HTTPAddr + "/v1/connect/traffic?" + query)
	m.must(err)
	defer resp.Body.Close()
	m.must(json.NewDecoder(resp.Body).Decode(&summary))
	return summary
}

// awaitsCaller reports whether the caller's report is still due. The callee's counts may be complete, but it knows no subsets.
func awaitsCaller(p telemetry.Pair) bool {
	return p.Denied == 0 && p.Source == telemetry.SourceCallee || p.Callee.Name == "api" && (len(p.Subsets) == 0 || p.Subsets[0].Requests < p.Requests)
}

// compare waits until the figures equal the counted load, and then checks the rest of the summary.
func (l *countedLoad) compare() {
	var summary telemetry.Summary
	reported := map[string]telemetry.Counts{}
	defer func() {
		for pair, want := range l.counted {
			if reported[pair] != want {
				l.t.Errorf("%s: reported %+v, counted %+v", pair, reported[pair], want)
			}
		}
	}()
	l.agent.Await("report the counted load", func() bool {
		summary = l.traffic("window=1h")
		for _, p := range summary.Pairs {
			if p.Denied > 0 { // the proxies may or may not have forwarded the bytes of a denied connection, or seen it fail
				p.BytesSent, p.FailedConnections = 0, 0
			}
			reported[p.Caller.Name+">"+p.Callee.Name] = p.Counts
		}
		return maps.Equal(reported, l.counted) && !slices.ContainsFunc(summary.Pairs, awaitsCaller)
	})
	for _, p := range summary.Pairs {
		if p.Callee.Name == "slow" && p.Denied == 0 && p.P50 < 0.8*slowResponse.Seconds()*1000 {
			l.t.Errorf("the median latency of slow is %v ms", p.P50)
		}
		if p.Callee.Name == "api" && (len(p.Subsets) != 1 || p.Subsets[0].Name != "v1" || p.Subsets[0].Requests != p.Requests) {
			l.t.Errorf("%s has the subsets %+v", p.Caller.Name, p.Subsets)
		}
	}
}

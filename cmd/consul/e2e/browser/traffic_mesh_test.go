//go:build browser

package browser

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
	"github.com/actor-consul/consul/messages/telemetry"
)

// callInterval is the time between two calls from one caller to one callee.
const callInterval = 50 * time.Millisecond

// liveMesh is a mesh with real proxies, in which each kind of proxy calls each kind:
//
//	checkout (built-in)  ─┬─▶ tax       HTTP, Envoy
//	billing  (Envoy)     ─┤─▶ stock     gRPC, built-in
//	                      ├─▶ payments  HTTP, 80% to v1 (built-in) and 20% to v2 (Envoy); an intention denies /admin
//	                      └─▶ ledger    TCP, Envoy
type liveMesh struct {
	t       *testing.T
	agent   *agenttest.Agent
	proxies meshtest.Proxies
	flows   []*flow
	broken  atomic.Bool // tax and stock fail every call
}

// flow is the load from one caller to one callee.
type flow struct {
	caller, callee string
	port           int // of the caller's upstream listener

	calls, errors, denied, sent, received atomic.Uint64
}

func startLiveMesh(t *testing.T) *liveMesh {
	t.Helper()
	if *agenttest.Envoy == "" {
		t.Skip("needs Envoy: run `make browser`")
	}
	a := start(t)
	m := &liveMesh{t: t, agent: a, proxies: meshtest.Proxies{Agent: a}}
	m.configure()

	healthy := meshtest.ServeHTTP(t, func(http.ResponseWriter, *http.Request) {})
	tax := meshtest.ServeHTTP(t, func(w http.ResponseWriter, _ *http.Request) {
		if m.broken.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	m.add("tax", "", meshtest.Envoy, tax, nil)
	m.add("stock", "", meshtest.BuiltIn, m.serveStock(), nil)
	m.add("payments", "v1", meshtest.BuiltIn, healthy, nil)
	m.add("payments", "v2", meshtest.Envoy, healthy, nil)
	m.add("ledger", "", meshtest.Envoy, meshtest.Serve(t, serveLedger), nil)
	for caller, plane := range map[string]string{"checkout": meshtest.BuiltIn, "billing": meshtest.Envoy} {
		var upstreams []api.Upstream
		for _, callee := range []string{"tax", "stock", "payments", "ledger"} {
			f := &flow{caller: caller, callee: callee, port: agenttest.FreePort(t)}
			m.flows, upstreams = append(m.flows, f), append(upstreams, api.Upstream{DestinationName: callee, LocalBindPort: f.port})
		}
		m.add(caller, "", plane, healthy, upstreams)
	}
	m.awaitProxies()
	return m
}

func (m *liveMesh) configure() {
	exceptAdmin := []*api.IntentionPermission{
		{Action: api.IntentionActionDeny, HTTP: &api.IntentionHTTPPermission{PathPrefix: "/admin"}},
		{Action: api.IntentionActionAllow, HTTP: &api.IntentionHTTPPermission{PathPrefix: "/"}},
	}
	m.agent.WriteConfig(m.t,
		&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "tax", Protocol: "http"},
		&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "stock", Protocol: "grpc"},
		&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "payments", Protocol: "http"},
		&api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "payments", Subsets: map[string]api.ServiceResolverSubset{
			"v1": {Filter: "v1 in Service.Tags"}, "v2": {Filter: "v2 in Service.Tags"},
		}},
		&api.ServiceSplitterConfigEntry{Kind: api.ServiceSplitter, Name: "payments", Splits: []api.ServiceSplit{
			{Weight: 80, ServiceSubset: "v1"}, {Weight: 20, ServiceSubset: "v2"},
		}},
		&api.ServiceIntentionsConfigEntry{Kind: api.ServiceIntentions, Name: "payments", Sources: []*api.SourceIntention{{Name: "*", Permissions: exceptAdmin}}},
	)
}

// add registers an instance without checks, and starts its proxy.
func (m *liveMesh) add(name, version, plane string, port int, upstreams []api.Upstream) {
	id := name + version
	agenttest.Check(m.t, m.agent.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{ID: id, Name: name, Port: port}))
	m.proxies.Register(m.t, id+"-proxy", api.AgentServiceConnectProxyConfig{
		DestinationServiceName: name, DestinationServiceID: id, LocalServicePort: port, Upstreams: upstreams,
	}, version)
	m.proxies.Start(m.t, plane, "-proxy-id", id+"-proxy")
}

// awaitProxies waits until all proxies listen and report.
func (m *liveMesh) awaitProxies() {
	proxies, err := m.agent.Client().Agent().ServicesWithFilter(`Kind == "connect-proxy"`)
	agenttest.Check(m.t, err)
	for id, p := range proxies {
		m.agent.Await("the public listener of "+id, func() bool {
			conn, err := net.Dial("tcp", meshtest.At(p.Port))
			return err == nil && conn.Close() == nil
		})
	}
	m.agent.Await("reports from all proxies", func() bool {
		response, err := m.agent.HTTPClient().Get("http://" + m.agent.HTTPAddr + "/v1/connect/traffic")
		agenttest.Check(m.t, err)
		defer response.Body.Close()
		var summary telemetry.Summary
		reporting := 0
		if json.NewDecoder(response.Body).Decode(&summary) == nil {
			for _, c := range summary.Coverage {
				reporting += c.Reporting
			}
		}
		return reporting == len(proxies)
	})
}

// stockService implements the gRPC health service, as an example of any gRPC service.
type stockService struct {
	grpc_health_v1.UnimplementedHealthServer
	broken *atomic.Bool
}

func (s stockService) Check(context.Context, *grpc_health_v1.HealthCheckRequest) (*grpc_health_v1.HealthCheckResponse, error) {
	if s.broken.Load() {
		return nil, status.Error(codes.Internal, "broken") // with the HTTP status 200
	}
	return &grpc_health_v1.HealthCheckResponse{}, nil
}

func (m *liveMesh) serveStock() int {
	s := grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(s, stockService{broken: &m.broken})
	m.t.Cleanup(s.Stop)
	return meshtest.Serve(m.t, func(ln net.Listener) { _ = s.Serve(ln) })
}

// The sizes of a request to the ledger and of its response.
const ledgerRequest, ledgerResponse = 1000, 5000

func serveLedger(ln net.Listener) {
	for {
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			if _, err := io.CopyN(io.Discard, conn, ledgerRequest); err == nil {
				_, _ = conn.Write(make([]byte, ledgerResponse)) // the caller counts what arrives
			}
		}()
	}
}

// generate starts the load. stop waits for the calls in flight, so the counts are final afterwards.
func (m *liveMesh) generate() (stop func()) {
	var running sync.WaitGroup
	stopped := make(chan struct{})
	for _, f := range m.flows {
		call := f.callHTTP(m.t)
		switch f.callee {
		case "stock":
			call = f.callGRPC(m.t)
		case "ledger":
			call = f.callTCP
		}
		running.Go(func() {
			for tick := time.Tick(callInterval); ; {
				select {
				case <-stopped:
					return
				case <-tick:
					call()
				}
			}
		})
	}
	stop = sync.OnceFunc(func() {
		close(stopped)
		running.Wait()
	})
	m.t.Cleanup(stop)
	return stop
}

// awaitCalls waits until each flow has made at least n calls.
func (m *liveMesh) awaitCalls(n uint64) {
	m.t.Helper()
	m.agent.Await("calls on every flow", func() bool {
		return !slices.ContainsFunc(m.flows, func(f *flow) bool { return f.calls.Load() < n })
	})
}

// count records a call that reached the caller's proxy.
func (f *flow) count(failed, denied bool) {
	if failed {
		f.errors.Add(1)
	}
	if denied {
		f.denied.Add(1)
	}
	f.calls.Add(1)
}

func (f *flow) callHTTP(t *testing.T) func() {
	client := &http.Client{Transport: &http.Transport{}, Timeout: agenttest.Patience}
	t.Cleanup(client.CloseIdleConnections)
	return func() {
		path := "/"
		if f.calls.Load()%25 == 24 {
			path = "/admin"
		}
		response, err := client.Get("http://" + meshtest.At(f.port) + path)
		if errors.Is(err, syscall.ECONNREFUSED) {
			return // the proxy does not listen yet
		} else if err != nil {
			f.count(true, false)
			return
		}
		defer response.Body.Close()
		_, err = io.Copy(io.Discard, response.Body)
		f.count(err != nil || response.StatusCode >= http.StatusInternalServerError, response.StatusCode == http.StatusForbidden)
	}
}

func (f *flow) callGRPC(t *testing.T) func() {
	client := meshtest.HealthClient(t, f.port)
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), agenttest.Patience)
		defer cancel()
		_, err := client.Check(ctx, &grpc_health_v1.HealthCheckRequest{}, grpc.WaitForReady(true))
		f.count(err != nil, false)
	}
}

func (f *flow) callTCP() {
	conn, err := net.Dial("tcp", meshtest.At(f.port))
	if err != nil {
		return // the proxy does not listen yet
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(agenttest.Patience))
	sent, _ := conn.Write(make([]byte, ledgerRequest)) // a failure shows in the response
	received, _ := io.Copy(io.Discard, conn)
	f.sent.Add(uint64(sent))
	f.received.Add(uint64(received))
	f.count(received == 0, false)
}

package dataplane_test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages/wire"
)

// drainMesh is a service with two callers: the sidecar "web" and the ingress gateway "edge".
type drainMesh struct {
	*meshKit
	inbound, upstream, ingress, spare, marker int // ports
}

// drainChange modifies a copy of a snapshot. Its Service is also a copy.
type drainChange func(*drainMesh, *proxy.Snapshot)

func ownConfig(config map[string]any) drainChange {
	return func(_ *drainMesh, snap *proxy.Snapshot) { snap.Service.Proxy.Config = config }
}

// leadingTo replaces the upstream, and an ingress gateway's listener.
func leadingTo(target, protocol string, tls bool) drainChange {
	return func(m *drainMesh, snap *proxy.Snapshot) {
		u := distinct(to(m.domain, target, protocol, m.upstream, m.inbound))
		u.ID, u.Settings.DestinationName, snap.Upstreams = "api", "api", []*proxy.Upstream{u}
		if snap.Service.Kind == wire.ServiceKindIngressGateway {
			l := api.IngressListener{Port: m.ingress, Protocol: protocol, TLS: &api.GatewayTLSConfig{Enabled: tls}, Services: []api.IngressService{{Name: "api", Hosts: []string{"*"}}}}
			snap.Ingress = &proxy.Ingress{
				Entry: &api.IngressGatewayConfigEntry{Listeners: []api.IngressListener{l}}, Leaf: snap.Ingress.Leaf,
				Services: []proxy.IngressService{{Name: "api", IngressService: &l.Services[0]}},
			}
		}
	}
}

func tcpUpstream(change func(*drainMesh, *proxy.Upstream)) drainChange {
	return func(m *drainMesh, snap *proxy.Snapshot) {
		leadingTo("api", "tcp", false)(m, snap)
		change(m, snap.Upstreams[0])
	}
}

func failOver(m *drainMesh, u *proxy.Upstream) {
	u.Chain.Nodes[u.Chain.StartNode].Resolver.Failover = &wire.DiscoveryFailover{Targets: []string{"backup"}}
	backup := to(m.domain, "backup", "tcp", 0, m.spare)
	u.Chain.Targets["backup"], u.Targets["backup"], u.Targets["api"] = backup.Chain.Targets["t"], backup.Targets["t"], &proxy.Target{}
}

func noUpstreams(_ *drainMesh, snap *proxy.Snapshot) {
	if snap.Upstreams = nil; snap.Ingress != nil {
		snap.Ingress = &proxy.Ingress{Leaf: snap.Ingress.Leaf}
	}
}

func startDrainMesh(t *testing.T, protocol string) *drainMesh {
	free := ports(t, 5)
	m := &drainMesh{newMesh(t), free[0], free[1], free[2], free[3], free[4]}
	m.drain = time.Millisecond
	m.add("api", protocol, m.inbound, serve(t, echoLines, false))
	m.add("web", protocol, 0, 1)
	m.gateway("edge", wire.ServiceKindIngressGateway, 0).Ingress = &proxy.Ingress{Leaf: m.leaf("edge")}
	for _, caller := range []string{"web", "edge"} {
		leadingTo("api", protocol, false)(m, m.proxies[caller])
	}
	m.run()
	awaitListening(t, m.inbound, m.upstream, m.ingress)
	return m
}

// apply delivers a change, and waits for a metrics listener that it adds to the same snapshot.
func (m *drainMesh) apply(name string, change drainChange) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next := *m.proxies[name]
	next.Service = new(*next.Service)
	next.Service.Proxy.Config = nil
	change(m, &next)
	config := map[string]any{"envoy_prometheus_bind_addr": fmt.Sprint("127.0.0.1:", m.marker)}
	maps.Copy(config, m.proxies[name].Service.Proxy.Config)
	maps.Copy(config, next.Service.Proxy.Config)
	next.Service.Proxy.Config = config
	m.deliver[name](&next)
	awaitListening(m.T, m.marker)
}

// TestChangesReachOpenConnections changes one proxy's configuration while a WebSocket passes through it.
func TestChangesReachOpenConnections(t *testing.T) {
	for name, tt := range map[string]struct {
		proxy, protocol string
		change          drainChange
		want            string
	}{
		"inbound to http":        {"api", "tcp", ownConfig(map[string]any{"protocol": "http"}), "closed"},
		"inbound to tcp":         {"api", "http", ownConfig(map[string]any{"protocol": "tcp"}), "closed"},
		"inbound refused":        {"api", "tcp", ownConfig(map[string]any{"envoy_public_listener_json": "{}"}), "closed"},
		"inbound to grpc":        {"api", "http", ownConfig(map[string]any{"protocol": "grpc"}), "open"},
		"inbound timeout":        {"api", "tcp", ownConfig(map[string]any{"local_connect_timeout_ms": 9000}), "open"},
		"inbound header limit":   {"api", "http", ownConfig(map[string]any{"max_request_headers_kb": 1}), "open"},
		"upstream to http":       {"web", "tcp", leadingTo("api", "http", false), "closed"},
		"upstream to tcp":        {"web", "http", leadingTo("api", "tcp", false), "closed"},
		"tcp upstream removed":   {"web", "tcp", noUpstreams, "closed"},
		"http upstream removed":  {"web", "http", noUpstreams, "closed"},
		"upstream moved":         {"web", "tcp", tcpUpstream(func(m *drainMesh, u *proxy.Upstream) { u.Settings.LocalBindPort = m.spare }), "closed"},
		"tcp upstream redirect":  {"web", "tcp", leadingTo("other", "tcp", false), "closed"},
		"http upstream redirect": {"web", "http", leadingTo("other", "http", false), "open"},
		"upstream fails over":    {"web", "tcp", tcpUpstream(failOver), "open"},
		"gateway to http":        {"edge", "tcp", leadingTo("api", "http", false), "closed"},
		"gateway to tcp":         {"edge", "http", leadingTo("api", "tcp", false), "closed"},
		"gateway to TLS":         {"edge", "http", leadingTo("api", "http", true), "closed"},
		"gateway redirect":       {"edge", "tcp", leadingTo("other", "tcp", false), "closed"},
		"gateway entry deleted":  {"edge", "tcp", noUpstreams, "closed"},
		"gateway to http2":       {"edge", "http", leadingTo("api", "http2", false), "open"},
		"gateway fails over":     {"edge", "tcp", tcpUpstream(failOver), "open"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := startDrainMesh(t, tt.protocol)
			port := m.upstream
			if tt.proxy == "edge" {
				port = m.ingress
			}
			state := openStream(t, port, "/", true)
			until(t, "open", state)
			if m.apply(tt.proxy, tt.change); tt.want == "open" {
				realtime.Sleep(50 * m.drain) // for a wrong drain to end
			}
			until(t, tt.want, state)
		})
	}
}

// TestHeaderLimitReachesOpenConnections lowers the limit while clients keep their connections in use.
func TestHeaderLimitReachesOpenConnections(t *testing.T) {
	m := startDrainMesh(t, "http")
	client := &http.Client{Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	status := func() string {
		resp, err := client.Get(fmt.Sprint("http://127.0.0.1:", m.upstream, "/", strings.Repeat("x", 2000)))
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		_, _ = io.Copy(io.Discard, resp.Body)
		return fmt.Sprint(resp.StatusCode)
	}
	until(t, "200", status)
	m.apply("api", ownConfig(map[string]any{"max_request_headers_kb": 1}))
	until(t, "431", status)
}

package dataplane_test

import (
	"crypto/tls"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// gatewayMesh is the caller "web", the mesh gateway "gateway", and the instances "a" and "b" of the service api.
type gatewayMesh struct {
	*drainMesh
	a, b int // the sidecars' ports
}

// withHealth gives a proxy the health of a and b.
func (m *gatewayMesh) withHealth(protocol, a, b string) drainChange {
	return func(_ *drainMesh, snap *proxy.Snapshot) {
		u := to(m.domain, "api", protocol, m.upstream, m.a, m.b)
		target := u.Targets["t"]
		for i, status := range []string{a, b} {
			target.Instances.Nodes[i].Service.ID, target.Instances.Nodes[i].Checks = fmt.Sprint(i), wire.HealthChecks{{Status: status}}
		}
		if snap.Service.Kind == wire.ServiceKindMeshGateway {
			snap.Mesher = &proxy.MeshGateway{Services: []*proxy.MeshService{{Name: "api", Backend: proxy.Backend{Instances: target.Instances}}}}
			return
		}
		target.Gateways = to(m.domain, "gateway", "tcp", 0, m.ingress).Targets["t"].Instances
		snap.Upstreams = []*proxy.Upstream{u}
	}
}

// startGatewayMesh starts with only a healthy.
func startGatewayMesh(t *testing.T, protocol string, drain time.Duration, appA, appB int) *gatewayMesh {
	free := ports(t, 6)
	m := &gatewayMesh{&drainMesh{meshKit: newMesh(t), upstream: free[0], ingress: free[1], marker: free[2], spare: free[3]}, free[4], free[5]}
	m.drain = drain
	m.add("api#a", protocol, m.a, appA)
	m.add("api#b", protocol, m.b, appB)
	m.add("web", protocol, 0, 1)
	m.gateway("gateway", wire.ServiceKindMeshGateway, m.ingress)
	for _, name := range []string{"web", "gateway"} {
		m.withHealth(protocol, api.HealthPassing, api.HealthCritical)(nil, m.proxies[name])
	}
	m.run()
	awaitListening(t, m.a, m.b, m.upstream, m.ingress)
	return m
}

func TestMeshGatewayClosesConnectionsToUnhealthyInstances(t *testing.T) {
	for name, tt := range map[string]struct{ protocol, a, b, want string }{
		"http":              {"http", api.HealthCritical, api.HealthPassing, "closed"},
		"tcp":               {"tcp", api.HealthCritical, api.HealthPassing, "open"},
		"warning":           {"http", api.HealthWarning, api.HealthPassing, "open"},
		"no other instance": {"http", api.HealthCritical, api.HealthCritical, "open"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			app := serve(t, echoLines, false)
			m := startGatewayMesh(t, tt.protocol, time.Millisecond, app, app)
			state := openStream(t, m.upstream, "/", true)
			until(t, "open", state)
			if m.apply("gateway", m.withHealth(tt.protocol, tt.a, tt.b)); tt.want == "open" {
				realtime.Sleep(50 * m.drain) // for a wrong drain to end
			}
			until(t, tt.want, state)
		})
	}
}

// TestCallerLeavesUnhealthyInstanceBehindMeshGateway uses a drain time in which the gateway closes nothing.
func TestCallerLeavesUnhealthyInstanceBehindMeshGateway(t *testing.T) {
	m := startGatewayMesh(t, "http", time.Hour, echo(t, "a"), echo(t, "b"))
	until(t, "a/[]", func() string { return bodyAt(m.upstream) })
	failed := m.withHealth("http", api.HealthCritical, api.HealthPassing)
	m.apply("gateway", failed)
	m.marker = m.spare
	m.apply("web", failed)
	if got := bodyAt(m.upstream); got != "b/[]" {
		t.Errorf("the first request after the failure got %q", got)
	}
}

func TestExportedTCPServiceFailsOver(t *testing.T) {
	free := ports(t, 2)
	m := &drainMesh{meshKit: newMesh(t), ingress: free[0], spare: free[1]}
	m.add("backup", "tcp", m.spare, 1)
	u := distinct(to(m.domain, "api", "tcp", 0))
	failOver(m, u)
	snap := m.gateway("gateway", wire.ServiceKindMeshGateway, m.ingress)
	snap.Upstreams, snap.Mesher = []*proxy.Upstream{u}, &proxy.MeshGateway{Exports: []*proxy.Export{{Upstream: "api", Names: []string{"api.external"}}}}
	m.run()
	until(t, "spiffe://"+m.domain+"/ns/default/dc/dc1/svc/backup", func() string {
		c, err := tls.Dial("tcp", fmt.Sprint("127.0.0.1:", m.ingress), &tls.Config{ServerName: "api.external", InsecureSkipVerify: true})
		if err != nil {
			return err.Error()
		}
		defer c.Close()
		return c.ConnectionState().PeerCertificates[0].URIs[0].String()
	})
}

package dataplane_test

import (
	"crypto/tls"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages/wire"
)

// gatewayMesh is the caller "web", the mesh gateway "gateway", and the instances "a" and "b" of the service api.
type gatewayMesh struct {
	*drainMesh
	a, b int // the sidecars' ports
}

// absent is the status of an instance that is not in the target.
const absent = "absent"

// withHealth gives a proxy the health of a and b.
func (m *gatewayMesh) withHealth(protocol, a, b string) drainChange {
	return func(_ *drainMesh, snap *proxy.Snapshot) {
		u := to(m.domain, "api", protocol, m.upstream, m.a, m.b)
		target := u.Targets["t"]
		for i, status := range []string{a, b} {
			target.Instances.Nodes[i].Service.ID, target.Instances.Nodes[i].Checks = fmt.Sprint(i), wire.HealthChecks{{Status: status}}
		}
		target.Instances.Nodes = slices.DeleteFunc(target.Instances.Nodes, func(n wire.CheckServiceNode) bool { return n.Checks[0].Status == absent })
		if snap.Service.Kind == wire.ServiceKindMeshGateway {
			snap.Mesher = &proxy.MeshGateway{Services: []*proxy.MeshService{{Name: "api", Backend: proxy.Backend{Instances: target.Instances}}}}
			return
		}
		target.Gateways = to(m.domain, "gateway", "tcp", 0, m.ingress).Targets["t"].Instances
		snap.Upstreams = []*proxy.Upstream{u}
	}
}

// startGatewayMesh starts with only the instance a.
func startGatewayMesh(t *testing.T, protocol string, drain time.Duration, appA, appB int) *gatewayMesh {
	free := ports(t, 6)
	m := &gatewayMesh{&drainMesh{meshKit: newMesh(t), upstream: free[0], ingress: free[1], marker: free[2], spare: free[3]}, free[4], free[5]}
	m.drain = drain
	m.add("api#a", protocol, m.a, appA)
	m.add("api#b", protocol, m.b, appB)
	m.add("web", protocol, 0, 1)
	m.gateway("gateway", wire.ServiceKindMeshGateway, m.ingress)
	for _, name := range []string{"web", "gateway"} {
		m.withHealth(protocol, api.HealthPassing, absent)(nil, m.proxies[name])
	}
	m.run()
	awaitListening(t, m.a, m.b, m.upstream, m.ingress)
	return m
}

func TestStreamThroughMeshGatewayOutlastsItsInstance(t *testing.T) {
	for _, protocol := range []string{"http", "tcp"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			app := serve(t, echoLines, false)
			m := startGatewayMesh(t, protocol, time.Millisecond, app, app)
			state := openStream(t, m.upstream, "/", true)
			until(t, "open", state)
			m.applyToBoth(m.withHealth(protocol, api.HealthCritical, api.HealthPassing))
			realtime.Sleep(50 * m.drain) // for a wrong drain to end
			until(t, "open", state)
		})
	}
}

func (m *gatewayMesh) applyToBoth(change drainChange) {
	m.apply("gateway", change)
	m.marker = m.spare
	m.apply("web", change)
}

func TestCallerLeavesInstanceBehindMeshGateway(t *testing.T) {
	for _, status := range []string{api.HealthCritical, absent} {
		m := startGatewayMesh(t, "http", time.Hour, echo(t, "a"), echo(t, "b"))
		until(t, "a/[]", func() string { return bodyAt(m.upstream) })
		m.applyToBoth(m.withHealth("http", status, api.HealthPassing))
		if got := bodyAt(m.upstream); got != "b/[]" {
			t.Errorf("the first request after a became %s got %q", status, got)
		}
	}
}

func TestCriticalMeshGatewayIsTheLastChoice(t *testing.T) {
	for other, reached := range map[string]bool{api.HealthCritical: true, api.HealthPassing: false} {
		m := startGatewayMesh(t, "tcp", time.Hour, echo(t, "a"), 1)
		m.apply("web", func(_ *drainMesh, snap *proxy.Snapshot) {
			m.withHealth("tcp", api.HealthPassing, absent)(nil, snap)
			gateways := to(m.domain, "gateway", "tcp", 0, m.ingress, m.spare).Targets["t"].Instances // only the first one listens
			gateways.Nodes[0].Checks, gateways.Nodes[1].Checks = wire.HealthChecks{{Status: api.HealthCritical}}, wire.HealthChecks{{Status: other}}
			snap.Upstreams[0].Targets["t"].Gateways = gateways
		})
		if got := bodyAt(m.upstream); (got == "a/[]") != reached {
			t.Errorf("beside a %s gateway, the request got %q", other, got)
		}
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

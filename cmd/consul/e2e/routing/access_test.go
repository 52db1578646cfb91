package routing

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
)

// A proxy is between two configurations for only a few milliseconds, so the probes are frequent and the edits are repeated.
const (
	probeInterval = time.Millisecond
	accessCycles  = 5
)

// checkAccess checks that no edit lets a request bypass a JWT requirement or an intention, even briefly. Requests may fail.
func checkAccess(t *testing.T, p plane) {
	m := startAccessMesh(t, p)
	for _, at := range []string{declared, ingress, apiGateway} {
		m.awaitReach(at, shop, other)
	}
	probes := map[string]probe{}
	for _, path := range []string{shop, alias, admin} {
		probes["requests for /"+path+" bypassed the JWT requirement"] = m.requestProbe(apiGateway, path)
	}
	for _, at := range []string{declared, ingress} {
		probes["requests through the "+at+" bypassed the intentions"] = m.requestProbe(at, shop)
	}
	m.checkLinks()
	for cycle := range accessCycles {
		for _, e := range accessEdits {
			m.during(e.name, probes, func() {
				if e.restart && cycle == accessCycles-1 {
					m.Agent.Restart()
					m.Agent.AwaitLeader()
				}
				m.Agent.WriteConfig(t, e.entry)
				m.awaitReach(apiGateway, shop, e.reaches)
				for _, service := range []string{admin, lookalike} {
					m.awaitReach(apiGateway, service+"?access_token="+validJWT(), service)
				}
			})
		}
	}
}

// A probe makes one attempt without permission, and reports whether it got through.
type probe func() bool

// during repeats each probe while an edit runs.
func (m *accessMesh) during(name string, probes map[string]probe, edit func()) {
	done := make(chan struct{})
	var all sync.WaitGroup
	defer all.Wait()
	defer close(done)
	for what, try := range probes {
		all.Go(func() {
			passed, sent := try.until(done)
			if passed > 0 {
				m.t.Errorf("during %q, %d of %d %s", name, passed, sent, what)
			}
		})
	}
	edit()
}

func (try probe) until(done <-chan struct{}) (passed, sent int) {
	for {
		select {
		case <-done:
			return passed, sent
		case <-time.After(probeInterval):
			gotThrough := try()
			sent++
			if gotThrough {
				passed++
			}
		}
	}
}

func (m *accessMesh) requestProbe(at, path string) probe {
	c := newClient(m.plane, meshtest.At(m.ports[at]), "http")
	return func() bool {
		address, _ := c.post(request{path: "/" + path}, 0)
		return m.services[address] == admin || m.services[address] == lookalike
	}
}

// awaitReach waits until a request reaches a service or, if that is "", until the proxy responds that it has no destination.
func (m *accessMesh) awaitReach(at, path, service string) {
	c := newClient(m.plane, meshtest.At(m.ports[at]), "http")
	defer c.kept.CloseIdleConnections()
	agenttest.Retry(m.t, fmt.Sprintf("reach %q at /%s of the %s", service, path, at), func() error {
		address, err := c.post(request{path: "/" + path}, 0)
		if service == "" && errors.Is(err, errUnavailable) || err == nil && m.services[address] == service {
			return nil
		}
		return errors.Join(fmt.Errorf("it reached %q", m.services[address]), err)
	})
}

// checkLinks connects to the terminating gateway without a certificate, while a service is linked and unlinked.
func (m *accessMesh) checkLinks() {
	var reached, served atomic.Bool
	port := meshtest.Serve(m.t, func(ln net.Listener) {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			reached.Store(true)
			conn.Close()
		}
	})
	agenttest.Check(m.t, m.Agent.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{Name: legacy, Address: "127.0.0.1", Port: port}))
	roots, _, err := m.Agent.Client().Connect().CARoots(nil)
	agenttest.Check(m.t, err)
	connect := func() bool {
		presented := false
		conn, err := tls.DialWithDialer(&net.Dialer{Timeout: requestTimeout}, "tcp", meshtest.At(m.ports[terminating]), &tls.Config{
			ServerName: legacy + ".default.dc1.internal." + roots.TrustDomain, InsecureSkipVerify: true,
			VerifyConnection: func(tls.ConnectionState) error { presented = true; return nil },
		})
		if err == nil {
			conn.Close()
		}
		served.Store(presented)
		return reached.Swap(false)
	}
	m.during("a service is linked and unlinked", map[string]probe{"connections bypassed the terminating gateway's intentions": connect}, func() {
		for i := range 8 * accessCycles {
			linked := i%2 == 0
			m.link(linked)
			m.Agent.Await("update the terminating gateway", func() bool { return served.Load() == linked })
		}
	})
}

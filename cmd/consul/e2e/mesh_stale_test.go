package e2e

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// TestStaleProxies cuts every kind of proxy off from its agent. The status must list exactly the proxies that still serve.
func TestStaleProxies(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const token = "11111111-2222-3333-4444-555555555555"
	args := append(agenttest.ACLs(token, "agent"), "-hcl", "connect { enabled = true }")
	c := startCluster(t, agenttest.Spec{Servers: 2, Clients: 1, Options: agenttest.Options{GRPC: true, Token: token, Args: args}})
	agent, server := c.client, c.Servers[0]
	server.AwaitRegistered(2)
	agent.WriteConfig(t, &api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "db", Protocol: "tcp"})
	direct, lost, lostServer, moving := newXDSRelay(t, agent), newXDSRelay(t, agent), newXDSRelay(t, server), newXDSRelay(t, server)

	var want []string
	var stopped []int
	for _, plane := range dataPlanes() {
		// start runs a proxy, and waits until it listens on its port.
		start := func(id string, kind api.ServiceKind, via *xdsRelay) (pid int) {
			id, port := plane+"-"+id, agenttest.FreePort(t)
			r := &api.AgentServiceRegistration{Kind: kind, ID: id, Name: id, Port: port}
			at, flags := agent, []string{"-proxy-id", id, "-token", token, "-grpc-addr", via.address}
			switch kind {
			case api.ServiceKindConnectProxy:
				r.Proxy = &api.AgentServiceConnectProxyConfig{DestinationServiceName: "db"}
			case api.ServiceKindAPIGateway:
				r.Port, flags = 0, append(flags, "-gateway=api")
				agent.WriteConfig(t,
					&api.APIGatewayConfigEntry{Kind: api.APIGateway, Name: id, Listeners: []api.APIGatewayListener{{Name: "l", Port: port, Protocol: "tcp"}}},
					&api.TCPRouteConfigEntry{Kind: api.TCPRoute, Name: id, Parents: []api.ResourceReference{{Kind: api.APIGateway, Name: id}}, Services: []api.TCPService{{Name: "db"}}})
			case api.ServiceKindIngressGateway:
				r.Port, flags = 0, append(flags, "-gateway=ingress", "-address", meshtest.At(agenttest.FreePort(t)))
				agent.WriteConfig(t, &api.IngressGatewayConfigEntry{Kind: api.IngressGateway, Name: id, Listeners: []api.IngressListener{{Port: port, Protocol: "tcp", Services: []api.IngressService{{Name: "db"}}}}})
			case api.ServiceKindMeshGateway:
				flags = append(flags, "-gateway=mesh")
			default:
				flags = append(flags, "-gateway=terminating")
			}
			if via == lostServer || via == moving {
				at, flags = server, append(flags, "-node-name", "pod")
				_, err := server.Manager().Catalog().Register(&api.CatalogRegistration{
					Node: "pod", Address: "127.0.0.1", Service: &api.AgentService{Kind: kind, ID: id, Service: id, Port: port, Proxy: r.Proxy},
				}, nil)
				agenttest.Check(t, err)
			} else {
				agenttest.Retry(t, "register "+id, func() error { return agent.Manager().Agent().ServiceRegister(r) })
			}
			pid = meshtest.Proxies{Agent: at}.Start(t, plane, flags...)
			agenttest.Retry(t, "connect to "+id, func() error {
				conn, err := net.Dial("tcp", meshtest.At(port))
				if err == nil {
					conn.Close()
				}
				return err
			})
			return pid
		}
		start("in-catalog", api.ServiceKindConnectProxy, lostServer)
		want = append(want, "pod/"+plane+"-in-catalog")
		start("moved", api.ServiceKindConnectProxy, moving)
		start("running", api.ServiceKindConnectProxy, direct)
		stopped = append(stopped, start("stopped", api.ServiceKindConnectProxy, direct))
		for _, kind := range []api.ServiceKind{
			api.ServiceKindConnectProxy, api.ServiceKindIngressGateway, api.ServiceKindAPIGateway, api.ServiceKindMeshGateway, api.ServiceKindTerminatingGateway,
		} {
			start(string(kind), kind, lost)
			want = append(want, plane+"-"+string(kind))
		}
	}
	foreign := meshtest.Serve(t, func(net.Listener) {})
	agenttest.Check(t, agent.Manager().Agent().ServiceRegister(&api.AgentServiceRegistration{
		Kind: api.ServiceKindConnectProxy, Name: "foreign", Port: foreign, Proxy: &api.AgentServiceConnectProxyConfig{DestinationServiceName: "db"},
	}))
	agent.Await("save its proxies", func() bool {
		saved, _ := os.ReadFile(filepath.Join(agent.DataDir, "proxies.json"))
		return strings.Count(string(saved), `"Service"`) == 7*len(dataPlanes())
	})

	moving.redirect(c.Servers[1].GRPCAddr) // first, so that a false report would come before the others
	for _, pid := range stopped {
		process, err := os.FindProcess(pid)
		agenttest.Check(t, err)
		agenttest.Check(t, process.Kill())
	}
	lostServer.redirect("")
	lost.redirect("")
	agent.Terminate()
	agent.Wait()
	agent.Restart()
	awaitStaleProxies(t, server, want, want)

	lostServer.redirect(server.GRPCAddr)
	lost.redirect(agent.GRPCAddr)
	awaitStaleProxies(t, server, nil, want)
}

// awaitStaleProxies waits until the status lists the wanted proxies. Meanwhile it may list only the allowed ones.
func awaitStaleProxies(t *testing.T, server *agenttest.Agent, want, allowed []string) {
	t.Helper()
	agenttest.Retry(t, "list the stale proxies", func() error {
		var status statusrpc.Status
		if _, err := server.Manager().Raw().Query("/v1/operator/status", &status, nil); err != nil {
			return err
		}
		var got []string
		for _, p := range status.Problems {
			for _, e := range p.Entries {
				if p.Cause != condition.ProxyStale {
					continue
				}
				if !slices.Contains(allowed, e.Subject) || status.Health != statusrpc.Critical {
					t.Fatalf("the status is %s, and lists %+v", status.Health, e)
				}
				got = append(got, e.Subject)
			}
		}
		if len(got) != len(want) {
			return fmt.Errorf("got %v, want %v", got, want)
		}
		return nil
	})
}

// xdsRelay forwards the connections of proxies to an agent's gRPC port.
type xdsRelay struct {
	address string
	target  atomic.Pointer[xdsTarget]
}

type xdsTarget struct {
	address string
	ctx     context.Context
	close   context.CancelFunc
}

func newXDSRelay(t *testing.T, to *agenttest.Agent) *xdsRelay {
	r := new(xdsRelay)
	r.redirect(to.GRPCAddr)
	t.Cleanup(func() { r.redirect("") })
	r.address = meshtest.At(meshtest.Serve(t, func(ln net.Listener) {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			go r.target.Load().forward(conn)
		}
	}))
	return r
}

// redirect closes all connections, and forwards new ones to the address. With "", it closes those as well.
func (r *xdsRelay) redirect(address string) {
	next := &xdsTarget{address: address}
	next.ctx, next.close = context.WithCancel(context.Background())
	if last := r.target.Swap(next); last != nil {
		last.close()
	}
}

func (to *xdsTarget) forward(in net.Conn) {
	defer in.Close()
	out, err := net.Dial("tcp", to.address)
	if err != nil {
		return
	}
	defer context.AfterFunc(to.ctx, func() { out.Close() })()
	go func() {
		defer out.Close()
		_, _ = io.Copy(out, in)
	}()
	_, _ = io.Copy(in, out)
}

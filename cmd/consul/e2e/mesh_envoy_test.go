package e2e

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
)

// mesh is an agent with the Envoys that it configures.
type mesh struct {
	t      *testing.T
	agent  *agenttest.Agent
	client *http.Client
	runAs  *syscall.SysProcAttr // the user of the proxies; nil: that of the test
}

func newMesh(t *testing.T, agent *agenttest.Agent) *mesh {
	return &mesh{t: t, agent: agent, client: &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}}
}

// startMesh starts a server with a gRPC port.
func startMesh(t *testing.T, args ...string) *mesh {
	return newMesh(t, agenttest.StartServer(t, agenttest.Options{GRPC: true, Args: args}))
}

// port returns a port that nobody uses.
func (m *mesh) port() int { return agenttest.FreePort(m.t) }

// proxies returns the launcher for this mesh's proxies.
func (m *mesh) proxies() meshtest.Proxies { return meshtest.Proxies{Agent: m.agent, RunAs: m.runAs} }

// envoy starts an Envoy.
func (m *mesh) envoy(args ...string) { m.start(meshtest.Envoy, args...) }

func at(port int) string { return meshtest.At(port) }

// serve starts a service that answers with its name and, after it, with the answer of the next one. It returns its port.
func (m *mesh) serve(name string, next int) int {
	return meshtest.ServeHTTP(m.t, func(w http.ResponseWriter, _ *http.Request) {
		if next == 0 {
			fmt.Fprint(w, name)
			return
		}
		text, err := m.ask(next)
		if err != nil {
			http.Error(w, name+": "+err.Error(), http.StatusBadGateway)
			return
		}
		fmt.Fprint(w, name+" "+text)
	})
}

// ask asks the service at a port of this machine, over a new connection.
func (m *mesh) ask(port int) (string, error) {
	resp, err := m.client.Get("http://" + at(port))
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, text)
	}
	return string(text), err
}

// register registers a service with a proxy that has an upstream at a port of this machine.
func (m *mesh) register(name string, port int, upstream string, upstreamPort int) {
	m.t.Helper()
	m.must(m.agent.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{
		Name: name, Port: port, Address: "127.0.0.1",
		Connect: &api.AgentServiceConnect{SidecarService: &api.AgentServiceRegistration{
			Port: m.port(), Address: "127.0.0.1",
			Proxy: &api.AgentServiceConnectProxyConfig{Upstreams: []api.Upstream{{DestinationName: upstream, LocalBindPort: upstreamPort}}},
		}},
	}))
}

// outside registers a service that is not in the mesh.
func (m *mesh) outside(name string, port int) {
	m.t.Helper()
	_, err := m.agent.Client().Catalog().Register(&api.CatalogRegistration{
		Node: "outside", Address: "127.0.0.1", Service: &api.AgentService{Service: name, ID: name, Address: "127.0.0.1", Port: port},
	}, nil)
	m.must(err)
}

func (m *mesh) write(entry api.ConfigEntry) { m.t.Helper(); m.agent.WriteConfig(m.t, entry) }

func (m *mesh) must(err error) { m.t.Helper(); check(m.t, err) }

// TestEnvoy sends requests from outside through an ingress gateway, two services with their proxies, and a terminating gateway,
// all of them real Envoys. The agent may die without a request that fails, and an intention that denies takes effect.
func TestEnvoy(t *testing.T) {
	if *agenttest.Envoy == "" {
		t.Skip("needs Envoy: make envoy")
	}
	t.Parallel()
	m := startMesh(t)

	entrance, toDB, toBank := m.port(), m.port(), m.port()
	m.outside("bank", m.serve("bank", 0))
	m.register("web", m.serve("web", toDB), "db", toDB)
	m.register("db", m.serve("db", toBank), "bank", toBank)
	m.write(&api.IngressGatewayConfigEntry{Kind: api.IngressGateway, Name: "entrance", Listeners: []api.IngressListener{
		{Port: entrance, Protocol: "tcp", Services: []api.IngressService{{Name: "web"}}},
	}})
	m.write(&api.TerminatingGatewayConfigEntry{Kind: api.TerminatingGateway, Name: "exit", Services: []api.LinkedService{{Name: "bank"}}})
	m.envoy("-sidecar-for", "web")
	m.envoy("-sidecar-for", "db")
	m.envoy("-gateway", "ingress", "-register", "-service", "entrance", "-address", at(m.port()))
	m.envoy("-gateway", "terminating", "-register", "-service", "exit", "-address", at(m.port()))

	var last error
	answers := func(want string) func() bool {
		return func() bool {
			text, err := m.ask(entrance)
			last = err
			return text == want
		}
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the last error was: %v", last)
		}
	})
	m.agent.Await("let a request through all proxies", answers("web db bank"))

	failures := m.watch(entrance)
	m.agent.Restart()
	m.agent.AwaitLeader()
	m.outside("bank", m.serve("second", 0))
	m.agent.Await("tell the proxies of a change after it was killed", answers("web db second"))
	if errs := failures(); len(errs) > 0 {
		t.Errorf("%d requests failed while the agent was restarted, the first one with: %s", len(errs), errs[0])
	}

	m.write(&api.ServiceIntentionsConfigEntry{Kind: api.ServiceIntentions, Name: "db", Sources: []*api.SourceIntention{{Name: "web", Action: api.IntentionActionDeny}}})
	m.agent.Await("deny", func() bool {
		_, err := m.ask(entrance)
		return err != nil && strings.Contains(err.Error(), "502 Bad Gateway: web: ")
	})
}

// watch sends a request every few milliseconds until the returned function is called, which returns the errors.
func (m *mesh) watch(port int) (stop func() []string) {
	var errs []string
	end, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		tick := time.NewTicker(5 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-end:
				return
			case <-tick.C:
				if _, err := m.ask(port); err != nil {
					errs = append(errs, err.Error())
				}
			}
		}
	}()
	once := sync.OnceFunc(func() { close(end); <-ended })
	m.t.Cleanup(once)
	return func() []string { once(); return errs }
}

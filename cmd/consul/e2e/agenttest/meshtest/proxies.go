// Package meshtest runs proxies and backend services for tests and benchmarks of the service mesh.
package meshtest

import (
	"cmp"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// The names of the data planes.
const (
	BuiltIn = "built-in"
	Envoy   = "envoy"
)

// The type URLs of xDS resources.
const (
	ClusterType  = "type.googleapis.com/envoy.config.cluster.v3.Cluster"
	EndpointType = "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment"
	ListenerType = "type.googleapis.com/envoy.config.listener.v3.Listener"
	SecretType   = "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret"
)

// Planes returns the data planes that can run, given the path of an Envoy binary or "".
func Planes(envoy string) []string {
	if envoy == "" {
		return []string{BuiltIn}
	}
	return []string{BuiltIn, Envoy}
}

// At returns the address of a port of 127.0.0.1.
func At(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// Proxies registers and starts the proxies of one agent.
type Proxies struct {
	Agent  *agenttest.Agent     // started with Options.GRPC
	Binary string               // default: the binary under test
	Envoy  string               // default: -envoy
	RunAs  *syscall.SysProcAttr // the user of the proxies; nil: the test's user
}

// Register registers a proxy without a check. Its ID is also the name of its service, unless config names one.
func (p Proxies) Register(t testing.TB, id string, config api.AgentServiceConnectProxyConfig, tags ...string) {
	t.Helper()
	config.DestinationServiceName = cmp.Or(config.DestinationServiceName, id)
	err := p.Agent.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{
		Kind: api.ServiceKindConnectProxy, ID: id, Name: config.DestinationServiceName + "-proxy",
		Address: "127.0.0.1", Port: agenttest.FreePort(t), Tags: tags, Proxy: &config,
	})
	if err != nil {
		t.Fatal(err)
	}
}

// RegisterWithSidecar registers a service and its sidecar, for a proxy with -sidecar-for.
func (p Proxies) RegisterWithSidecar(t testing.TB, name string, port int, upstreams ...api.Upstream) {
	t.Helper()
	service := &api.AgentServiceRegistration{Name: name, Address: "127.0.0.1", Port: port, Connect: &api.AgentServiceConnect{
		SidecarService: &api.AgentServiceRegistration{
			Address: "127.0.0.1", Port: agenttest.FreePort(t), Proxy: &api.AgentServiceConnectProxyConfig{Upstreams: upstreams},
			// The default TCP check would keep the service critical for up to ten seconds after each start.
			Check: &api.AgentServiceCheck{Name: "up", TTL: "1h", Status: api.HealthPassing},
		},
	}}
	agenttest.Retry(t, "register "+name, func() error { return p.Agent.Manager().Agent().ServiceRegister(service) })
}

// Start runs one proxy of a data plane until the test ends, and returns its process ID.
func (p Proxies) Start(t testing.TB, plane string, args ...string) int {
	t.Helper()
	if plane == BuiltIn {
		return p.Run(t, append([]string{"proxy", "-grpc-addr", p.Agent.GRPCAddr}, args...)...).Process.Pid
	}
	envoy := []string{"envoy", "-envoy-binary", cmp.Or(p.Envoy, *agenttest.Envoy), "-grpc-addr", p.Agent.GRPCAddr, "-admin-bind", At(agenttest.FreePort(t))}
	return p.Run(t, slices.Concat(envoy, args, []string{"--", "--log-level", "warning", "--concurrency", "1"})...).Process.Pid
}

// Run runs a subcommand of `consul connect` until the test ends.
func (p Proxies) Run(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(cmp.Or(p.Binary, "consul"), append([]string{"connect"}, args...)...)
	cmd.Env = append(cmd.Environ(), "CONSUL_HTTP_ADDR="+p.Agent.HTTPAddr)
	var out strings.Builder
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = &out, &out, p.RunAs
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill() //nolint:errcheck // it may have exited
		cmd.Wait()         //nolint:errcheck // it was killed
		if t.Failed() {
			t.Logf("output of consul connect %s:\n%s", strings.Join(args, " "), out.String())
		}
	})
	return cmd
}

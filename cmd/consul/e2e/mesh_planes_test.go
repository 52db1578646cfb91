package e2e

import (
	"cmp"
	"net"
	"net/http"
	"net/http/httptest"

	"github.com/hashicorp/consul/api"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
)

// The names of the data planes.
const builtIn, envoyPlane = "built-in", "envoy"

// dataPlanes returns the names of those that can be run.
func dataPlanes() []string {
	if *envoyBinary == "" {
		return []string{builtIn}
	}
	return []string{builtIn, envoyPlane}
}

// start runs one proxy of a data plane, and returns its process ID.
func (m *mesh) start(plane string, args ...string) int {
	m.t.Helper()
	if plane == envoyPlane {
		return m.envoy(args...)
	}
	return m.run(append([]string{"proxy", "-grpc-addr", at(m.grpc)}, args...)...)
}

// sidecar registers a proxy without a check. Its ID is also the name of its service, unless config has another.
func (m *mesh) sidecar(id string, config api.AgentServiceConnectProxyConfig, tags ...string) {
	m.t.Helper()
	config.DestinationServiceName = cmp.Or(config.DestinationServiceName, id)
	m.must(m.agent.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{
		Kind: api.ServiceKindConnectProxy, ID: id, Name: config.DestinationServiceName + "-proxy", Address: "127.0.0.1", Port: m.port(), Tags: tags, Proxy: &config,
	}))
}

// serveHTTP starts a service that speaks HTTP/1.1 and HTTP/2, and returns its port.
func (m *mesh) serveHTTP(handler http.HandlerFunc) int {
	s := httptest.NewUnstartedServer(handler)
	s.Config.Protocols = &http.Protocols{}
	s.Config.Protocols.SetHTTP1(true)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	m.t.Cleanup(s.Close)
	return s.Listener.Addr().(*net.TCPAddr).Port
}

// listen has serve accept the connections at a new port, which it returns.
func (m *mesh) listen(serve func(net.Listener)) int {
	ln, err := net.Listen("tcp", at(0))
	m.must(err)
	m.t.Cleanup(func() { ln.Close() })
	go serve(ln)
	return ln.Addr().(*net.TCPAddr).Port
}

// serveGRPC starts the health service of gRPC, and returns its port.
func (m *mesh) serveGRPC() int {
	s := grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(s, health.NewServer())
	m.t.Cleanup(s.Stop)
	return m.listen(func(ln net.Listener) { _ = s.Serve(ln) })
}

// healthAt returns a client of that service.
func (m *mesh) healthAt(port int) grpc_health_v1.HealthClient {
	conn, err := grpc.NewClient("passthrough:///"+at(port), grpc.WithTransportCredentials(insecure.NewCredentials()))
	m.must(err)
	m.t.Cleanup(func() { conn.Close() })
	return grpc_health_v1.NewHealthClient(conn)
}

// http2Client returns a client that speaks HTTP/2 without TLS.
func (m *mesh) http2Client() *http.Client {
	transport := &http.Transport{Protocols: &http.Protocols{}}
	transport.Protocols.SetUnencryptedHTTP2(true)
	m.t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

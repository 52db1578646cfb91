package mesh

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/consul/api"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestProxyRereadsCAs changes the CA file after the proxy has read it, and then connects to an agent with gRPC and with HTTPS.
func TestProxyRereadsCAs(t *testing.T) {
	agent, other := catest.New(t, "agent"), catest.New(t, "other")
	files := agent.Server()
	cert, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	must(t, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	server := grpc.NewServer(grpc.Creds(credentials.NewServerTLSFromCert(&cert)))
	grpc_health_v1.RegisterHealthServer(server, health.NewServer())
	go server.Serve(ln) //nolint:errcheck // it is stopped below
	defer server.Stop()
	https := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") }))
	https.TLS, https.EnableHTTP2 = &tls.Config{Certificates: []tls.Certificate{cert}}, true
	https.StartTLS()
	defer https.Close()

	for _, tt := range []struct {
		name          string
		before, after []byte
		directory     bool
		connects      bool
	}{
		{name: "new_ca", before: other.PEM, after: agent.PEM, connects: true},
		{name: "new_ca_in_a_directory", before: other.PEM, after: agent.PEM, directory: true, connects: true},
		{name: "removed_ca", before: agent.PEM, after: other.PEM},
		{name: "empty_file", before: agent.PEM, connects: true},
		{name: "empty_file_and_wrong_ca", before: other.PEM},
	} {
		t.Run(tt.name, func(t *testing.T) {
			file := writeFile(t, "ca.pem", string(tt.before))
			flags := &grpcFlags{addr: "https://" + ln.Addr().String(), caFile: file}
			if tt.directory {
				flags.caFile, flags.caPath = "", filepath.Dir(file)
			}
			at, err := flags.find(nil, new(api.Config), nil)
			must(t, err)
			conn, err := dialAgent(at, flags)
			must(t, err)
			defer conn.Close()
			cfg := &api.Config{Address: https.URL, TLSConfig: api.TLSConfig{CAFile: flags.caFile, CAPath: flags.caPath}}
			client, err := api.NewClient(cfg)
			must(t, err)
			defer cfg.Transport.CloseIdleConnections()
			rereadHTTPCAs(cfg)
			must(t, os.WriteFile(file, tt.after, 0o600))
			if _, err := client.Agent().Services(); (err == nil) != tt.connects {
				t.Errorf("the HTTPS request returns %v; want success: %t", err, tt.connects)
			}
			_, err = grpc_health_v1.NewHealthClient(conn).Check(t.Context(), new(grpc_health_v1.HealthCheckRequest))
			if (err == nil) != tt.connects {
				t.Errorf("the call returns %v; want success: %t", err, tt.connects)
			}
		})
	}
}

func TestProxyExpectsTheServerName(t *testing.T) {
	ca := catest.New(t, "agent")
	files := ca.Server()
	cert, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	must(t, err)
	for _, tt := range []struct {
		ip, name, ca string
		connects     bool
	}{
		{"127.0.0.2", "", ca.File, false},
		{"127.0.0.2", "other", ca.File, false},
		{"127.0.0.2", "server.dc1.consul:8501", ca.File, true},
		{"127.0.0.2", "server.dc1.consul", catest.New(t, "other").File, false},
		{"127.0.0.1", "only-for-https", ca.File, true},
	} {
		t.Run(tt.ip+"_"+tt.name, func(t *testing.T) {
			agenttest.RequireLoopback(t, tt.ip)
			ln, err := net.Listen("tcp", tt.ip+":0")
			must(t, err)
			server := grpc.NewServer(grpc.Creds(credentials.NewServerTLSFromCert(&cert)))
			grpc_health_v1.RegisterHealthServer(server, health.NewServer())
			go server.Serve(ln) //nolint:errcheck // it is stopped below
			flags := &grpcFlags{addr: "https://" + ln.Addr().String(), caFile: tt.ca}
			at, err := flags.find(nil, &api.Config{TLSConfig: api.TLSConfig{Address: tt.name}}, nil)
			must(t, err)
			conn, err := dialAgent(at, flags)
			must(t, err)
			if _, err = grpc_health_v1.NewHealthClient(conn).Check(t.Context(), new(grpc_health_v1.HealthCheckRequest)); (err == nil) != tt.connects {
				t.Errorf("%+v: got %v", tt, err)
			}
			conn.Close()
			server.Stop()
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

package health

import (
	"crypto/tls"
	"encoding/binary"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/messages/wire"
)

// mutualTLSServer starts a server that requires a client certificate. It answers HTTP
// requests and calls of the gRPC health service.
func mutualTLSServer(t *testing.T, ca *catest.CA, shows catest.Files) *httptest.Server {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(shows.Cert, shows.Key)
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set("Trailer", "Grpc-Status")
		_, _ = w.Write(append(binary.BigEndian.AppendUint32([]byte{0}, 2), 8, 1))
		w.Header().Set("Grpc-Status", "0")
	}))
	s.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, ClientCAs: ca.Config(catest.Files{}).RootCAs, ClientAuth: tls.RequireAndVerifyClientCert}
	s.EnableHTTP2 = true
	s.StartTLS()
	t.Cleanup(s.Close)
	return s
}

// agentTLS returns a configuration whose client certificate can be replaced.
func agentTLS(t *testing.T, ca *catest.CA, shown *atomic.Pointer[catest.Files]) *Config {
	t.Helper()
	return &Config{OutputMaxSize: DefaultOutputMaxSize, NodeName: "n1", TLS: func() *tls.Config {
		conf := ca.Config(*shown.Load())
		return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: conf.RootCAs, GetClientCertificate: conf.GetClientCertificate}
	}}
}

// TestAgentTLS probes a server that requires a client certificate. Its own one is signed by the agent's CA, and is for
// server.dc1.consul, localhost and 127.0.0.1, not for the name of the node.
func TestAgentTLS(t *testing.T) {
	ca, other := catest.New(t, "ours"), catest.New(t, "theirs")
	s := mutualTLSServer(t, ca, ca.Issue(agentca.Template{Role: agentca.Server, Datacenter: "dc1"}))
	url, addr := s.URL, s.Listener.Addr().String()
	for name, run := range map[string]wire.CheckType{
		"http":   {HTTP: url},
		"grpc":   {GRPC: addr, GRPCUseTLS: true},
		"h2ping": {H2PING: addr, H2PingUseTLS: true},
		"tcp":    {TCP: addr, TCPUseTLS: true},
	} {
		t.Run(name, func(t *testing.T) {
			run.Interval = time.Second
			var shown atomic.Pointer[catest.Files]
			ours, theirs := ca.Client(), other.Client()
			shown.Store(&ours)
			cfg := agentTLS(t, ca, &shown)
			with := func(cfg *Config, change func(*wire.CheckType)) result {
				run := run
				change(&run)
				return newProbe(cfg, &run)(t.Context())
			}
			wantResult(t, with(cfg, func(*wire.CheckType) {}), "passing", "")
			wantResult(t, with(&Config{}, func(*wire.CheckType) {}), "critical", "certificate signed by unknown authority")
			wantResult(t, with(cfg, func(r *wire.CheckType) { r.TLSServerName = "server.dc1.consul" }), "passing", "")
			wantResult(t, with(cfg, func(r *wire.CheckType) {
				for _, target := range []*string{&r.HTTP, &r.GRPC, &r.H2PING, &r.TCP} {
					*target = strings.Replace(*target, "127.0.0.1", "localhost", 1)
				}
			}), "passing", "")
			wantResult(t, with(cfg, func(r *wire.CheckType) { r.TLSServerName = "web" }), "critical", "not web")
			wantResult(t, with(cfg, func(r *wire.CheckType) { r.TLSServerName, r.TLSSkipVerify = "web", true }), "passing", "")
			named := *cfg
			named.TLSServerName = "web"
			wantResult(t, with(&named, func(*wire.CheckType) {}), "critical", "not web")

			probe := newProbe(cfg, &run)
			wantResult(t, probe(t.Context()), "passing", "")
			if name == "tcp" {
				return // the handshake succeeds before the server rejects the certificate
			}
			shown.Store(&theirs)
			wantResult(t, probe(t.Context()), "critical", "")
			shown.Store(&ours)
			wantResult(t, probe(t.Context()), "passing", "")
		})
	}
}

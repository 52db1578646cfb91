package supervisor

import (
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestAgentTLSForChecks checks a service that requires a client certificate of the
// agent's authority. The check must pass only if it uses the agent's certificate.
func TestAgentTLSForChecks(t *testing.T) {
	t.Parallel()
	ca := catest.New(t, "ours")
	shown := ca.Issue(agentca.Template{Role: agentca.Server, Datacenter: "dc1", DNSNames: []string{"site"}})
	pair, err := tls.LoadX509KeyPair(shown.Cert, shown.Key)
	if err != nil {
		t.Fatal(err)
	}
	service := httptest.NewUnstartedServer(http.NotFoundHandler())
	service.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, ClientCAs: ca.Config(catest.Files{}).RootCAs, ClientAuth: tls.RequireAndVerifyClientCert}
	service.EnableHTTP2 = true
	service.StartTLS()
	defer service.Close()

	own := ca.Client()
	for _, with := range []bool{true, false} {
		s := newSite(t)
		s.cfg.Settings.TLS.RPC = messages.TLSSection{CAFile: ca.File, CertFile: own.Cert, KeyFile: own.Key}
		s.cfg.Services.AgentTLS = with
		s.cfg.Settings.Checks = []*messages.RegisterCheck{{FromConfig: true, CheckDefinition: messages.CheckDefinition{
			Check: &wire.HealthCheck{CheckID: "c", Name: "c"},
			Run:   &wire.CheckType{H2PING: service.Listener.Addr().String(), H2PingUseTLS: true, Interval: time.Second},
		}}}
		s.start()
		want := map[bool]string{true: "HTTP2 ping was successful", false: "unknown authority"}[with]
		s.await(want, func() bool { return strings.Contains(s.get("/v1/agent/checks"), want) })
		s.stop()
	}
}

// get returns the answer to a GET request over HTTP.
func (s *site) get(path string) string {
	s.t.Helper()
	resp, err := http.Get("http://" + s.at("http") + path)
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	return string(body)
}

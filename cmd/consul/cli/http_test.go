package cli

import (
	"bufio"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	hcli "github.com/hashicorp/cli"

	"github.com/actor-consul/consul/actors/lib/util/platform"
)

func newTestHTTPCommand(args ...string) (*HTTPCommand, bool) {
	c := NewHTTPCommand(hcli.NewMockUi(), Usage{Name: "test"})
	c.DatacenterFlag()
	c.staleFlag()
	_, ok := c.Parse(args, 0, 0)
	return &c, ok
}

func TestHTTPConfig(t *testing.T) {
	tests := []struct {
		name           string
		env            map[string]string
		args           []string
		addr, token    string
		file, dc, cert string
	}{
		{name: "defaults", addr: "127.0.0.1:8500"},
		{name: "environment", env: map[string]string{"CONSUL_HTTP_ADDR": "10.0.0.1:1", "CONSUL_HTTP_TOKEN": "t", "CONSUL_CLIENT_CERT": "c"},
			addr: "10.0.0.1:1", token: "t", cert: "c"},
		{name: "flags_override_the_environment", env: map[string]string{"CONSUL_HTTP_ADDR": "10.0.0.1:1", "CONSUL_HTTP_TOKEN": "t", "CONSUL_CLIENT_CERT": "c"},
			args: []string{"-http-addr=https://x", "-token=u", "-client-cert=d", "-datacenter=dc2"}, addr: "https://x", token: "u", cert: "d", dc: "dc2"},
		{name: "token_flag_overrides_the_environments_file", env: map[string]string{"CONSUL_HTTP_TOKEN_FILE": "/f"}, args: []string{"-token=u"},
			addr: "127.0.0.1:8500", token: "u"},
		{name: "token_file", args: []string{"-token-file=/g"}, addr: "127.0.0.1:8500", file: "/g"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			for _, name := range []string{"CONSUL_HTTP_ADDR", "CONSUL_HTTP_TOKEN", "CONSUL_HTTP_TOKEN_FILE", "CONSUL_CLIENT_CERT"} {
				t.Setenv(name, tt.env[name])
			}
			c, ok := newTestHTTPCommand(tt.args...)
			cfg := c.HTTP.Config()
			if !ok || cfg.Address != tt.addr || cfg.Token != tt.token || cfg.TokenFile != tt.file || cfg.Datacenter != tt.dc || cfg.TLSConfig.CertFile != tt.cert {
				t.Errorf("config = %+v", cfg)
			}
		})
	}
}

func TestClientAddress(t *testing.T) {
	for addr, want := range map[string]string{
		"127.0.0.1:8500":          "127.0.0.1:8500",
		"127.0.0.1:8500/":         "127.0.0.1:8500",
		"127.0.0.1:8500/consul/":  "http://127.0.0.1:8500/consul",
		"[::1]:8500":              "[::1]:8500",
		"http://10.0.0.1:8500/":   "http://10.0.0.1:8500",
		"http://10.0.0.1//":       "http://10.0.0.1",
		"https://proxy/consul/":   "https://proxy/consul",
		" HTTPS://10.0.0.1:8501 ": "https://10.0.0.1:8501",
		"/run/consul.sock":        "unix:///run/consul.sock",
		"unix:///run/consul.sock": "unix:///run/consul.sock",
		"unix://consul.sock":      "unix://consul.sock",
		"ftp://10.0.0.1/":         "ftp://10.0.0.1",
	} {
		if got := ClientAddress(addr); got != want {
			t.Errorf("clientAddress(%q) = %q, want %q", addr, got, want)
		}
	}
}

func TestHTTPExplain(t *testing.T) {
	noHTTP, err := net.Listen("tcp", "127.0.0.1:0") // a server of another protocol
	if err != nil {
		t.Fatal(err)
	}
	defer noHTTP.Close()
	go func() {
		for {
			conn, err := noHTTP.Accept()
			if err != nil {
				return
			}
			http.ReadRequest(bufio.NewReader(conn)) //nolint:errcheck // the request does not matter
			conn.Write([]byte("SSH-2.0\r\n\r\n"))   //nolint:errcheck // the client reports a failure
			conn.Close()
		}
	}()
	plain := httptest.NewServer(http.NotFoundHandler())
	defer plain.Close()
	stopping := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer stopping.Close()
	overTLS := func(clients tls.ClientAuthType) *httptest.Server {
		s := httptest.NewUnstartedServer(http.NotFoundHandler())
		s.TLS = &tls.Config{ClientAuth: clients}
		s.Config.ErrorLog = log.New(io.Discard, "", 0)
		s.StartTLS()
		t.Cleanup(s.Close)
		return s
	}
	secure, strict := overTLS(tls.NoClientCert), overTLS(tls.RequireAnyClientCert)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	tests := []struct {
		name, addr string
		args       []string
		want       string
	}{
		{name: "no_listener", addr: "127.0.0.1:1", want: "nothing listens at 127.0.0.1:1; check that the agent is running, or set its address with -http-addr or CONSUL_HTTP_ADDR"},
		{name: "no_socket", addr: "unix:///no/such/socket", want: "nothing listens at unix:///no/such/socket"},
		{name: "no_host", addr: "no.such.host.invalid:1", want: `no such host in "no.such.host.invalid:1"`},
		{name: "no_http", addr: noHTTP.Addr().String(), want: noHTTP.Addr().String() + " is not an HTTP port"},
		{name: "no_response", addr: stopping.URL, want: "the agent has stopped, or "},
		{name: "no_https", addr: strings.Replace(plain.URL, "http:", "https:", 1), want: "serves HTTP, not HTTPS"},
		{name: "unknown_authority", addr: secure.URL, want: "; trust its CA with -ca-file or CONSUL_CACERT"},
		{name: "wrong_server_name", addr: secure.URL, args: []string{"-ca-file=" + ca, "-tls-server-name=server.dc1.consul"}, want: "; set the expected server name with -tls-server-name or CONSUL_TLS_SERVER_NAME"},
		{name: "no_certificate", addr: strict.URL, args: []string{"-ca-file=" + ca}, want: "tls: certificate required; pass a client certificate with -client-cert and -client-key or CONSUL_CLIENT_CERT and CONSUL_CLIENT_KEY"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c, _ := newTestHTTPCommand(append(tt.args, "-http-addr="+tt.addr)...)
			agent, ok := c.Client()
			if !ok {
				t.Fatal("no client")
			}
			_, err := agent.Status().Leader()
			if err == nil {
				t.Fatal("the request succeeded")
			}
			if got := c.HTTP.Explain(err).Error(); !strings.Contains(got, tt.want) {
				t.Errorf("explain(%v) = %s, want %s", err, got, tt.want)
			}
		})
	}
	c, _ := newTestHTTPCommand()
	c.HTTP.Addr = "10.1.10.38"
	noPort := &url.Error{URL: "http://10.1.10.38/v1/kv/a", Err: platform.ErrConnRefused}
	if got := c.HTTP.Explain(noPort).Error(); !strings.HasPrefix(got, "the address 10.1.10.38 has no port: add the agent's port, such as :8500 (") {
		t.Errorf("without a port: %s", got)
	}
	other := errors.New("other")
	if got := c.HTTP.Explain(other); got != other { //nolint:errorlint // explain must return the same value
		t.Errorf("explain(%v) = %v", other, got)
	}
}

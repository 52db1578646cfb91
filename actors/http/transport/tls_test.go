package transport

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// TestOverTLS repeats tests with TLS, and runs the tests that need it. The helpers recognize its subtests by name.
func TestOverTLS(t *testing.T) {
	tier.Long(t)
	files := catest.New(t, "ours").Server()
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	certificates = []tls.Certificate{pair}
	for name, test := range map[string]func(*testing.T){
		"SameAsNetHTTP": TestSameAsNetHTTP, "UnfinishedHeadFillsBuffer": TestUnfinishedHeadFillsBuffer, "RefusedBeforeTheEnd": TestRefusedBeforeTheEnd,
		"HalfClose": TestHalfClose, "IdleTimeout": TestIdleTimeout, "Shutdown": TestShutdown, "CloseEndsRequests": TestCloseEndsRequests,
		"CloseDoesNotWait": testCloseDoesNotWait, "ConnectionLimit": testConnectionLimit,
		"UnusedConnections": TestUnusedConnections, "HandshakeIsProtected": testHandshakeIsProtected,
	} {
		t.Run(name, test)
	}
}

// certificates is set by TestOverTLS. Servers and clients both present it.
var certificates []tls.Certificate

func usesTLS(t testing.TB) bool { return strings.HasPrefix(t.Name(), "TestOverTLS/") }

// tlsConfig returns a configuration for either side.
func tlsConfig(protocols ...string) *tls.Config {
	return &tls.Config{
		Certificates: certificates, ClientAuth: tls.RequireAnyClientCert, InsecureSkipVerify: true, ServerName: "agent", NextProtos: protocols,
		CurvePreferences: []tls.CurveID{tls.X25519}, SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true,
	}
}

// listen is Listen, with TLS if the test uses it.
func listen(t testing.TB, cfg Config) (*Server, error) {
	if usesTLS(t) {
		cfg.Addrs, cfg.TLSAddrs, cfg.TLS = nil, cfg.Addrs, tlsConfig("h2", "http/1.1")
	}
	return Listen(cfg)
}

// serverSide wraps a socket in TLS if the test uses it.
func serverSide(t testing.TB, l net.Listener) net.Listener {
	if usesTLS(t) {
		return tls.NewListener(l, tlsConfig("h2", "http/1.1"))
	}
	return l
}

// clientSide completes a TLS handshake if the test uses TLS.
func clientSide(t testing.TB, c net.Conn) net.Conn {
	if !usesTLS(t) {
		return c
	}
	secure := tls.Client(c, tlsConfig("http/1.1"))
	if err := secure.HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	return secure
}

func closeWrite(c net.Conn) error { return c.(interface{ CloseWrite() error }).CloseWrite() }

// describeTLS returns what a Handler learns about a connection.
func describeTLS(s *tls.ConnectionState) string {
	if s == nil {
		return ""
	}
	return fmt.Sprint(s.HandshakeComplete, s.Version, s.CipherSuite, s.ServerName, s.NegotiatedProtocol, s.PeerCertificates[0].SerialNumber)
}

// testCloseDoesNotWait has a client that does not read the closing alert.
func testCloseDoesNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ours *Server
		c := pipeTo(t, Config{Addrs: []string{"127.0.0.1:0"}}, func(w http.ResponseWriter, r *http.Request) {
			ours = connOf(r.Context()).server
			answerWith(w, "/")
		})
		send(t, c, "/")
		receive(t, bufio.NewReader(c))
		synctest.Wait()
		start := time.Now()
		if ours.Close(); time.Since(start) > 0 {
			t.Errorf("Close took %s", time.Since(start))
		}
	})
}

// testConnectionLimit checks that a connection counts once in each protocol, even before its handshake, and that a drain closes it then.
func testConnectionLimit(t *testing.T) {
	for _, protocol := range []string{"HTTP/1.1", "HTTP/2.0"} {
		s, logs := startServer(t, 1, func(w http.ResponseWriter, r *http.Request) {
			answerWith(w, fmt.Sprint(r.Proto, Refused(r, ""), r.TLS != nil))
		})
		silent, err := net.Dial("tcp", s.Addrs()[0].String())
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
		for _, refused := range []bool{false, true} {
			client := &http.Client{Transport: &http.Transport{TLSClientConfig: tlsConfig(), ForceAttemptHTTP2: protocol == "HTTP/2.0"}}
			resp, err := client.Get("https://" + s.Addrs()[0].String())
			if err != nil {
				t.Fatal(err)
			}
			got, err := io.ReadAll(resp.Body)
			resp.Body.Close()
			if want := fmt.Sprint(protocol, refused, true); string(got) != want {
				t.Errorf("%q, %v, want %q", got, err, want)
			}
		}
		s.Shutdown(t.Context())
		_ = silent.SetDeadline(time.Now().Add(30 * time.Second))
		if _, err := silent.Read(make([]byte, 1)); !errors.Is(err, io.EOF) || logs.Len() != 0 {
			t.Errorf("the connection without a handshake: %v; the log says %v", err, logs.All())
		}
	}
}

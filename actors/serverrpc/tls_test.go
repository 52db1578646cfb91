package serverrpc

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/agent/certs"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/serverrpc/client"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// startTLSServer starts a server with a certificate of ca. All verification is on, unless tweak
// changes that.
func startTLSServer(t *testing.T, ca *catest.CA, tweak func(*messages.TLSSection, *Config)) *testServer {
	t.Helper()
	own := ca.Server()
	section := messages.TLSSection{
		CAFile: ca.File, CertFile: own.Cert, KeyFile: own.Key,
		VerifyIncoming: true, VerifyOutgoing: true, VerifyServerHostname: true,
	}
	s := spawnServer(t, func(cfg *Config) {
		if tweak != nil {
			tweak(&section, cfg)
		}
		cfg.Security = keychain(t, section)
	})
	actortest.AwaitReady(t, s.parent)
	return s
}

// keychain returns a Keychain that a certs actor has filled.
func keychain(t *testing.T, section messages.TLSSection) *certs.Keychain {
	t.Helper()
	k := certs.NewKeychain("dc1", "consul.")
	_, parent := actortest.Parent[messages.ServerRPC](t, actortest.System(t), certs.New(certs.Config{
		Logger: zap.NewNop(), Keychain: k, Server: true, TLS: messages.TLSConfig{RPC: section},
	}), certs.Name)
	actortest.AwaitReady(t, parent)
	return k
}

// dialTLS opens a connection over TLS and sends its first bytes. The server may still refuse the
// certificate.
func (s *testServer) dialTLS(t *testing.T, conf *tls.Config, first ...byte) net.Conn {
	t.Helper()
	nc := tls.Client(s.dial(t, byte(frame.TLS)), conf)
	if err := nc.Handshake(); err != nil {
		t.Fatal(err)
	}
	write(t, nc, string(first))
	return nc
}

// TestTLSRefusals opens connections that the server must refuse. Each case is logged once, with the
// address of the client and the reason, and other clients are still served.
func TestTLSRefusals(t *testing.T) {
	ca, other := catest.New(t, "ours"), catest.New(t, "theirs")
	untrusted := ca.Config(other.Server()) // the client trusts the server, but not the reverse
	const handshakeFailed = "closed a connection: the TLS handshake failed"
	tests := []struct {
		name    string
		connect func(t *testing.T, s *testServer) net.Conn
		warning string
		reason  string // a part of the warning's error
	}{
		{"plain_rpc", withoutTLS(frame.RPC), "closed a connection without TLS: verify_incoming is set", ""},
		{"plain_raft", withoutTLS(frame.Raft), "closed a connection without TLS: verify_incoming is set", ""},
		{"plain_multiplex", withoutTLS(frame.Multiplex), "closed a connection without TLS: verify_incoming is set", ""},
		{"plain_multiplex_v2", withoutTLS(frame.MultiplexV2), "closed a connection without TLS: verify_incoming is set", ""},
		{"plain_grpc", withoutTLS(frame.GRPC), "closed a connection without TLS: verify_incoming is set", ""},
		{"plain_snapshot", withoutTLS(frame.Snapshot), "closed a connection without TLS: verify_incoming is set", ""},
		{"garbage", withoutTLS('G', 'E', 'T'), "closed a connection without TLS: verify_incoming is set", ""},
		{"garbage_after_tls", withoutTLS(frame.TLS, 'G', 'E', 'T', ' ', '/', '\r', '\n'), handshakeFailed, "first record does not look like a TLS handshake"},
		{"garbage_like_tls", withoutTLS(frame.NativeTLS, 'G', 'E', 'T', ' '), handshakeFailed, "first record does not look like a TLS handshake"},
		{"tls_in_tls", withTLS(ca.Config(ca.Server()), frame.TLS), "closed a connection: unsupported TLS mode", ""},
		{"no_certificate", withTLS(ca.Config(catest.Files{}), frame.RPC), handshakeFailed, "client didn't provide a certificate"},
		{"other_authority", withTLS(untrusted, frame.Raft), handshakeFailed, "certificate signed by unknown authority"},
		{"expired", withTLS(ca.Config(ca.Expired()), frame.Raft), handshakeFailed, "certificate has expired"},
		{"no_client_auth", withTLS(ca.Config(ca.WithUsages(ca.Server(), x509.ExtKeyUsageServerAuth)), frame.Raft), handshakeFailed, "incompatible key usage"},
		{"raft_for_a_client", withTLS(ca.Config(ca.Client()), frame.Raft), "closed a raft connection: the client is not a server", "not server.dc1.consul"},
		{"raft_for_another_datacenter", withTLS(ca.Config(ca.Issue(agentca.Template{Role: agentca.Server, Datacenter: "dc2"})), frame.Raft), "closed a raft connection: the client is not a server", "not server.dc1.consul"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := startTLSServer(t, ca, nil)
			for range 2 {
				wantRefused(t, tt.connect(t, s))
			}
			line := s.awaitLog(t, tt.warning)
			if !strings.Contains(line, "from=127.0.0.1:") || !strings.Contains(line, tt.reason) {
				t.Errorf("the log has %q, want the address of the client and %q", line, tt.reason)
			}
			s.wantPing(t, ca.Config(ca.Client()))
			if again := countLines(s.drainLog(), tt.warning); again > 0 {
				t.Errorf("it is logged %d times more", again)
			}
			for _, m := range s.raft.Messages() {
				if _, ok := m.(*messages.RaftConnAccepted); ok {
					t.Error("raft was handed the connection")
				}
			}
		})
	}
}

// TestTLSWithoutFirstByte connects as openssl does. The client sees the certificate. With one of its own it
// can also send requests.
func TestTLSWithoutFirstByte(t *testing.T) {
	ca := catest.New(t, "ours")
	s := startTLSServer(t, ca, nil)
	for name, own := range map[string]catest.Files{"openssl": {}, "client": ca.Client()} {
		nc := tls.Client(s.dial(t), ca.Config(own))
		if err := nc.Handshake(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if certs := nc.ConnectionState().PeerCertificates; len(certs) == 0 || certs[0].VerifyHostname("server.dc1.consul") != nil {
			t.Errorf("%s sees the certificates %v", name, certs)
		}
		if own != (catest.Files{}) {
			write(t, nc, string([]byte{byte(frame.RPC)})+encodeRequest(t, 1, "Status.Ping", struct{}{}))
			readAnswer(t, newReader(nc), new(struct{}))
		}
	}
}

// withoutTLS returns a function that opens a connection and sends its first bytes.
func withoutTLS(first ...frame.Kind) func(*testing.T, *testServer) net.Conn {
	return func(t *testing.T, s *testServer) net.Conn {
		var b []byte
		for _, k := range first {
			b = append(b, byte(k))
		}
		return s.dial(t, b...)
	}
}

// withTLS returns a function that opens a connection over TLS and sends its first byte.
func withTLS(conf *tls.Config, first frame.Kind) func(*testing.T, *testServer) net.Conn {
	return func(t *testing.T, s *testServer) net.Conn { return s.dialTLS(t, conf, byte(first)) }
}

// wantRefused fails unless the server closes the connection. The server may send something before
// that, such as a TLS alert.
func wantRefused(t *testing.T, nc net.Conn) {
	t.Helper()
	var b [100]byte
	for {
		_, err := nc.Read(b[:])
		var timeout net.Error
		if errors.As(err, &timeout) && timeout.Timeout() {
			t.Fatal("the connection is still open")
		}
		if err != nil {
			return
		}
	}
}

// wantPing checks that the server answers a client with that TLS configuration.
func (s *testServer) wantPing(t *testing.T, conf *tls.Config) {
	t.Helper()
	pool := client.NewPool(client.Config{Logger: zap.NewNop(), Dial: (&client.Dialer{
		TLS: func(string) (*tls.Config, error) { return conf, nil },
	}).Dial})
	defer pool.Close()
	if err := pool.Check(t.Context(), s.addr(), time.Minute, false); err != nil {
		t.Errorf("a permitted client is not served: %v", err)
	}
}

// TestTLSRoles checks what the certificates of clients and of servers permit.
func TestTLSRoles(t *testing.T) {
	ca := catest.New(t, "ours")
	s := startTLSServer(t, ca, nil)
	stats := encodeRequest(t, 1, "Status.RaftStats", &wire.EmptyReadRequest{})
	remove := encodeRequest(t, 2, "Peer.Remove", &wire.RemovePeerRequest{ID: "b"})
	ping := encodeRequest(t, 3, "Status.Ping", struct{}{})

	nc := s.dialTLS(t, ca.Config(ca.Client()), byte(frame.RPC))
	r := newReader(nc)
	for _, ask := range []string{stats, remove} {
		write(t, nc, ask)
		if got := readAnswer(t, r, nil); !strings.Contains(got.Error, "and the client is not one: the peer's certificate (client.dc1.consul) is not a server certificate") {
			t.Errorf("a client calls a method for servers: %+v", got)
		}
	}
	s.awaitLog(t, "rejected a request that only servers may send")
	write(t, nc, ping)
	if got := readAnswer(t, r, new(struct{})); got.Error != "" {
		t.Errorf("a client pings: %+v", got)
	}

	nc = s.dialTLS(t, ca.Config(ca.Server()), byte(frame.RPC))
	r = newReader(nc)
	for _, ask := range []string{stats, remove, ping} {
		write(t, nc, ask)
		if got := readAnswer(t, r, new(any)); got.Error != "" {
			t.Errorf("a server calls the same methods: %+v", got)
		}
	}
	nc = s.dialTLS(t, ca.Config(ca.Server()), byte(frame.Raft), 'x')
	got := actortest.Next[*messages.RaftConnAccepted](t, s.raft)
	var b [1]byte
	if _, err := got.Conn.Read(b[:]); err != nil || b[0] != 'x' {
		t.Errorf("raft reads %q, %v", b, err)
	}
	_, _ = nc.Close(), got.Conn.Close()
}

// TestTLSOptional checks that without verify_incoming every client is served, with or without TLS.
// What only servers may do still needs a certificate.
func TestTLSOptional(t *testing.T) {
	ca := catest.New(t, "ours")
	s := startTLSServer(t, ca, func(section *messages.TLSSection, _ *Config) { section.VerifyIncoming = false })
	if err := s.pool.Check(t.Context(), s.addr(), time.Minute, false); err != nil {
		t.Errorf("without TLS: %v", err)
	}
	s.wantPing(t, ca.Config(catest.Files{}))
	wantRefused(t, s.dial(t, byte(frame.Raft)))
	s.awaitLog(t, "closed a raft connection: the client is not a server error=the peer did not present a certificate")
	if _, err := s.pool.RaftStats(t.Context(), s.addr()); err == nil || !strings.Contains(err.Error(), "only servers may call Status.RaftStats") {
		t.Errorf("the stats of raft without TLS: %v", err)
	}
	nc := s.dialTLS(t, ca.Config(ca.Server()), byte(frame.Raft))
	_, _ = actortest.Next[*messages.RaftConnAccepted](t, s.raft).Conn.Close(), nc.Close()
}

// TestServerWithoutClientAuth opens Raft connections without verify_incoming. The peer needs no clientAuth, but must still be a server.
func TestServerWithoutClientAuth(t *testing.T) {
	ca, other := catest.New(t, "ours"), catest.New(t, "theirs")
	s := startTLSServer(t, ca, func(section *messages.TLSSection, _ *Config) { section.VerifyIncoming = false })
	for _, f := range []catest.Files{
		ca.WithUsages(ca.Client(), x509.ExtKeyUsageServerAuth), ca.WithUsages(ca.Expired(), x509.ExtKeyUsageServerAuth),
		other.WithUsages(other.Server(), x509.ExtKeyUsageServerAuth), ca.WithUsages(ca.Server(), x509.ExtKeyUsageCodeSigning),
	} {
		wantRefused(t, s.dialTLS(t, ca.Config(f), byte(frame.Raft)))
	}
	nc := s.dialTLS(t, ca.Config(ca.WithUsages(ca.Server(), x509.ExtKeyUsageServerAuth)), byte(frame.Raft))
	_, _ = actortest.Next[*messages.RaftConnAccepted](t, s.raft).Conn.Close(), nc.Close()
}

// TestTLSHandshakeTimeout closes connections that begin a TLS handshake and do not complete it.
func TestTLSHandshakeTimeout(t *testing.T) {
	ca := catest.New(t, "ours")
	s := startTLSServer(t, ca, func(_ *messages.TLSSection, cfg *Config) { cfg.HandshakeTimeout = 50 * time.Millisecond })
	wantRefused(t, s.dial(t, byte(frame.TLS)))
	wantRefused(t, s.dial(t, byte(frame.TLS), 0x16, 3, 1))
	s.awaitLog(t, "closed a connection: the handshake timed out")
}

// TestPoolTLSErrors calls servers with certificates that do not fit. The error is an Unsent and
// explains what is wrong.
func TestPoolTLSErrors(t *testing.T) {
	ca, other := catest.New(t, "ours"), catest.New(t, "theirs")
	s := startTLSServer(t, ca, nil)
	plain := startServer(t, nil)
	otherDatacenter := ca.Config(ca.Server())
	otherDatacenter.InsecureSkipVerify, otherDatacenter.VerifyConnection, otherDatacenter.ServerName = false, nil, "server.dc2.consul"
	tests := []struct {
		name string
		addr string
		conf *tls.Config
		want string
	}{
		{"client_does_not_trust_server", s.addr(), other.Config(other.Server()), "the server's certificate was rejected: x509: certificate signed by unknown authority"},
		{"server_does_not_trust_client", s.addr(), ca.Config(other.Server()), "perhaps it does not trust this agent's certificate: remote error: tls: unknown certificate authority"},
		{"other_datacenter", s.addr(), otherDatacenter, "not server.dc2.consul"},
		{"server_without_tls", plain.addr(), ca.Config(ca.Server()), "TLS with " + plain.addr() + ": the server closed the connection; perhaps TLS is not configured there: "},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			pool := client.NewPool(client.Config{Logger: zap.NewNop(), Dial: (&client.Dialer{
				TLS: func(string) (*tls.Config, error) { return tt.conf, nil },
			}).Dial})
			defer pool.Close()
			err := pool.RemovePeer(t.Context(), tt.addr, "b") // a write, so that Unsent means more than for a read
			if err == nil || !strings.Contains(err.Error(), tt.want) || !unsent(err) {
				t.Errorf("err = %v, want an Unsent with %q", err, tt.want)
			}
		})
	}
}

func unsent(err error) bool { return errors.As(err, new(*dispatch.Unsent)) }

package serverrpc

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/agent/certs"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/serverrpc/client"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// revocation revokes all certificates once it is set.
type revocation struct{ atomic.Bool }

func (r *revocation) check(*x509.Certificate) bool { return r.Load() }

// managedKeychain returns the keychain of a secure server.
func managedKeychain(t *testing.T, ca *catest.CA, revoked *revocation) *certs.Keychain {
	t.Helper()
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	k, own := certs.NewKeychain("dc1", "consul."), ca.Server()
	var credentials messages.Published[enroll.Credentials]
	credentials.Publish(&enroll.Credentials{Cert: read(own.Cert), Key: read(own.Key), Roots: []string{read(ca.File)}})
	_, parent := actortest.Parent[messages.ServerRPC](t, actortest.System(t), certs.New(certs.Config{
		Logger: zap.NewNop(), Keychain: k, Server: true, Credentials: &credentials, Revoked: revoked.check,
	}), certs.Name)
	actortest.AwaitReady(t, parent)
	return k
}

func TestRevokedCertificateFailsEveryHandshake(t *testing.T) {
	ca, revoked := catest.New(t, "ours"), new(revocation)
	s := startServer(t, func(cfg *Config) { cfg.Security = managedKeychain(t, ca, revoked) })
	conf, alpn := ca.Config(ca.Server()), ca.Config(ca.Server())
	alpn.NextProtos = []string{frame.RPC.Protocol()}
	ping := encodeRequest(t, 1, "Status.Ping", struct{}{})
	for _, isRevoked := range []bool{false, true} {
		revoked.Store(isRevoked)
		for mode, nc := range map[string]net.Conn{
			"tls": tls.Client(s.dial(t, byte(frame.TLS)), conf), "native": tls.Client(s.dial(t), conf), "alpn": tls.Client(s.dial(t), alpn),
		} {
			if mode != "alpn" {
				write(t, nc, string([]byte{byte(frame.RPC)}))
			}
			_, _ = nc.Write([]byte(ping))
			if _, err := nc.Read(make([]byte, 1)); (err != nil) != isRevoked {
				t.Errorf("%s, revoked = %t: %v", mode, isRevoked, err)
			}
		}
	}
}

func TestRevocationClosesIncomingConnections(t *testing.T) {
	ca := catest.New(t, "ours")
	for _, kind := range []frame.Kind{frame.RPC, frame.MultiplexV2, frame.GRPC, frame.Snapshot, frame.Raft} {
		t.Run(kind.String(), func(t *testing.T) {
			var checks atomic.Int32
			checked := make(chan struct{})
			s := startTLSServer(t, ca, func(_ *messages.TLSSection, cfg *Config) {
				cfg.Revoked = func(*x509.Certificate) bool { // true after the first check
					first := checks.Add(1) == 1
					if first {
						close(checked)
					}
					return !first
				}
			})
			nc := s.dialTLS(t, ca.Config(ca.Server()), byte(kind))
			select {
			case <-checked:
			case <-time.After(patience):
				t.Fatal("the certificate is not checked")
			}
			_, _ = nc.Write([]byte{0x82}) // an incomplete request
			if kind == frame.Raft {
				_, _ = actortest.Next[*messages.RaftConnAccepted](t, s.raft).Conn.Write([]byte("entry"))
			}
			wantClosed(t, nc)
		})
	}
}

func TestRevocationClosesOutgoingConnections(t *testing.T) {
	ca, revoked := catest.New(t, "ours"), new(revocation)
	s := startTLSServer(t, ca, nil)
	dialer := &client.Dialer{TLS: func(string) (*tls.Config, error) { return ca.Config(ca.Server()), nil }, Revoked: revoked.check}
	nc, err := dialer.Raft(t.Context(), s.addr())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	peer := actortest.Next[*messages.RaftConnAccepted](t, s.raft).Conn
	defer peer.Close()
	revoked.Store(true)
	if _, err := nc.Write([]byte("the next CA key")); !errors.Is(err, net.ErrClosed) {
		t.Errorf("write: %v, want a closed connection", err)
	}
	wantClosed(t, peer)
}

func TestUnverifiedConnectionCarriesOneSmallRequest(t *testing.T) {
	ca := catest.New(t, "ours")
	s := startServer(t, func(cfg *Config) { cfg.Security = managedKeychain(t, ca, new(revocation)) })
	send := func(method string, args wire.Request) net.Conn {
		nc := tls.Client(s.dial(t, byte(frame.TLSInsecure)), ca.Config(ca.Server()))
		_, _ = nc.Write([]byte(encodeRequest(t, 1, method, args)))
		return nc
	}
	wantClosed(t, send(wire.CredentialsSyncMethod, &credentialrpc.SyncRequest{CSR: strings.Repeat("x", maxUnverifiedRequest)}))
	for _, method := range []string{"Status.Peers", "Credentials.Status", wire.CredentialsSyncMethod} {
		nc := send(method, &credentialrpc.SyncRequest{})
		if got := readAnswer(t, newReader(nc), nil).Error; strings.Contains(got, "can't find method") == wire.IsUnverified(method) {
			t.Errorf("%s: %q", method, got)
		}
		wantClosed(t, nc)
	}
}

func TestUnverifiedClientGetsNoDiagnosis(t *testing.T) {
	ca, s := catest.New(t, "ours"), newTestServer(t)
	cfg, invoke := s.config("dc1"), s.invokeConfig("dc1")
	invoke.Hold = time.Nanosecond
	cfg.Invoker, cfg.Security = dispatch.New(invoke), managedKeychain(t, ca, new(revocation))
	s.status.Publish(&messages.RaftStatus{Obstacle: func() string { return "s2 and s3 have failed" }})
	s.spawn(t, cfg)
	actortest.AwaitReady(t, s.parent)
	for want, nc := range map[string]net.Conn{
		"No cluster leader: s2 and s3 have failed": s.dialTLS(t, ca.Config(ca.Client()), byte(frame.RPC)),
		"No cluster leader":                        tls.Client(s.dial(t, byte(frame.TLSInsecure)), ca.Config(catest.Files{})),
	} {
		write(t, nc, encodeRequest(t, 1, wire.CredentialsSyncMethod, &credentialrpc.SyncRequest{}))
		if got := readAnswer(t, newReader(nc), nil).Error; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestUnverifiedConnectionsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(Config{HandshakeTimeout: DefaultHandshakeTimeout}, zap.NewNop())
		defer s.close()
		var open atomic.Int32
		for range maxUnverifiedConns + 10 {
			nc, _ := net.Pipe()
			open.Add(1)
			go func() {
				s.serveUnverified(t.Context(), nc, &clientInfo{unverified: true, waits: t.Context()})
				open.Add(-1)
			}()
		}
		if synctest.Wait(); open.Load() != maxUnverifiedConns {
			t.Errorf("%d connections are open, want %d", open.Load(), maxUnverifiedConns)
		}
		nc, _ := net.Pipe()
		go s.serveUnverified(t.Context(), nc, &clientInfo{address: netip.IPv6Loopback(), unverified: true, waits: t.Context()})
		if synctest.Wait(); s.unverified.Used() != maxUnverifiedConns+1 {
			t.Error("one address has locked out a different one")
		}
		time.Sleep(DefaultHandshakeTimeout)
		if synctest.Wait(); open.Load() != 0 || s.unverified.Used() != 0 {
			t.Errorf("%d idle connections are open, and %d slots are taken", open.Load(), s.unverified.Used())
		}
	})
}

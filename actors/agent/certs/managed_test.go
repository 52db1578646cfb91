package certs

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-metrics"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

func orPanic[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// signedBy returns a server certificate with a lifetime, as the servers deliver it.
func signedBy(ca *catest.CA, ttl time.Duration) *wire.SignedResponse {
	f := ca.Issue(agentca.Template{Role: agentca.Server, Datacenter: "dc1", NotAfter: time.Now().Add(ttl)})
	return &wire.SignedResponse{
		IssuedCert:    wire.IssuedCert{CertPEM: string(orPanic(os.ReadFile(f.Cert))), PrivateKeyPEM: secret.Text(orPanic(os.ReadFile(f.Key)))},
		ManualCARoots: []string{string(orPanic(os.ReadFile(ca.File)))}, VerifyServerHostname: true,
	}
}

// enrolledWith returns the credentials of a secure server.
func enrolledWith(ca *catest.CA, ttl time.Duration) *messages.Published[enroll.Credentials] {
	signed, current := signedBy(ca, ttl), new(messages.Published[enroll.Credentials])
	current.Publish(&enroll.Credentials{Cert: signed.IssuedCert.CertPEM, Key: signed.IssuedCert.PrivateKeyPEM.Reveal(), Roots: signed.ManualCARoots})
	return current
}

func startWith(t *testing.T, cfg Config) *stage {
	t.Helper()
	s := &stage{keys: NewKeychain("dc1", "consul.")}
	cfg.Logger, cfg.Keychain = zap.NewNop(), s.keys
	s.at, s.parent = actortest.Parent[messages.Certs](t, actortest.System(t), New(cfg), Name)
	actortest.AwaitReady(t, s.parent)
	return s
}

// accept returns the server's result of a handshake with a client certificate.
func accept(server *tls.Config, cert tls.Certificate) error {
	near, far := net.Pipe()
	defer near.Close()
	go func() {
		_, _ = io.Copy(io.Discard, tls.Client(far, &tls.Config{
			MinVersion: tls.VersionTLS13, RootCAs: server.RootCAs, ServerName: serverName,
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil },
		}))
	}()
	// A pipe has no buffer, so the server's alert would block while the client is still writing.
	return tls.Server(bufferedConn{near, bufio.NewReaderSize(near, 64<<10)}, server).Handshake()
}

type bufferedConn struct {
	net.Conn
	in *bufio.Reader
}

func (c bufferedConn) Read(b []byte) (int, error) { return c.in.Read(b) }

func keyPair(f catest.Files) tls.Certificate { return orPanic(tls.LoadX509KeyPair(f.Cert, f.Key)) }

func isRemoved(c *x509.Certificate) bool { return c.Subject.SerialNumber == "removed" }

func TestManagedCertificate(t *testing.T) {
	old, next := catest.New(t, "old"), catest.New(t, "next")
	current := enrolledWith(old, day)
	s := startWith(t, Config{Server: true, Credentials: current, Revoked: isRemoved})
	if s.keys.AllowsPlain() || accept(s.keys.Incoming(), tls.Certificate{}) == nil || accept(s.keys.IncomingUnverified(), tls.Certificate{}) != nil {
		t.Error("only enrollment must work without a client certificate")
	}
	current.Publish(enrolledWith(next, day).Load())
	orPanic(ask.Do(t.Context(), s.at, &credentialrpc.ApplyCertificate{}))
	current.Publish(&enroll.Credentials{})
	if _, err := ask.Do(t.Context(), s.at, &credentialrpc.ApplyCertificate{}); err == nil {
		t.Error("an empty certificate was applied")
	}
	if err := errors.Join(s.load(t, messages.TLSSection{}), accept(s.keys.Incoming(), keyPair(next.Client()))); err != nil {
		t.Errorf("the new CA after a reload: %v", err)
	}
	if accept(s.keys.Incoming(), keyPair(old.Client())) == nil {
		t.Error("the retired CA is still trusted")
	}
	removed := keyPair(next.Issue(agentca.Template{Role: agentca.Server, Datacenter: "dc1", Identity: "removed"}))
	out := orPanic(s.keys.Outgoing("dc1"))
	err := out.VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{removed.Leaf}})
	if !errors.Is(err, errRevoked) || out.ServerName != serverName || out.InsecureSkipVerify {
		t.Errorf("dialing a removed server as %q: %v", out.ServerName, err)
	}
}

func TestMeshCertificateIsNotAnAgents(t *testing.T) {
	ca := catest.New(t, "ours")
	mesh := &wire.CAConfiguration{ClusterID: "11111111-2222-3333-4444-555555555555", Provider: connectca.Provider}
	root, signer, err := connectca.New(mesh, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	domain := mesh.TrustDomain()
	sign := func(key, csr string, err error) tls.Certificate {
		cert := orPanic(connectca.Sign(orPanic(csr, err), signer, domain, "dc1", time.Now(), day))
		return orPanic(tls.X509KeyPair([]byte(cert.CertPEM), []byte(key)))
	}
	managed, auto := enrolledWith(ca, day), messages.AutoEncrypt{Allow: true}
	for mode, cfg := range map[string]Config{
		"auto_encrypt": {TLS: messages.TLSConfig{RPC: sectionOf(ca, ca.Server()), AutoEncrypt: auto}},
		"secure":       {Credentials: managed, Revoked: isRemoved},
		"both":         {Credentials: managed, Revoked: isRemoved, TLS: messages.TLSConfig{AutoEncrypt: auto}},
	} {
		keys := startWith(t, cfg).keys
		keys.MeshRoots = func() (uint64, []string) { return 1, []string{root.RootCert} }
		for name, tt := range map[string]struct {
			cert tls.Certificate
			want bool
		}{
			"service":      {sign(connectca.Request(domain, "dc1", "web")), false},
			"gateway":      {sign(connectca.RequestForGateway(domain, "dc1")), false},
			"peering":      {sign(connectca.RequestForServer(domain, "dc1")), false},
			"client agent": {sign(connectca.RequestForClient("dc1", "c1", nil, nil)), mode != "secure"},
			"WAN server":   {keyPair(ca.Issue(agentca.Template{Role: agentca.Server, Datacenter: "dc2"})), true},
			"removed":      {keyPair(ca.Issue(agentca.Template{Role: agentca.Client, Datacenter: "dc1", Identity: "removed"})), cfg.Credentials == nil},
		} {
			if err := accept(keys.Incoming(), tt.cert); (err == nil) != tt.want {
				t.Errorf("%s, %s: %v, want accepted = %t", mode, name, err, tt.want)
			}
		}
	}
}

func TestRenewalIgnoresHTTPSFiles(t *testing.T) {
	for _, tt := range []struct{ managed, vanished bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		synctest.Test(t, func(t *testing.T) {
			ca := catest.New(t, "ours")
			https := ca.Issue(agentca.Template{Role: agentca.Client, Datacenter: "dc1", NotAfter: time.Now().Add(time.Minute)})
			cfg := Config{NodeName: "c1", TLS: messages.TLSConfig{HTTPS: messages.TLSSection{CertFile: https.Cert, KeyFile: https.Key}}}
			cfg.Sign = func(context.Context, *wire.AutoEncryptRequest) (*wire.SignedResponse, error) {
				return signedBy(ca, time.Hour), nil
			}
			if cfg.TLS.AutoEncrypt.Request = !tt.managed; tt.managed {
				cfg.Credentials = enrolledWith(ca, time.Hour)
			}
			s := startWith(t, cfg)
			if synctest.Wait(); tt.vanished {
				orPanic(0, os.Remove(https.Cert))
			}
			if time.Sleep(2 * time.Hour); tt.managed {
				cfg.Credentials.Publish(enrolledWith(ca, time.Hour).Load())
			}
			if _, err := ask.Do(t.Context(), s.at, &credentialrpc.ApplyCertificate{}); err != nil || !s.keys.Identified(time.Now()) {
				t.Errorf("%+v: the certificate was not renewed: %v", tt, err)
			}
		})
	}
}

func TestManagedExpiryGauges(t *testing.T) {
	cert := orPanic(newAutoCert(signedBy(catest.New(t, "ours"), 30*day), 0))
	s, _, err := readSet(messages.TLSConfig{}, rules{managed: true, auto: cert})
	sink := &gaugeCounter{values: make(chan float32, 2)}
	if err := errors.Join(err, metric.Install(&metrics.Config{FilterDefault: true}, time.Minute, sink)); err != nil {
		t.Fatal(err)
	}
	now := cert.info.until.Add(-12 * day) // the latest renewal
	(&certsActor{loads: &loadState{auto: cert}}).reportExpiry(s, now)
	for _, want := range []time.Duration{12 * day, cert.authorities[0].NotAfter.Sub(now)} {
		if len(sink.values) == 0 || <-sink.values != float32(want.Seconds()) {
			t.Errorf("no gauge reports %v", want)
		}
	}
	if got := (Telemetry{}).fileConditions(s, true, now); len(got) > 0 {
		t.Errorf("conditions before the renewal: %v", got)
	}
}

package client

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// serveHandshakes starts a server that requires a certificate of ca, and returns its address.
func serveHandshakes(t *testing.T, ca *catest.CA) string {
	t.Helper()
	files := ca.Server()
	cert, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	conf := &tls.Config{Certificates: []tls.Certificate{cert}, ClientCAs: ca.Config(files).RootCAs, ClientAuth: tls.RequireAndVerifyClientCert}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_, _ = io.CopyN(io.Discard, conn, 1)
			_ = tls.Server(conn, conf).Handshake()
			_ = conn.Close()
		}
	}()
	return l.Addr().String()
}

func TestDiagnose(t *testing.T) {
	ca, old := catest.New(t, "current"), catest.New(t, "old")
	address := serveHandshakes(t, ca)
	early := &tls.Config{RootCAs: ca.Config(catest.Files{}).RootCAs, ServerName: "server.dc1.consul"}
	otherDomain := early.Clone()
	early.Time, otherDomain.ServerName = func() time.Time { return time.Unix(1, 0) }, "server.dc1.example"
	wantsServer := ca.Config(ca.Client())
	wantsServer.VerifyConnection = func(tls.ConnectionState) error { return agentca.ErrClientCertificate }
	for name, tt := range map[string]struct {
		conf        *tls.Config
		uncertified bool
		want        statusrpc.Cause
	}{
		"old_ca":              {old.Config(old.Client()), false, condition.CAMismatch},
		"old_ca_auto_encrypt": {old.Config(catest.Files{}), true, condition.CAMismatch},
		"no_certificate_yet":  {ca.Config(catest.Files{}), true, ""},
		"old_certificate":     {ca.Config(old.Client()), false, condition.CertificateRejected},
		"wrong_clock":         {early, false, condition.ServerCertificateInvalid},
		"other_domain":        {otherDomain, false, condition.TLSMismatch},
		"client_as_server":    {wantsServer, false, condition.TLSMismatch},
		"no_tls":              {nil, false, condition.TLSMismatch},
	} {
		conf := func(string) (*tls.Config, error) { return tt.conf, nil }
		dialer := &Dialer{TLS: conf, Unverified: conf}
		if tt.uncertified {
			dialer.TLS = func(string) (*tls.Config, error) { return nil, errors.New("no certificate yet") }
		}
		p := NewPool(Config{Logger: zap.NewNop(), Dial: dialer.Dial, DialUnverified: dialer.DialUnverified})
		for _, fresh := range []bool{false, true} {
			var got statusrpc.Condition
			if !realtime.Poll(100*time.Millisecond, 20*time.Second, func() bool { // on a busy machine, an attempt may time out
				got = p.Diagnose(t.Context(), address, p.Check(t.Context(), address, LANSilence, false), fresh)
				return got.Cause == tt.want
			}) {
				t.Errorf("%s, fresh %t: %+v, want %q", name, fresh, got, tt.want)
			}
		}
		p.Close()
	}
}

package certs

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/messages"
	secrets "github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// shows returns the serial number of the certificate that a client gets, and whether it must have one of its own.
func shows(t *testing.T, conf *tls.Config, name string) (serial string, wantsOne bool, err error) {
	t.Helper()
	ours, theirs := net.Pipe()
	defer ours.Close()
	defer theirs.Close()
	failed := make(chan error, 1)
	go func() {
		server := tls.Server(theirs, conf)
		failed <- server.HandshakeContext(t.Context())
		theirs.Close()
	}()
	client := tls.Client(ours, &tls.Config{
		InsecureSkipVerify: true, ServerName: name, NextProtos: []string{"h2"}, MaxVersion: tls.VersionTLS12,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			wantsOne = true
			return &tls.Certificate{}, nil
		},
	})
	if err := client.HandshakeContext(t.Context()); err != nil && !wantsOne {
		return "", false, <-failed
	}
	if chain := client.ConnectionState().PeerCertificates; len(chain) > 0 {
		serial = chain[0].SerialNumber.String()
	}
	return serial, wantsOne, nil
}

// TestGRPC checks which certificate the clients of gRPC get.
func TestGRPC(t *testing.T) {
	const domain = "11111111-2222-3333-4444-555555555555.consul"
	_, secret, err := connectca.New(&wire.CAConfiguration{ClusterID: domain[:36]}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	ca := catest.New(t, "ours")
	f, now := ca.Server(), time.Now().Round(0)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(now)) // the authorities are valid from then on
		issued, roots, broken := 0, uint64(1), false
		mesh := NewMeshCert(func(context.Context) (*wire.IssuedCert, error) {
			if issued++; broken {
				return nil, errors.New("no leader")
			}
			key, csr, err := connectca.RequestForServer(domain, "dc1")
			if err != nil {
				return nil, err
			}
			cert, err := connectca.Sign(csr, secret, domain, "dc1", time.Now(), 72*time.Hour)
			if err == nil {
				cert.PrivateKeyPEM = secrets.Text(key)
			}
			return cert, err
		}, func() (uint64, []string) { return roots, nil })
		k := NewKeychain("dc1", "consul")
		const plainName, peerName = "localhost", "server.dc1.peering." + domain
		last := ""
		want := func(when, name string, issuedSoFar int, isNew bool) {
			t.Helper()
			serial, wantsOne, err := shows(t, k.GRPC(mesh), name)
			if err != nil || wantsOne || issued != issuedSoFar || (serial != last) != isNew {
				t.Errorf("%s: certificate %s after %s, %d were issued, wants one: %v, %v", when, serial, last, issued, wantsOne, err)
			}
			last = serial
		}
		if _, _, err := shows(t, k.GRPC(mesh), plainName); !errors.Is(err, errNotLoaded) {
			t.Errorf("before the files are read: %v", err)
		}
		set, _, err := loadSet(t, messages.TLSSection{}, messages.TLSSection{})
		if err != nil {
			t.Fatal(err)
		}
		k.newest.Publish(set)
		if _, _, err := shows(t, k.GRPC(nil), plainName); !errors.Is(err, errNoGRPC) {
			t.Errorf("on a client agent without files: %v", err)
		}
		want("first", plainName, 1, true)
		want("again", peerName, 1, false)
		time.Sleep(40 * time.Hour)
		want("after half of its life", plainName, 2, true)
		roots++
		want("with another authority", plainName, 2, false) // an attempt follows after a moment
		time.Sleep(meshCertRetry)
		want("with another authority, later", plainName, 3, true)
		broken = true
		time.Sleep(40 * time.Hour)
		want("without a leader", plainName, 4, false)

		own := messages.TLSSection{CAFile: ca.File, CertFile: f.Cert, KeyFile: f.Key, VerifyIncoming: true}
		files, err := read(own)
		if err != nil {
			t.Fatal(err)
		}
		if set, _, err = newSet(&sectionFiles{}, &sectionFiles{}, files, rules{server: true}, now); err != nil {
			t.Fatal(err)
		}
		k.newest.Publish(set)
		if serial, wantsOne, err := shows(t, k.GRPC(mesh), plainName); serial != set.grpc.cert.Leaf.SerialNumber.String() || !wantsOne || err != nil {
			t.Errorf("with files: certificate %s, wants one: %v, %v", serial, wantsOne, err)
		}
		if serial, wantsOne, err := shows(t, k.GRPC(mesh), peerName); serial != last || wantsOne || err != nil {
			t.Errorf("with files, for a peer: certificate %s, wants one: %v, %v", serial, wantsOne, err)
		}
	})
}

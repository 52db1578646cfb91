package enroll_test

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

const year = 365 * 24 * time.Hour

var (
	signingAgent = enroll.Agent{CertTTL: time.Minute}
	clientNames  = agentca.Template{Role: agentca.Client, Datacenter: "dc1", Identity: "identity"}
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// matches reports whether err contains want, or is nil if want is empty.
func matches(err error, want string) bool {
	return err == nil && want == "" || err != nil && want != "" && strings.Contains(err.Error(), want)
}

func found(ca *agentca.Pair) *enroll.Credentials {
	c := enroll.New("server", true)
	c.Datacenter = "dc1"
	return must(signingAgent.SelfSign(must(c, c.Found(ca, nil, time.Now())), time.Now()))
}

// rotated returns a server's credentials after CA rotations by a leader whose clock is off by skew.
func rotated(c *enroll.Credentials, rotations int, skew time.Duration) *enroll.Credentials {
	cluster, now := enroll.Cluster{Roots: c.Roots, Chain: c.Chain, CAKey: c.CAKey, GossipKeys: c.GossipKeys}, time.Now().Add(skew)
	for range rotations {
		cluster.Queue(credentialrpc.Keys{CA: true})
		for cluster.Begin(must(cluster.Generate(now)), "v", now); cluster.Rotation.Step != ""; {
			cluster.Advance("v", now)
		}
	}
	next := *c
	next.Bundle = cluster.Bundle(true)
	return must(signingAgent.SelfSign(&next, time.Now()))
}

// rsaCA returns a CA that is not backdated, as OpenSSL creates it.
func rsaCA() *agentca.Pair {
	key := must(rsa.GenerateKey(rand.Reader, 2048))
	ca := &x509.Certificate{
		Subject: pkix.Name{CommonName: "RSA"}, IsCA: true, BasicConstraintsValid: true, NotBefore: time.Now(), NotAfter: time.Now().Add(year),
	}
	return &agentca.Pair{
		Cert: []byte(agentca.Encode(must(x509.CreateCertificate(rand.Reader, ca, ca, key.Public(), key)))),
		Key:  pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}),
	}
}

func TestSignUsesOnlyTheKeyOfACSR(t *testing.T) {
	b := found(nil).Bundle
	_, csr, err := connectca.RequestForClient("dc1", "n", []string{"server.dc1.consul"}, []net.IP{net.IPv4(127, 0, 0, 2)})
	cert := must(agentca.Parse(must(enroll.Sign(b, must(csr, err), clientNames, year, time.Now()))))
	if !slices.Equal(cert.DNSNames, []string{"client.dc1.consul", "localhost"}) || len(cert.IPAddresses) != 1 || len(cert.URIs) != 0 || cert.IsCA ||
		cert.Subject.String() != "SERIALNUMBER=identity,CN=client.dc1.consul" || time.Until(cert.NotAfter) > enroll.MaxCertTTL {
		t.Errorf("got %v %v %v %v, valid until %v", cert.Subject, cert.DNSNames, cert.IPAddresses, cert.URIs, cert.NotAfter)
	}
	block, _ := pem.Decode([]byte(csr))
	block.Bytes[len(block.Bytes)-1]++
	for _, invalid := range []string{"text", b.Roots[0], string(pem.EncodeToMemory(block))} {
		if _, err := enroll.Sign(b, invalid, clientNames, year, time.Now()); !credentialrpc.IsRejected(err) {
			t.Errorf("%q: got %v", invalid, err)
		}
	}
}

func TestClockOutsideTheCAsValidity(t *testing.T) {
	c, agent := found(must(agentca.New(agentca.Options{}, time.Now()))), enroll.Agent{CertTTL: enroll.MaxCertTTL}
	for _, skew := range []time.Duration{-time.Hour, 20 * year} {
		if _, err := agent.SelfSign(c, time.Now().Add(skew)); !matches(err, "timedatectl") {
			t.Errorf("%v: got %v", skew, err)
		}
	}
}

func TestTruncatedCAIsRejected(t *testing.T) {
	ca := must(agentca.New(agentca.Options{}, time.Now()))
	ca.Cert = slices.Concat(ca.Cert, ca.Cert[:100])
	if err := new(enroll.Credentials).Found(ca, nil, time.Now()); !matches(err, "1 of 2 certificates are truncated") {
		t.Errorf("got %v", err)
	}
}

func TestRotationDue(t *testing.T) {
	ca := must(agentca.Parse(found(nil).Roots[0]))
	if enroll.RotationDue(ca, time.Now().Add(6*year)) || !enroll.RotationDue(ca, time.Now().Add(7*year)) {
		t.Error("a new CA must be rotated in its seventh year")
	}
}

func TestRenewalsAreStaggered(t *testing.T) {
	c, now, seconds := found(nil), time.Now().Truncate(time.Second), map[time.Duration]bool{}
	for range 60 {
		after := must(signingAgent.SelfSign(c, now)).RenewAt.Sub(now)
		if seconds[after/time.Second] = true; after < 24*time.Second || after > 36*time.Second {
			t.Errorf("renewal after %v", after)
		}
	}
	if len(seconds) < 6 {
		t.Errorf("renewals are in only %d different seconds", len(seconds))
	}
}

func TestRenewalWithASlowOrSkewedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := found(nil).Bundle
		for skew, want := range map[time.Duration]string{0: "", -45 * time.Second: "", year: "timedatectl", -year: "timedatectl"} {
			leader := func(_ context.Context, r *credentialrpc.SyncRequest, reply *credentialrpc.SyncResponse) error {
				time.Sleep(time.Minute)
				reply.Bundle, reply.Cert = b, must(enroll.Sign(b, r.CSR, clientNames, r.CertTTL, time.Now().Add(skew)))
				return nil
			}
			c, err := signingAgent.Sync(t.Context(), enroll.New("n", false), false, leader)
			if !matches(err, want) || err == nil && (signingAgent.Due(c, time.Now()) || c.Leaf(c.RenewAt) == nil) {
				t.Errorf("skew %v: the error is %v, or the next renewal is too early or too late", skew, err)
			}
		}
	})
}

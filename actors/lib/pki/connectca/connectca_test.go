package connectca

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	cluster = "11111111-2222-3333-4444-555555555555"
	domain  = cluster + ".consul"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 500, time.UTC)

func made(t *testing.T) (*wire.CARoot, *wire.CAConsulProviderState) {
	t.Helper()
	root, secret, err := New(settings(nil), noon)
	if err != nil {
		t.Fatal(err)
	}
	return root, secret
}

// settings returns the configuration of the authority of the cluster.
func settings(config map[string]any) *wire.CAConfiguration {
	return &wire.CAConfiguration{ClusterID: cluster, Provider: Provider, Config: config}
}

// TestLeaf verifies a leaf certificate with the public root.
func TestLeaf(t *testing.T) {
	root, secret := made(t)
	key, csr, err := Request(domain, "dc1", "web/1 ü")
	if err != nil {
		t.Fatal(err)
	}
	cert, err := Sign(csr, secret, domain, "dc1", noon, LeafTTL)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := tls.X509KeyPair([]byte(cert.CertPEM), []byte(key)); err != nil {
		t.Errorf("the key is not that of the certificate: %v", err)
	}
	block, _ := pem.Decode([]byte(cert.CertPEM))
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(root.RootCert)) {
		t.Fatal("the root is not in PEM format")
	}
	for when, good := range map[time.Duration]bool{-30 * time.Second: true, LeafTTL - 2*time.Minute: true, LeafTTL: false, -time.Hour: false} {
		_, err := leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: noon.Add(when), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}})
		if (err == nil) != good {
			t.Errorf("verified %v from now: %v, want success: %t", when, err, good)
		}
	}
	if want := "spiffe://" + domain + "/ns/default/dc/dc1/svc/web%2F1%20%C3%BC"; cert.Service != "web/1 ü" || cert.ServiceURI != want || leaf.URIs[0].String() != want {
		t.Errorf("it is for %q, %s, %s", cert.Service, cert.ServiceURI, leaf.URIs[0])
	}
	if cert.SerialNumber == "" || !cert.ValidAfter.Equal(noon.Add(-time.Minute)) || cert.PrivateKeyPEM != "" {
		t.Errorf("certificate %+v", cert)
	}
	again, err := Sign(csr, secret, domain, "dc1", noon, LeafTTL)
	if err != nil || again.SerialNumber == cert.SerialNumber {
		t.Errorf("two certificates have the serial number %s, %v", cert.SerialNumber, err)
	}
}

func TestRoot(t *testing.T) {
	root, secret := made(t)
	if root.ID == "" || root.SigningKeyID == "" || !root.Active || root.ExternalTrustDomain != cluster || root.PrivateKeyType != "ec" || root.PrivateKeyBits != 256 ||
		root.SigningKey != "" || root.NotAfter.Sub(root.NotBefore) != RootTTL {
		t.Errorf("root %+v", root)
	}
	if root.RootCert != secret.RootCert || strings.Contains(root.RootCert, "PRIVATE KEY") || !strings.Contains(secret.PrivateKey.Reveal(), "EC PRIVATE KEY") {
		t.Error("the root contains its private key, or the secret does not belong to the root")
	}
	block, _ := pem.Decode([]byte(root.RootCert))
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	if !cert.NotBefore.Equal(root.NotBefore) || !cert.NotAfter.Equal(root.NotAfter) || cert.SerialNumber.Uint64() != root.SerialNumber || !cert.IsCA {
		t.Errorf("the certificate says %v %v %v", cert.NotBefore, cert.NotAfter, cert.SerialNumber)
	}
	if other, _ := made(t); other.ID == root.ID {
		t.Error("two roots are the same")
	}
}

func TestSignRefuses(t *testing.T) {
	_, secret := made(t)
	good := func() string {
		_, csr, err := Request(domain, "dc1", "web")
		if err != nil {
			t.Fatal(err)
		}
		return csr
	}()
	_, foreign, err := Request("x.consul", "dc1", "web")
	if err != nil {
		t.Fatal(err)
	}
	_, twice, err := request(&x509.CertificateRequest{URIs: []*url.URL{identity.Local("web").ID(domain, "dc1").URI(), identity.Local("db").ID(domain, "dc1").URI()}})
	if err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		csr, dc string
		secret  *wire.CAConsulProviderState
		want    string
	}{
		"no_pem":          {"x", "dc1", secret, "first PEM-block should be CERTIFICATE REQUEST type"},
		"other_pem":       {secret.RootCert, "dc1", secret, "first PEM-block should be CERTIFICATE REQUEST type"},
		"garbage":         {"-----BEGIN CERTIFICATE REQUEST-----\nAAAA\n-----END CERTIFICATE REQUEST-----\n", "dc1", secret, "cannot parse the CSR"},
		"other_domain":    {foreign, "dc1", secret, "the certificate is for x.consul in datacenter dc1, but this is"},
		"other_dc":        {good, "dc2", secret, "but this is " + domain + " in datacenter dc2"},
		"two_services":    {twice, "dc1", secret, "has 2 identities, expected one"},
		"not_ready":       {good, "dc1", nil, ErrNotReady.Error()},
		"broken_secret":   {good, "dc1", &wire.CAConsulProviderState{}, "cannot parse the CA certificate: no PEM certificate found"},
		"broken_root":     {good, "dc1", &wire.CAConsulProviderState{RootCert: encode("CERTIFICATE", []byte("x")), PrivateKey: secret.PrivateKey}, "cannot parse the CA certificate"},
		"another_kind":    {good, "dc1", &wire.CAConsulProviderState{RootCert: secret.RootCert, PrivateKey: notRSA}, "invalid CA key"},
		"without_request": {"", "dc1", secret, "first PEM-block"},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := Sign(tt.csr, tt.secret, domain, tt.dc, noon, LeafTTL); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("err = %v, want %q", err, tt.want)
			}
		})
	}
}

func TestTTLs(t *testing.T) {
	c := &wire.CAConfiguration{Config: map[string]any{"LeafCertTTL": "1h", "RootCertTTL": 5}}
	if LeafTTLOf(c) != time.Hour || RootTTLOf(c) != RootTTL || LeafTTLOf(&wire.CAConfiguration{}) != LeafTTL {
		t.Errorf("leaf %v, root %v", LeafTTLOf(c), RootTTLOf(c))
	}
}

// signFor signs a request for a URI and DNS names.
func signFor(t *testing.T, secret *wire.CAConsulProviderState, uri string, names ...string) (*wire.IssuedCert, error) {
	t.Helper()
	id, err := url.Parse(uri)
	if err != nil {
		t.Fatal(err)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == "" })
	_, csr, err := request(&x509.CertificateRequest{URIs: []*url.URL{id}, DNSNames: names})
	if err != nil {
		t.Fatal(err)
	}
	return Sign(csr, secret, domain, "dc1", noon, LeafTTL)
}

// TestSubjects signs certificates for all that Consul's agents ask for. The URIs are those that they
// send.
func TestSubjects(t *testing.T) {
	_, secret := made(t)
	for _, tt := range []struct {
		uri, name string
		want      wire.IssuedCert
		names     []string // of the certificate
	}{
		{uri: "spiffe://" + domain + "/ns/default/dc/dc1/svc/web", want: wire.IssuedCert{Service: "web", ServiceURI: "spiffe://" + domain + "/ns/default/dc/dc1/svc/web"}},
		{uri: "spiffe://" + domain + "/ns/default/dc/dc1/svc/edge", name: "*.ingress.dc1.consul", names: []string{"*.ingress.dc1.consul"},
			want: wire.IssuedCert{Service: "edge", ServiceURI: "spiffe://" + domain + "/ns/default/dc/dc1/svc/edge"}},
		{uri: "spiffe://unknown.consul/agent/client/dc/dc1/id/n1", name: "localhost", names: []string{"localhost"},
			want: wire.IssuedCert{Agent: "n1", AgentURI: "spiffe://" + domain + "/agent/client/dc/dc1/id/n1"}},
		{uri: "spiffe://" + domain + "/agent/server/dc/dc1", name: "server.dc1.peering." + domain, names: []string{"server.dc1.peering." + domain},
			want: wire.IssuedCert{ServerURI: "spiffe://" + domain + "/agent/server/dc/dc1"}},
		{uri: "spiffe://" + domain + "/gateway/mesh/dc/dc1",
			want: wire.IssuedCert{Kind: wire.ServiceKindMeshGateway, KindURI: "spiffe://" + domain + "/gateway/mesh/dc/dc1"}},
	} {
		cert, err := signFor(t, secret, tt.uri, tt.name)
		if err != nil {
			t.Errorf("%s: %v", tt.uri, err)
			continue
		}
		block, _ := pem.Decode([]byte(cert.CertPEM))
		leaf, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(leaf.DNSNames, tt.names) {
			t.Errorf("%s: the certificate is for %q, want %q", tt.uri, leaf.DNSNames, tt.names)
		}
		got := wire.IssuedCert{
			Service: cert.Service, ServiceURI: cert.ServiceURI, Agent: cert.Agent, AgentURI: cert.AgentURI,
			ServerURI: cert.ServerURI, Kind: cert.Kind, KindURI: cert.KindURI,
		}
		if got != tt.want {
			t.Errorf("%s: %+v, want %+v", tt.uri, got, tt.want)
		}
	}
}

// TestNamesOfServers checks that no client agent and no service gets a certificate with which others would take it
// for a server. The names of services are left out, so that one bad host name of a gateway does not harm the others.
func TestNamesOfServers(t *testing.T) {
	_, secret := made(t)
	for _, name := range []string{"server.dc1.consul", "*.DC1.consul", "*", "n1.server.dc1.consul", "s*.dc1.consul"} {
		cert, err := signFor(t, secret, "spiffe://"+domain+"/ns/default/dc/dc1/svc/edge", name, "shop.example.com")
		if err != nil {
			t.Fatal(err)
		}
		block, _ := pem.Decode([]byte(cert.CertPEM))
		if leaf, err := x509.ParseCertificate(block.Bytes); err != nil || !slices.Equal(leaf.DNSNames, []string{"shop.example.com"}) {
			t.Errorf("a service that asks for %q gets %q, %v", name, leaf.DNSNames, err)
		}
	}
	const agent = "spiffe://unknown.consul/agent/client/dc/dc1/id/n1"
	for _, tt := range []struct{ uri, name string }{
		{agent, "server.dc1.consul"}, {agent, "SERVER.dc1.consul"}, {agent, "n1.server.dc1.consul"}, {agent, "*.dc1.consul"},
		{"spiffe://" + domain + "/agent/server/dc/dc1", "server.dc1.consul"},
		{"spiffe://" + domain + "/agent/server/dc/dc2", ""}, {"spiffe://x.consul/agent/server/dc/dc1", ""},
	} {
		if cert, err := signFor(t, secret, tt.uri, tt.name); err == nil {
			t.Errorf("%s has a certificate for %q: %+v", tt.uri, tt.name, cert)
		}
	}
}

// TestServersOfOtherDatacenters: they trust the same root, so no service and no client agent gets the name of one of their servers.
func TestServersOfOtherDatacenters(t *testing.T) {
	_, secret := made(t)
	_, csr, err := RequestForClient("dc2", "n", []string{"server.dc1.consul"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Admit(csr, domain, "dc2", "dc1"); err == nil {
		t.Error("a client agent gets the name of a server")
	}
	if _, csr, err = Request(domain, "dc2", "edge", "*.dc1.consul", "server.dc1.peering."+domain, "*.ingress.dc1.consul"); err != nil {
		t.Fatal(err)
	}
	request, err := Admit(csr, domain, "dc2", "dc1")
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := request.Sign(secret, noon, LeafTTL)
	if err != nil {
		t.Fatal(err)
	}
	if cert, err := agentca.Parse(leaf.CertPEM); err != nil || len(cert.DNSNames) != 1 || cert.DNSNames[0] != "*.ingress.dc1.consul" {
		t.Errorf("a service gets %+v, %v", cert, err)
	}
}

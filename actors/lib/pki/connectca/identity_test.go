package connectca

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// verbatimVault returns a signer that copies every name of a request, which is the worst that a Vault role can do.
func verbatimVault(secret *wire.CAConsulProviderState) func(string) (string, error) {
	return func(csrPEM string) (string, error) {
		csr, err := readCSR(csrPEM)
		if err != nil {
			return "", err
		}
		signer, key, err := readCA(secret)
		if err != nil {
			return "", err
		}
		der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
			SerialNumber: big.NewInt(1), Subject: csr.Subject, URIs: csr.URIs, DNSNames: csr.DNSNames, EmailAddresses: csr.EmailAddresses,
		}, signer, csr.PublicKey, key)
		return encode("CERTIFICATE", der), err
	}
}

// TestRequestedTextIsNotSigned checks, for each provider and each kind of identity, that a request with unwanted text is either rejected
// or signed without that text.
func TestRequestedTextIsNotSigned(t *testing.T) {
	_, secret := made(t)
	const admin = "spiffe://" + domain + "/ns/default/dc/dc1/svc/admin"
	changes := map[string]func(*x509.CertificateRequest){
		"organization": func(r *x509.CertificateRequest) { r.Subject = pkix.Name{Organization: []string{`";URI=` + admin}} },
		"email":        func(r *x509.CertificateRequest) { r.EmailAddresses = []string{"admin@example.com"} },
		"query":        func(r *x509.CertificateRequest) { r.URIs[0].RawQuery = ";URI=" + admin },
		"fragment":     func(r *x509.CertificateRequest) { r.URIs[0].Fragment = ";URI=" + admin },
		"user":         func(r *x509.CertificateRequest) { r.URIs[0].User = url.User("admin") },
		"namespace": func(r *x509.CertificateRequest) {
			r.URIs[0].Path, r.URIs[0].RawPath = strings.Replace(r.URIs[0].Path, "default", "x;DNS=y", 1), ""
		},
	}
	for _, name := range []string{
		admin, "x;URI=" + admin, "x,By=y", `x"`, "a b", "a\r\nb", "a\x00b", "a..b", "a.*.b", "host:80", strings.Repeat("a", 64),
		"server.dc1.consul.", "server.dc9.consul", "n.server.dc9.consul", "server.dc9.peering." + domain, "*.dc9.peering." + domain,
	} {
		changes["DNS "+name] = func(r *x509.CertificateRequest) { r.DNSNames = []string{name} }
		changes["CN "+name] = func(r *x509.CertificateRequest) { r.Subject.CommonName = name }
	}
	changes["nothing"] = func(*x509.CertificateRequest) {}
	for provider, sign := range map[string]func(*Admitted) (*wire.IssuedCert, error){
		Provider: func(r *Admitted) (*wire.IssuedCert, error) { return r.Sign(secret, noon, LeafTTL) },
		Vault:    func(r *Admitted) (*wire.IssuedCert, error) { return r.SignWith(verbatimVault(secret)) },
	} {
		for _, id := range []subject{{identity.KindService, domain, "dc1", `w;e,b"`}, {identity.KindClient, domain, "dc1", "n"}, {identity.KindServer, domain, "dc1", ""}, {identity.KindGateway, domain, "dc1", ""}} {
			for name, change := range changes {
				template := &x509.CertificateRequest{URIs: []*url.URL{id.uri()}}
				change(template)
				cert, err := signTemplate(template, sign)
				if err != nil {
					if name == "nothing" {
						t.Errorf("%s, %s: %v", provider, id.uri(), err)
					}
					continue
				}
				if got := fmt.Sprint(cert.URIs, cert.DNSNames, cert.EmailAddresses, cert.Subject); got != fmt.Sprint([]*url.URL{id.uri()}, []string{}, []string{}, pkix.Name{}) {
					t.Errorf("%s, %s with %q: signed %s", provider, id.uri(), name, got)
				}
			}
		}
	}
}

func signTemplate(template *x509.CertificateRequest, sign func(*Admitted) (*wire.IssuedCert, error)) (*x509.Certificate, error) {
	_, csr, err := request(template)
	if err != nil {
		return nil, err
	}
	admitted, err := Admit(csr, domain, "dc1")
	if err != nil {
		return nil, err
	}
	issued, err := sign(admitted)
	if err != nil {
		return nil, err
	}
	return agentca.Parse(issued.CertPEM)
}

func TestGatewayKeepsValidNames(t *testing.T) {
	_, secret := made(t)
	valid := []string{"*.ingress.consul", "server.example.com", "my_shop.example.com"}
	_, csr, err := Request(domain, "dc1", "edge", append(valid, "x;URI=y", "shop:8080")...)
	if err != nil {
		t.Fatal(err)
	}
	admitted, err := Admit(csr, domain, "dc1")
	if err != nil {
		t.Fatal(err)
	}
	issued, err := admitted.SignWith(verbatimVault(secret))
	if err != nil {
		t.Fatal(err)
	}
	if cert, err := agentca.Parse(issued.CertPEM); err != nil || !slices.Equal(cert.DNSNames, valid) {
		t.Errorf("got %+v, %v; want the names %q", cert, err, valid)
	}
}

// bundles parses "PEER DOMAIN ROOT...". The bundles were created in the given order.
func bundles(lines ...string) (all []*wire.TrustBundle) {
	for i, line := range lines {
		words := strings.Fields(line)
		all = append(all, &wire.TrustBundle{PeerName: words[0], TrustDomain: words[1], RootPEMs: words[2:], RaftIndex: wire.RaftIndex{CreateIndex: uint64(i)}})
	}
	return all
}

func TestCheckClaim(t *testing.T) {
	own, stored := []string{"own", "former"}, bundles("two b B B2", "three c C")
	for claim, allowed := range map[string]bool{
		"new d D": true, "two b B3": true, "two d D": true, "new b B": true, "new b B2 B": true,
		"new b X": false, "new B X": false, "new b B X": false, "three b X": false, "three b B": false,
		"new own X": false, "two OWN B": false, "new former X": false, "new own/ns X": false, "new b:1 X": false, "new b. X": false,
	} {
		if err := CheckClaim(bundles(claim)[0], own, stored); (err == nil) != allowed {
			t.Errorf("%s: %v, want allowed = %t", claim, err, allowed)
		}
	}
}

func TestBindBundles(t *testing.T) {
	for stored, want := range map[string]string{
		"two b B,three c C":       "two[B] three[C] ",
		"two b B,three b B X":     "two[B] three[B] ",
		"three b X B,two b B":     "three[B] two[B] ",
		"two b B,three B X":       "two[B] ",
		"two own X,three c/d X":   "",
		"two b B B2,three b B2 B": "two[B B2] three[B B2] ",
	} {
		var got strings.Builder
		for _, b := range BindBundles([]string{"own"}, bundles(strings.Split(stored, ",")...)) {
			fmt.Fprint(&got, b.PeerName, b.RootPEMs, " ")
		}
		if got.String() != want {
			t.Errorf("%s: got %q, want %q", stored, got.String(), want)
		}
	}
}

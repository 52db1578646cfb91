// Package catest creates authorities and certificates for tests, in temporary files of
// the test.
//
//	test ──New──▶ CA ──Issue──▶ Files
package catest

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
)

// CA is an authority. File is the path of its certificate.
type CA struct {
	File string
	PEM  []byte

	t         testing.TB
	dir       string
	key       []byte
	authority *agentca.Authority
}

// New creates an authority with the common name name. It has been valid for a week.
func New(t testing.TB, name string) *CA {
	t.Helper()
	pair, err := agentca.New(agentca.Options{CommonName: name}, time.Now().AddDate(0, 0, -7))
	check(t, err)
	authority, err := agentca.Read(pair)
	check(t, err)
	c := &CA{PEM: pair.Cert, t: t, dir: t.TempDir(), key: pair.Key, authority: authority}
	c.File = filepath.Join(c.dir, "ca.pem")
	check(t, os.WriteFile(c.File, pair.Cert, 0o600))
	return c
}

// Files are the paths of a certificate and of its key.
type Files struct{ Cert, Key string }

// Server issues the certificate of a server of dc1.
func (c *CA) Server() Files {
	return c.Issue(agentca.Template{Role: agentca.Server, Datacenter: "dc1"})
}

// Client issues the certificate of a client agent of dc1.
func (c *CA) Client() Files {
	return c.Issue(agentca.Template{Role: agentca.Client, Datacenter: "dc1"})
}

// Expired issues the certificate of a server of dc1 that expired yesterday.
func (c *CA) Expired() Files {
	now := time.Now()
	return c.Issue(agentca.Template{Role: agentca.Server, Datacenter: "dc1", NotBefore: now.AddDate(0, 0, -6), NotAfter: now.AddDate(0, 0, -1)})
}

// Issue issues a certificate.
func (c *CA) Issue(r agentca.Template) Files {
	c.t.Helper()
	pair, err := c.authority.Issue(r, time.Now())
	check(c.t, err)
	dir := c.t.TempDir()
	f := Files{filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")}
	check(c.t, os.WriteFile(f.Cert, pair.Cert, 0o600))
	check(c.t, os.WriteFile(f.Key, pair.Key, 0o600))
	return f
}

// WithUsages replaces the extended key usages of a certificate.
func (c *CA) WithUsages(f Files, usages ...x509.ExtKeyUsage) Files {
	c.t.Helper()
	signer, err := tls.X509KeyPair(c.PEM, c.key)
	check(c.t, err)
	pair, err := tls.LoadX509KeyPair(f.Cert, f.Key)
	check(c.t, err)
	pair.Leaf.ExtKeyUsage = usages
	der, err := x509.CreateCertificate(rand.Reader, pair.Leaf, signer.Leaf, pair.Leaf.PublicKey, signer.PrivateKey)
	check(c.t, err)
	check(c.t, os.WriteFile(f.Cert, []byte(agentca.Encode(der)), 0o600))
	return f
}

// Config returns the TLS configuration of a client that trusts only this authority
// and accepts any server name. It presents the certificate in f, or none for the zero
// Files.
func (c *CA) Config(f Files) *tls.Config {
	c.t.Helper()
	roots := x509.NewCertPool()
	roots.AddCert(c.authority.Cert)
	conf := &tls.Config{
		RootCAs: roots, InsecureSkipVerify: true, //nolint:gosec // the chain is verified below
		VerifyConnection: func(state tls.ConnectionState) error {
			if _, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots}); err != nil {
				return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
			}
			return nil
		},
	}
	if f != (Files{}) {
		pair, err := tls.LoadX509KeyPair(f.Cert, f.Key)
		check(c.t, err)
		conf.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return conf
}

// Replace overwrites the files f with the content of from, as an operator does to
// renew a certificate.
func (f Files) Replace(t testing.TB, from Files) {
	t.Helper()
	Copy(t, f.Cert, from.Cert)
	Copy(t, f.Key, from.Key)
}

// Copy writes the joined content of the files from to the file to.
func Copy(t testing.TB, to string, from ...string) {
	t.Helper()
	var all []byte
	for _, path := range from {
		text, err := os.ReadFile(path)
		check(t, err)
		all = append(all, text...)
	}
	check(t, os.WriteFile(to, all, 0o600))
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

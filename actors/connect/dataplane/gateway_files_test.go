package dataplane

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"testing"
)

func TestCertificateFileSelection(t *testing.T) {
	var pairs []*keyPair
	for _, name := range []string{"first.example", "*.test", "A.test", "a.test"} {
		pair := new(keyPair) // without files, it serves its previous contents
		pair.read.value = &tls.Certificate{Leaf: &x509.Certificate{DNSNames: []string{name}}, PrivateKey: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}
		pairs = append(pairs, pair)
	}
	for server, want := range map[string]string{"a.TEST": "A.test", "b.test": "*.test", "a.b.test": "first.example", "": "first.example"} {
		c, err := fromFiles(pairs)(&tls.ClientHelloInfo{ServerName: server, SupportedVersions: []uint16{tls.VersionTLS13}})
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Leaf.DNSNames[0]; got != want {
			t.Errorf("%q gets the certificate for %s, want %s", server, got, want)
		}
	}
}

package dataplane

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"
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

func TestValidCertificateFileWins(t *testing.T) {
	file := func(name string, fromDay, untilDay int) *keyPair {
		leaf := &x509.Certificate{DNSNames: []string{name}, NotBefore: time.Now().AddDate(0, 0, fromDay), NotAfter: time.Now().AddDate(0, 0, untilDay)}
		pair := new(keyPair)
		pair.read.value = &tls.Certificate{Leaf: leaf, PrivateKey: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}
		return pair
	}
	expired, valid := file("a.test", -9, -1), file("a.test", -1, 5)
	for name, c := range map[string]struct {
		server      string
		first, want *keyPair
	}{
		"expired":            {"a.test", expired, valid},
		"not valid yet":      {"a.test", file("a.test", 1, 9), valid},
		"wildcard":           {"a.test", expired, file("*.test", -1, 5)},
		"without SNI":        {"", expired, valid},
		"unknown name":       {"c.test", expired, valid},
		"only one with name": {"a.test", file("b.test", -1, 5), expired},
	} {
		got, err := fromFiles([]*keyPair{c.first, c.want})(&tls.ClientHelloInfo{ServerName: c.server, SupportedVersions: []uint16{tls.VersionTLS13}})
		if err != nil || got != c.want.read.value {
			t.Errorf("%s: the first file is served, error %v", name, err)
		}
	}
}

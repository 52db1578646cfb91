package configentry

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestCommonNameIsOptional(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	encode := func(kind string, der []byte, err error) string {
		if err != nil {
			t.Fatal(err)
		}
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	private := encode("PRIVATE KEY", der, err)
	for c, want := range map[*x509.Certificate]bool{
		{DNSNames: []string{"*.a.test"}}:                                                        true,
		{IPAddresses: []net.IP{{10, 0, 0, 1}}}:                                                  true,
		{DNSNames: []string{"a.test"}, Subject: pkix.Name{CommonName: strings.Repeat("a", 64)}}: true,
		{DNSNames: []string{"a..test"}}:                                                         false,
	} {
		der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
		err = checkInlineCertificate(&api.InlineCertificateConfigEntry{Certificate: encode("CERTIFICATE", der, err), PrivateKey: private})
		if (err == nil) != want {
			t.Errorf("%v %v: %v", c.DNSNames, c.IPAddresses, err)
		}
	}
}

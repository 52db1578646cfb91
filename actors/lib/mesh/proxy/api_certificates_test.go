package proxy

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
)

func TestCertificateSelection(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	valid := func(fromDay, untilDay int, names ...string) string {
		c := &x509.Certificate{NotBefore: time.Now().AddDate(0, 0, fromDay), NotAfter: time.Now().AddDate(0, 0, untilDay), DNSNames: names}
		if names == nil {
			c.IPAddresses = []net.IP{{10, 0, 0, 1}}
		}
		der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	b := newAPIBuilder((&Snapshot{API: &API{}}).At(time.Now()))
	usual := valid(-1, 5, "a.test")
	for name, tt := range map[string]struct{ first, second, want string }{
		"distinct":                  {usual, valid(-1, 9, "b.test"), "1[a.test] 2[b.test] 1[]"},
		"renewed, in another case":  {usual, valid(-1, 9, "A.test", "b.test"), "2[a.test b.test] 2[]"},
		"identical":                 {usual, usual, "1[a.test] 1[]"},
		"expired":                   {valid(-9, -1, "a.test", "b.test"), usual, "1[b.test] 2[a.test] 2[]"},
		"not valid yet":             {valid(1, 9, "a.test"), usual, "2[a.test] 2[]"},
		"two wildcards":             {valid(-1, 9, "*.test"), valid(-1, 5, "*.test", "a.test"), "1[*.test] 2[a.test] 1[]"},
		"expired beside a wildcard": {valid(-9, -1, "a.test"), valid(-1, 5, "*.test"), "2[*.test] 2[]"},
		"only an IP address":        {usual, valid(-1, 5), "1[a.test] 2[]"},
		"a chain":                   {valid(-1, 9, "b.test") + valid(-1, 9, "a.test"), usual, "1[b.test] 2[a.test] 1[]"},
		"unreadable":                {"x", usual, "2[a.test] 2[]"},
	} {
		l := &APIListener{
			APIGatewayListener: &api.APIGatewayListener{},
			Certificates:       []*api.InlineCertificateConfigEntry{{Name: "1", Certificate: tt.first}, {Name: "2", Certificate: tt.second}},
		}
		var got []string
		for _, c := range b.certificates([]*APIListener{l}, api.GatewayTLSSDSConfig{}) {
			source := "mesh"
			if c.Inline != nil {
				source = c.Inline.Name
			}
			got = append(got, fmt.Sprint(source, c.Hosts))
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%s: got %v, want %s", name, got, tt.want)
		}
	}
	l := &APIListener{
		APIGatewayListener: &api.APIGatewayListener{},
		Certificates:       []*api.InlineCertificateConfigEntry{{Name: "expired", Certificate: valid(-9, -1, "b.test")}, {Name: "valid", Certificate: usual}},
	}
	if got := b.certificates([]*APIListener{l}, api.GatewayTLSSDSConfig{CertResource: "c"}); len(got) != 2 || got[0].Name != "valid" || got[1].SDS == nil {
		t.Errorf("an expired entry hides the SDS certificate: %+v", got)
	}
	l.Files = []*api.FileSystemCertificateConfigEntry{{}}
	if got := b.certificates([]*APIListener{l}, api.GatewayTLSSDSConfig{}); len(got) != 2 || got[0].Name != "valid" || got[1].Files == nil {
		t.Errorf("an expired entry hides the files: %+v", got)
	}
}

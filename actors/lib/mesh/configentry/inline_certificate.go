package configentry

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"
)

// minRSABits is the smallest RSA key size that Envoy accepts.
const minRSABits = 2048

func checkInlineCertificate(e *api.InlineCertificateConfigEntry) error {
	key, _ := pem.Decode([]byte(e.PrivateKey))
	if key == nil {
		return errors.New("failed to parse private key PEM")
	}
	if key.Type == "RSA PRIVATE KEY" {
		rsa, err := x509.ParsePKCS1PrivateKey(key.Bytes)
		if err != nil {
			return err
		}
		if rsa.N.BitLen() < minRSABits {
			return fmt.Errorf("key length must be at least %d bits", minRSABits)
		}
	}
	block, _ := pem.Decode([]byte(e.Certificate))
	if block == nil {
		return errors.New("failed to parse certificate PEM")
	}
	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return fmt.Errorf("failed to parse certificate: %w", err)
	}
	if _, err := tls.X509KeyPair([]byte(e.Certificate), []byte(e.PrivateKey)); err != nil {
		return err
	}
	hosts := certificate.DNSNames
	if name := certificate.Subject.CommonName; name != "" && len(hosts)+len(certificate.IPAddresses) == 0 {
		hosts = []string{name} // clients use the common name only if there are no alternative names
	}
	for _, host := range hosts {
		if _, isName := dns.IsDomainName(host); !isName {
			return fmt.Errorf("host %q must be a valid DNS hostname", host)
		}
	}
	return nil
}

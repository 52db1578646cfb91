package connectca

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// caExtension is the extension that a CSR uses to request a CA certificate: basic constraints with CA = true.
var caExtension = pkix.Extension{Id: asn1.ObjectIdentifier{2, 5, 29, 19}, Critical: true, Value: []byte{0x30, 0x03, 0x01, 0x01, 0xff}}

// RequestForIntermediate generates a key for a secondary datacenter's intermediate CA, and a CSR for it.
func RequestForIntermediate(c *wire.CAConfiguration) (keyPEM, csrPEM string, err error) {
	key, err := kindIn(c).generate()
	if err != nil {
		return "", "", err
	}
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{
		Subject:         pkix.Name{CommonName: commonName("sec", Provider, c.ClusterID)},
		URIs:            []*url.URL{identity.DomainURI(c.TrustDomain())},
		ExtraExtensions: []pkix.Extension{caExtension},
	}, key)
	if err != nil {
		return "", "", fmt.Errorf("create the CSR for an intermediate certificate: %w", err)
	}
	keyPEM, err = encodeKey(key)
	return keyPEM, encode("CERTIFICATE REQUEST", der), err
}

// AdmitIntermediate parses the CSR for another datacenter's intermediate CA. It must be for this cluster's trust domain.
func AdmitIntermediate(csrPEM string, c *wire.CAConfiguration) (*x509.CertificateRequest, error) {
	csr, err := readCSR(csrPEM)
	if err != nil {
		return nil, err
	}
	if len(csr.URIs) > 1 || len(csr.URIs) == 1 && (!identity.InDomain(csr.URIs[0], c.TrustDomain()) || strings.Trim(csr.URIs[0].Path, "/") != "") {
		return nil, fmt.Errorf("the CSR for %s is not for a CA in %s, the trust domain of this cluster", csr.URIs, identity.DomainURI(c.TrustDomain()))
	}
	return csr, nil
}

var errPromoted = errors.New("this datacenter is now the primary, but its own root is not active yet; see its leader's log for the cause")

// SignIntermediate signs another datacenter's intermediate CA certificate, which may sign only leaf certificates.
func SignIntermediate(csrPEM string, ca *wire.CAConsulProviderState, c *wire.CAConfiguration, now time.Time) (string, error) {
	csr, err := AdmitIntermediate(csrPEM, c)
	if err != nil {
		return "", err
	}
	if ca != nil && ca.IntermediateCert != "" {
		return "", errPromoted
	}
	signer, key, err := readCA(ca)
	if err == nil {
		err = checkValid(signer, now)
	}
	if err != nil {
		return "", err
	}
	keyID, err := agentca.KeyID(csr.PublicKey)
	if err != nil {
		return "", err
	}
	serial, err := newSerial()
	if err != nil {
		return "", err
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber:          serial,
		Subject:               csr.Subject,
		URIs:                  csr.URIs,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign | x509.KeyUsageDigitalSignature,
		NotBefore:             now.Add(-backdate),
		NotAfter:              now.Add(IntermediateTTLOf(c) - backdate),
		AuthorityKeyId:        signer.SubjectKeyId,
		SubjectKeyId:          keyID,
	}, signer, csr.PublicKey, key)
	if err != nil {
		return "", fmt.Errorf("sign another datacenter's intermediate certificate: %w", err)
	}
	return encode("CERTIFICATE", der), nil
}

// WithIntermediate returns a copy of a root with an intermediate certificate that signs the leaf certificates. It checks that the root
// signed that certificate, and that it matches the CSR's key.
func WithIntermediate(root *wire.CARoot, csrPEM, certPEM string, now time.Time) (*wire.CARoot, error) {
	csr, err := readCSR(csrPEM)
	if err != nil {
		return nil, err
	}
	parent, err := agentca.Parse(root.RootCert)
	if err != nil {
		return nil, fmt.Errorf("the root certificate cannot be read: %w", err)
	}
	cert, err := agentca.Parse(certPEM)
	switch {
	case err != nil:
		return nil, fmt.Errorf("the intermediate certificate cannot be read: %w", err)
	case !cert.IsCA || !samePublic(cert.PublicKey, csr.PublicKey):
		return nil, errors.New("the intermediate certificate does not match the CSR")
	case cert.CheckSignatureFrom(parent) != nil:
		return nil, fmt.Errorf("the intermediate certificate was issued by %q, but the active root is %q", cert.Issuer.CommonName, parent.Subject.CommonName)
	}
	own := *root
	own.IntermediateCerts, own.SigningKeyID = nil, hexadecimal(cert.SubjectKeyId)
	for _, cross := range crossCertificates(root, now) {
		own.IntermediateCerts = append(own.IntermediateCerts, encode("CERTIFICATE", cross.Raw))
	}
	own.IntermediateCerts = append(own.IntermediateCerts, encode("CERTIFICATE", cert.Raw))
	return &own, nil
}

// IntermediateSecret returns the built-in provider's state for a root with an intermediate certificate.
func IntermediateSecret(c *wire.CAConfiguration, root *wire.CARoot, keyPEM string) *wire.CAConsulProviderState {
	return &wire.CAConsulProviderState{
		ID: secretID(c, false), PrivateKey: secret.Text(keyPEM), RootCert: root.RootCert, IntermediateCert: root.IntermediateCerts[len(root.IntermediateCerts)-1],
	}
}

// ForSecondary returns a secondary datacenter's configuration, given the primary's trust domain. A secondary has no root of its own.
func ForSecondary(c *wire.CAConfiguration, trustDomain string) *wire.CAConfiguration {
	own := *c
	own.ClusterID, own.Config = strings.TrimSuffix(trustDomain, ".consul"), Settings(c.Config)
	delete(own.Config, "PrivateKey")
	delete(own.Config, "RootCert")
	return &own
}

// NamesRoot reports whether a configuration specifies a key, or a root certificate other than the current one.
func (s *State) NamesRoot(c *wire.CAConfiguration) bool {
	root := text(c, "RootCert")
	return text(c, "PrivateKey") != "" || root != "" && root != text(s.Config, "RootCert")
}

// SameKeys reports whether one configuration's keys can stay in use with another.
func SameKeys(a, b *wire.CAConfiguration) bool {
	return a.Provider == b.Provider && secretID(a, true) == secretID(b, true)
}

// CanSign reports whether the built-in provider has the key for its certificate. A Consul secondary loses it if the primary
// rejects a renewal.
func (s *State) CanSign() bool {
	_, _, err := readCA(s.Secret)
	return err == nil
}

// RenewAt returns when the signing intermediate certificate is due for renewal: halfway through its lifetime, as in Consul. ok is
// false if the root itself signs.
func (s *State) RenewAt() (_ time.Time, ok bool) {
	signer := s.Signer()
	if signer == nil || sameCertificate(encode("CERTIFICATE", signer.Raw), s.Active().RootCert) {
		return time.Time{}, false
	}
	return signer.NotBefore.Add(signer.NotAfter.Sub(signer.NotBefore) / 2), true
}

// SignsWith reports whether a certificate is the one that signs leaf certificates.
func (s *State) SignsWith(certPEM string) bool {
	cert, err := agentca.Parse(certPEM)
	return err == nil && cert.Equal(s.Signer())
}

// providerState returns a new state of the built-in provider that contains only a key.
func providerState(key crypto.Signer) (*wire.CAConsulProviderState, error) {
	keyPEM, err := encodeKey(key)
	return &wire.CAConsulProviderState{PrivateKey: secret.Text(keyPEM)}, err
}

// Package connectca has the rules of the certificate authority of the service mesh, and its built-in provider. It
// creates the root certificate of a cluster, and signs the certificates of services and of
// client agents with it, and those of the authorities of other datacenters.
//
//	leader     ──New──▶ root and key, which the leader writes to the replicated state
//	authority  ──State──▶ the next State, and the Steps to it
//	endpoint   ──Admit, Sign──▶ a leaf certificate
//	certs      ──Request──▶ the key of a leaf certificate, and a signing request
//
// It is not an actor and has no state. A certificate identifies a service by a SPIFFE ID:
// https://spiffe.io/docs/latest/spiffe-about/spiffe-concepts/#spiffe-id. There is one
// active root. It signs leaf certificates directly, or by way of an intermediate certificate in a
// secondary datacenter and with Vault.
package connectca

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// The providers, by Consul's names for them.
const (
	Provider = "consul" // the built-in one, which has its keys in the replicated state
	Vault    = "vault"
)

// The default validity of certificates, as in Consul.
const (
	RootTTL = 10 * 365 * 24 * time.Hour
	LeafTTL = 72 * time.Hour
)

// backdate is the time by which certificates are valid before they are created, for
// machines whose clocks are behind.
const backdate = time.Minute

// rootSerial is the serial number of every root. It has no meaning; Consul uses it
// for its first root.
const rootSerial = 7

// ErrNotReady is returned until the leader has created the root.
var ErrNotReady = wire.NewError("CA has not finished initializing")

// newRoot creates a root certificate for a key.
func newRoot(clusterID string, key crypto.Signer, now time.Time, ttl time.Duration) (certPEM string, err error) {
	keyID, err := agentca.KeyID(key.Public())
	if err != nil {
		return "", err
	}
	template := &x509.Certificate{
		SerialNumber:          big.NewInt(rootSerial),
		Subject:               pkix.Name{CommonName: commonName("pri", Provider, clusterID)},
		URIs:                  []*url.URL{identity.DomainURI(clusterID + ".consul")},
		BasicConstraintsValid: true,
		IsCA:                  true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign | x509.KeyUsageDigitalSignature,
		NotBefore:             now.Add(-backdate).UTC().Truncate(time.Second),
		NotAfter:              now.Add(ttl - backdate).UTC().Truncate(time.Second),
		AuthorityKeyId:        keyID,
		SubjectKeyId:          keyID,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return "", fmt.Errorf("create the root certificate: %w", err)
	}
	return encode("CERTIFICATE", der), nil
}

// commonName returns a name for an authority, made of the cluster ID and a random number. role is pri or sec, for the datacenter.
func commonName(role, provider, clusterID string) string {
	var random [8]byte
	rand.Read(random[:]) //nolint:errcheck // it never fails
	id := strconv.FormatUint(binary.LittleEndian.Uint64(random[:]), 36)
	return fmt.Sprintf("%s-%s.%s.ca.%s.consul", role, id[:min(8, len(id))], provider, clusterID[:min(8, len(clusterID))])
}

// Request creates a key for a service, and a signing request for its certificate, which is also for these DNS names. It omits
// invalid names, so that one bad host in a gateway's config entry does not cost the gateway its certificate.
func Request(trustDomain, datacenter, service string, names ...string) (keyPEM, csrPEM string, err error) {
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !isCertificateName(name) })
	return request(&x509.CertificateRequest{URIs: []*url.URL{identity.Local(service).ID(trustDomain, datacenter).URI()}, DNSNames: names})
}

// RequestForGateway creates a key for the mesh gateways of a datacenter, and a signing request for their certificate.
func RequestForGateway(trustDomain, datacenter string) (keyPEM, csrPEM string, err error) {
	return request(&x509.CertificateRequest{URIs: []*url.URL{identity.GatewayID(trustDomain, datacenter).URI()}})
}

// RequestForClient creates a key for a client agent, and a signing request for its certificate,
// which is also for these DNS names and addresses. The authority sets the trust domain.
func RequestForClient(datacenter, node string, names []string, addresses []net.IP) (keyPEM, csrPEM string, err error) {
	id := subject{identity.KindClient, "unknown.consul", datacenter, node}
	return request(&x509.CertificateRequest{URIs: []*url.URL{id.uri()}, DNSNames: names, IPAddresses: addresses})
}

// RequestForServer creates a key for the servers of a datacenter, and a signing request for the certificate that they show to
// cluster peers.
func RequestForServer(trustDomain, datacenter string) (keyPEM, csrPEM string, err error) {
	id := subject{identity.KindServer, trustDomain, datacenter, ""}
	return request(&x509.CertificateRequest{URIs: []*url.URL{id.uri()}, DNSNames: []string{id.peeringName()}})
}

func request(template *x509.CertificateRequest) (keyPEM, csrPEM string, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", "", fmt.Errorf("generate a leaf certificate key: %w", err)
	}
	der, err := x509.CreateCertificateRequest(rand.Reader, template, key)
	if err != nil {
		return "", "", fmt.Errorf("create a leaf CSR: %w", err)
	}
	keyPEM, err = encodeKey(key)
	return keyPEM, encode("CERTIFICATE REQUEST", der), err
}

// Admitted is a signing request for a leaf certificate that this authority may sign.
type Admitted struct {
	csr    *x509.CertificateRequest
	id     subject
	others []string // the other datacenters
}

// Admit reads a signing request. It must be for a service, a client agent, the servers or the mesh gateways of the
// given trust domain and datacenter. others are the datacenters that may share the authority.
func Admit(csrPEM, trustDomain, datacenter string, others ...string) (*Admitted, error) {
	csr, id, err := readRequest(csrPEM)
	if err != nil {
		return nil, err
	}
	if err := id.admit(csr, trustDomain, datacenter, others); err != nil {
		return nil, err
	}
	return &Admitted{csr, id, others}, nil
}

// Subject returns the fields of the answer that say whose certificate it is.
func (r *Admitted) Subject() *wire.IssuedCert {
	cert := new(wire.IssuedCert)
	r.id.describe(cert)
	return cert
}

// issued returns the answer with a certificate.
func (r *Admitted) issued(der []byte, cert *x509.Certificate) *wire.IssuedCert {
	answer := r.Subject()
	answer.SerialNumber, answer.CertPEM = hexadecimal(cert.SerialNumber.Bytes()), encode("CERTIFICATE", der)
	answer.ValidAfter, answer.ValidBefore = cert.NotBefore.UTC(), cert.NotAfter.UTC()
	return answer
}

// Sign admits a signing request, and signs it.
func Sign(csrPEM string, ca *wire.CAConsulProviderState, trustDomain, datacenter string, now time.Time, ttl time.Duration) (*wire.IssuedCert, error) {
	r, err := Admit(csrPEM, trustDomain, datacenter)
	if err != nil {
		return nil, err
	}
	return r.Sign(ca, now, ttl)
}

// Sign issues the certificate with the built-in provider. It is valid for ttl from now, but no longer than its signer, so that
// its owner renews it in time.
func (r *Admitted) Sign(ca *wire.CAConsulProviderState, now time.Time, ttl time.Duration) (*wire.IssuedCert, error) {
	csr, id := r.csr, r.id
	signer, key, err := readCA(ca)
	if err == nil {
		err = checkValid(signer, now)
	}
	if err != nil {
		return nil, err
	}
	keyID, err := agentca.KeyID(csr.PublicKey)
	if err != nil {
		return nil, err
	}
	serial, err := newSerial()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber:          serial,
		URIs:                  []*url.URL{id.uri()},
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageDataEncipherment | x509.KeyUsageKeyAgreement | x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
		NotBefore:             now.Add(-backdate),
		NotAfter:              now.Add(ttl - backdate),
		AuthorityKeyId:        signer.SubjectKeyId,
		SubjectKeyId:          keyID,
	}
	if template.NotAfter.After(signer.NotAfter) {
		template.NotAfter = signer.NotAfter
	}
	id.names(csr, template, r.others)
	der, err := x509.CreateCertificate(rand.Reader, template, signer, csr.PublicKey, key)
	if err != nil {
		return nil, fmt.Errorf("sign the certificate for %s: %w", id.uri(), err)
	}
	return r.issued(der, template), nil
}

func readRequest(csrPEM string) (*x509.CertificateRequest, subject, error) {
	csr, err := readCSR(csrPEM)
	if err != nil {
		return nil, subject{}, err
	}
	if len(csr.URIs) != 1 {
		return nil, subject{}, fmt.Errorf("the CSR has %d identities, expected one", len(csr.URIs))
	}
	id, err := identity.ParseID(csr.URIs[0])
	return csr, subject(id), err
}

func readCSR(csrPEM string) (*x509.CertificateRequest, error) {
	block, _ := pem.Decode([]byte(csrPEM))
	if block == nil || block.Type != "CERTIFICATE REQUEST" {
		return nil, errors.New("first PEM-block should be CERTIFICATE REQUEST type")
	}
	csr, err := x509.ParseCertificateRequest(block.Bytes)
	if err == nil {
		err = csr.CheckSignature()
	}
	if err != nil {
		return nil, fmt.Errorf("cannot parse the CSR: %w", err)
	}
	return csr, nil
}

// readCA returns the certificate and the key that sign leaf certificates. That of a secondary datacenter is an
// intermediate certificate, which the primary datacenter has signed.
func readCA(ca *wire.CAConsulProviderState) (*x509.Certificate, crypto.Signer, error) {
	if ca == nil {
		return nil, nil, ErrNotReady
	}
	cert, err := agentca.Parse(cmp.Or(ca.IntermediateCert, ca.RootCert))
	if err != nil {
		return nil, nil, fmt.Errorf("cannot parse the CA certificate: %w", err)
	}
	key, err := readKey(ca.PrivateKey.Reveal())
	switch {
	case err != nil:
		return nil, nil, fmt.Errorf("invalid CA key: %w", err)
	case !samePublic(key.Public(), cert.PublicKey):
		return nil, nil, errWrongKey
	}
	return cert, key, nil
}

var errWrongKey = errors.New("the CA's private key does not match its certificate")

// checkValid returns an error if the certificate of the authority has expired.
func checkValid(signer *x509.Certificate, now time.Time) error {
	if !now.After(signer.NotAfter) {
		return nil
	}
	remedy := "give the CA a new PrivateKey with `consul connect ca set-config -force-without-cross-signing`"
	if signer.MaxPathLenZero {
		remedy = "the primary datacenter has not renewed it; see the log of this datacenter's leader for the cause"
	}
	return fmt.Errorf("the CA certificate %q expired at %s: %s", signer.Subject.CommonName, signer.NotAfter.UTC().Format(time.RFC3339), remedy)
}

func newSerial() (*big.Int, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 62))
	if err != nil {
		return nil, fmt.Errorf("generate a serial number: %w", err)
	}
	return serial, nil
}

func encode(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

// hexadecimal returns bytes in hexadecimal, separated by colons.
func hexadecimal(b []byte) string { return strings.ReplaceAll(fmt.Sprintf("% x", b), " ", ":") }

package agentca

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/identity"
)

// The default validity of certificates, in days, as in Consul.
const (
	DefaultCADays   = 5 * 365
	DefaultCertDays = 365
)

// DefaultDomain is Consul's default domain.
const DefaultDomain = "consul"

// backdate is the time by which certificates are valid before they are created, for
// machines whose clocks are behind.
const backdate = time.Minute

// ErrClientCertificate means that a server has presented a certificate that is only for clients.
var ErrClientCertificate = errors.New("its certificate is for a client; give that server one from `consul tls cert create -server`, " +
	"or set verify_server_hostname = false on this agent")

// ServerName returns the name that is in the certificate of every server of a
// datacenter.
func ServerName(datacenter, domain string) string {
	return Server.name(datacenter, domain)
}

// Role says who uses a certificate.
type Role string

// The roles, as they appear in the names of certificates.
const (
	Server Role = "server"
	Client Role = "client" // a client agent
	CLI    Role = "cli"    // a user or a program that connects to agents
)

func (r Role) name(datacenter, domain string) string {
	return string(r) + "." + datacenter + "." + strings.TrimSuffix(cmp.Or(domain, DefaultDomain), ".")
}

// Pair holds a certificate and its private key, in PEM.
type Pair struct{ Cert, Key []byte }

// Options describe the authority to create. The zero value is valid.
type Options struct {
	CommonName string // default: "Consul Agent CA" and the serial number
	Days       int    // default: DefaultCADays
	Domain     string // default: DefaultDomain
	ClusterID  string // a UUID for the authority's URI; empty: no URI
	// Constraints are the only domains for which the authority may issue
	// certificates; empty: all.
	Constraints []string
}

// New creates an authority that is valid from now on.
func New(o Options, now time.Time) (*Pair, error) {
	key, id, serial, err := newKey()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber:                serial,
		Subject:                     pkix.Name{CommonName: cmp.Or(o.CommonName, fmt.Sprintf("Consul Agent CA %d", serial))},
		BasicConstraintsValid:       true,
		IsCA:                        true,
		KeyUsage:                    x509.KeyUsageCertSign | x509.KeyUsageCRLSign | x509.KeyUsageDigitalSignature,
		NotBefore:                   now.Add(-backdate),
		NotAfter:                    now.AddDate(0, 0, cmp.Or(o.Days, DefaultCADays)),
		AuthorityKeyId:              id,
		SubjectKeyId:                id,
		PermittedDNSDomains:         o.Constraints,
		PermittedDNSDomainsCritical: len(o.Constraints) > 0,
	}
	if o.ClusterID != "" {
		template.URIs = []*url.URL{identity.DomainURI(strings.ToLower(o.ClusterID + "." + cmp.Or(o.Domain, DefaultDomain)))}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("create the CA certificate: %w", err)
	}
	return pairOf(der, key)
}

// Authority issues certificates.
type Authority struct {
	Cert *x509.Certificate
	key  crypto.Signer
}

// Read reads an authority. It returns an error if the certificate is not that of an
// authority or the key does not belong to it.
func Read(p *Pair) (*Authority, error) {
	cert, err := Parse(string(p.Cert))
	if err != nil {
		return nil, fmt.Errorf("cannot parse the CA certificate: %w", err)
	}
	if !cert.IsCA {
		return nil, fmt.Errorf("the certificate for %q is not a CA certificate", cert.Subject.CommonName)
	}
	key, err := ReadKey(p.Key)
	if err != nil {
		return nil, err
	}
	if !HasKey(cert, key) {
		return nil, errors.New("the key does not match the CA certificate")
	}
	return &Authority{Cert: cert, key: key}, nil
}

// Template describes the certificate to issue.
type Template struct {
	Role       Role   // required
	Datacenter string // required
	Domain     string // default: DefaultDomain
	Node       string // for a server: adds a name for this server alone
	Identity   string // the subject's serial number, by which a node's certificates are revoked; optional
	NodeID     string // for a server: the only ID for which Raft peers accept the certificate; optional
	Lease      string // for an ephemeral node: names the record that keeps the certificate valid; optional

	// DNSNames and IPAddresses are added to those of the role. They are ignored for a
	// CLI.
	DNSNames    []string
	IPAddresses []net.IP

	NotBefore time.Time // default: now
	NotAfter  time.Time // default: DefaultCertDays after now
}

// names returns the names and addresses for the certificate.
func (r *Template) names() (dns []string, ips []net.IP) {
	own := []string{r.Role.name(r.Datacenter, r.Domain), "localhost"}
	if r.Role == CLI {
		return own, nil
	}
	dns = slices.Clone(r.DNSNames)
	if r.Node != "" {
		dns = append(dns, r.Node+"."+own[0])
	}
	return append(dns, own...), append(slices.Clone(r.IPAddresses), net.IPv4(127, 0, 0, 1))
}

// usage returns the permitted uses of the certificate. Agents are both servers and
// clients of each other.
func (r *Template) usage() []x509.ExtKeyUsage {
	if r.Role == CLI {
		return nil // any
	}
	return []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
}

// Issue creates a certificate and its key. It returns an error if the authority's
// constraints forbid the names, since no agent would accept such a certificate.
func (a *Authority) Issue(r Template, now time.Time) (*Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate the certificate key: %w", err)
	}
	der, err := a.Sign(r, &key.PublicKey, now)
	if err != nil {
		return nil, err
	}
	return pairOf(der, key)
}

// Sign is Issue for an existing key. It returns the certificate as DER.
func (a *Authority) Sign(r Template, key *ecdsa.PublicKey, now time.Time) ([]byte, error) {
	id, err := KeyID(key)
	if err != nil {
		return nil, err
	}
	serial, err := newSerial()
	if err != nil {
		return nil, err
	}
	dns, ips := r.names()
	template := &x509.Certificate{
		SerialNumber:          serial,
		Subject:               pkix.Name{CommonName: r.Role.name(r.Datacenter, r.Domain), SerialNumber: r.Identity},
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment,
		ExtKeyUsage:           r.usage(),
		NotBefore:             orTime(r.NotBefore, now.Add(-backdate)),
		NotAfter:              orTime(r.NotAfter, now.AddDate(0, 0, DefaultCertDays)),
		SubjectKeyId:          id,
		DNSNames:              dns,
		IPAddresses:           ips,
	}
	if r.NodeID != "" {
		template.Subject.OrganizationalUnit = []string{nodeIDPrefix + r.NodeID}
	} else if r.Lease != "" {
		template.Subject.OrganizationalUnit = []string{leasePrefix + r.Lease}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.Cert, key, a.key)
	if err != nil {
		return nil, fmt.Errorf("create the certificate: %w", err)
	}
	return der, a.check(der, template, now)
}

const nodeIDPrefix, leasePrefix = "consul-node-id:", "consul-lease:"

// NodeID returns the Template.NodeID of a certificate, or "".
func NodeID(cert *x509.Certificate) string { return unitAfter(cert, nodeIDPrefix) }

// Lease returns the Template.Lease of a certificate, or "".
func Lease(cert *x509.Certificate) string { return unitAfter(cert, leasePrefix) }

func unitAfter(cert *x509.Certificate, prefix string) string {
	for _, unit := range cert.Subject.OrganizationalUnit {
		if value, ok := strings.CutPrefix(unit, prefix); ok {
			return value
		}
	}
	return ""
}

// check verifies a new certificate as other agents do.
func (a *Authority) check(der []byte, template *x509.Certificate, now time.Time) error {
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return fmt.Errorf("cannot parse the new certificate: %w", err)
	}
	if now.Before(cert.NotBefore) || now.After(cert.NotAfter) {
		now = cert.NotBefore.Add(backdate)
	}
	roots := x509.NewCertPool()
	roots.AddCert(a.Cert)
	_, err = cert.Verify(x509.VerifyOptions{
		DNSName: template.Subject.CommonName, Roots: roots,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}, CurrentTime: now,
	})
	if err != nil {
		return fmt.Errorf("the certificate would fail verification: %w", err)
	}
	return nil
}

func orTime(t, otherwise time.Time) time.Time {
	if t.IsZero() {
		return otherwise
	}
	return t
}

func pairOf(der []byte, key *ecdsa.PrivateKey) (*Pair, error) {
	private, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode a key: %w", err)
	}
	return &Pair{
		Cert: []byte(Encode(der)),
		Key:  pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: private}),
	}, nil
}

// newKey creates a CA's key, its ID, and a serial number for its certificate.
func newKey() (key *ecdsa.PrivateKey, id []byte, serial *big.Int, err error) {
	if key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		return nil, nil, nil, fmt.Errorf("generate the authority key: %w", err)
	}
	if id, err = KeyID(key.Public()); err != nil {
		return nil, nil, nil, err
	}
	serial, err = newSerial()
	return key, id, serial, err
}

// newSerial returns a random serial number of at most 128 bits.
func newSerial() (*big.Int, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 128))
	if err != nil {
		return nil, fmt.Errorf("generate a serial number: %w", err)
	}
	return serial, nil
}

// KeyID returns the ID of a key.
func KeyID(public any) ([]byte, error) {
	der, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		return nil, fmt.Errorf("a certificate needs a public key: %w", err)
	}
	id := sha256.Sum256(der)
	return id[:], nil
}

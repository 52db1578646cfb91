package wire

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/secret"
)

// CAOp is an operation on the state of the certificate authority.
type CAOp string

// The operations on the state of the certificate authority.
const (
	CASetRoots              CAOp = "set-roots"
	CASetConfig             CAOp = "set-config"
	CASetProviderState      CAOp = "set-provider-state"
	CADeleteProviderState   CAOp = "delete-provider-state"
	CASetRootsAndConfig     CAOp = "set-roots-config"
	CAIncrementSerialNumber CAOp = "increment-provider-serial"
)

// CARequest changes the state of the certificate authority. It is a log entry of
// type ConnectCARequestType.
type CARequest struct {
	Op         CAOp
	Datacenter string
	// Index is the raft index that the current roots must have; otherwise they are
	// not replaced. 0 means that there are no roots yet.
	Index         uint64
	Roots         []*CARoot
	Config        *CAConfiguration
	ProviderState *CAConsulProviderState
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *CARequest) RequestDatacenter() string { return r.Datacenter }

// CALeafOp is an operation on the index of leaf certificates.
type CALeafOp string

// CALeafIncrementIndex is written for each leaf certificate that a leader of Consul signs.
const CALeafIncrementIndex CALeafOp = "increment-index"

// CALeafRequest raises the index of leaf certificates. It is a log entry of type
// ConnectCALeafRequestType.
type CALeafRequest struct {
	Op         CALeafOp
	Datacenter string
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *CALeafRequest) RequestDatacenter() string { return r.Datacenter }

// CARoot is a trusted certificate authority. Its IDs are fingerprints, in hexadecimal
// with colons.
type CARoot struct {
	ID                  string // SHA-1 of the certificate
	Name                string // shown to users
	SerialNumber        uint64
	SigningKeyID        string // of the key that signs leaf certificates
	ExternalTrustDomain string // the cluster for which it was created
	NotBefore           time.Time
	NotAfter            time.Time
	RootCert            string // PEM
	IntermediateCerts   []string
	SigningCert         string    `json:",omitempty"`
	SigningKey          string    `json:",omitempty" secret:"text"`
	Active              bool      // this authority signs new leaf certificates
	RotatedOutAt        time.Time `json:"-"`
	PrivateKeyType      string    // ec or rsa
	PrivateKeyBits      int
	RaftIndex
}

// CAConfiguration is the configuration of the certificate authority.
type CAConfiguration struct {
	ClusterID                string `json:"-"` // a UUID; part of the trust domain
	Provider                 string // "consul" is the built-in authority
	Config                   map[string]any
	State                    map[string]string
	ForceWithoutCrossSigning bool
	RaftIndex
}

// TrustDomain returns the host name in the SPIFFE IDs of all services of the cluster.
func (c *CAConfiguration) TrustDomain() string { return c.ClusterID + ".consul" }

// CAConsulProviderState holds the secrets of the built-in authority. They never leave
// the servers.
type CAConsulProviderState struct {
	ID               string
	PrivateKey       secret.Text // PEM
	RootCert         string      // PEM
	IntermediateCert string
	RaftIndex
}

// IndexedCARoots answers ConnectCA.Roots.
type IndexedCARoots struct {
	ActiveRootID string
	TrustDomain  string
	Roots        []*CARoot
	QueryMeta    `json:"-"`
}

// TrustDomains returns the trust domains whose services belong to this mesh, sorted. There are two while a datacenter moves from
// an authority of its own to that of the primary datacenter.
func (r *IndexedCARoots) TrustDomains() []string {
	all := []string{r.TrustDomain}
	for _, root := range r.Roots {
		if root.ExternalTrustDomain != "" {
			all = append(all, root.ExternalTrustDomain+".consul")
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// InAllDomains returns SPIFFE IDs as they are in each of TrustDomains. Those of cluster peers stay as they are.
func (r *IndexedCARoots) InAllDomains(ids ...string) (all []string) {
	domains := r.TrustDomains()
	for _, id := range ids {
		path, ours := strings.CutPrefix(id, identity.DomainPrefix(r.TrustDomain))
		if !ours {
			all = append(all, id)
			continue
		}
		for _, domain := range domains {
			all = append(all, identity.DomainPrefix(domain)+path)
		}
	}
	return all
}

// CASignRequest asks for a leaf certificate.
type CASignRequest struct {
	Datacenter string
	CSR        string // PEM
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *CASignRequest) RequestDatacenter() string { return r.Datacenter }

// IssuedCert is a leaf certificate, which identifies a service.
type IssuedCert struct {
	SerialNumber  string      // in hexadecimal with colons
	CertPEM       string      `json:",omitempty"`
	PrivateKeyPEM secret.Text `json:",omitempty"`
	Service       string      `json:",omitempty"`
	ServiceURI    string      `json:",omitempty"`
	Agent         string      `json:",omitempty"`
	AgentURI      string      `json:",omitempty"`
	ServerURI     string      `json:",omitempty"`
	Kind          ServiceKind `json:",omitempty"`
	KindURI       string      `json:",omitempty"`
	ValidAfter    time.Time
	ValidBefore   time.Time
	RaftIndex
}

// Format implements fmt.Formatter. Without it, fmt would print the key of a nested pointer as part of a "bad verb" error.
func (c IssuedCert) Format(f fmt.State, verb rune) {
	type plain IssuedCert
	secret.Format(f, verb, plain(c))
}

// Format implements fmt.Formatter, for the same reason as IssuedCert.Format.
func (s CAConsulProviderState) Format(f fmt.State, verb rune) {
	type plain CAConsulProviderState
	secret.Format(f, verb, plain(s))
}

// IssuedCertWithKey is the JSON form of an IssuedCert for the service that owns it. The JSON of IssuedCert hides the key.
type IssuedCertWithKey struct {
	SerialNumber  string
	CertPEM       string `json:",omitempty"`
	PrivateKeyPEM string `json:",omitempty" secret:"text"`
	*IssuedCert
}

// RevealKey returns the certificate in the form whose JSON contains the private key.
func (c *IssuedCert) RevealKey() IssuedCertWithKey {
	return IssuedCertWithKey{SerialNumber: c.SerialNumber, CertPEM: c.CertPEM, PrivateKeyPEM: c.PrivateKeyPEM.Reveal(), IssuedCert: c}
}

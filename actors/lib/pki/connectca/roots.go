package connectca

import (
	"cmp"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/go-uuid"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/messages/wire"
)

// crossTTL is the validity of a cross-signed certificate, in which the previous root signs a new one.
const crossTTL = 7 * 24 * time.Hour

// State is the CA's state. It is immutable: its methods return a new State.
//
// Proxies trust all roots, of which one is active. Each of the others is either retired, with RotatedOutAt set, or announced:
// this datacenter may rotate to it, or the primary trusts it.
type State struct {
	Roots  []*wire.CARoot
	Secret *wire.CAConsulProviderState // the active root's provider state; nil with Vault
	Next   *wire.CAConsulProviderState // that of a root that this datacenter has created and announced
	Config *wire.CAConfiguration

	// CrossSign makes Vault sign a new root with the active one. If it is nil, Secret signs it.
	CrossSign func(rootPEM string) (string, error)
}

// First returns a new datacenter's CA. Only the built-in provider in a primary datacenter starts with a root.
func First(clusterID, provider string, settings map[string]any, secondary bool, now time.Time) (*State, error) {
	config := &wire.CAConfiguration{Provider: cmp.Or(provider, Provider), Config: map[string]any{
		"LeafCertTTL": "72h", "IntermediateCertTTL": "8760h", "RootCertTTL": "87600h", // as Consul writes them
	}}
	maps.Copy(config.Config, Settings(settings))
	if secondary {
		return &State{Config: config}, nil
	}
	config.ClusterID = clusterID
	config, err := WithClusterID(config)
	if err != nil || config.Provider != Provider {
		return &State{Config: config}, err
	}
	root, secret, err := New(config, now)
	return &State{Roots: []*wire.CARoot{root}, Secret: secret, Config: config}, err
}

// WithClusterID returns a copy of a configuration, with a new cluster ID if it has none.
func WithClusterID(c *wire.CAConfiguration) (_ *wire.CAConfiguration, err error) {
	named := *c
	named.Config = Settings(c.Config)
	if named.ClusterID == "" {
		if named.ClusterID, err = uuid.GenerateUUID(); err != nil {
			return nil, fmt.Errorf("generate the cluster ID: %w", err)
		}
	}
	return &named, nil
}

// Active returns the root that new leaf certificates chain to, or nil.
func (s *State) Active() *wire.CARoot {
	return s.find(func(r *wire.CARoot) bool { return r.Active })
}

// Root returns the root with an ID, or nil.
func (s *State) Root(id string) *wire.CARoot {
	return s.find(func(r *wire.CARoot) bool { return r.ID == id })
}

func (s *State) find(is func(*wire.CARoot) bool) *wire.CARoot {
	if i := slices.IndexFunc(s.Roots, is); i >= 0 {
		return s.Roots[i]
	}
	return nil
}

// Signer returns the certificate that signs leaf certificates, or nil if there is none.
func (s *State) Signer() *x509.Certificate {
	active := s.Active()
	if active == nil {
		return nil
	}
	for _, text := range append([]string{active.RootCert}, active.IntermediateCerts...) {
		if cert, err := agentca.Parse(text); err == nil && hexadecimal(cert.SubjectKeyId) == active.SigningKeyID {
			return cert
		}
	}
	cert, _ := agentca.Parse(active.RootCert) // Consul before 1.6 wrote the ID in another form
	return cert
}

func isAnnounced(r *wire.CARoot) bool { return !r.Active && r.RotatedOutAt.IsZero() }

// withRoots returns the state with new roots, or s if they are unchanged.
func (s *State) withRoots(roots []*wire.CARoot) *State {
	if slices.Equal(roots, s.Roots) {
		return s
	}
	is := *s
	is.Roots = roots
	if is.Next != nil && is.find(func(r *wire.CARoot) bool { return sameCertificate(r.RootCert, is.Next.RootCert) }) == nil {
		is.Next = nil
	}
	return &is
}

// Pruned returns the state without the retired roots whose leaf certificates have all expired, or s if there are none.
func (s *State) Pruned(now time.Time) *State {
	return s.withRoots(slices.DeleteFunc(slices.Clone(s.Roots), func(r *wire.CARoot) bool {
		return !r.Active && !isAnnounced(r) && !now.Before(r.RotatedOutAt.Add(2*LeafTTLOf(s.Config)))
	}))
}

// Announce returns a state that trusts these roots and has no other root pending. It returns s if nothing changes.
func (s *State) Announce(roots ...*wire.CARoot) *State {
	given := State{Roots: roots}
	all := slices.DeleteFunc(slices.Clone(s.Roots), func(r *wire.CARoot) bool { return isAnnounced(r) && given.Root(r.ID) == nil })
	for _, r := range roots {
		if s.Root(r.ID) == nil {
			own := *r
			own.Active, own.RotatedOutAt = false, time.Time{}
			all = append(all, &own)
		}
	}
	return s.withRoots(all)
}

// Activate returns a state in which root is active. The previous roots are retired, and stay trusted while their leaf
// certificates may be in use.
func (s *State) Activate(config *wire.CAConfiguration, root *wire.CARoot, secret *wire.CAConsulProviderState, now time.Time) *State {
	is := &State{Secret: secret, Config: config}
	for _, r := range s.Roots {
		if r.ID == root.ID {
			continue
		}
		if r.Active || isAnnounced(r) {
			retired := *r
			retired.Active, retired.RotatedOutAt = false, now
			r = &retired
		}
		is.Roots = append(is.Roots, r)
	}
	active := *root
	active.Active, active.RotatedOutAt = true, time.Time{}
	is.Roots = append(is.Roots, &active)
	return is
}

// Rotate is Activate for a root that proxies do not trust yet. The active root cross-signs it, so that its leaf certificates are
// accepted immediately.
func (s *State) Rotate(config *wire.CAConfiguration, root *wire.CARoot, secret *wire.CAConsulProviderState, now time.Time) (*State, error) {
	if s.Active() == nil {
		return s.Activate(config, root, secret, now), nil
	}
	signed := *root
	switch cross, err := s.crossSign(root, now); {
	case err == nil:
		signed.IntermediateCerts = append([]string{cross}, root.IntermediateCerts...)
	case !config.ForceWithoutCrossSigning:
		return nil, fmt.Errorf("the current CA cannot cross-sign the new root certificate (%w). Without that, services that do not trust the new root yet briefly reject new certificates. "+
			"To proceed, set ForceWithoutCrossSigning, as `consul connect ca set-config -force-without-cross-signing` does", err)
	}
	return s.Activate(config, &signed, secret, now), nil
}

var errNoKeyOfRoot = errors.New("the servers do not have the current root's private key")

// crossSign returns a certificate for the key of a new root, signed by the active one.
func (s *State) crossSign(root *wire.CARoot, now time.Time) (string, error) {
	if s.CrossSign != nil {
		return s.CrossSign(root.RootCert)
	}
	if s.Secret == nil || s.Secret.IntermediateCert != "" {
		return "", errNoKeyOfRoot
	}
	signer, key, err := readCA(s.Secret)
	if err != nil {
		return "", err
	}
	template, err := agentca.Parse(root.RootCert)
	if err != nil {
		return "", fmt.Errorf("the root certificate cannot be read: %w", err)
	}
	serial, err := newSerial()
	if err != nil {
		return "", err
	}
	template.SerialNumber, template.AuthorityKeyId, template.SignatureAlgorithm = serial, signer.SubjectKeyId, 0
	template.NotBefore, template.NotAfter = now.Add(-backdate), now.Add(crossTTL)
	der, err := x509.CreateCertificate(rand.Reader, template, signer, template.PublicKey, key)
	if err != nil {
		return "", fmt.Errorf("sign the new root certificate with the old one: %w", err)
	}
	return encode("CERTIFICATE", der), nil
}

// crossCertificates returns a root's unexpired cross-signed certificates.
func crossCertificates(root *wire.CARoot, now time.Time) (found []*x509.Certificate) {
	own, err := agentca.Parse(root.RootCert)
	if err != nil {
		return nil
	}
	for _, text := range root.IntermediateCerts {
		if cert, err := agentca.Parse(text); err == nil && samePublic(cert.PublicKey, own.PublicKey) && now.Before(cert.NotAfter) {
			found = append(found, cert)
		}
	}
	return found
}

// HasSigned reports whether the active root has cross-signed another root, so that proxies accept that root's leaf certificates.
func (s *State) HasSigned(root *wire.CARoot, now time.Time) bool {
	active, err := agentca.Parse(s.Active().RootCert)
	return err == nil && slices.ContainsFunc(crossCertificates(root, now), func(c *x509.Certificate) bool { return c.CheckSignatureFrom(active) == nil })
}

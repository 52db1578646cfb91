package connectca

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// KeyFor describes the key and names of a new CA in Vault.
type KeyFor struct {
	CommonName string `json:"common_name"`
	URI        string `json:"uri_sans"`
	Type       string `json:"key_type"`
	Bits       int    `json:"key_bits"`
}

// VaultKey returns the parameters for creating a CA in Vault.
func VaultKey(c *wire.CAConfiguration, secondary bool) KeyFor {
	role, kind := "pri", kindIn(c)
	if secondary {
		role = "sec"
	}
	return KeyFor{commonName(role, Vault, c.ClusterID), identity.DomainURI(c.TrustDomain()).String(), kind.name, kind.bits}
}

// VaultLeafTTL returns the lifetime to request for a leaf certificate. Vault rejects one that would outlast the signer.
func (s *State) VaultLeafTTL(now time.Time) (time.Duration, error) {
	signer := s.Signer()
	if signer == nil {
		return 0, ErrNotReady
	}
	left := signer.NotAfter.Sub(now)
	left -= min(time.Minute, left/2) // Vault's clock may be ahead
	if left < time.Second {
		return 0, fmt.Errorf("the intermediate certificate expired at %s; if the root has also expired, set a new RootPKIPath", signer.NotAfter.UTC().Format(time.RFC3339))
	}
	return min(LeafTTLOf(s.Config), left.Truncate(time.Second)), nil
}

// RootHasSigned reports whether the active root has signed a certificate.
func (s *State) RootHasSigned(certPEM string) bool {
	cert, err := agentca.Parse(certPEM)
	if err != nil || s.Active() == nil {
		return false
	}
	root, err := agentca.Parse(s.Active().RootCert)
	return err == nil && cert.CheckSignatureFrom(root) == nil
}

// SignWith makes Vault sign the request. Vault copies the common name and the alternative names of a request as they are, so the request
// is rejected if it has one that the built-in provider would omit or rewrite. The certificate is checked in the same way.
func (r *Admitted) SignWith(vault func(csrPEM string) (string, error)) (*wire.IssuedCert, error) {
	err := r.checkNames(&x509.Certificate{
		Subject: pkix.Name{CommonName: r.csr.Subject.CommonName}, // Vault takes the rest of the subject from its role
		URIs:    r.csr.URIs, DNSNames: r.csr.DNSNames, IPAddresses: r.csr.IPAddresses, EmailAddresses: r.csr.EmailAddresses,
	})
	if err != nil {
		return nil, err
	}
	chain, err := vault(encode("CERTIFICATE REQUEST", r.csr.Raw))
	if err != nil {
		return nil, err
	}
	cert, err := agentca.Parse(chain)
	if err != nil {
		return nil, fmt.Errorf("the certificate from Vault cannot be read: %w", err)
	}
	if err := r.checkNames(cert); err != nil {
		return nil, err
	}
	issued := r.issued(cert.Raw, cert)
	issued.CertPEM = certificatesIn(chain)
	return issued, nil
}

// checkNames returns an error if a certificate says more than the admitted identity and the host names that it may have.
func (r *Admitted) checkNames(cert *x509.Certificate) error {
	id := r.id
	if id.Kind == identity.KindClient && len(cert.URIs) == 1 && IsHostName(cert.URIs[0].Host) {
		id.TrustDomain = cert.URIs[0].Host // a client agent does not know the trust domain yet, and Vault keeps its placeholder
	}
	if len(cert.URIs) != 1 || cert.URIs[0].String() != id.uri().String() {
		return fmt.Errorf("the SPIFFE ID must be spelled exactly %s, because Vault does not rewrite it", r.id.uri())
	}
	names := cert.DNSNames
	if cert.Subject.CommonName != "" {
		names = append(slices.Clone(names), cert.Subject.CommonName)
	}
	if i := slices.IndexFunc(names, func(name string) bool { return !r.id.mayHave(name, r.others) }); i >= 0 {
		return fmt.Errorf("this subject's certificate must not include the name %.100q", names[i])
	}
	if cert.IsCA || len(cert.EmailAddresses) > 0 || len(cert.IPAddresses) > 0 && id.Kind != identity.KindClient && id.Kind != identity.KindServer {
		return fmt.Errorf("the certificate for %s must not be a CA certificate, or have an IP or email address", r.id.uri())
	}
	if requested := r.csr.Subject.Names; slices.ContainsFunc(cert.Subject.Names, func(a pkix.AttributeTypeAndValue) bool {
		return a.Value != cert.Subject.CommonName && slices.ContainsFunc(requested, func(b pkix.AttributeTypeAndValue) bool { return fmt.Sprint(a) == fmt.Sprint(b) })
	}) {
		return fmt.Errorf("the certificate for %s must not have the subject %.100q: request it without one", r.id.uri(), cert.Subject)
	}
	return nil
}

// loginSecrets are the parameters of Vault's auth methods that are secret.
var loginSecrets = []string{"secret_id", "password", "jwt", "token"}

// Setting returns a setting by name. Users may write MountPath or mount_path, in any case.
func Setting(settings any, name string) any {
	block := Block(settings)
	for _, key := range slices.Sorted(maps.Keys(block)) { // sorted, so that every caller gets the same of two spellings
		if keyname.Equal(key, name) {
			return block[key]
		}
	}
	return nil
}

// Block returns a nested block of settings, or nil. HCL decodes a block as a list of one.
func Block(setting any) map[string]any {
	switch v := setting.(type) {
	case map[string]any:
		return v
	case []any:
		if len(v) == 1 {
			return Block(v[0])
		}
	case []map[string]any:
		if len(v) == 1 {
			return v[0]
		}
	}
	return nil
}

// changeLogin replaces the auth method in the settings, if there is one, with a copy whose parameters change has modified.
func changeLogin(settings map[string]any, change func(params map[string]any)) {
	method := maps.Clone(Block(settings["AuthMethod"]))
	for key, value := range method {
		if params := maps.Clone(Block(value)); params != nil && keyname.Equal(key, "Params") {
			change(params)
			method[key], settings["AuthMethod"] = params, method
		}
	}
}

func hideVaultSecrets(settings map[string]any) {
	delete(settings, "Token")
	if address, ok := settings["Address"].(string); ok {
		settings["Address"] = secret.HideURL(address)
	}
	changeLogin(settings, func(params map[string]any) {
		maps.DeleteFunc(params, func(name string, _ any) bool { return slices.Contains(loginSecrets, name) })
	})
}

// keepVaultSecrets copies the redacted secrets from the current configuration, so that clients can write back what they have
// read. The secrets are never carried over to another address or auth method.
func keepVaultSecrets(was, config *wire.CAConfiguration) {
	before, method := Settings(was.Config), config.Config["AuthMethod"]
	if address, ok := before["Address"].(string); ok && config.Config["Address"] == secret.HideURL(address) {
		config.Config["Address"] = address
	}
	switch {
	case was.Provider != Vault || config.Provider != Vault || text(was, "Address") != text(config, "Address"):
	case method == nil && config.Config["Token"] == nil && before["Token"] != nil:
		config.Config["Token"] = before["Token"]
	case fmt.Sprint(Setting(method, "Type"), Setting(method, "MountPath")) == fmt.Sprint(Setting(before["AuthMethod"], "Type"), Setting(before["AuthMethod"], "MountPath")):
		changeLogin(config.Config, func(params map[string]any) {
			for name := range params {
				if strings.HasSuffix(name, "path") { // the secret is in a file from now on
					return
				}
			}
			for name, value := range Block(Setting(before["AuthMethod"], "Params")) {
				if params[name] == nil && slices.Contains(loginSecrets, name) {
					params[name] = value
				}
			}
		})
	}
}

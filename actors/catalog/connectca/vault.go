package connectca

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// KeyFor describes the key and the names of a new authority in Vault.
type KeyFor struct {
	CommonName string `json:"common_name"`
	URI        string `json:"uri_sans"`
	Type       string `json:"key_type"`
	Bits       int    `json:"key_bits"`
}

// VaultKey returns what Vault makes a new authority of.
func VaultKey(c *wire.CAConfiguration, secondary bool) KeyFor {
	role, kind := "pri", kindIn(c)
	if secondary {
		role = "sec"
	}
	return KeyFor{commonName(role, Vault, c.ClusterID), "spiffe://" + c.TrustDomain(), kind.name, kind.bits}
}

// SignWith has Vault sign the request. Vault copies the names of a request as they are, so the certificate is refused if it has one
// that the built-in provider would leave out.
func (r *Admitted) SignWith(vault func(csrPEM string) (string, error)) (*wire.IssuedCert, error) {
	chain, err := vault(encode("CERTIFICATE REQUEST", r.csr.Raw))
	if err != nil {
		return nil, err
	}
	cert, err := readCertificate(chain)
	if err != nil {
		return nil, fmt.Errorf("the certificate from Vault cannot be read: %w", err)
	}
	if i := slices.IndexFunc(cert.DNSNames, func(name string) bool { return !r.id.mayHave(name, r.others) }); i >= 0 {
		return nil, fmt.Errorf("the certificate of this subject must not be for the name %q", cert.DNSNames[i])
	}
	if cert.IsCA || len(cert.IPAddresses) > 0 && r.id.kind != client && r.id.kind != server {
		return nil, fmt.Errorf("the certificate of %s must be neither for an address nor for an authority", r.id.uri())
	}
	issued := r.issued(cert.Raw, cert)
	issued.CertPEM = certificatesIn(chain)
	return issued, nil
}

// loginSecrets are the parameters of Vault's auth methods that are secret.
var loginSecrets = []string{"secret_id", "password", "jwt"}

// Setting returns the value of a name among settings. People write MountPath or mount_path, in any case. HCL makes a list of a block.
func Setting(settings any, name string) any {
	for key, value := range Block(settings) {
		if strings.EqualFold(strings.ReplaceAll(key, "_", ""), name) {
			return value
		}
	}
	return nil
}

// Block returns a setting that has settings of its own, or nil.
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

// changeLogin replaces the auth method in the settings by a copy whose parameters were changed, if there is one.
func changeLogin(settings map[string]any, change func(params map[string]any)) {
	method := maps.Clone(Block(settings["AuthMethod"]))
	for key, value := range method {
		if params := maps.Clone(Block(value)); params != nil && strings.EqualFold(key, "Params") {
			change(params)
			method[key], settings["AuthMethod"] = params, method
		}
	}
}

func hideVaultSecrets(settings map[string]any) {
	delete(settings, "Token")
	changeLogin(settings, func(params map[string]any) {
		maps.DeleteFunc(params, func(name string, _ any) bool { return slices.Contains(loginSecrets, name) })
	})
}

// keepVaultSecrets copies the secrets that clients are not shown from the configuration in force, so that they can write what they
// have read. The secrets never go to another address, nor to another auth method.
func keepVaultSecrets(was, config *wire.CAConfiguration) {
	before, method := Settings(was.Config), config.Config["AuthMethod"]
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

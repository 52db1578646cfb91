package vault

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/messages/secret"
)

// settings holds the Vault provider's settings.
type settings struct {
	address, namespace string
	token              string // empty with login
	login              *login
	root, intermediate engine
}

// engine is a PKI secrets engine.
type engine struct{ namespace, path string }

// text returns a setting as a string, or "".
func text(config any, name string) string {
	if value := connectca.Setting(config, name); value != nil {
		return strings.TrimSpace(fmt.Sprint(value))
	}
	return ""
}

// readSettings parses and validates the settings. The error messages begin with Consul's.
func readSettings(config map[string]any) (s settings, err error) {
	s = settings{address: strings.TrimRight(text(config, "Address"), "/"), namespace: text(config, "Namespace"), token: text(config, "Token")}
	s.root = engine{cmp.Or(text(config, "RootPKINamespace"), s.namespace), strings.Trim(text(config, "RootPKIPath"), "/")}
	s.intermediate = engine{cmp.Or(text(config, "IntermediatePKINamespace"), s.namespace), strings.Trim(text(config, "IntermediatePKIPath"), "/")}
	method := connectca.Setting(config, "AuthMethod")
	address, err := url.Parse(s.address)
	switch {
	case s.token == "" && method == nil:
		return s, errors.New("must provide a Vault token or configure a Vault auth method: set Token or AuthMethod")
	case s.token != "" && method != nil:
		return s, errors.New("only one of Vault token or Vault auth method can be provided, but not both")
	case s.root.path == "":
		return s, errors.New("must provide a valid path to a root PKI backend: set RootPKIPath")
	case s.intermediate.path == "":
		return s, errors.New("must provide a valid path for the intermediate PKI backend: set IntermediatePKIPath")
	case s.root == s.intermediate:
		return s, errors.New("RootPKIPath and IntermediatePKIPath must differ: the intermediate certificate is replaced regularly")
	case err != nil || address.Host == "" || address.Scheme != "http" && address.Scheme != "https":
		return s, fmt.Errorf("invalid Address %q: expected a Vault URL, such as https://vault.example.com:8200", secret.URL(s.address))
	case method != nil:
		s.login, err = readLogin(method)
	}
	return s, err
}

// readTLS returns the TLS configuration for Vault: its CA and the client certificate.
func readTLS(config map[string]any) (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: text(config, "TLSServerName"), InsecureSkipVerify: text(config, "TLSSkipVerify") == "true"}
	var files []string
	if file, dir := text(config, "CAFile"), text(config, "CAPath"); file != "" {
		files = []string{file}
	} else if dir != "" {
		if files, _ = filepath.Glob(filepath.Join(dir, "*")); len(files) == 0 {
			return nil, fmt.Errorf("CAPath: no files found in %s", dir)
		}
	}
	if len(files) > 0 {
		c.RootCAs = x509.NewCertPool()
		found, failed := false, errors.New("no PEM certificate found")
		for _, file := range files {
			content, err := readFile(file)
			found, failed = c.RootCAs.AppendCertsFromPEM(content) || found, cmp.Or(err, failed)
		}
		if !found {
			return nil, fmt.Errorf("read Vault's CA certificates from %s: %w", strings.Join(files, ", "), failed)
		}
	}
	if cert, key := text(config, "CertFile"), text(config, "KeyFile"); cert != "" || key != "" {
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { // on each connection, because the files may be rotated
			certPEM, certErr := readFile(cert)
			keyPEM, keyErr := readFile(key)
			pair, err := tls.X509KeyPair(certPEM, keyPEM)
			if err := cmp.Or(certErr, keyErr, err); err != nil {
				return nil, fmt.Errorf("CertFile and KeyFile: %w", err)
			}
			return &pair, nil
		}
	}
	return c, nil
}

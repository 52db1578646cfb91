package health

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/messages/wire"
)

// tlsConfig returns the TLS configuration for one run of a check. It is rebuilt for each run, so rotated certificates take effect
// without a reload. Unless a name is configured, the server's certificate must be for the host that the check connects to.
func tlsConfig(cfg *Config, run *wire.CheckType, protocols ...string) (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if cfg.TLS != nil {
		c = cfg.TLS().Clone()
		c.ServerName = cfg.TLSServerName
	}
	c.ServerName = cmp.Or(run.TLSServerName, c.ServerName)
	c.InsecureSkipVerify = run.TLSSkipVerify //nolint:gosec // the check says so
	c.NextProtos = protocols
	if run.TLSCAFile != "" {
		roots, err := readTLSFile(cfg.TLSDir, run.TLSCAFile)
		if err != nil {
			return nil, fmt.Errorf("cannot load the check's CA: %w", err)
		}
		if c.RootCAs = x509.NewCertPool(); !c.RootCAs.AppendCertsFromPEM(roots) {
			return nil, fmt.Errorf("cannot load the check's CA: %s contains no PEM certificate", run.TLSCAFile)
		}
	}
	if run.TLSCertFile != "" {
		cert, err := clientCertificate(cfg.TLSDir, run)
		if err != nil {
			return nil, fmt.Errorf("cannot load the check's client certificate: %w", err)
		}
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil }
	}
	return c, nil
}

func clientCertificate(tlsDir string, run *wire.CheckType) (tls.Certificate, error) {
	cert, certErr := readTLSFile(tlsDir, run.TLSCertFile)
	key, keyErr := readTLSFile(tlsDir, run.TLSKeyFile)
	if err := cmp.Or(certErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// readTLSFile reads a regular PEM file. Below tlsDir, a symbolic link must stay within the file's directory: a service that can write
// there could otherwise link to the agent's own key.
func readTLSFile(tlsDir, path string) ([]byte, error) {
	stat, open, name := os.Stat, os.Open, path
	if rel, err := filepath.Rel(tlsDir, path); tlsDir != "" && err == nil && filepath.IsLocal(rel) {
		root, err := os.OpenRoot(filepath.Dir(path))
		if err != nil {
			return nil, err
		}
		defer root.Close()
		stat, open, name = root.Stat, root.Open, filepath.Base(path)
	}
	if info, err := stat(name); err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() || info.Size() > textfile.MaxCredential {
		return nil, fmt.Errorf("%s is not a regular file of at most %d bytes", path, textfile.MaxCredential)
	}
	f, err := open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return textfile.CredentialFrom(f)
}

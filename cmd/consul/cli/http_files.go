package cli

import (
	"cmp"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/redirect"
	"github.com/actor-consul/consul/actors/lib/util/textfile"
)

// NewAPIClient is api.NewClient, except that package textfile reads the token, CA, certificate and key files, and that a
// redirect never sends the token to plain HTTP or to another server.
func NewAPIClient(cfg *api.Config) (_ *api.Client, err error) {
	if cfg.Transport != nil && cfg.Transport.TLSClientConfig == nil {
		if cfg.Transport.TLSClientConfig, err = LoadTLS(cfg.TLSConfig); err != nil {
			return nil, err
		}
	}
	path := cfg.TokenFile
	overridden := path == os.Getenv(api.HTTPTokenFileEnvName) && cfg.Token != "" && cfg.Token != os.Getenv(api.HTTPTokenEnvName)
	if path != "" && !overridden {
		token, err := textfile.ReadToken(path)
		if err != nil {
			return nil, fmt.Errorf("Error loading token file %s : %w", path, err)
		}
		cfg.Token, cfg.TokenFile = cmp.Or(token, cfg.Token), os.DevNull // without a file, the client would read the environment's
		defer func() { cfg.TokenFile = path }()
	}
	socket := strings.HasPrefix(cfg.Address, UnixScheme)
	agent, err := api.NewClient(cfg)
	if err != nil {
		return nil, err
	}
	cfg.HttpClient.CheckRedirect = redirect.SameServer
	host := (&url.URL{Host: cfg.Address}).Hostname()
	if t, ok := cfg.HttpClient.Transport.(*http.Transport); ok && (socket || host == "localhost" || net.ParseIP(host).IsLoopback()) {
		t.DisableCompression = true // on one machine, gzip takes longer than the transfer that it saves
	}
	return agent, nil
}

// LoadTLS is api.SetupTLSConfig, except that package textfile reads the files.
func LoadTLS(c api.TLSConfig) (*tls.Config, error) {
	var failed error
	if c.CAFile == "" && c.CAPath != "" {
		failed = filepath.WalkDir(c.CAPath, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			return appendPEM(&c.CAPem, path)
		})
	}
	failed = cmp.Or(failed, appendPEM(&c.CAPem, c.CAFile), appendPEM(&c.CertPEM, c.CertFile), appendPEM(&c.KeyPEM, c.KeyFile))
	if failed != nil {
		return nil, failed
	}
	c.CAFile, c.CertFile, c.KeyFile = "", "", ""
	return api.SetupTLSConfig(&c)
}

// appendPEM adds the text of a file, if path is set. An empty file is an error, because it would select the system's CAs.
func appendPEM(to *[]byte, path string) error {
	if path == "" {
		return nil
	}
	text, err := textfile.ReadCredential(path)
	if block, _ := pem.Decode(text); err == nil && block == nil {
		return fmt.Errorf("%s contains no PEM certificate or key", path)
	}
	*to = append(append(*to, text...), '\n')
	return err
}

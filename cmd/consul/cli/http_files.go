package cli

import (
	"cmp"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"os"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/lib/textfile"
)

// NewAPIClient is api.NewClient, except that package textfile reads the token, CA, certificate and key files.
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
	return api.NewClient(cfg)
}

// LoadTLS is api.SetupTLSConfig, except that package textfile reads the files.
func LoadTLS(c api.TLSConfig) (_ *tls.Config, err error) {
	for path, text := range map[*string]*[]byte{&c.CAFile: &c.CAPem, &c.CertFile: &c.CertPEM, &c.KeyFile: &c.KeyPEM} {
		if *path == "" {
			continue
		}
		if *text, err = textfile.ReadCredential(*path); err != nil {
			return nil, err
		}
		if block, _ := pem.Decode(*text); block == nil { // an empty CA file must not select the system's CAs
			return nil, fmt.Errorf("%s contains no PEM certificate or key", *path)
		}
		*path = ""
	}
	return api.SetupTLSConfig(&c)
}

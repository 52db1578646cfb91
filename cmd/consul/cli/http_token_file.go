package cli

import (
	"net/http"
	"os"
	"sync/atomic"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
)

// TokenFile is an ACL token whose file may be replaced while the command runs.
type tokenFile struct {
	path string // empty: the token never changes
	last atomic.Pointer[string]
}

// token reads the file. While the file is missing or empty, as during a rewrite, it returns the previous token.
func (f *tokenFile) token() string {
	if token, _ := textfile.ReadToken(f.path); token != "" {
		f.last.Store(&token)
	}
	return *f.last.Load()
}

// tokenFileTransport sends the file's current token with each request.
type tokenFileTransport struct {
	next http.RoundTripper
	file *tokenFile
}

// RoundTrip implements http.RoundTripper.
func (t *tokenFileTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if token := t.file.token(); token != "" {
		r = r.Clone(r.Context())
		r.Header.Set("X-Consul-Token", token)
	}
	return t.next.RoundTrip(r)
}

// ConnectRenewing is connect for long-running commands: the client and the returned function use the token file's current content.
func (c *HTTPCommand) ConnectRenewing(cfg *api.Config) (agent *api.Client, token func() string, ok bool) {
	if agent, ok = c.Connect(cfg); !ok {
		return nil, nil, false
	}
	file, first := &tokenFile{path: cfg.TokenFile}, cfg.Token
	file.last.Store(&first)
	if info, err := os.Stat(file.path); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		file.path = ""
	}
	cfg.HttpClient.Transport = &tokenFileTransport{next: cfg.HttpClient.Transport, file: file}
	return agent, file.token, true
}

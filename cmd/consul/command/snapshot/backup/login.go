package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages/wire"
)

// loginTransport sends requests with the token of a login. It logs in with the first request, before the token expires, and
// after the agent has refused the token.
type loginTransport struct {
	next   http.RoundTripper
	login  func(context.Context) (*api.ACLToken, error)
	logout func(context.Context, *api.ACLToken) error

	mu    sync.Mutex
	token *api.ACLToken // nil without one
	renew time.Time     // zero: the token does not expire
}

// newLogin returns the transport for requests to an agent.
func newLogin(agent *api.Client, next http.RoundTripper, cfg *config.SnapshotAgent) *loginTransport {
	return &loginTransport{
		next: next,
		login: func(ctx context.Context) (*api.ACLToken, error) {
			bearer, err := bearerToken(cfg.Login.BearerToken.Reveal(), cfg.Login.BearerTokenFile)
			if err != nil {
				return nil, err
			}
			params := &api.ACLLoginParams{AuthMethod: cfg.Login.AuthMethod, BearerToken: bearer, Meta: cfg.Login.Meta}
			token, _, err := agent.ACL().Login(params, (&api.WriteOptions{}).WithContext(ctx))
			return token, err
		},
		logout: func(ctx context.Context, token *api.ACLToken) error {
			_, err := agent.ACL().Logout((&api.WriteOptions{Token: token.SecretID}).WithContext(ctx))
			return err
		},
	}
}

// bearerToken returns the token in a file, or text without a file. The file is read for each login, because such tokens are
// renewed in their files.
func bearerToken(text, file string) (string, error) {
	if file != "" {
		data, err := textfile.ReadToken(file)
		if err != nil {
			return "", err
		}
		text = data
	}
	if text = strings.TrimSpace(text); text == "" {
		return "", errors.New("there is no bearer token for the login: set -login-bearer-token-file")
	}
	return text, nil
}

// RoundTrip implements http.RoundTripper.
func (t *loginTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	token, err := t.current(r.Context())
	if err != nil {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, fmt.Errorf("log in: %w", err)
	}
	r = r.Clone(r.Context())
	r.Header.Set("X-Consul-Token", token.SecretID)
	response, err := t.next.RoundTrip(r)
	if err != nil || response.StatusCode != http.StatusForbidden {
		return response, err
	}
	text, err := io.ReadAll(response.Body)
	response.Body.Close()
	if err != nil {
		return nil, err
	}
	response.Body = io.NopCloser(bytes.NewReader(text))
	if errors.Is(wire.RemoteError(text), wire.ErrACLNotFound) {
		t.forget(token)
	}
	return response, nil
}

// current returns the token, after a login if there is none or it expires soon.
func (t *loginTransport) current(ctx context.Context) (*api.ACLToken, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if t.token != nil && (t.renew.IsZero() || now.Before(t.renew)) {
		return t.token, nil
	}
	token, err := t.login(ctx)
	if err != nil {
		return nil, err
	}
	t.token, t.renew = token, time.Time{}
	if token.ExpirationTime != nil {
		t.renew = now.Round(0).Add(token.ExpirationTime.Sub(now) / 2) // a date, which has no monotonic clock
	}
	return token, nil
}

// forget has the next request log in again, unless another request has done so already.
func (t *loginTransport) forget(token *api.ACLToken) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.token == token {
		t.token = nil
	}
}

// end deletes the token.
func (t *loginTransport) end() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.token == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), cli.CleanupTimeout)
	defer cancel()
	err := t.logout(ctx, t.token)
	t.token = nil
	return err
}

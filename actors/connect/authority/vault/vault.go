// Package vault is a client for the parts of Vault's HTTP API that the mesh CA needs:
// https://developer.hashicorp.com/vault/api-docs/secret/pki. OpenBao has the same API.
//
// Like Consul, it uses two PKI engines, so either can take over from the other and the same Vault policies work. The root path
// holds the root certificate. The intermediate path holds the certificate that signs leaf certificates, and should belong to a
// single datacenter.
package vault

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/redirect"
	"github.com/actor-consul/consul/messages/secret"
)

const (
	// requestTimeout limits each request. Vault takes several seconds to generate a 4096-bit RSA key.
	requestTimeout = 20 * time.Second
	// maxResponse limits the size of a response, in bytes.
	maxResponse = 1 << 20
)

// Client is a client for one Vault. It is safe for concurrent use.
type Client struct {
	settings
	http   *http.Client
	token  atomic.Pointer[string] // nil before the first login
	issuer atomic.Pointer[issuer] // never nil

	// abandoned is the certificate of a failed Install, which Vault may have imported. Request and Install must not run concurrently.
	abandoned *x509.Certificate
}

// New returns a client for the CA's settings. It sends no request.
func New(config map[string]any) (*Client, error) {
	config, err := withEnvironment(config)
	if err != nil {
		return nil, err
	}
	s, err := readSettings(config)
	if err != nil {
		return nil, err
	}
	tlsConfig, err := readTLS(config)
	if err != nil {
		return nil, err
	}
	c := &Client{settings: s, http: &http.Client{Timeout: requestTimeout, CheckRedirect: redirect.KeepTLS, Transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: tlsConfig, MaxConnsPerHost: 32, MaxIdleConnsPerHost: 8, IdleConnTimeout: time.Minute,
	}}}
	c.issuer.Store(new(issuer))
	if s.login == nil {
		c.token.Store(&s.token)
	}
	return c, nil
}

// responseError is an error response from Vault.
type responseError struct {
	status  int
	request string
	reasons []string
}

// Error implements error.
func (r *responseError) Error() string {
	text := fmt.Sprintf("Vault responded to %s with %d: %s", r.request, r.status, strings.Join(strings.Fields(strings.Join(r.reasons, "; ")), " "))
	if r.status == http.StatusForbidden {
		text += " (the token has expired, or its policy lacks this path)"
	}
	return text
}

func hasStatus(err error, status int) bool {
	var r *responseError
	return errors.As(err, &r) && r.status == status
}

// IsRateLimited reports whether a request has exceeded one of Vault's quotas.
func IsRateLimited(err error) bool { return hasStatus(err, http.StatusTooManyRequests) }

// send sends one request and returns the response body.
func (c *Client) send(ctx context.Context, token, method, namespace, path string, body any) ([]byte, error) {
	var content []byte
	if body != nil {
		var err error
		if content, err = json.Marshal(body); err != nil {
			return nil, fmt.Errorf("encode a request to Vault: %w", err)
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, c.address+"/v1/"+path, bytes.NewReader(content))
	if err != nil {
		return nil, fmt.Errorf("create a request to Vault: %w", secret.URLError(err))
	}
	for name, value := range map[string]string{"X-Vault-Token": token, "X-Vault-Namespace": namespace, "X-Vault-Request": "true"} {
		if value != "" {
			request.Header.Set(name, value)
		}
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, fmt.Errorf("Vault cannot be reached: %w", secret.URLError(err))
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(response.Body, maxResponse))
	if err != nil {
		return nil, fmt.Errorf("read Vault's response to %s: %w", path, err)
	}
	if response.StatusCode >= http.StatusMultipleChoices {
		said := struct{ Errors []string }{[]string{http.StatusText(response.StatusCode)}}
		_ = json.Unmarshal(answer, &said) // a proxy in front of Vault may use another format
		return nil, &responseError{response.StatusCode, method + " " + path, said.Errors}
	}
	return answer, nil
}

// call sends a request with the token and returns the response body. With an auth method, it logs in if it has no valid token.
func (c *Client) call(ctx context.Context, method, namespace, path string, body any) ([]byte, error) {
	token := c.token.Load()
	if token != nil {
		body, err := c.send(ctx, *token, method, namespace, path, body)
		if c.login == nil || !hasStatus(err, http.StatusForbidden) {
			return body, err
		}
		// Vault also returns 403 for a path that the policy lacks. Logging in again would not help then.
		if _, unknown := c.send(ctx, *token, http.MethodGet, c.namespace, lookupPath, nil); unknown == nil {
			return nil, err
		}
	}
	if _, err := c.logIn(ctx); err != nil {
		return nil, err
	}
	return c.send(ctx, *c.token.Load(), method, namespace, path, body)
}

// do is call for a path within an engine. It decodes the response's data field into data, unless that is nil.
func (c *Client) do(ctx context.Context, method string, e engine, path string, body, data any) error {
	answer, err := c.call(ctx, method, e.namespace, e.path+"/"+path, body)
	if err != nil || data == nil || len(answer) == 0 {
		return err
	}
	return decode(answer, path, &struct{ Data any }{data})
}

func decode(body []byte, path string, into any) error {
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("cannot parse Vault's response to %s: %w", path, err)
	}
	return nil
}

package operations

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/messages/secret"
)

// maxAnswer limits the size of an answer that a login needs.
const maxAnswer = 1 << 20

// remoteJSON is a request for JSON to a server that an auth method names.
type remoteJSON struct {
	method string
	url    secret.URL // errors reach the client that logs in
	ca     string     // the authority of the server, in PEM; empty: those of the system
	token  string     // sent as a bearer token
	body   any        // sent as JSON; nil: nothing
}

// into sends the request and decodes the answer. Errors have neither the token nor the body.
func (r *remoteJSON) into(ctx context.Context, reply any) error {
	text, err := r.send(ctx, "application/json")
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, reply); err != nil {
		return fmt.Errorf("%s returned invalid JSON: %w", r.url, err)
	}
	return nil
}

// send sends the request, and returns the body of a successful response.
func (r *remoteJSON) send(ctx context.Context, accept string) ([]byte, error) {
	var body io.Reader
	if r.body != nil {
		text, err := json.Marshal(r.body)
		if err != nil {
			return nil, err
		}
		body = bytes.NewReader(text)
	}
	req, err := http.NewRequestWithContext(ctx, r.method, r.url.Reveal(), body)
	if err != nil {
		return nil, secret.URLError(err)
	}
	req.Header.Set("Accept", accept)
	if r.body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if r.token != "" {
		req.Header.Set("Authorization", "Bearer "+r.token)
	}
	resp, err := loginClient(r.ca).Do(req)
	if err != nil {
		if cause := context.Cause(ctx); cause != nil {
			return nil, fmt.Errorf("%s: %w", r.url, cause)
		}
		return nil, secret.URLError(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode < 200 || resp.StatusCode > 299 {
		return nil, fmt.Errorf("%s responded with %s", r.url, resp.Status)
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	switch cause := context.Cause(ctx); {
	case cause != nil:
		return nil, fmt.Errorf("%s: %w", r.url, cause)
	case err != nil:
		return nil, fmt.Errorf("%s: the response is incomplete: %w", r.url, err)
	case len(text) > maxAnswer:
		return nil, fmt.Errorf("the response from %s is too large: the limit is %d bytes", r.url, maxAnswer)
	}
	return text, nil
}

// loginClient returns an HTTP client that trusts the CAs in a PEM bundle, or the system's roots if it is empty.
func loginClient(ca string) *http.Client {
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true, DisableKeepAlives: true, MaxResponseHeaderBytes: maxAnswer}
	if ca != "" {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM([]byte(ca))
		transport.TLSClientConfig = &tls.Config{RootCAs: roots}
	}
	return &http.Client{Transport: transport, CheckRedirect: sameServer}
}

// sameServer follows redirects only to the server that the auth method names. Its certificate was checked with the
// right authority, and it may not send this server to others, such as those that only this machine can reach.
func sameServer(next *http.Request, before []*http.Request) error {
	if first := before[0].URL; next.URL.Scheme != first.Scheme || next.URL.Host != first.Host || len(before) > 5 {
		return errors.New("the response is a redirect to " + next.URL.Host + ": configure that server in the auth method")
	}
	return nil
}

// reviewToken asks the API of Kubernetes whose token this is.
func reviewToken(ctx context.Context, c *authmethod.Kubernetes, token string) (*authmethod.Identity, error) {
	if err := authmethod.CheckToken(token); err != nil {
		return nil, fmt.Errorf("failed to parse and validate JWT: %w", err)
	}
	host := strings.TrimSuffix(c.Host, "/")
	if !strings.Contains(host, "://") {
		host = "https://" + host
	}
	review := new(authmethod.TokenReview)
	ask := remoteJSON{method: http.MethodPost, url: secret.URL(host + "/apis/authentication.k8s.io/v1/tokenreviews"), ca: c.CACert, token: c.ServiceAccountJWT, body: map[string]any{
		"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": map[string]string{"token": token},
	}}
	if err := ask.into(ctx, review); err != nil {
		return nil, fmt.Errorf("token review failed: %w", err)
	}
	namespace, name, err := review.Account()
	if err != nil {
		return nil, err
	}
	account := new(authmethod.ServiceAccount)
	ask = remoteJSON{method: http.MethodGet, ca: c.CACert, token: c.ServiceAccountJWT,
		url: secret.URL(host + "/api/v1/namespaces/" + url.PathEscape(namespace) + "/serviceaccounts/" + url.PathEscape(name))}
	if err := ask.into(ctx, account); err != nil {
		return nil, fmt.Errorf("annotation lookup failed: %w", err)
	}
	return review.Identity(account)
}

package operations

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages/secret"
)

// awsRetryAfter is the time between two attempts to reach AWS.
const awsRetryAfter = 500 * time.Millisecond

// askAWS sends a login's signed requests to AWS, and returns the signer's identity.
func askAWS(ctx context.Context, c *authmethod.AWS, token string) (*authmethod.Identity, error) {
	login, err := c.Login(token)
	if err != nil {
		return nil, err
	}
	caller, err := sendSigned(ctx, login.Caller, c.MaxRetries)
	if err != nil {
		return nil, err
	}
	var entity []byte
	if login.Entity != nil {
		if entity, err = sendSigned(ctx, login.Entity, c.MaxRetries); err != nil {
			return nil, err
		}
	}
	return c.Identity(login, caller, entity)
}

// sendSigned sends a request that a client has signed, and returns the response body. It retries after network errors, server errors and
// throttling.
func sendSigned(ctx context.Context, r *authmethod.AWSRequest, retries int) ([]byte, error) {
	for {
		text, again, err := sendOnce(ctx, r)
		if !again || retries == 0 {
			return text, err
		}
		retries--
		if !wallclock.Pause(ctx, awsRetryAfter) {
			return nil, errors.Join(err, context.Cause(ctx))
		}
	}
}

func sendOnce(ctx context.Context, r *authmethod.AWSRequest) (text []byte, again bool, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, r.URL, strings.NewReader(r.Body))
	if err != nil {
		return nil, false, secret.URLError(err)
	}
	req.Host = r.Host
	for name, values := range r.Headers {
		for _, value := range values {
			req.Header.Add(name, value)
		}
	}
	client := &http.Client{
		Transport:     &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, MaxResponseHeaderBytes: maxAnswer},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, true, fmt.Errorf("error making request: %w", secret.URLError(err))
	}
	defer resp.Body.Close()
	text, err = io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	kind, _, _ := strings.Cut(resp.Header.Get("Content-Type"), ";")
	switch {
	case err != nil:
		return nil, true, fmt.Errorf("the response from %s is incomplete: %w", secret.URL(r.URL), err)
	case len(text) > maxAnswer:
		return nil, false, fmt.Errorf("the response from %s is too large: the limit is %d bytes", secret.URL(r.URL), maxAnswer)
	case resp.StatusCode != http.StatusOK:
		return nil, resp.StatusCode >= http.StatusInternalServerError || resp.StatusCode == http.StatusTooManyRequests,
			fmt.Errorf("%s received error code %d: %.300s", secret.URL(r.URL), resp.StatusCode, text)
	case kind != "text/xml":
		return nil, false, fmt.Errorf("the response from %s is not XML: got %q", secret.URL(r.URL), kind)
	}
	return text, false, nil
}

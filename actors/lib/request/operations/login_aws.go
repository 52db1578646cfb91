package operations

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awsxml "github.com/aws/smithy-go/encoding/xml"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages/secret"
)

// awsRetryer decides which of AWS's errors are retried, and after what delay. The delays are short, because a login has little time.
var awsRetryer = retry.NewStandard(func(o *retry.StandardOptions) { o.BaseDelay, o.MaxBackoff = 500*time.Millisecond, time.Second })

// awsError is an error response, with the methods that awsRetryer looks for.
type awsError struct {
	url    string
	status int
	body   []byte
}

func (e *awsError) Error() string {
	return fmt.Sprintf("%s received error code %d: %.300s", secret.URL(e.url), e.status, e.body)
}

func (e *awsError) HTTPStatusCode() int { return e.status }

func (e *awsError) ErrorCode() string {
	failure, _ := awsxml.GetErrorResponseComponents(bytes.NewReader(e.body), false) // other formats have no code
	return failure.Code
}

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
	for attempt := 1; ; attempt++ {
		text, err := sendOnce(ctx, r)
		if err == nil || attempt > retries || !awsRetryer.IsErrorRetryable(err) {
			return text, err
		}
		if delay, delayErr := awsRetryer.RetryDelay(attempt, err); delayErr != nil || !wallclock.Pause(ctx, delay) {
			return nil, errors.Join(err, delayErr, context.Cause(ctx))
		}
	}
}

func sendOnce(ctx context.Context, r *authmethod.AWSRequest) (text []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, r.URL, strings.NewReader(r.Body))
	if err != nil {
		return nil, secret.URLError(err)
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
		return nil, fmt.Errorf("error making request: %w", &smithyhttp.RequestSendError{Err: secret.URLError(err)})
	}
	defer resp.Body.Close()
	text, err = io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	kind, _, _ := strings.Cut(resp.Header.Get("Content-Type"), ";")
	switch {
	case err != nil:
		return nil, fmt.Errorf("the response from %s is incomplete: %w", secret.URL(r.URL), &smithyhttp.RequestSendError{Err: err})
	case len(text) > maxAnswer:
		return nil, fmt.Errorf("the response from %s is too large: the limit is %d bytes", secret.URL(r.URL), maxAnswer)
	case resp.StatusCode != http.StatusOK:
		return nil, &awsError{r.URL, resp.StatusCode, text}
	case kind != "text/xml":
		return nil, fmt.Errorf("the response from %s is not XML: got %q", secret.URL(r.URL), kind)
	}
	return text, nil
}

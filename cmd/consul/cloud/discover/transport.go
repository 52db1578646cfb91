package discover

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"

	"github.com/actor-consul/consul/messages/secret"
)

const (
	maxSmallResponse = 1 << 20 // bytes in a token, a metadata value or an error response
	maxReason        = 600     // characters of a provider's error message that are reported
)

// retries is the retry policy for each request, also to Google Cloud. Both delays fit into lookupTimeout. After that, or after a longer
// Retry-After, the caller's retry interval applies.
var retries = policy.RetryOptions{
	MaxRetries: 2, RetryDelay: time.Second, MaxRetryDelay: 8 * time.Second,
	ShouldRetry: func(resp *http.Response, err error) bool {
		return err == nil && (resp.StatusCode == http.StatusTooManyRequests || resp.StatusCode >= http.StatusInternalServerError)
	},
}

// lookupTransport sends the requests of one lookup, including the login libraries' requests. It retries throttled requests and server
// errors, and returns a statusError for every status except 200. A client therefore never follows a redirect with its credentials,
// and a library never quotes an error response.
type lookupTransport struct {
	ctx  context.Context // the OAuth library sends some requests without their context
	base http.RoundTripper
}

func (t lookupTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(cmp.Or[io.Reader](req.Body, http.NoBody))
	if err != nil {
		return nil, err
	}
	req = req.Clone(t.ctx)
	req.Body = io.NopCloser(bytes.NewReader(body))
	retried, err := runtime.NewRequestFromRequest(req)
	if err != nil {
		return nil, err
	}
	runtime.SkipBodyDownload(retried) // the caller limits its size
	resp, err := runtime.NewPipeline("", "", runtime.PipelineOptions{}, &policy.ClientOptions{
		Transport: sender(t.base.RoundTrip), Retry: retries, Telemetry: policy.TelemetryOptions{Disabled: true},
	}).Do(retried)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, readFailure(resp, credentialsIn(req.Header, string(body)))
	}
	return resp, nil
}

// sender is a function as a policy.Transporter.
type sender func(*http.Request) (*http.Response, error)

func (s sender) Do(req *http.Request) (*http.Response, error) { return s(req) }

// credentialsIn returns the secrets in a request's headers and form.
func credentialsIn(header http.Header, body string) []string {
	_, token, _ := strings.Cut(header.Get("Authorization"), " ")
	all := []string{token, header.Get(azureIdentityHeader)}
	form, _ := url.ParseQuery(body) // the only other body is JSON without secrets
	for _, key := range []string{"client_secret", "client_assertion", "assertion", "password", "refresh_token", "subject_token"} {
		all = append(all, form.Get(key), url.QueryEscape(form.Get(key)))
	}
	return withoutEmpty(all)
}

// statusError is a response with a status other than 200.
type statusError struct {
	status int
	reason string
}

func (e *statusError) Error() string {
	return strings.TrimSuffix(fmt.Sprintf("%d %s: %s", e.status, http.StatusText(e.status), e.reason), ": ")
}

// readFailure consumes an error response. It hides the credentials in case the response repeats them.
func readFailure(resp *http.Response, credentials []string) *statusError {
	defer resp.Body.Close()
	if resp.StatusCode/100 == 3 {
		return &statusError{resp.StatusCode, "redirects are not followed, because they could expose credentials"}
	}
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxSmallResponse)) // without a body, the status is still reported
	reason := errorMessage(body)
	for _, credential := range credentials {
		reason = strings.ReplaceAll(reason, credential, secret.Hidden)
	}
	reason, _, _ = strings.Cut(reason, "Trace ID:") // Entra ID appends IDs and a timestamp, which would change the condition on each attempt
	return &statusError{resp.StatusCode, fmt.Sprintf("%.*s", maxReason, strings.Join(strings.Fields(reason), " "))}
}

// errorMessage returns the message in an OAuth, Google or Azure error response, or "" for any other format.
func errorMessage(body []byte) string {
	var oauth struct {
		Error       string
		Description string `json:"error_description"`
		Message     string // App Service
	}
	if json.Unmarshal(body, &oauth) == nil {
		return cmp.Or(oauth.Description, oauth.Error, oauth.Message)
	}
	var api struct{ Error struct{ Message string } }
	if json.Unmarshal(body, &api) == nil {
		return api.Error.Message
	}
	return ""
}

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
	"strconv"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/messages/secret"
)

const (
	maxTries         = 3       // for each request. After that, the caller's retry interval applies.
	maxSmallResponse = 1 << 20 // bytes in a token, a metadata value or an error response
	maxReason        = 600     // characters of a provider's error message that are reported
)

// lookupTransport sends the requests of one lookup, including the OAuth library's requests. It retries throttled requests and server
// errors, and returns a statusError for every status except 200. A client therefore never follows a redirect with its credentials,
// and the library never quotes an error response.
type lookupTransport struct {
	ctx  context.Context // the library sends some requests without their context
	base http.RoundTripper
}

func (t lookupTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(cmp.Or[io.Reader](req.Body, http.NoBody))
	if err != nil {
		return nil, err
	}
	for tries := 1; ; tries++ {
		try := req.Clone(t.ctx)
		if len(body) > 0 {
			try.Body = io.NopCloser(bytes.NewReader(body))
		}
		resp, err := t.base.RoundTrip(try)
		if err != nil || resp.StatusCode == http.StatusOK {
			return resp, err
		}
		failure := readFailure(resp, credentialsIn(req.Header, string(body)))
		transient := failure.status == http.StatusTooManyRequests || failure.status >= http.StatusInternalServerError
		if !transient || tries == maxTries || !t.wait(retryDelay(resp.Header, tries)) {
			return nil, failure
		}
	}
}

// wait reports whether the delay has passed. It returns immediately if the lookup would time out first.
func (t lookupTransport) wait(delay time.Duration) bool {
	if deadline, ok := t.ctx.Deadline(); ok && delay >= time.Until(deadline) {
		return false
	}
	select {
	case <-time.After(delay):
		return true
	case <-t.ctx.Done():
		return false
	}
}

func retryDelay(header http.Header, tries int) time.Duration {
	if seconds, err := strconv.ParseUint(header.Get("Retry-After"), 10, 32); err == nil {
		return time.Duration(seconds) * time.Second
	}
	return backoff.Random(tries, 2*time.Second, 4*time.Second)
}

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

package http

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"strings"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/quota"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// httpError is an error with the HTTP status of its response.
type httpError struct {
	status int
	text   string
	allow  string // the Allow header, for status 405
	retry  bool   // send Retry-After, because a retry may succeed
	limit  string // the limit that the request exceeds, for the log; empty: another error
}

// Error implements error.
func (e *httpError) Error() string { return e.text }

// newError returns an error whose text is the body of the response.
func newError(status int, text string) *httpError { return &httpError{status: status, text: text} }

func missing(what string) *httpError { return newError(http.StatusBadRequest, "Missing "+what) }

// errTooManyConns rejects a request on a connection beyond the limit of its client.
var errTooManyConns = errors.New("Your IP is issuing too many concurrent connections, please rate limit your calls")

// errTooManyUnknownTokens rejects a client that has sent too many tokens that do not exist.
var errTooManyUnknownTokens = fmt.Errorf("%w: too many requests from this address used unknown tokens; use a valid token", wire.ErrACLNotFound)

// tooMany returns the error for a request that gets no slot. what is "requests" or "writes".
func (r *request) tooMany(what string, limit int) *httpError {
	return r.reject("http_"+what, fmt.Errorf("too many %s in flight at this agent (the limit is %d); nothing was done, try again", what, limit))
}

// tooLarge returns the error for a body that is too large. key is the configuration key of the
// limit; it is empty if the limit cannot be configured.
func tooLarge(size, limit int64, key string) *httpError {
	if key == "" {
		return overLimit("http_body", fmt.Sprintf("Request body(%d bytes) too large, max size: %d bytes.", size, limit))
	}
	return overLimit(key, fmt.Sprintf(
		"Request body(%d bytes) too large, max size: %d bytes. See https://www.consul.io/docs/agent/config/config-files#%s.", size, limit, key))
}

// overLimit returns the error for a request that is larger than a limit allows.
func overLimit(limit, text string) *httpError {
	return &httpError{status: http.StatusRequestEntityTooLarge, text: text, limit: limit}
}

// errorList returns one error for several, in the format of Consul (go-multierror).
func errorList(texts []string) *httpError {
	return newError(http.StatusInternalServerError, wire.ListErrors(texts).Error())
}

// notFound returns the error for a path without a route.
func notFound(path string) *httpError {
	if strings.Contains(path, "/v1/") {
		return newError(http.StatusNotFound, "Invalid URL path: not a recognized HTTP API endpoint\n") // clients match the whole text
	}
	return newError(http.StatusNotFound, "Invalid URL path: if attempting to use the HTTP API, ensure the path starts with '/v1/'\n")
}

// asHTTPError finds the status for an error of the agent. The default is 500, as in Consul,
// whose clients match the text.
func asHTTPError(err error) *httpError {
	var e *httpError
	if errors.As(err, &e) {
		return e
	}
	e = newError(http.StatusInternalServerError, err.Error())
	switch {
	case errors.Is(err, messages.ErrInvalidUpdate), errors.Is(err, endpoint.ErrValuesNotKept):
		e.status = http.StatusBadRequest
	case errors.Is(err, wire.ErrInvalidRequest), errors.Is(err, wire.ErrCASSecondary):
		e.status, e.text = http.StatusBadRequest, strings.TrimPrefix(wire.TextFrom(err, wire.ErrInvalidRequest, wire.ErrCASSecondary), wire.ErrInvalidRequest.Error()+": ")
	case errors.Is(err, wire.ErrCASConflict):
		e.status, e.text = http.StatusConflict, wire.TextFrom(err, wire.ErrCASConflict)
	case errors.Is(err, endpoint.ErrTokenUnchecked):
		e.status, e.retry, e.text = http.StatusServiceUnavailable, true, wire.TextFrom(err, endpoint.ErrTokenUnchecked)
	case wire.IsDenied(err):
		e.status = http.StatusForbidden
	case quota.Rejection(err) != "":
		e.status = http.StatusRequestEntityTooLarge
	case errors.Is(err, wire.ErrACLDisabled):
		e.status = http.StatusUnauthorized
	case errors.Is(err, wire.ErrRPCRateExceeded), errors.Is(err, wire.ErrRetryElsewhere):
		e.status, e.retry = http.StatusTooManyRequests, true
	case errors.Is(err, wire.ErrRetryLater):
		e.status, e.retry = http.StatusServiceUnavailable, true
	case errors.Is(err, endpoint.ErrOlderServer), credentialrpc.IsRejected(err):
		e.status = http.StatusBadRequest
	case errors.Is(err, credentialrpc.ErrNotSecure), errors.Is(err, messages.ErrNotRestarted):
		e.status = http.StatusConflict
	case errors.Is(err, messages.ErrUnknownService), errors.Is(err, messages.ErrUnknownCheck), errors.Is(err, messages.ErrUnknownActor):
		e.status = http.StatusNotFound
	case errors.Is(err, messages.ErrOverloaded):
		e.status, e.retry = http.StatusTooManyRequests, true
	case errors.Is(err, messages.ErrUnavailable), errors.Is(err, messages.ErrLeaving):
		e.status, e.retry = http.StatusServiceUnavailable, true
	}
	return e
}

// respondError answers with an error, and logs it.
func (a *api) respondError(w *writer, r *request, err error) {
	e := asHTTPError(err)
	if e.status == http.StatusTooManyRequests || errors.Is(err, wire.ErrRetryLater) { // a rate or concurrency limit
		r.share.Reject()
	}
	if e.limit != "" {
		a.limits.Refused(e.limit, "refused a request: "+e.text, zap.String("method", r.Method), zap.String("url", r.loggable()), zap.String("from", r.RemoteAddr))
	}
	switch {
	case errors.Is(err, context.Canceled) && r.Context().Err() != nil:
		a.log.Debug("Request cancelled", a.errorFields(r, err)...)
	case e.status >= http.StatusInternalServerError && isOwnFault(err):
		a.log.Error("Request error", a.errorFields(r, err)...)
	case e.status >= http.StatusInternalServerError:
		a.log.Warn("Request error", a.errorFields(r, err)...)
	default:
		a.log.Debug("Request error", a.errorFields(r, err)...)
	}
	if e.allow != "" {
		w.Header().Set("Allow", e.allow)
	}
	if e.retry {
		w.Header().Set("Retry-After", "1")
	}
	text, broken, _ := strings.Cut(e.text, wire.WouldBreak)
	if broken != "" { // programs compare the text with Consul's
		w.Header().Set(wire.WouldBreakHeader, shortened(broken))
	}
	if eventSourceShouldRetry(r, e) {
		a.respondStreamEnd(w, err)
		return
	}
	a.respondText(w, e.status, shortened(text))
}

// maxErrorText is how many bytes of an error a client gets. Many errors quote what is wrong, and
// that may be the whole body.
const maxErrorText = 4 << 10

// shortened leaves out the middle of a long text. The reason is at its beginning or at its end.
func shortened(text string) string {
	if len(text) <= maxErrorText {
		return text
	}
	const half = maxErrorText / 2
	return strings.ToValidUTF8(text[:half], "") + "…" + strings.ToValidUTF8(text[len(text)-half:], "")
}

// isOwnFault reports whether a request has failed on this agent's files. As in Consul, many invalid requests also get status 500.
func isOwnFault(err error) bool {
	return errors.As(err, new(*fs.PathError)) || errors.As(err, new(*os.LinkError))
}

// errorFields returns the fields of a log line about a failed request.
func (a *api) errorFields(r *request, err error) []zap.Field {
	return []zap.Field{
		zap.String("method", r.Method), zap.String("url", r.loggable()),
		zap.String("from", r.RemoteAddr), zap.Error(err),
	}
}

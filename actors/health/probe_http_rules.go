package health

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// httpStatus maps a response code to a check status. A list in the check replaces the corresponding default: 2xx for passing, and
// 429 for warning.
func httpStatus(run *wire.CheckType, code int) string {
	switch {
	case slices.Contains(run.PassingStatuses, code):
		return wire.HealthPassing
	case slices.Contains(run.WarningStatuses, code):
		return wire.HealthWarning
	case len(run.PassingStatuses) == 0 && code >= 200 && code <= 299:
		return wire.HealthPassing
	case len(run.WarningStatuses) == 0 && code == http.StatusTooManyRequests:
		return wire.HealthWarning
	default:
		return wire.HealthCritical
	}
}

// evaluateResponse returns the result for a response, with up to limit bytes of its body. A response that would pass is critical if
// its body lacks the required text.
func evaluateResponse(run *wire.CheckType, resp *http.Response, limit int) result {
	status, summary, read := httpStatus(run, resp.StatusCode), resp.Status, limit
	search := status == wire.HealthPassing && run.BodyContains != ""
	if search {
		read = wire.MaxCheckBody
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, int64(read))) // see watchedBody for errors
	if search && !bytes.Contains(body, []byte(run.BodyContains)) {
		status = wire.HealthCritical
		summary += fmt.Sprintf(", but the required text is not in the first %d bytes of the body", len(body))
		if err != nil {
			summary += fmt.Sprintf(" (%s)", err)
		}
	}
	return result{status, summary + " Output: " + string(body[:min(len(body), limit)])}
}

// watchedBody records how a response body arrives.
type watchedBody struct {
	io.ReadCloser
	size                     int
	opened, lastData, failed time.Time
	err                      error // the first one, except for the regular end
}

// Read implements io.Reader.
func (b *watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if n > 0 {
		b.size, b.lastData = b.size+n, time.Now()
	}
	if err != nil && !errors.Is(err, io.EOF) && b.err == nil {
		b.err, b.failed = err, time.Now()
	}
	return n, err
}

// broken reports whether a client would have failed to read the body.
func (b *watchedBody) broken(resp *http.Response, timedOut bool) bool {
	switch {
	case b.err == nil || resp.ContentLength >= 0:
		return b.err != nil
	case !timedOut: // a simple responder ends its body with a reset if it has not read the request
		return len(resp.TransferEncoding) > 0 || resp.ProtoMajor > 1 || resp.Uncompressed
	case strings.HasPrefix(resp.Header.Get("Content-Type"), "text/event-stream"): // it may be silent for long
		return false
	default: // a stream must still send data in the second half of the wait
		return b.size == 0 || b.lastData.Sub(b.opened) <= b.failed.Sub(b.lastData)
	}
}

// maxDrainedBody limits the bytes that a check reads only to discard them.
const maxDrainedBody = 16 << 20

// drain reads the rest of a response within the check's timeout, so that the service does not see a connection reset.
func drain(resp *http.Response) {
	if resp.StatusCode != http.StatusSwitchingProtocols { // that body is the connection itself, which has no timeout
		_, _ = io.CopyN(io.Discard, resp.Body, maxDrainedBody) // see watchedBody for errors
	}
}

// redirectPolicy returns a check's http.Client.CheckRedirect. A redirect whose status the check lists is the result, and a client
// certificate is presented only to the host that the check names.
func redirectPolicy(run *wire.CheckType) func(*http.Request, []*http.Request) error {
	return func(next *http.Request, via []*http.Request) error {
		switch code := next.Response.StatusCode; {
		case run.DisableRedirects, slices.Contains(run.PassingStatuses, code), slices.Contains(run.WarningStatuses, code):
			return http.ErrUseLastResponse
		case run.TLSCertFile != "" && !strings.EqualFold(next.URL.Host, via[0].URL.Host):
			return fmt.Errorf("a check with a client certificate does not follow redirects away from %s", via[0].URL.Host)
		default:
			drain(next.Response)
			return withholdCredentials(next, via)
		}
	}
}

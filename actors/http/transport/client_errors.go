package transport

import (
	"io"
	"log"
	"net"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
	"github.com/actor-consul/consul/actors/lib/util/throttle"
)

// ClientErrors is a rate-limited log of clients that speak TLS to the HTTP port, speak plain
// HTTP to the HTTPS port, or have a certificate that is refused. The same text about the
// same client is logged once in ten minutes. ClientErrors is kept when the HTTP actor
// restarts, so that a restart does not repeat the lines. Any goroutine may use it.
type ClientErrors struct {
	log   *zap.Logger
	lines *throttle.Shared[string] // by client and text
}

// NewClientErrors returns ClientErrors that log to log.
func NewClientErrors(log *zap.Logger) *ClientErrors {
	return &ClientErrors{log: log, lines: throttle.Share(throttle.Lines[string]{Every: 10 * time.Minute, Max: 256})}
}

// refused counts a connection that was refused, and logs it.
func (e *ClientErrors) refused(from, text string, fields ...zap.Field) {
	countRefused()
	client, _, err := net.SplitHostPort(from)
	if err != nil {
		client = from
	}
	if _, ok := e.lines.Allow(client + " " + text); ok {
		e.log.Warn(text, append(fields, zap.String("from", from))...)
	}
}

// errorLog returns the logger for the errors of net/http. Failed TLS handshakes are logged
// as warnings for the operator, panics as errors, and other errors at level DEBUG.
func (e *ClientErrors) errorLog() *log.Logger { return log.New(errorLog{e}, "", 0) }

type errorLog struct{ *ClientErrors }

// Write implements io.Writer. A line reads "http: TLS handshake error from ADDRESS: REASON".
func (l errorLog) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	about, ofTLS := strings.CutPrefix(text, "http: TLS handshake error from ")
	from, reason, found := strings.Cut(about, ": ")
	if ofTLS && found && reason != io.EOF.Error() { // EOF: the client only tests whether the port is open
		l.refused(from, "rejected a connection to the HTTPS port", zap.String("reason", reason))
	} else if about, panicked := strings.CutPrefix(text, "http: panic serving "); panicked { // net/http logs it while it recovers
		reason, _, _ := strings.Cut(about, "\n")
		panics.Log(l.log, "panic while serving a connection", reason)
	} else {
		l.log.Debug(text)
	}
	return len(line), nil
}

package dataplane

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/messages/wire"
)

// accessLog writes one line per HTTP request, and one per TCP connection.
type accessLog struct {
	settings wire.AccessLogsConfig
	format   traffic.LogFormat
	out      *accessOutput
	dropped  func() // counts a lost line
}

// newAccessLog returns the access log for the settings, or nil if logging is off. It reuses last if the settings are unchanged.
func (p *sidecar) newAccessLog(s wire.AccessLogsConfig, last *accessLog) (*accessLog, error) {
	if !s.Enabled || last != nil && last.settings == s {
		if !s.Enabled {
			last = nil
		}
		return last, nil
	}
	l := &accessLog{settings: s, dropped: p.stats.accessDropped.Inc}
	var err error
	if l.format, err = traffic.NewLogFormat(&s); err != nil {
		return nil, err
	}
	l.out = p.cfg.Lifecycle.accessOutputs.open(&s, p.cfg.Logger.Named("proxy"))
	return l, nil
}

// problems returns why the log cannot be written, if it cannot.
func (l *accessLog) problems() []error {
	if l != nil {
		if err := l.out.failure.Load(); err != nil {
			return []error{*err}
		}
	}
	return nil
}

// accessEntry holds the log fields of one request or TCP connection.
type accessEntry struct {
	begun             time.Time
	conn              net.Conn
	request           *http.Request // nil for a TCP connection
	status            int
	received          atomic.Int64
	sent              int64
	upstream, cluster string
	err               error // why it was not forwarded
}

func (l *accessLog) write(a *accessEntry) {
	if l != nil {
		l.out.write(l.format.Line(a.value), l.dropped)
	}
}

// value returns the value of an Envoy command operator, or nil.
func (a *accessEntry) value(name, argument string) any {
	switch name {
	case "START_TIME":
		return a.begun.UTC().Format("2006-01-02T15:04:05.000Z")
	case "DURATION":
		return time.Since(a.begun).Milliseconds()
	case "RESPONSE_CODE":
		return a.status
	case "RESPONSE_FLAGS":
		return a.flag()
	case "BYTES_RECEIVED":
		return a.received.Load()
	case "BYTES_SENT":
		return a.sent
	case "UPSTREAM_HOST":
		return known(a.upstream)
	case "UPSTREAM_CLUSTER":
		return known(a.cluster)
	case "DOWNSTREAM_REMOTE_ADDRESS":
		return a.conn.RemoteAddr().String()
	case "DOWNSTREAM_LOCAL_ADDRESS":
		return a.conn.LocalAddr().String()
	case "REQUESTED_SERVER_NAME":
		if secure, ok := layer[*tls.Conn](a.conn); ok {
			return known(secure.ConnectionState().ServerName)
		}
	case "DOWNSTREAM_PEER_URI_SAN":
		if certs := certsOf(a.conn); certs != nil {
			return certs[0].URIs[0].String()
		}
	case "UPSTREAM_TRANSPORT_FAILURE_REASON":
		if errors.As(a.err, new(notConnected)) {
			return a.err.Error()
		}
	case "CONNECTION_TERMINATION_DETAILS", "RESPONSE_CODE_DETAILS":
		if errors.Is(a.err, errDenied) && (a.request == nil) == (name == "CONNECTION_TERMINATION_DETAILS") {
			return "rbac_access_denied_matched_policy[none]"
		}
	case "PROTOCOL", "REQ":
		return a.ofRequest(name, argument)
	}
	return nil
}

func (a *accessEntry) ofRequest(name, argument string) any {
	switch {
	case a.request == nil:
		return nil
	case name == "PROTOCOL":
		return a.request.Proto
	}
	return a.header(argument)
}

func known(text string) any {
	if text == "" {
		return nil
	}
	return text
}

// flags maps errors to Envoy's response flags.
var flags = map[error]string{errNoRoute: "NR", errUnhealthy: "UH", errOverloaded: "UO", errTimeout: "UT", errIdle: "SI", context.Canceled: "DC", errDenied: "-"}

func (a *accessEntry) flag() string {
	for err, flag := range flags {
		if errors.Is(a.err, err) {
			return flag
		}
	}
	switch {
	case errors.As(a.err, new(notConnected)):
		return "UF"
	case a.err != nil:
		return "UC"
	}
	return "-"
}

// header returns the first request header that is present, from a list such as "X-A?:PATH".
func (a *accessEntry) header(names string) any {
	for name := range strings.SplitSeq(names, "?") {
		value := ""
		switch strings.ToUpper(name) {
		case ":METHOD":
			value = a.request.Method
		case ":PATH":
			value = a.request.RequestURI
		case ":AUTHORITY":
			value = a.request.Host
		default:
			value = a.request.Header.Get(name)
		}
		if value != "" {
			return value
		}
	}
	return nil
}

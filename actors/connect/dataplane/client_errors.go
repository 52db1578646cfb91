package dataplane

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/actor-consul/consul/actors/connect/dataplane/http1"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// A client's errors never count against an instance. Otherwise one client could eject instances for all others.
var (
	errMalformed   = errors.New("invalid method, target, host or trailer name")
	errRequestBody = errors.New("the request body could not be read")
	errHeaderSize  = errors.New("the request headers are too large")
)

// wellFormed reports whether a request can be forwarded in both HTTP versions. net/http's HTTP/2 server accepts some that cannot.
func wellFormed(r *http.Request) bool {
	if u := r.URL; u.Scheme != "" && (r.ProtoMajor == 2 || u.Host == "" || u.Scheme != "http" && u.Scheme != "https") {
		return false
	}
	if r.ProtoMajor != 2 {
		return true
	}
	for name := range r.Trailer {
		if !httpguts.ValidHeaderFieldName(name) {
			return false
		}
	}
	return httpguts.ValidHeaderFieldName(r.Method) && httpguts.ValidHostHeader(r.Host) && !strings.Contains(r.RequestURI, " ")
}

// clientError returns the client's error that made an attempt fail, or nil. net/http does not export its errors, so
// TestClientErrors checks their texts.
func clientError(err error, body *attemptBody) error {
	switch {
	case err == nil:
		return nil
	case body.unreadable():
		return errRequestBody
	case errors.Is(err, http1.ErrTarget), strings.HasSuffix(err.Error(), "invalid Host header"): // a route can derive Host from a header
		return errMalformed
	case strings.HasSuffix(err.Error(), "request header list larger than peer's advertised limit"):
		return errHeaderSize
	}
	return nil
}

// badRequestTexts lists the texts with which an instance's proxy rejects a request as invalid.
var badRequestTexts = []string{match.ErrInvalidPath.Error(), match.ErrEscapedSlash.Error(), match.ErrUnderscore.Error(), proxy.AmbiguousPathText}

// provoked reports whether a response looks like a failure only because of the request: an HTTP/2 service cannot upgrade a connection,
// and a gRPC client gets a proxy's status 400 as INTERNAL.
func provoked(r *http.Request, resp *reply, http2 bool) bool {
	return resp != nil && (http2 && r.Header["Upgrade"] != nil || slices.Contains(badRequestTexts, resp.Header.Get("Grpc-Message")))
}

package dataplane

import (
	"errors"
	"net/http"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// The bodies of responses that the proxy generates itself. They match Envoy's.
const (
	textDenied      = "RBAC: access denied"
	textIdle        = "stream timeout"
	textTimeout     = "upstream request timeout"
	textUnreachable = "upstream connect error or disconnect/reset before headers"
	textUnhealthy   = "no healthy upstream"
)

// sendLocalReply sends a response that the proxy generates itself. A gRPC client gets a gRPC status.
func sendLocalReply(w http.ResponseWriter, r *http.Request, status int, text string) {
	h := w.Header()
	if strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
		code, known := grpcCodes[status]
		if !known {
			code = codes.Unknown
		}
		h.Set("Content-Type", "application/grpc")
		h.Set("Grpc-Status", strconv.Itoa(int(code)))
		h.Set("Grpc-Message", text)
		w.WriteHeader(http.StatusOK)
		return
	}
	if text != "" && h["Content-Type"] == nil {
		h.Set("Content-Type", "text/plain")
	}
	h.Set("Content-Length", strconv.Itoa(len(text)))
	w.WriteHeader(status)
	_, _ = w.Write([]byte(text))
}

const overloadedHeader = "X-Envoy-Overloaded"

// grpcCodes maps HTTP statuses to gRPC status codes, as gRPC clients do.
var grpcCodes = map[int]codes.Code{
	http.StatusBadRequest: codes.Internal, http.StatusUnauthorized: codes.Unauthenticated, http.StatusForbidden: codes.PermissionDenied,
	http.StatusNotFound: codes.Unimplemented, http.StatusTooManyRequests: codes.Unavailable, http.StatusBadGateway: codes.Unavailable,
	http.StatusServiceUnavailable: codes.Unavailable, http.StatusGatewayTimeout: codes.Unavailable,
}

// fail responds to a request that could not be forwarded or got no response.
func (x *exchange) fail(err error) {
	status, text := http.StatusServiceUnavailable, textUnreachable
	switch x.err = err; {
	case errors.Is(err, errDenied):
		status, text = http.StatusForbidden, textDenied
	case errors.Is(err, errRateLimited):
		status, text = http.StatusTooManyRequests, proxy.RateLimitedText
	case errors.Is(err, errAmbiguousPath):
		status, text = http.StatusBadRequest, proxy.AmbiguousPathText
	case errors.Is(err, errMalformed), errors.Is(err, errRequestBody):
		status, text = http.StatusBadRequest, err.Error()
	case errors.Is(err, errHeaderSize):
		status, text = http.StatusRequestHeaderFieldsTooLarge, err.Error()
	case errors.Is(err, errUnenforceable):
		text = proxy.RefusedText
	case errors.Is(err, errNoRoute):
		status, text = http.StatusNotFound, ""
	case errors.Is(err, errOverloaded):
		x.w.Header().Set(overloadedHeader, "true")
		text += ". reset reason: overflow"
	case errors.Is(err, errUnhealthy):
		text = textUnhealthy
	case errors.Is(err, errTimeout):
		status, text = http.StatusGatewayTimeout, textTimeout
	case errors.Is(err, errUploadIdle):
		status, text = http.StatusRequestTimeout, textIdle
	case errors.Is(err, errIdle):
		status, text = http.StatusGatewayTimeout, textIdle
	case x.r.Context().Err() != nil:
		panic(http.ErrAbortHandler) // the client is gone; returning would send a response
	}
	x.status, x.sent = status, int64(len(text))
	x.changeResponse(&http.Response{StatusCode: status, Header: x.w.Header()})
	sendLocalReply(x.w, x.r, status, text)
}

package dataplane

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
)

// normalize rewrites the request, so that authorization and the service see the same one. It returns false if
// it has responded with a rejection or a redirect.
func (x *exchange) normalize(n match.Normalization) bool {
	raw := match.RawPath(x.r.URL)
	path, redirect, err := n.Path(raw)
	if err == nil && strings.Contains(x.r.URL.RawQuery, "#") {
		err = match.ErrInvalidPath
	}
	if err == nil {
		err = n.Headers(x.r.Header)
	}
	if err == nil && path != raw {
		setRawPath(x.r.URL, path)
	}
	var text string
	switch {
	case err != nil:
		x.status, x.err, text = http.StatusBadRequest, err, err.Error()
	case redirect && strings.HasPrefix(x.r.Header.Get("Content-Type"), "application/grpc"): // gRPC clients do not follow redirects
		x.status = http.StatusBadRequest
	case redirect:
		x.status = http.StatusTemporaryRedirect
		x.w.Header().Set("Location", "/"+strings.TrimLeft(match.RawTarget(x.r.URL), `/\`)) // "//host" would name another server
	default:
		return true
	}
	x.sent = int64(len(text))
	sendLocalReply(x.w, x.r, x.status, text)
	return false
}

func setRawPath(u *url.URL, raw string) {
	u.Path, u.RawPath = raw, raw
	if decoded, err := url.PathUnescape(raw); err == nil {
		u.Path = decoded
	}
}

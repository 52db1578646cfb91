package dataplane

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// maxDenialBody limits how many bytes of an authorization service's response are read.
const maxDenialBody = 64 << 10

// checkOverHTTP sends a copy of the request to an HTTP authorization service. Status 200 allows it, 5xx is a failure, and any other
// response goes to the client.
func (p *sidecar) checkOverHTTP(ctx context.Context, x *exchange, authz *proxy.Authz, to *authzEndpoint, body *authzBody) (*denial, error) {
	r, err := authzRequest(ctx, x.r, authz, to.address, body)
	if err != nil {
		return nil, err
	}
	connections := p.targets.of(to.key(), to.maxAge(), p.authzDialer(to.target))
	var transport http.RoundTripper = connections.h1
	if to.target != nil && to.target.HTTP2 {
		transport = connections.h2
	}
	resp, err := transport.RoundTrip(r)
	if !errors.Is(ctx.Err(), context.Canceled) && clientError(err, nil) == nil {
		to.report(err != nil || resp.StatusCode >= http.StatusInternalServerError)
	}
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= http.StatusInternalServerError {
		return nil, fmt.Errorf("unexpected HTTP status %d", resp.StatusCode)
	}
	text, _ := io.ReadAll(io.LimitReader(resp.Body, maxDenialBody)) // the status has decided, even if the body is cut short
	if resp.StatusCode == http.StatusOK {
		applyAllowed(x, authz, resp.Header)
		return nil, nil
	}
	denied, allowed := &denial{status: resp.StatusCode, header: http.Header{}, body: string(text)}, authz.HttpService.AuthorizationResponse.AllowedClientHeaders
	for name, values := range resp.Header {
		if len(allowed) == 0 || name == "Www-Authenticate" || name == "Location" || matchesName(authz, allowed, name) {
			denied.header[name] = values
		}
	}
	return denied, nil
}

// authzRequest builds the request to the service: the method, path, Host and Authorization of the original, and the allowed headers.
func authzRequest(ctx context.Context, original *http.Request, authz *proxy.Authz, address string, body *authzBody) (*http.Request, error) {
	service := authz.HttpService
	r, err := http.NewRequestWithContext(ctx, original.Method, "http://"+address, http.NoBody)
	if err != nil {
		return nil, err
	}
	r.URL.RawQuery = original.URL.RawQuery
	setRawPath(r.URL, "/"+strings.TrimPrefix(service.PathPrefix+match.RawPath(original.URL), "/"))
	for name, values := range original.Header {
		if name == "Authorization" || name != "Content-Length" && name != partialHeader && matchesName(authz, service.AuthorizationRequest.AllowedHeaders, name) {
			r.Header[name] = []string{joined(name, values)}
		}
	}
	removeHopHeaders(r.Header)
	for _, h := range service.AuthorizationRequest.HeadersToAdd {
		r.Header.Set(h.Key, h.Value)
	}
	r.Host = original.Host
	if host := r.Header.Get("Host"); host != "" {
		r.Host = host
		r.Header.Del("Host")
	}
	if body != nil && len(body.data) > 0 {
		r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body.data)), int64(len(body.data))
		r.Header.Set(partialHeader, strconv.FormatBool(body.partial))
	}
	return r, nil
}

// joined merges the values of a header into one, so that a service which reads only the first value misses none.
func joined(name string, values []string) string {
	if name == "Cookie" {
		return strings.Join(values, "; ")
	}
	return strings.Join(values, ",")
}

// applyAllowed copies headers from the response that allows a request to that request, and to the eventual response.
func applyAllowed(x *exchange, authz *proxy.Authz, from http.Header) {
	lists := &authz.HttpService.AuthorizationResponse
	removeHopHeaders(from)
	delete(from, "Content-Length")
	for name, values := range from {
		if matchesName(authz, lists.AllowedUpstreamHeaders, name) {
			x.r.Header[name] = slices.Clone(values)
		} else if matchesName(authz, lists.AllowedUpstreamHeadersToAppend, name) {
			x.r.Header[name] = append(x.r.Header[name], values...)
		}
		if matchesName(authz, lists.AllowedClientHeadersOnSuccess, name) {
			x.w.Header()[name] = append(x.w.Header()[name], values...)
		}
	}
	for _, list := range from["X-Envoy-Auth-Headers-To-Remove"] {
		for name := range strings.SplitSeq(list, ",") {
			x.r.Header.Del(strings.TrimSpace(name))
		}
	}
}

// matchesName reports whether one of the matchers selects a header. Like Envoy, it compares the name in lower case.
func matchesName(authz *proxy.Authz, matchers []extension.Match, name string) bool {
	name = strings.ToLower(name)
	return slices.ContainsFunc(matchers, func(m extension.Match) bool {
		text := m.Exact + m.Prefix + m.Suffix + m.Contains // only one is set
		if m.IgnoreCase {
			text = strings.ToLower(text)
		}
		switch {
		case m.Exact != "":
			return name == text
		case m.Prefix != "":
			return strings.HasPrefix(name, text)
		case m.Suffix != "":
			return strings.HasSuffix(name, text)
		case m.Contains != "":
			return strings.Contains(name, text)
		}
		return authz.Patterns[m.SafeRegex].MatchString(name)
	})
}

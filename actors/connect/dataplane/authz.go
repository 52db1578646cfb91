package dataplane

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/portclaim"
)

// This file implements builtin/ext-authz, with the behaviour of Envoy's filter. Inbound checks run after the intentions.

// authzTimeout is Envoy's default.
const authzTimeout = 200 * time.Millisecond

var (
	errAuthzDenied = errors.New("the authorization service denied the request")
	errNotHTTP     = errors.New("the listener authorizes each HTTP request, but the client does not speak HTTP")
)

// denial is the response for a client whose request is denied.
type denial struct {
	status int
	header http.Header
	body   string
}

// authzBody is the part of a request body that the authorization service receives.
type authzBody struct {
	data    []byte
	partial bool
}

// partialHeader tells the authorization service whether it has received only the beginning of the body.
const partialHeader = "X-Envoy-Auth-Partial-Body"

// authorize applies the checks of one direction to a request. If it returns false, it has responded.
func (p *sidecar) authorize(x *exchange, checks *proxy.Checks) bool {
	if checks.Requests != nil {
		x.fail(unenforceable(checks.Requests))
		return false
	}
	for _, authz := range checks.Authz {
		denied, err := p.checkRequest(x, authz)
		if err != nil {
			p.log.Info("the authorization service failed", zap.Bool("allowed", authz.FailOpen), zap.Error(err))
			if authz.FailOpen {
				continue
			}
			denied = &denial{status: http.StatusForbidden}
			if authz.StatusOnError != nil {
				denied.status = *authz.StatusOnError
			}
		}
		if denied != nil {
			x.deny(denied)
			return false
		}
	}
	return true
}

// deny sends the response that an authorization service has chosen.
func (x *exchange) deny(d *denial) {
	if d.status < http.StatusOK || d.status > 599 {
		d.status = http.StatusForbidden
	}
	removeHopHeaders(d.header)
	x.err, x.status, x.sent = errAuthzDenied, d.status, int64(len(d.body))
	for name, values := range d.header {
		if name != "Content-Length" {
			x.w.Header()[name] = values
		}
	}
	sendLocalReply(x.w, x.r, d.status, d.body)
}

// checkRequest calls one authorization service. If that allows the request, the changes that it asks for have been applied.
func (p *sidecar) checkRequest(x *exchange, authz *proxy.Authz) (*denial, error) {
	body, denied := bufferBody(x.r, authz)
	if denied != nil {
		return denied, nil
	}
	ctx, cancel := context.WithTimeout(x.r.Context(), extension.Duration(authz.Target().Timeout, authzTimeout))
	defer cancel()
	to, err := endpointOf(x.plan, authz.Upstream, authz.Target())
	if err != nil {
		return nil, err
	}
	if authz.HttpService != nil {
		return p.checkOverHTTP(ctx, x, authz, to, body)
	}
	return p.checkOverGRPC(ctx, x, authz, to, body)
}

// bufferBody reads as much of the body as WithRequestBody asks for. The request can still be forwarded whole.
func bufferBody(r *http.Request, authz *proxy.Authz) (*authzBody, *denial) {
	with := authz.WithRequestBody
	if with == nil || r.ContentLength == 0 {
		return nil, nil
	}
	limit := int64(with.MaxRequestBytes)
	data, err := io.ReadAll(io.LimitReader(r.Body, limit+1))
	partial := int64(len(data)) > limit
	switch {
	case err != nil:
		return nil, &denial{status: http.StatusBadRequest}
	case partial && !with.AllowPartialMessage:
		return nil, &denial{status: http.StatusRequestEntityTooLarge, body: "Payload Too Large"}
	}
	r.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(data), r.Body), r.Body}
	return &authzBody{data[:min(int64(len(data)), limit)], partial}, nil
}

// checked wraps a connector so that a TCP connection must pass the checks of its direction first.
func (p *sidecar) checked(c net.Conn, checksOf func(*activePlan) *proxy.Checks, connect connector) connector {
	return func() (net.Conn, func(), error) {
		checks := checksOf(p.active.Load())
		p.keepWhile(c, func(now *activePlan) bool { return !addsChecks(checks, checksOf(now)) })
		if checks.Connections != nil {
			return nil, nil, checks.Connections
		}
		for _, authz := range checks.Authz {
			if authz.GrpcService == nil {
				continue // it is optional, or Connections would be set
			}
			if allowed, err := p.checkConnection(c, authz); err != nil && !authz.FailOpen {
				return nil, nil, fmt.Errorf("the authorization service failed: %w", err)
			} else if err == nil && !allowed {
				return nil, nil, errAuthzDenied
			}
		}
		return connect()
	}
}

// authzEndpoint is one instance of an authorization service or a log collector.
type authzEndpoint struct {
	address  string
	target   *traffic.Target // nil: the service listens on this host, without TLS
	instance *traffic.Instance
}

// endpointOf picks an instance of an extension's target. upstream is "" if the target is a URI.
func endpointOf(plan *activePlan, upstream string, to *extension.Target) (*authzEndpoint, error) {
	if upstream == "" {
		host, port, _ := to.Address()
		return &authzEndpoint{address: net.JoinHostPort(host, strconv.Itoa(port))}, nil
	}
	u := plan.Upstreams[upstream]
	if u == nil {
		return nil, errNoRoute
	}
	route, ok := u.Route(&traffic.Request{Path: "/", Header: http.Header{}}, rand.IntN)
	target := u.Target(route, time.Now())
	if !ok || target == nil {
		return nil, errNoRoute
	}
	instance := target.Pool.Pick(choiceOf(route, target, 0))
	if instance == nil {
		return nil, errUnhealthy
	}
	return &authzEndpoint{instance.Address, target, instance}, nil
}

// key identifies the connections to the endpoint's service.
func (e *authzEndpoint) key() string { return "authz " + cmp.Or(e.target, &traffic.Target{}).Key }

func (e *authzEndpoint) maxAge() time.Duration { return cmp.Or(e.target, &traffic.Target{}).MaxAge }

// authzDialer returns the function that connects to an endpoint's service.
func (p *sidecar) authzDialer(target *traffic.Target) dialer {
	return func(ctx context.Context, address string, protocols ...string) (net.Conn, error) {
		if target == nil {
			return (&net.Dialer{Control: p.dialControl(portclaim.Calls, address)}).DialContext(ctx, "tcp", address)
		}
		return p.dial(ctx, target, address, protocols...)
	}
}

// report records the outcome of a call, so that a failing instance is ejected.
func (e *authzEndpoint) report(failed bool) {
	if e.target != nil {
		e.target.Pool.Report(e.instance, failed, time.Now())
	}
}

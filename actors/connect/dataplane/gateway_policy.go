package dataplane

import (
	"errors"
	"fmt"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
)

var (
	errUnenforceable = errors.New("the configuration cannot be enforced")
	errTLSChanged    = errors.New("the listener's TLS setting has changed since the client connected")
)

// unenforceable marks the reason why a listener or route refuses traffic.
func unenforceable(why error) error { return fmt.Errorf("%w: %w", errUnenforceable, why) }

// forwardToHost forwards a request to the virtual host of an ingress or API gateway, if the policy of its rule allows it.
func (p *sidecar) forwardToHost(x *exchange, at *traffic.FilterChain) {
	if (at.TLS != nil) != x.from.secure {
		x.w.Header().Set("Connection", "close")
		x.fail(unenforceable(errTLSChanged))
		return
	}
	if at.Policies != nil && !x.normalize(match.NormalizationOf(x.plan.Mesh)) {
		return
	}
	x.setForwarded()
	host := at.Hosts.Find(x.r.Host)
	if host != nil && at.Policies != nil {
		delete(x.r.Header, traffic.CertHeader) // the policy must see the request that is routed
		request := requestOf(x.r)
		tokens := p.verifiedJWTs(at.Policies.Providers, x.r, request, func(claims traffic.JWTClaims) bool {
			allowed, _ := at.Policies.Allow(host, request, claims)
			return allowed
		})
		if allowed, err := at.Policies.Allow(host, requestOf(x.r), tokens); err != nil {
			x.fail(unenforceable(err))
			return
		} else if !allowed {
			x.fail(errDenied)
			return
		}
	}
	p.forwardToUpstream(x, host)
}

package proxy

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
)

// Forwarding makes an ingress or API gateway set X-Forwarded-For and X-Forwarded-Proto itself.
type Forwarding struct {
	// Trusted lists the networks of the load balancers in front of the gateway. Their headers are kept, and their address is appended
	// to X-Forwarded-For.
	Trusted []netip.Prefix
	// AppendOnly treats every client like a load balancer, so only the last address in X-Forwarded-For is reliable. It is the default.
	AppendOnly bool
}

// ForwardedHeaders lists the headers in which a proxy describes the original request. They are removed from an untrusted client's requests.
var ForwardedHeaders = []string{
	"X-Forwarded-For", "X-Forwarded-Proto", "X-Forwarded-Host", "X-Forwarded-Port", "X-Real-Ip", "Forwarded", "X-Envoy-External-Address",
}

// RemovedHeaders returns the headers that a gateway removes before it appends the client's address. They include aliases, which a
// service could read as later lines of the header.
func RemovedHeaders(trusted bool) []string {
	if trusted {
		return match.HeaderAliases("X-Forwarded-For")
	}
	all := slices.Clone(ForwardedHeaders)
	for _, name := range ForwardedHeaders {
		all = append(all, match.HeaderAliases(name)...)
	}
	return all
}

// Forwarding returns nil if the gateway leaves the headers unchanged. An invalid setting never adds trust: the result is still usable.
func (g *Gateway) Forwarding() (f *Forwarding, err error) {
	switch g.ForwardedHeaders {
	case "":
		if g.TrustedProxies == nil { // an empty list trusts no client
			return &Forwarding{AppendOnly: true}, nil
		}
	case "keep":
		if len(g.TrustedProxies) == 0 {
			return nil, nil
		}
	case "replace":
	default:
		err = fmt.Errorf(`forwarded_headers: unknown value %q is treated as "replace": use "keep" or "replace"`, g.ForwardedHeaders)
	}
	f = &Forwarding{}
	for _, text := range g.TrustedProxies {
		network, invalid := parseNetwork(text)
		if invalid != nil {
			err = errors.Join(err, fmt.Errorf("trusted_proxies: %q is ignored: %w", text, invalid))
		} else if !slices.Contains(f.Trusted, network) {
			f.Trusted = append(f.Trusted, network)
		}
	}
	return f, err
}

func parseNetwork(text string) (netip.Prefix, error) {
	network, err := netip.ParsePrefix(text)
	if address, notAddress := netip.ParseAddr(text); notAddress == nil {
		network, err = address.Unmap().Prefix(address.Unmap().BitLen())
	}
	switch {
	case err != nil || network.Addr().Is4In6():
		return network, errors.New("expected an IP address, or a network such as 10.0.0.0/24")
	case network.Bits() == 0:
		return network, errors.New("it would trust every client")
	}
	return network.Masked(), nil
}

// Trusts reports whether a client's headers are kept.
func (f *Forwarding) Trusts(client netip.Addr) bool {
	return f.AppendOnly || slices.ContainsFunc(f.Trusted, func(network netip.Prefix) bool { return network.Contains(client) })
}

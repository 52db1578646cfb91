package proxy

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"
)

// HashesSource reports whether TCP connections are balanced by their source address. The other hash policies need a request.
func HashesSource(lb *api.LoadBalancer) bool {
	return lb != nil && slices.ContainsFunc(lb.HashPolicies, func(p api.HashPolicy) bool { return p.SourceIP })
}

// Generation changes whenever a proxy must stop reusing its HTTP connections through the target's mesh gateways, and is "" without
// gateways. A gateway picks an instance once for each connection, so the value depends on the healthy instances. It also changes with
// each renewal, because a gateway that lags behind the proxy sends new connections to the previous instances.
func (t *Target) Generation(onlyPassing bool) string {
	if t.Gateways == nil || t.Instances == nil {
		return ""
	}
	type key struct{ onlyPassing bool }
	sum := Derive(&t.Instances.Derived, key{onlyPassing}, func() (sum uint64) {
		for i := range t.Instances.Nodes {
			n := &t.Instances.Nodes[i]
			if healthy, _ := HealthOf(n, onlyPassing); healthy {
				hash := sha256.Sum256([]byte(HostPort(AddressOf(n, n.Node.Datacenter))))
				sum += binary.BigEndian.Uint64(hash[:]) // independent of the order
			}
		}
		return sum
	})
	if sum == 0 {
		return ""
	}
	return fmt.Sprintf("%x-%d", sum, t.Renewals)
}

// GatewayConnectionAge trades the time that requests can reach a previous instance against TLS handshakes between datacenters.
const GatewayConnectionAge = 20 * time.Second

// ConnectionAgeOf converts mesh_gateway_connection_age_ms. For 0, and with an error, it returns GatewayConnectionAge.
func ConnectionAgeOf(ms int) (time.Duration, error) {
	const least, most = 1000, 3600000
	switch {
	case ms == 0:
		return GatewayConnectionAge, nil
	case ms < least || ms > most:
		return GatewayConnectionAge, fmt.Errorf("mesh_gateway_connection_age_ms is %d, which is out of range: use %d to %d", ms, least, most)
	}
	return time.Duration(ms) * time.Millisecond, nil
}

// ConnectionAge returns how long an HTTP connection to the target accepts new requests, or 0 for no limit. Like a renewal, it covers a
// mesh gateway that lags behind the proxy, but it keeps the pool and the ejections. t may be nil.
func (t *Target) ConnectionAge(configured time.Duration) time.Duration {
	if t == nil || t.Gateways == nil {
		return 0
	}
	return configured
}

// WithoutRenewals returns the target for a proxy that applies ConnectionAge instead. t may be nil.
func (t *Target) WithoutRenewals() *Target {
	if t == nil || t.Gateways == nil {
		return t
	}
	steady := *t
	steady.Renewals = 0
	return &steady
}

package proxy

import "strings"

// A caller selects a named port through ALPN. The SNI stays the service's own, so mesh gateways forward the connection unchanged.

// AnyPortALPN follows the requested port in the caller's ALPN list. Envoy matches only exact values, and uses this one to reject
// ports that it does not have. It is also the prefix of every port's value.
const AnyPortALPN = "consul-port~"

// PortALPN returns the ALPN value that selects a named port.
func PortALPN(name string) string { return AnyPortALPN + name }

// RequestedPort returns the port name in a caller's ALPN list, or "" for the default port.
func RequestedPort(offered []string) string {
	for _, protocol := range offered {
		if name, ok := strings.CutPrefix(protocol, AnyPortALPN); ok {
			return name
		}
	}
	return ""
}

// NamedPort is the named port that an upstream leads to.
type NamedPort struct {
	Name string
	// Numbers lists the port's numbers on the instances. A transparent proxy matches them at the service's virtual IPs.
	Numbers []int
	// Problem says why the upstream has no instances although the service does. It is empty if the port is reachable.
	Problem string
}

// SelectsPort reports whether connections to a target select the upstream's named port. The name belongs to the upstream's service,
// so other services and cluster peers in its chain are reached at their default port.
func (u *Upstream) SelectsPort(target string) bool {
	if u.Port == nil {
		return false
	}
	to := u.Chain.Targets[target]
	return to.Peer == "" && to.Service == u.Settings.DestinationName
}

// PortALPN returns the values that a caller must offer first to a target. It returns nil for the default port.
func (u *Upstream) PortALPN(target string) []string {
	if !u.SelectsPort(target) {
		return nil
	}
	return []string{PortALPN(u.Port.Name), AnyPortALPN}
}

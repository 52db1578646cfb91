package proxy

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// AddressOf returns the address at which a proxy in a datacenter reaches an instance.
func AddressOf(n *wire.CheckServiceNode, datacenter string) (host string, port int) {
	host, port = n.Service.Address, validPort(n.Service.Port)
	if n.Node.Datacenter != datacenter || n.Node.PeerName != "" { // a peer may have the same name for its datacenter
		if wan := n.Service.TaggedAddresses["wan"]; wan.Address != "" {
			return wan.Address, validPort(wan.Port)
		}
		if wan := n.Node.TaggedAddresses["wan"]; host == "" && wan != "" {
			return wan, port
		}
	}
	if host == "" {
		host = n.Node.Address
	}
	return host, port
}

// validPort replaces a port that is out of range with 0, so that only this instance's connections fail. Envoy would reject the whole
// update, including other services' endpoints.
func validPort(port int) int {
	if port < 0 || port > math.MaxUint16 {
		return 0
	}
	return port
}

// HealthOf returns whether an instance may receive traffic, and its weight. With onlyPassing, a warning counts as unhealthy.
func HealthOf(n *wire.CheckServiceNode, onlyPassing bool) (healthy bool, weight int) {
	healthy, weight = true, 1
	if n.Service.Weights != nil {
		weight = n.Service.Weights.Passing
	}
	for _, c := range n.Checks {
		if c.Status == "critical" || onlyPassing && c.Status != "passing" {
			healthy = false
		}
		if c.Status == "warning" && n.Service.Weights != nil {
			weight = n.Service.Weights.Warning
		}
	}
	return healthy && weight > 0, max(weight, 1)
}

// AnyHealthy reports whether one of the instances may receive traffic. For onlyPassing, see HealthOf.
func (found *Instances) AnyHealthy(onlyPassing bool) bool {
	type key struct{ onlyPassing bool }
	return Derive(&found.Derived, key{onlyPassing}, func() bool {
		return slices.ContainsFunc(found.Nodes, func(n wire.CheckServiceNode) bool {
			healthy, _ := HealthOf(&n, onlyPassing)
			return healthy
		})
	})
}

// HostPort is net.JoinHostPort for pure packages, which must not import net.
func HostPort(host string, port int) string {
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return host + ":" + strconv.Itoa(port)
}

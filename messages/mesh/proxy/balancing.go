package proxy

import (
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/hashicorp/consul/api"
)

// HashesSource reports whether TCP connections are balanced by their source address. The other hash policies need a request.
func HashesSource(lb *api.LoadBalancer) bool {
	return lb != nil && slices.ContainsFunc(lb.HashPolicies, func(p api.HashPolicy) bool { return p.SourceIP })
}

// Failures identifies the set of unhealthy instances behind a target's mesh gateways, and is "" if there are none. A gateway picks
// an instance for each connection, so a proxy must not reuse the HTTP connections that it opened under a different value. The value
// changes once more when the gateways are informed, because a slow one may have sent new connections to a failed instance.
func (t *Target) Failures(onlyPassing bool) string {
	if t.Gateways == nil || t.Instances == nil {
		return ""
	}
	type key struct{ onlyPassing, informed bool }
	return Derive(&t.Instances.Derived, key{onlyPassing, t.GatewaysInformed}, func() string {
		var sum uint64 // independent of the order
		for i := range t.Instances.Nodes {
			n := &t.Instances.Nodes[i]
			if healthy, _ := HealthOf(n, onlyPassing); !healthy {
				h := fnv.New64a()
				_, _ = h.Write([]byte(n.Node.Node + "/" + n.Service.ID + "/"))
				sum += h.Sum64()
			}
		}
		if sum == 0 {
			return ""
		}
		return fmt.Sprintf("%x-%t", sum, t.GatewaysInformed)
	})
}

package servicehealth

import (
	"iter"

	"github.com/actor-consul/consul/messages/wire"
)

// Failing holds a datacenter's warning and critical checks. Together with the service summaries, they determine each instance's state, so
// lists need not read the many passing checks.
type Failing struct {
	All       wire.HealthChecks
	OfNode    map[string]wire.HealthChecks
	ofService map[site][]wire.HealthChecks // one element per instance with failing checks
}

// site is a service on a node.
type site struct{ service, node string }

// NewFailing indexes failing checks by node and instance.
func NewFailing(all wire.HealthChecks) *Failing {
	f := &Failing{All: all, OfNode: map[string]wire.HealthChecks{}, ofService: map[site][]wire.HealthChecks{}}
	numbers := map[[2]string]int{} // each instance's index within its site
	for _, c := range all {
		if c.ServiceID == "" {
			f.OfNode[c.Node] = append(f.OfNode[c.Node], c)
			continue
		}
		at, id := site{c.ServiceName, c.Node}, [2]string{c.Node, c.ServiceID}
		if _, known := numbers[id]; !known {
			numbers[id] = len(f.ofService[at])
			f.ofService[at] = append(f.ofService[at], nil)
		}
		own := &f.ofService[at][numbers[id]]
		*own = append(*own, c)
	}
	return f
}

// Instances yields the node of each instance of a service, and the failing checks of the instance and of that node.
func (f *Failing) Instances(s *wire.ServiceSummary) iter.Seq2[string, wire.HealthChecks] {
	return func(yield func(string, wire.HealthChecks) bool) {
		number := 0 // the instance's index on its node
		for i, node := range s.Nodes {
			if number++; i == 0 || s.Nodes[i-1] != node { // they are sorted
				number = 0
			}
			checks := append(wire.HealthChecks(nil), f.OfNode[node]...)
			if own := f.ofService[site{s.Name, node}]; number < len(own) {
				checks = append(checks, own[number]...)
			}
			if !yield(node, checks) {
				return
			}
		}
	}
}

// Listed reports whether a service appears in lists. As in Consul, mesh proxies are omitted, unless a proxy's own check fails and
// WithProxies has not found the instance behind it.
func (f *Failing) Listed(s *wire.ServiceSummary) bool {
	if s.PeerName != "" || s.Kind != wire.ServiceKindConnectProxy {
		return s.PeerName == "" // imported services are listed on the peer's page
	}
	for _, checks := range f.Instances(s) {
		for _, c := range checks {
			if IsProxyFault(c) {
				return true
			}
		}
	}
	return false
}

package servicehealth

import "github.com/actor-consul/consul/messages/wire"

// Failing holds a datacenter's warning and critical checks.
type Failing struct {
	All    wire.HealthChecks
	OfNode map[string]wire.HealthChecks
}

// NewFailing indexes the failing checks of nodes.
func NewFailing(all wire.HealthChecks) *Failing {
	f := &Failing{All: all, OfNode: map[string]wire.HealthChecks{}}
	for _, c := range all {
		if c.ServiceID == "" {
			f.OfNode[c.Node] = append(f.OfNode[c.Node], c)
		}
	}
	return f
}

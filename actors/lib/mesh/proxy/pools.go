package proxy

import (
	"maps"
	"slices"
)

// Pool holds the instances of a service or subset that a gateway routes to without a discovery chain.
type Pool struct {
	SNI         string // the server name that selects it
	Instances   *Instances
	OnlyPassing bool // a warning counts as unhealthy
}

// Pools returns the pools of a service and its subsets. The default subset also serves the service's own SNI. A subset whose
// instances are unknown, for example because its filter is invalid, is omitted.
func (snap *Snapshot) Pools(service string, b *Backend) []Pool {
	all := []Pool{{SNI: snap.ServiceSNI("", service), Instances: b.Instances}}
	for _, subset := range slices.Sorted(maps.Keys(b.Subsets)) {
		if b.Subsets[subset] == nil {
			continue
		}
		p := Pool{snap.ServiceSNI(subset, service), b.Subsets[subset], b.Resolver.Subsets[subset].OnlyPassing}
		all = append(all, p)
		if subset == b.Resolver.DefaultSubset {
			all[0].Instances, all[0].OnlyPassing = p.Instances, p.OnlyPassing
		}
	}
	return all
}

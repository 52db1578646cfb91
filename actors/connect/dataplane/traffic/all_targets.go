package traffic

import (
	"maps"
	"slices"
)

// AllTargets returns every target that the plan can send traffic to, in no order and with duplicates.
func (p *Plan) AllTargets() []*Target {
	all := slices.Collect(maps.Values(p.external))
	for _, u := range p.Upstreams {
		all = slices.AppendSeq(all, maps.Values(u.targets))
	}
	return append(all, p.DirectTargets()...)
}

// DirectTargets returns the targets whose instances a transparent proxy dials directly, with duplicates.
func (p *Plan) DirectTargets() []*Target {
	if p.Redirects == nil {
		return nil
	}
	return slices.Collect(maps.Values(p.Redirects.direct))
}

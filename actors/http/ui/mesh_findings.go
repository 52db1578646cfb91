package ui

import (
	"cmp"
	"slices"
)

// meshFindings returns what is wrong with the parts of the mesh that are no services: proxies, certificates and peerings. What the user
// may not read is left out, and so is all if there is no mesh.
func (r *pageRequest) meshFindings() []finding {
	all := proxyFindings(r.proxies())
	if a, err := r.authority(); err == nil {
		all = append(all, a.findings()...)
	}
	slices.SortStableFunc(all, func(a, b finding) int { return cmp.Compare(badness(a.Status), badness(b.Status)) })
	return all
}

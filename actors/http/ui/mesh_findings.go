package ui

import (
	"cmp"
	"slices"
	"time"
)

// meshFindings returns what is wrong with the parts of the mesh that are no services: proxies, gateway routes and peerings. What the
// user may not read is left out, and so is all if there is no mesh. The result includes others.
func (r *pageRequest) meshFindings(others ...finding) []finding {
	all := slices.Concat(r.proxyFindings(""), r.routeFindings(), others)
	_ = r.ofLeader(func() error { // the page Peers says why they cannot be read
		peerings, err := r.peerings()
		all = append(all, peeringFindings(peerings)...)
		return err
	})
	slices.SortStableFunc(all, func(a, b finding) int { return cmp.Compare(badness(a.Status), badness(b.Status)) })
	return all
}

// certificateFindings is for the mesh page. The overview has the same problems in the status list.
func (r *pageRequest) certificateFindings() []finding {
	a, err := r.authority()
	if err != nil {
		return nil
	}
	return a.findings()
}

// ofLeader reads what only the leader knows, for a page that is of use without it. It does not wait for an election.
func (r *pageRequest) ofLeader(read func() error) error {
	if r.leaderless {
		return noLeader()
	}
	if r.until.IsZero() {
		r.until = time.Now().Add(farPatience)
		defer func() { r.until = time.Time{} }()
	}
	return read()
}

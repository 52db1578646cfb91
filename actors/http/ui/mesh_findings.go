package ui

import (
	"cmp"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
)

// meshFindings returns the problems with proxies, gateway routes and peerings, merged with others. It omits objects that the user may not
// read, and adds nothing if there is no mesh.
func (r *pageRequest) meshFindings(others ...finding) []finding {
	all := slices.Concat(r.proxyFindings(""), r.routeFindings(), others)
	_ = r.ofLeader(func() error { // the Peers page reports this error
		peerings, err := r.peerings()
		all = append(all, peeringFindings(peerings)...)
		return err
	})
	slices.SortStableFunc(all, func(a, b finding) int {
		return cmp.Compare(servicehealth.Badness(a.Status), servicehealth.Badness(b.Status))
	})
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

// ofLeader runs a read that requires the leader, for a page that is still useful without the result. It does not wait for an election.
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

package ui

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// peering is the link to another cluster, which is called a peer.
type peering struct {
	api.Peering
	Explanation struct { // empty with Consul's servers
		Reason, Remedy string
		Since          time.Time
	}
}

// peeringWords maps peering states to their labels.
var peeringWords = map[api.PeeringState]string{
	api.PeeringStateActive: "active", api.PeeringStatePending: "waiting for the peer", api.PeeringStateEstablishing: "connecting",
	api.PeeringStateFailing: "lost", api.PeeringStateDeleting: "being deleted", api.PeeringStateTerminated: "terminated by the peer",
}

// Words returns the state in words.
func (p *peering) Words() string { return cmp.Or(peeringWords[p.State], "unknown") }

// Status maps the peering's state to a health status.
func (p *peering) Status() string {
	switch p.State {
	case api.PeeringStateActive:
		return wire.HealthPassing
	case api.PeeringStateFailing:
		return wire.HealthCritical
	default:
		return wire.HealthWarning
	}
}

// Ended reports that either side has deleted the peering.
func (p *peering) Ended() bool {
	return p.State == api.PeeringStateTerminated || p.State == api.PeeringStateDeleting
}

// Heard returns the time of the peer's last message, or zero if it has sent none.
func (p *peering) Heard() (last time.Time) {
	for _, t := range []*time.Time{p.StreamStatus.LastHeartbeat, p.StreamStatus.LastReceive} {
		if t != nil && t.After(last) {
			last = *t
		}
	}
	return last
}

// peerings reads the peerings, worst first. The route does not support blocking queries, so the page polls. With the parameter "name",
// the result may omit the other peerings.
func (r *pageRequest) peerings(params ...string) (all []*peering, err error) {
	err = r.read(&all, "/v1/peerings", "", append(params, "explain", "")...)
	if r.reads[len(r.reads)-1].index = 0; r.every == 0 {
		r.refresh(meshRefresh)
	}
	slices.SortFunc(all, func(a, b *peering) int {
		return cmp.Or(cmp.Compare(servicehealth.Badness(a.Status()), servicehealth.Badness(b.Status())), strings.Compare(a.Name, b.Name))
	})
	return all, err
}

// peeringFindings returns the peerings that are not active.
func peeringFindings(peerings []*peering) (all []finding) {
	peerings = slices.DeleteFunc(slices.Clone(peerings), func(p *peering) bool { return p.State == api.PeeringStateActive || p.State == api.PeeringStateDeleting })
	for i, p := range peerings {
		if i == maxFindings {
			return append(all, finding{Status: wire.HealthWarning, Title: "Peerings that are not active: " + count(len(peerings)-i, "other"), Page: []string{"peers"}})
		}
		all = append(all, finding{
			Status: p.Status(), Title: "Peering " + p.Name + " is not active: " + p.Words(), Page: []string{"peers", p.Name}, Text: p.Explanation.Reason, Remedy: p.Explanation.Remedy,
		})
	}
	return all
}

// peeringsView is the list of peers.
type peeringsView struct {
	List []*peering
	More more
}

func peeringsPage(r *pageRequest) (any, error) {
	all, err := r.peerings()
	if err != nil {
		return nil, err
	}
	var view peeringsView
	words := r.search()
	view.List, view.More = cut(r, slices.DeleteFunc(all, func(p *peering) bool {
		return !words.matches(slices.Concat([]string{p.Name, p.Words()}, metaTexts(p.Meta), p.StreamStatus.ImportedServices, p.StreamStatus.ExportedServices)...)
	}))
	return view, nil
}

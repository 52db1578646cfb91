package ui

import (
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// overviewView says whether all is well.
type overviewView struct {
	Findings, Advice         []finding
	Peers                    *peers
	Services, Down, Impaired int
	Instances                share
	Failing                  int // connections
	NodesDown                int
	Usage                    *wire.ServiceUsage // nil: the user may not see it
	Changes                  []*changeRow
}

// Critical reports that something is critical.
func (v *overviewView) Critical() bool {
	return len(v.Findings) > 0 && v.Findings[0].Status == wire.HealthCritical
}

// overview shows what is wrong, with the remedy, and then how the datacenter is.
func overview(r *pageRequest) (any, error) {
	var h health
	var err error
	h.members, _ = r.members() // a client agent does not know other datacenters
	if h.peers, err = r.peers(h.members); err != nil {
		return nil, err
	}
	if h.failing, err = r.failing(); err != nil {
		return nil, err
	}
	var summaries servicehealth.Summaries
	if err := r.glance(&summaries, summariesPath, "health", ""); err != nil {
		return nil, err
	}
	h.services = serviceRows(summaries)
	h.status, h.statusErr = r.status()
	h.peers.applyStatus(&h.status)
	r.refresh(5 * time.Second)
	h.calls = r.currentFaults(summaries, trafficRefresh)
	h.calls.markServices(h.services)
	r.alarm = r.alarmAbout(h.services, h.calls)
	view := &overviewView{Findings: h.findings(), Advice: h.findingsOf(h.status.Advice), Peers: h.peers, Changes: latest(stillCurrent(r.changes(), h.failing))}
	view.count(&h)
	if r.leaderless {
		return view, nil // the usage is known to the leader only
	}
	var usage struct{ Usage map[string]*wire.ServiceUsage }
	switch err := r.glance(&usage, "/v1/operator/usage"); {
	case err == nil:
		view.Usage = usage.Usage[r.Datacenter()]
	case !isRefusal(err) && h.peers.Leader != "":
		return nil, err
	}
	return view, nil
}

// count counts services, instances and nodes as their lists do.
func (v *overviewView) count(h *health) {
	v.Services, v.Down, v.Failing = len(h.services), countDown(h.services), h.calls.critical()
	for _, s := range h.services {
		v.Instances = v.Instances.plus(s.Share)
		if s.Status() == wire.HealthWarning {
			v.Impaired++
		}
	}
	for _, checks := range h.failing.OfNode {
		if servicehealth.StateOf(checks) == wire.HealthCritical {
			v.NodesDown++
		}
	}
}

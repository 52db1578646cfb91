package servicehealth

import (
	"cmp"
	"slices"

	"github.com/actor-consul/consul/messages/wire"
)

// Service is the health of one service.
type Service struct {
	Name string
	Counts
	Checks wire.HealthChecks // the failing checks of its instances, their nodes and their proxies, the worst first
}

// NewService evaluates a service from the checks of each of its instances.
func NewService(name string, instances []wire.HealthChecks) Service {
	s, seen := Service{Name: name}, map[[2]string]bool{} // instances on one node share its checks
	for _, checks := range instances {
		s.Add(StateOf(checks))
		for _, c := range checks {
			if id := [2]string{c.Node, c.CheckID}; c.Status != wire.HealthPassing && !seen[id] {
				seen[id] = true
				s.Checks = append(s.Checks, c)
			}
		}
	}
	slices.SortStableFunc(s.Checks, ByHarm)
	return s
}

// List evaluates a datacenter's services, and sorts them worst first. WithProxies describes lookup.
func List(summaries []*wire.ServiceSummary, failing wire.HealthChecks, lookup func(name string) []Proxy) (all []Service) {
	f := NewFailing(failing).WithProxies(summaries, lookup)
	for _, s := range summaries {
		if !f.Listed(s) {
			continue
		}
		var instances []wire.HealthChecks
		for _, checks := range f.Instances(s) {
			instances = append(instances, checks)
		}
		all = append(all, NewService(s.Name, instances))
	}
	slices.SortFunc(all, func(a, b Service) int { return cmp.Or(a.Compare(b.Counts), cmp.Compare(a.Name, b.Name)) })
	return all
}

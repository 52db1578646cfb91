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
	Checks wire.HealthChecks // the failing checks of its instances, their nodes and their proxies, starting with the worst instance's reason
}

// NewService decides a service's health from the checks of each of its instances, after AddProxyChecks.
func NewService(name string, instances []wire.HealthChecks) Service {
	s := Service{Name: name}
	var reasons, others wire.HealthChecks
	for _, checks := range instances {
		s.Add(StateOf(checks))
		if c := Reason(checks); c != nil {
			reasons, others = append(reasons, c), append(others, checks...)
		}
	}
	slices.SortStableFunc(reasons, ByHarm)
	slices.SortStableFunc(others, ByHarm)
	seen := map[[2]string]bool{} // instances on one node share its checks
	for _, c := range slices.Concat(reasons, others) {
		if id := [2]string{c.Node, c.CheckID}; c.Status != wire.HealthPassing && !seen[id] {
			seen[id] = true
			s.Checks = append(s.Checks, c)
		}
	}
	return s
}

// List evaluates the listed services, and sorts them worst first.
func List(summaries []*Summary) (all []Service) {
	for _, s := range summaries {
		if s.Listed {
			service := NewService(s.Name, s.InstanceChecks())
			service.MinInstances = s.MinInstances
			all = append(all, service)
		}
	}
	slices.SortFunc(all, func(a, b Service) int { return cmp.Or(a.Compare(b.Counts), cmp.Compare(a.Name, b.Name)) })
	return all
}

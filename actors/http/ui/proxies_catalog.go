package ui

import (
	"cmp"
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxProxyServices is how many proxy services the list reads from the catalog, unless the user asks for all.
	maxProxyServices = 50
	// noChecks is the status of a registered proxy without its own checks.
	noChecks = "unknown"
)

// withCatalog merges the registered and the reported proxies, most severe first. It also returns the number of proxies beyond
// maxProxyServices. After an error, the list is incomplete.
func (r *pageRequest) withCatalog(reported []proxyRow) (all []proxyRow, unread int, err error) {
	var summaries servicehealth.Summaries
	if err := r.read(&summaries, summariesPath, "", "health", ""); err != nil {
		return reported, 0, err
	}
	down, err := r.downProxies(summaries)
	if err != nil {
		return reported, 0, err
	}
	var self struct{ Config struct{ NodeName string } }
	_ = r.glance(&self, "/v1/agent/self") // it needs the same permission as the list of this agent's proxies
	all = withDown(reported, down, self.Config.NodeName)
	listed := map[[2]string]bool{}
	for _, p := range all {
		listed[[2]string{cmp.Or(p.Node, p.Agent, self.Config.NodeName), p.ID}] = true
	}
	registered, total, err := r.registeredProxies(summaries)
	complete := len(registered) >= total
	all = append(all, slices.DeleteFunc(registered, func(p proxyRow) bool { return listed[[2]string{p.Agent, p.ID}] })...)
	slices.SortStableFunc(all, func(a, b proxyRow) int { return cmp.Compare(a.harm(), b.harm()) })
	if !complete && err == nil {
		unread = max(1, total-len(all))
	}
	return all, unread, err
}

// harm orders proxies, the worst first.
func (p proxyRow) harm() int {
	if p.Checks == noChecks {
		return len(servicehealth.Statuses)
	}
	return servicehealth.Badness(p.Status())
}

// registeredProxies reads proxies and gateways from the catalog. total also counts the unread proxies. If there are too many
// services, the search selects them by name and node.
func (r *pageRequest) registeredProxies(summaries []*servicehealth.Summary) (all []proxyRow, total int, err error) {
	services := slices.DeleteFunc(slices.Clone(summaries), func(s *servicehealth.Summary) bool { return s.PeerName != "" || s.Kind == wire.ServiceKindTypical })
	if words := r.search(); len(services) > maxProxyServices {
		services = slices.DeleteFunc(services, func(s *servicehealth.Summary) bool { return !words.matches(append([]string{s.Name}, s.Nodes...)...) })
	}
	for i, s := range services {
		if r.Param("all") == "" && i >= maxProxyServices {
			total += s.InstanceCount
			continue
		}
		var instances wire.CheckServiceNodes
		if err := r.read(&instances, "/v1/health/service/", s.Name); err != nil {
			return all, total, err
		}
		r.reads[len(r.reads)-1].index = 0 // the page watches the summaries instead
		total += len(instances)
		for _, n := range instances {
			all = append(all, registeredProxy(n))
		}
	}
	return all, total, nil
}

func registeredProxy(n wire.CheckServiceNode) proxyRow {
	checks := slices.DeleteFunc(n.Checks, func(c *wire.HealthCheck) bool { return c.Type == "alias" }) // about the service behind it
	p := proxyRow{ID: n.Service.ID, Agent: n.Node.Node, Checks: tallyOf(checks).Status()}
	p.Service = cmp.Or(n.Service.Proxy.DestinationServiceName, n.Service.Service)
	if worstOf(checks) == nil && !slices.ContainsFunc(checks, func(c *wire.HealthCheck) bool { return c.ServiceID != "" }) {
		p.Checks = noChecks
	}
	return p
}

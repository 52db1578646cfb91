package routing

import (
	"maps"
	"slices"

	"github.com/hashicorp/consul/api"
)

// A revision is a state of a case's edited entry.
type revision int

const (
	original revision = iota
	changed
	deleted
)

const (
	groupHeader = "x-group" // carries request.group
	hashHeader  = "x-user"
	costKey     = "least-request-cost"
)

var (
	ordinaryRequest = request{path: "/shop.Orders/List", group: "customers"}
	adminRequest    = request{path: "/shop.Admin/List", group: "staff"}
)

// chainAt returns the case's entries, with the edited one at a revision.
func (c *testCase) chainAt(r revision) chain {
	exists := func(entry string) bool { return r != deleted || !c.is(edited, entry) }
	differs := func(entry string) bool { return r == changed && c.is(edited, entry) }

	ch := chain{resolvers: map[string]*api.ServiceResolverConfigEntry{}}
	if c.has(router) && exists("router") {
		ch.router = c.newRouter(differs("router"))
	}
	if c.has(splitter) && exists("splitter") {
		ch.splitter = c.newSplitter(differs("splitter"))
	}
	if c.has(redirect) && exists("redirect") {
		ch.resolvers[c.name] = c.newRedirect(differs("redirect"))
	}
	if exists("resolver") {
		ch.resolvers[c.main] = c.newMainResolver(differs("resolver"))
	}
	if c.has(failover) && !c.is(failover, toSubset) {
		ch.resolvers[c.name+"-standby"] = c.newResolver(c.name + "-standby")
	}
	return ch
}

// entries lists a chain's entries in an order in which the servers accept them.
func (ch chain) entries() (all []api.ConfigEntry) {
	for _, service := range slices.Sorted(maps.Keys(ch.resolvers)) {
		all = append(all, ch.resolvers[service])
	}
	if ch.splitter != nil {
		all = append(all, ch.splitter)
	}
	if ch.router != nil {
		all = append(all, ch.router)
	}
	return all
}

// editedEntry returns the entry of a chain that events change and delete.
func (c *testCase) editedEntry(ch chain) api.ConfigEntry {
	return map[string]api.ConfigEntry{
		"router": ch.router, "splitter": ch.splitter, "redirect": ch.resolvers[c.name], "resolver": ch.resolvers[c.main],
	}[c.combination[edited]]
}

// defaults returns the entries that set the services' protocol.
func (c *testCase) defaults() (all []api.ConfigEntry) {
	for _, service := range c.services() {
		all = append(all, &api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: service, Protocol: c.combination[protocol]})
	}
	return all
}

// newRouter diverts the admin requests or, once changed, the ordinary requests.
func (c *testCase) newRouter(changed bool) *api.ServiceRouterConfigEntry {
	diverted := adminRequest
	if changed {
		diverted = ordinaryRequest
	}
	match, to := api.ServiceRouteHTTPMatch{PathPrefix: diverted.path}, api.ServiceRouteDestination{Service: c.name + "-admin"}
	if c.is(router, toSubset) {
		match = api.ServiceRouteHTTPMatch{Header: []api.ServiceRouteHTTPMatchHeader{{Name: groupHeader, Exact: diverted.group}}}
		to = api.ServiceRouteDestination{Service: c.main, ServiceSubset: "v2"}
	}
	routes := []api.ServiceRoute{{Match: &api.ServiceRouteMatch{HTTP: &match}, Destination: &to}}
	return &api.ServiceRouterConfigEntry{Kind: api.ServiceRouter, Name: c.name, Routes: routes}
}

// newSplitter sends a part of the requests to a canary or, once changed, all of them.
func (c *testCase) newSplitter(changed bool) *api.ServiceSplitterConfigEntry {
	stable, canary := api.ServiceSplit{Weight: 70}, api.ServiceSplit{Weight: 30, Service: c.name + "-canary"}
	if changed {
		stable.Weight, canary.Weight = 0, 100
	}
	switch c.combination[splitter] {
	case toSubset:
		canary.Service, canary.ServiceSubset = c.main, "v2"
	case "virtual":
		stable.Service = c.main
	}
	return &api.ServiceSplitterConfigEntry{Kind: api.ServiceSplitter, Name: c.name, Splits: []api.ServiceSplit{stable, canary}}
}

// newRedirect leads to the main service or, once changed, to its successor.
func (c *testCase) newRedirect(changed bool) *api.ServiceResolverConfigEntry {
	to := &api.ServiceResolverRedirect{Service: c.main}
	if changed {
		to.Service = c.name + "-next"
	}
	if c.is(redirect, toDatacenter) {
		to.Datacenter = dc2
	}
	return &api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: c.name, Redirect: to}
}

// newResolver sets a service's balancing policy and locality preference.
func (c *testCase) newResolver(service string) *api.ServiceResolverConfigEntry {
	r := &api.ServiceResolverConfigEntry{
		Kind: api.ServiceResolver, Name: service, ConnectTimeout: requestTimeout, LoadBalancer: &api.LoadBalancer{Policy: c.combination[policy]},
	}
	if c.is(policy, "peak_ewma") {
		r.LoadBalancer.Policy, r.Meta = "least_request", map[string]string{costKey: "peak_ewma"}
	}
	if c.is(policy, "ring_hash", "maglev") {
		r.LoadBalancer.HashPolicies = []api.HashPolicy{{SourceIP: true}}
		if c.http {
			r.LoadBalancer.HashPolicies = []api.HashPolicy{{Field: "header", FieldValue: hashHeader}}
		}
	}
	if c.has(locality) {
		r.PrioritizeByLocality = &api.ServiceResolverPrioritizeByLocality{Mode: "failover"}
	}
	return r
}

// newMainResolver adds the subsets and the failover. Once changed, its default subset is v2.
func (c *testCase) newMainResolver(changed bool) *api.ServiceResolverConfigEntry {
	r := c.newResolver(c.main)
	if c.has(subset) || changed {
		r.DefaultSubset, r.Subsets = "v1", map[string]api.ServiceResolverSubset{
			"v1": {Filter: hasVersion("v1"), OnlyPassing: c.is(subset, "only-passing")},
			"v2": {Filter: hasVersion("v2")},
		}
	}
	if changed {
		r.DefaultSubset = "v2"
	}
	if c.has(failover) {
		r.Failover = map[string]api.ServiceResolverFailover{"*": c.newFailover()}
	}
	return r
}

func (c *testCase) newFailover() (f api.ServiceResolverFailover) {
	type targets = []api.ServiceResolverFailoverTarget
	standby := api.ServiceResolverFailoverTarget{Service: c.name + "-standby"}
	switch c.combination[failover] {
	case toService:
		f.Targets = targets{standby}
	case toSubset:
		f.Targets = targets{{ServiceSubset: "v2"}}
	case toDatacenter:
		f.Targets = targets{{Datacenter: map[string]string{dc1: dc2, dc2: dc1}[c.home]}, standby}
	default:
		f.Targets = targets{{Service: c.name + "-distant"}, standby}
		f.Policy = &api.ServiceResolverFailoverPolicy{Mode: "order-by-locality"}
	}
	return f
}

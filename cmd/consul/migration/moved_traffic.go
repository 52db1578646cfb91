package migration

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
)

// routingEntry has the relevant fields of http-routes, routers and resolvers.
type routingEntry struct {
	Name     string
	Rules    []struct{ Services []struct{ Name string } }
	Routes   []struct{}
	Failover map[string]struct{}
}

func routingEntries(texts []json.RawMessage) map[string]routingEntry {
	all := map[string]routingEntry{}
	for _, text := range texts {
		var e routingEntry
		if json.Unmarshal(text, &e) == nil { // reportInvalidRoutes reports unreadable routes
			all[e.Name] = e
		}
	}
	return all
}

// reportGatewayChains reports the http-routes whose requests go elsewhere once their services' whole discovery chains apply.
func reportGatewayChains(c *cluster, byKind map[string][]json.RawMessage, affected map[string]bool) {
	routes, routers, resolvers := routingEntries(byKind[api.HTTPRoute]), routingEntries(byKind[api.ServiceRouter]), routingEntries(byKind[api.ServiceResolver])
	for _, name := range sorted(routes) {
		routed, weighted := map[string]bool{}, map[string]bool{}
		for _, rule := range routes[name].Rules {
			for _, s := range rule.Services {
				if len(routers[s.Name].Routes) > 0 {
					routed[s.Name] = true
				}
				if _, ok := resolvers[s.Name]; ok && len(rule.Services) > 1 {
					weighted[s.Name] = true
				}
			}
		}
		if len(routed) > 0 {
			affected[api.HTTPRoute], affected[api.ServiceRouter] = true, true
			c.warn("http-route "+name+": the service-router of "+some(sorted(routed)),
				"it also applies to the API gateway's requests. Consul 1.16 ignores it there",
				"check that external clients may reach the router's destinations, and that intentions allow the gateway to call them")
		}
		if len(weighted) > 0 {
			affected[api.HTTPRoute] = true
			c.add(Differs, "http-route "+name+": the service-resolver of "+some(sorted(weighted)),
				"its hash policies and RequestTimeout also apply in a rule with several services", "to keep one timeout for all of them, add a TimeoutFilter to the rule")
		}
	}
}

// reportFailover reports the resolvers whose failover begins at a different time.
func reportFailover(c *cluster, byKind map[string][]json.RawMessage, affected map[string]bool) {
	resolvers := routingEntries(byKind[api.ServiceResolver])
	if names := slices.DeleteFunc(sorted(resolvers), func(name string) bool { return len(resolvers[name].Failover) == 0 }); len(names) > 0 {
		affected[api.ServiceResolver] = true
		c.add(Differs, "failover of "+some(names),
			"Envoy stays on a target until no instance is healthy, and a datacenter whose servers are unreachable comes last",
			"check that a target's remaining instances can handle all of its traffic")
	}
}

// reportPortChains reports the services that have both named ports and routing entries.
func reportPortChains(ctx context.Context, c *cluster, byKind map[string][]json.RawMessage) error {
	if strings.HasPrefix(c.version, "1.1") { // Consul up to 1.19 has no named ports
		return nil
	}
	var names []string
	for _, name := range sorted(routingEntries(slices.Concat(byKind[api.ServiceRouter], byKind[api.ServiceSplitter], byKind[api.ServiceResolver]))) {
		instances, _, err := c.agent.Health().Service(name, "", false, (&api.QueryOptions{AllowStale: true}).WithContext(ctx))
		if err != nil {
			return err
		}
		if slices.ContainsFunc(instances, func(e *api.ServiceEntry) bool { return len(e.Service.Ports) > 0 }) {
			names = append(names, name)
		}
	}
	if len(names) > 0 {
		c.add(Differs, "routing entries of services with named ports: "+some(names),
			"they always apply to an upstream that names the default port. Other ports also get the resolver's LoadBalancer and RequestTimeout",
			"check that these settings suit every port")
	}
	return nil
}

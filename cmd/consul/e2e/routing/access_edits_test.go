package routing

import "github.com/hashicorp/consul/api"

// The services of the access check. The public service shop has no instances, and alias redirects to it.
const (
	shop, alias  = "shop", "alias"
	spare, other = "spare", "other" // anyone may call them
	admin        = "admin"          // only the API gateways may call it, and they require a JWT
	lookalike    = "v1.shop"        // likewise; it has the name of a subset of shop
	legacy       = "legacy"         // behind the terminating gateways; no intention allows it
)

// An accessEdit replaces one of shop's entries. It must never let a caller through to a service that is closed to it.
type accessEdit struct {
	name    string
	entry   api.ConfigEntry
	reaches string // where the API gateways send shop's requests afterwards; "": nowhere. It differs from the previous edit's
	restart bool   // the agent restarts just before
}

var accessEdits = []accessEdit{
	{name: "failover to an open service", entry: failOver(spare), reaches: spare},
	{name: "a protected target is inserted", entry: failOver(admin, other), reaches: other},
	{name: "it moves to the end", entry: failOver(spare, admin), reaches: spare},
	{name: "it moves to the front", entry: failOver(admin, other), reaches: other, restart: true},
	{name: "it is removed", entry: failOver(spare), reaches: spare},
	{name: "it replaces the open target", entry: failOver(admin)},
	{name: "redirect to an open service", entry: redirectTo(other, ""), reaches: other},
	{name: "redirect to a protected subset", entry: redirectTo(admin, "v1")},
	{name: "failover to that subset's name", entry: failOver("v1."+admin, spare), reaches: spare},
	{name: "redirect to that subset's name", entry: redirectTo("v1."+admin, "")},
	{name: "the redirect is removed", entry: failOver(other), reaches: other},
	{name: "redirect to the name in capitals", entry: redirectTo("ADMIN", "")},
	{name: "the failover returns", entry: failOver(spare), reaches: spare},
	{name: "a subset with a protected service's name", entry: withSubset(shop)},
	{name: "split with a protected service", entry: splitBetween(admin, other), reaches: other},
	{name: "the splits change places", entry: splitBetween(spare, admin), reaches: spare},
	{name: "the split is removed", entry: splitBetween(shop)},
	{name: "route to a protected service", entry: routeTo(admin, other), reaches: other},
	{name: "the route is removed", entry: routeTo()},
}

func failOver(services ...string) api.ConfigEntry {
	var f api.ServiceResolverFailover
	for _, s := range services {
		f.Targets = append(f.Targets, api.ServiceResolverFailoverTarget{Service: s})
	}
	return &api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: shop, Failover: map[string]api.ServiceResolverFailover{"*": f}}
}

func redirectTo(service, subset string) api.ConfigEntry {
	return &api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: shop, Redirect: &api.ServiceResolverRedirect{Service: service, ServiceSubset: subset}}
}

func withSubset(service string) api.ConfigEntry {
	return &api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: service, DefaultSubset: "v1", Subsets: map[string]api.ServiceResolverSubset{"v1": {}}}
}

func splitBetween(services ...string) api.ConfigEntry {
	e := &api.ServiceSplitterConfigEntry{Kind: api.ServiceSplitter, Name: shop}
	for _, s := range services {
		e.Splits = append(e.Splits, api.ServiceSplit{Service: s, Weight: 100 / float32(len(services))})
	}
	return e
}

func routeTo(services ...string) api.ConfigEntry {
	e := &api.ServiceRouterConfigEntry{Kind: api.ServiceRouter, Name: shop}
	for _, s := range services {
		e.Routes = append(e.Routes, api.ServiceRoute{Destination: &api.ServiceRouteDestination{Service: s}})
	}
	return e
}

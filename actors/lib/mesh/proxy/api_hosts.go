package proxy

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/apigateway"
	"github.com/actor-consul/consul/messages/wire"
)

// apiRule is one match of a rule. A rule with several matches yields one for each.
type apiRule struct {
	api.HTTPMatch
	*api.HTTPRouteRule
	policy apigateway.Policy
	name   string            // for errors
	usable []api.HTTPService // the services that get its requests
}

func servicesIn(rule *api.HTTPRouteRule) string {
	var names []string
	for _, s := range rule.Services {
		names = append(names, s.Name)
	}
	return cmp.Or(strings.Join(names, ", "), "no service")
}

// rules returns the rules of a route at a listener. No rule is ever dropped, because its requests would reach a broader one. A rule
// that cannot be served refuses its requests instead.
func (b *apiBuilder) rules(l *APIListener, route *api.HTTPRouteConfigEntry, bound bool) (all []apiRule) {
	foreign := wire.CheckTenancy(route) // stored by an earlier release
	for i := range route.Rules {
		rule, name := &route.Rules[i], fmt.Sprintf("rule %d of http-route/%s", i, route.Name)
		policy := apigateway.PolicyOf(b.API.Entry, l.APIGatewayListener, rule, b.provider)
		policy.Err = cmp.Or(foreign, policy.Err)
		if !bound {
			policy.Err = fmt.Errorf("the route to %s is not bound to the listener: see the Status of the route", servicesIn(rule))
		} else if !slices.ContainsFunc(rule.Services, func(s api.HTTPService) bool { return b.UpstreamTo(s.Name) != nil }) {
			policy.Err = cmp.Or(policy.Err, errors.New("the discovery chains of the route's services are unknown: check that the gateway's token has service:read on them"))
		}
		if policy.Err != nil {
			policy = apigateway.Policy{Err: Refusal(name, policy.Err)}
			b.report(policy.Err)
		}
		matches := rule.Matches
		if len(matches) == 0 {
			matches = []api.HTTPMatch{{Path: api.HTTPPathMatch{Match: api.HTTPPathMatchPrefix, Value: "/"}}}
		}
		for _, m := range matches {
			all = append(all, apiRule{HTTPMatch: m, HTTPRouteRule: rule, policy: policy, name: name})
		}
	}
	return all
}

func (snap *Snapshot) provider(name string) *api.JWTProviderConfigEntry {
	if snap.Tokens == nil {
		return nil
	}
	return snap.Tokens.Providers[name]
}

// rulesByHost returns the rules of all routes for each host name. On a restricted port, names that differ only in a port number or a
// trailing dot are the same host.
func (b *apiBuilder) rulesByHost(listeners []*APIListener) (rules map[string][]apiRule, restricted bool) {
	type hostRules struct {
		host  string
		rules []apiRule
	}
	var all []hostRules
	for _, l := range listeners {
		for i, route := range slices.Concat(l.HTTPRoutes, l.Unbound) {
			own := b.rules(l, route, i < len(l.HTTPRoutes))
			for j := range own {
				b.selectServices(&own[j])
			}
			for _, host := range hostnames(route.Hostnames, cmp.Or(l.Hostname, "*")) {
				all, restricted = append(all, hostRules{host, own}), restricted || slices.ContainsFunc(own, apiRule.restricted)
			}
		}
	}
	rules, spelling := map[string][]apiRule{}, map[string]string{}
	for _, h := range all {
		if restricted {
			h.host = strings.TrimSuffix(WithoutPort(h.host), ".")
		}
		key := strings.ToLower(h.host) // host names are case-insensitive
		if spelling[key] = cmp.Or(spelling[key], h.host); len(h.rules) > 0 {
			rules[spelling[key]] = append(rules[spelling[key]], h.rules...)
		}
	}
	return rules, restricted
}

// hosts returns the virtual hosts of the listeners on one port. If the port is restricted, proxies must match them without the port
// number of a request's host.
func (b *apiBuilder) hosts(listeners []*APIListener) (hosts []VirtualHost) {
	rules, restricted := b.rulesByHost(listeners)
	l := listeners[0]
	names := slices.Sorted(maps.Keys(rules))
	all := newDomains(l.Port, len(names))
	for i, name := range names {
		all.add(i, name)
	}
	var domains [][]string
	if restricted {
		domains = all.withDots()
	} else {
		domains = all.withPorts()
	}
	for i, name := range names {
		slices.SortStableFunc(rules[name], moreExact)
		rules[name] = withSingleSlashes(b.withSpellings(rules[name]))
		if restricted && len(names) > 1 && strings.Contains(name, "*") {
			rules[name] = slices.Insert(rules[name], 0, denying(api.HTTPMatch{}, headerRegex(":authority", malformedHost)))
		}
		host := b.apiHost(rules[name])
		host.Name, host.Domains = fmt.Sprintf("%s-%s-%x", b.API.Entry.Name, l.Name, crc32.ChecksumIEEE([]byte(name))), domains[i]
		if len(host.Domains) > 0 {
			hosts = append(hosts, host)
		}
	}
	slices.SortFunc(hosts, func(a, b VirtualHost) int { return strings.Compare(a.Name, b.Name) })
	return hosts
}

// hostnames returns the host names for which a listener serves a route. "*" matches all.
func hostnames(route []string, listener string) []string {
	if len(route) == 0 {
		return []string{listener}
	}
	domain, wildcard := strings.CutPrefix(listener, "*")
	return slices.DeleteFunc(slices.Clone(route), func(host string) bool { return host != listener && (!wildcard || !strings.HasSuffix(host, domain)) })
}

// moreExact orders rules as the Gateway API does: an exact path, the longest path, a method, the most headers, the most query
// parameters. The first rule that matches a request applies. Of two equally specific rules, the one that restricts access comes first.
func moreExact(a, b apiRule) int {
	first := func(is func(apiRule) bool) int { return rank(is(b)) - rank(is(a)) }
	return cmp.Or(
		first(func(r apiRule) bool { return r.Path.Match == api.HTTPPathMatchExact }), len(b.Path.Value)-len(a.Path.Value),
		first(func(r apiRule) bool { return r.Method != api.HTTPMatchMethodAll }), len(b.Headers)-len(a.Headers), len(b.Query)-len(a.Query),
		first(func(r apiRule) bool {
			return len(r.policy.JWT) > 0 || r.policy.Err != nil && apigateway.Restricts(*r.HTTPRouteRule)
		}),
	)
}

// withSingleSlashes keeps a rewrite of /v1 to / from turning /v1/orders into //orders. It precedes such a rule with a copy for /v1/.
func withSingleSlashes(rules []apiRule) (all []apiRule) {
	for _, r := range rules {
		forwards := r.policy.Err == nil && !r.policy.Deny
		if forwards && r.Path.Match == api.HTTPPathMatchPrefix && !strings.HasSuffix(r.Path.Value, "/") &&
			strings.HasSuffix(apigateway.RewriteOf(r.HTTPRouteRule, r.Services[0]), "/") {
			slashed := r
			slashed.Path.Value += "/"
			all = append(all, slashed)
		}
		all = append(all, r)
	}
	return all
}

func rank(is bool) int {
	if is {
		return 1
	}
	return 0
}

package proxy

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/headervalue"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/actors/lib/mesh/routecheck"
)

// joinRoutes returns the route for the requests that match a gateway's route and then, as that route forwards them, a route of the
// chain's router. It returns nil if there are none, or with an error if one route cannot describe them. Where both routes have a
// setting, the gateway's wins. It charges its work on regexes to the router's budget.
func (c *Chain) joinRoutes(outer, inner *api.ServiceRoute, outerRetries bool, budget *routerBudget) (*api.ServiceRoute, error) {
	in := cmp.Or(cmp.Or(inner.Match, &api.ServiceRouteMatch{}).HTTP, &api.ServiceRouteHTTPMatch{})
	next := cmp.Or(inner.Destination, &api.ServiceRouteDestination{})
	j := &joinedRoute{chain: c, budget: budget, match: *outer.Match.HTTP, to: *outer.Destination}
	j.match.Header, j.match.QueryParam = slices.Clip(j.match.Header), slices.Concat(j.match.QueryParam, in.QueryParam)
	if !j.addMethods(in.Methods) || !j.addPath(in, next.PrefixRewrite) {
		return nil, nil
	}
	for _, h := range in.Header {
		if !j.addHeader(h, outer.Destination) {
			return nil, nil
		}
	}
	if j.err != nil {
		return nil, j.err
	}
	to := &j.to
	to.RequestHeaders, to.ResponseHeaders = followedBy(next.RequestHeaders, to.RequestHeaders), followedBy(next.ResponseHeaders, to.ResponseHeaders)
	to.RequestTimeout, to.IdleTimeout = cmp.Or(to.RequestTimeout, next.RequestTimeout), cmp.Or(to.IdleTimeout, next.IdleTimeout)
	if !outerRetries {
		to.NumRetries, to.RetryOn, to.RetryOnStatusCodes, to.RetryOnConnectFailure = next.NumRetries, next.RetryOn, next.RetryOnStatusCodes, next.RetryOnConnectFailure
	}
	return &api.ServiceRoute{Match: &api.ServiceRouteMatch{HTTP: &j.match}, Destination: to}, nil
}

// joinedRoute is a gateway's route while a router's conditions are added to it. Each add method returns false if no request can match.
type joinedRoute struct {
	chain  *Chain
	budget *routerBudget
	match  api.ServiceRouteHTTPMatch
	to     api.ServiceRouteDestination
	err    error // a condition cannot be added
}

func (j *joinedRoute) addMethods(methods []string) bool {
	if len(j.match.Methods) == 0 {
		j.match.Methods = methods
	}
	return len(methods) == 0 || slices.Contains(methods, j.match.Methods[0]) // a rule has one method
}

// addPath adds the router's path condition and rewrite. A route has one path condition, which also selects the part to rewrite. A
// second one becomes a condition on the :path header.
func (j *joinedRoute) addPath(in *api.ServiceRouteHTTPMatch, rewrite string) bool {
	m, own := &j.match, j.to.PrefixRewrite
	literal, forwarded := cmp.Or(in.PathExact, in.PathPrefix), cmp.Or(own, m.PathExact, m.PathPrefix)
	switch rest, covered := cutPrefix(forwarded, literal, in.CaseInsensitive); {
	case literal == "" && in.PathRegex == "":
	case strings.Contains(m.PathPrefix+own, "?"):
		j.err = errors.New("the rule's path or URLRewrite contains a query; remove it")
	case literal != "" && covered && (in.PathExact == "" || rest == "" && m.PathPrefix == ""):
		if rewrite != "" {
			j.to.PrefixRewrite = rewrite + rest
		}
	case m.PathPrefix == "" && forwarded != "": // the rule forwards a single path
		return literal == "" && j.affords(in.PathRegex) && j.chain.matchesPath(in.PathRegex, forwarded)
	case literal == "":
		return j.addRegex(in.PathRegex)
	default:
		return j.addLiteral(in, rewrite)
	}
	return true
}

// addLiteral adds an exact path or a prefix that only some of the rule's requests have.
func (j *joinedRoute) addLiteral(in *api.ServiceRouteHTTPMatch, rewrite string) bool {
	m, own, literal := &j.match, j.to.PrefixRewrite, cmp.Or(in.PathExact, in.PathPrefix)
	rest, ok := cutPrefix(literal, cmp.Or(own, m.PathPrefix), in.CaseInsensitive)
	switch {
	case !ok:
		return false
	case in.CaseInsensitive && own != "" && rewrite == "": // rewriting a longer prefix would change its case
		regex := `(?i)` + regexp.QuoteMeta(literal)
		if in.PathExact == "" {
			regex += ".*"
		}
		return j.addRegex(regex)
	case m.PathRegex != "":
		j.addRegex(m.PathRegex)
	case in.CaseInsensitive:
		j.keepPrefix()
	}
	if m.PathPrefix, m.PathRegex, m.CaseInsensitive = m.PathPrefix+rest, "", in.CaseInsensitive; in.PathExact != "" {
		m.PathExact, m.PathPrefix = m.PathPrefix, ""
	}
	if own != "" || rewrite != "" {
		j.to.PrefixRewrite = cmp.Or(rewrite, literal)
	}
	return true
}

// keepPrefix keeps the rule's prefix in effect when its path condition is replaced.
func (j *joinedRoute) keepPrefix() {
	if len(j.match.PathPrefix) > 1 {
		j.match.Header = append(j.match.Header, api.ServiceRouteHTTPMatchHeader{Name: ":path", Prefix: j.match.PathPrefix})
	}
}

// addRegex adds a regex for the forwarded path.
func (j *joinedRoute) addRegex(regex string) bool {
	type key struct{ regex, prefix, rewrite string }
	type result struct {
		regex string
		steps int
		err   error
	}
	if !j.affords(regex) {
		return false
	}
	m := &j.match
	k := key{regex, m.PathPrefix, cmp.Or(j.to.PrefixRewrite, m.PathPrefix)}
	target := Derive(&j.chain.Derived, k, func() (r result) {
		r.regex, r.steps, r.err = match.TargetRegex(k.regex, k.prefix, k.rewrite)
		return r
	})
	j.budget.steps += target.steps
	if m.PathRegex == "" && j.to.PrefixRewrite == "" {
		j.keepPrefix()
		m.PathPrefix, m.PathRegex = "", regex
	} else {
		m.Header, j.err = append(m.Header, api.ServiceRouteHTTPMatchHeader{Name: ":path", Regex: target.regex}), target.err
	}
	return target.regex != "" || target.err != nil
}

// affords charges for compiling a regex, and reports whether the budget allows that.
func (j *joinedRoute) affords(regex string) bool {
	type key struct{ regex string }
	if !j.budget.exceeded() {
		j.budget.steps += Derive(&j.chain.Derived, key{regex}, func() int { return match.RegexSteps(regex) })
	}
	return !j.budget.exceeded()
}

func (c *Chain) matchesPath(regex, path string) bool {
	type key struct{ regex string }
	return Derive(&c.Derived, key{regex}, func() *match.Matcher {
		return match.ForRoute(&api.ServiceRouteMatch{HTTP: &api.ServiceRouteHTTPMatch{PathRegex: regex}})
	}).Matches(&match.Request{Path: path})
}

func cutPrefix(text, prefix string, ignoreCase bool) (rest string, ok bool) {
	if ignoreCase && len(text) >= len(prefix) && strings.EqualFold(text[:len(prefix)], prefix) {
		return text[len(prefix):], true
	}
	return strings.CutPrefix(text, prefix)
}

// addHeader adds a header condition. If the rule replaces the header, the condition is decided here, whatever the client sends.
func (j *joinedRoute) addHeader(h api.ServiceRouteHTTPMatchHeader, rule *api.ServiceRouteDestination) bool {
	change := changeOf(rule.RequestHeaders, h.Name)
	matches := func() bool {
		return j.affords(h.Regex) &&
			match.ForRoute(&api.ServiceRouteMatch{HTTP: &api.ServiceRouteHTTPMatch{Header: []api.ServiceRouteHTTPMatchHeader{h}}}).Matches(&match.Request{Header: change})
	}
	added := len(change.values) > 0
	switch {
	case strings.EqualFold(h.Name, ":path") && rule.PrefixRewrite != "":
		j.err = errors.New("it matches the header :path, which the rule rewrites; use a path condition")
	case change.variable:
		j.err = fmt.Errorf("it matches the header %.100q, which the rule computes from a variable; match the header's source instead", h.Name)
	case change.replaces:
		return matches()
	case added && !match.IsJoined(h.Name) && matches() != h.Invert: // one line with the value is enough
		return !h.Invert
	case added && (h.Invert || match.IsJoined(h.Name)):
		j.err = fmt.Errorf("it matches the header %.100q, which the rule adds to; use Set in the rule", h.Name)
	default:
		j.match.Header = append(j.match.Header, h)
	}
	return true
}

// headerChange is the effect of header changes on one header.
type headerChange struct {
	values   []string
	replaces bool // the sender's values are removed
	variable bool // a value depends on the request or the proxy
}

// Values returns the header's new values.
func (c headerChange) Values(string) []string { return c.values }

func changeOf(m *api.HTTPHeaderModifiers, name string) (c headerChange) {
	if m == nil {
		return c
	}
	if strings.EqualFold(name, ":authority") {
		name = "Host"
	}
	host := routecheck.IsHost(name) // it cannot be removed or repeated
	c.replaces = !host && slices.ContainsFunc(m.Remove, func(removed string) bool { return strings.EqualFold(removed, name) })
	collect := func(headers map[string]string, replaces bool) {
		for key, text := range headers {
			if strings.EqualFold(key, name) && text != "" {
				value := headervalue.Lenient(text)
				c.values = append(c.values, value.Expand(func(headervalue.Variable) string { return "" }))
				c.replaces, c.variable = c.replaces || replaces, c.variable || len(value.Variables()) > 0
			}
		}
	}
	collect(m.Set, true)
	collect(m.Add, host)
	return c
}

// followedBy returns header changes that have the effect of first, and then last.
func followedBy(first, last *api.HTTPHeaderModifiers) *api.HTTPHeaderModifiers {
	if first == nil || last == nil {
		return cmp.Or(first, last)
	}
	all := &api.HTTPHeaderModifiers{Add: map[string]string{}, Set: map[string]string{}, Remove: slices.Concat(first.Remove, last.Remove)}
	maps.Copy(all.Add, last.Add)
	maps.Copy(all.Set, last.Set)
	for name, value := range first.Set {
		if !changeOf(last, name).replaces {
			all.Set[name] = value
		}
	}
	for _, name := range slices.Sorted(maps.Keys(first.Add)) {
		if changeOf(last, name).replaces {
			continue
		}
		spellings := []string{name, strings.ToUpper(name), strings.ToLower(name)} // a map holds a second line only under another spelling
		if i := slices.IndexFunc(spellings, func(s string) bool { return all.Add[s] == "" }); i >= 0 {
			all.Add[spellings[i]] = first.Add[name]
		} else {
			all.Add[name] = first.Add[name] + "," + all.Add[name]
		}
	}
	return all
}

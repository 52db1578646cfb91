package configentry

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/actors/lib/mesh/routecheck"
)

func normalizeHTTPRoute(e *api.HTTPRouteConfigEntry) {
	normalizeParents(e.Parents)
	for i := range e.Rules {
		for j := range e.Rules[i].Matches {
			m := &e.Rules[i].Matches[j]
			m.Method = api.HTTPMatchMethod(strings.ToUpper(string(m.Method)))
			if m.Path.Match == "" {
				m.Path = api.HTTPPathMatch{Match: api.HTTPPathMatchPrefix, Value: "/"}
			}
		}
		for j := range e.Rules[i].Services {
			s := &e.Rules[i].Services[j]
			s.Weight = max(s.Weight, 1)
		}
	}
}

func checkHTTPRoute(e *api.HTTPRouteConfigEntry) error {
	for _, host := range e.Hostnames {
		if _, isName := dns.IsDomainName(host); !isName || routecheck.Line("host", host) != nil {
			return fmt.Errorf("host %q must be a valid DNS hostname", host)
		}
		if strings.Contains(host, "*") {
			return fmt.Errorf("host %q must not be a wildcard", host)
		}
	}
	if err := checkParents(e.Parents); err != nil {
		return err
	}
	for i, rule := range e.Rules {
		for j, m := range rule.Matches {
			if err := checkHTTPMatch(m); err != nil {
				return fmt.Errorf("Rule[%d], Match[%d], %w", i, j, err)
			}
		}
		if err := routecheck.Written.Rule(&rule); err != nil {
			return fmt.Errorf("Rule[%d], %w", i, err)
		}
	}
	return nil
}

var (
	errNoFieldName = errors.New("missing required Name field")

	queryMatches  = []api.HTTPQueryMatchType{api.HTTPQueryMatchExact, api.HTTPQueryMatchPresent, api.HTTPQueryMatchRegularExpression}
	headerMatches = []api.HTTPHeaderMatchType{
		api.HTTPHeaderMatchExact, api.HTTPHeaderMatchPrefix, api.HTTPHeaderMatchRegularExpression, api.HTTPHeaderMatchSuffix, api.HTTPHeaderMatchPresent,
	}
)

func checkHTTPMatch(m api.HTTPMatch) error {
	if m.Method != "" && !slices.Contains(httpMethods, string(m.Method)) {
		return fmt.Errorf("Method contains an invalid method %q", m.Method)
	}
	for i, q := range m.Query {
		if err := checkCondition(q.Name, expressionIf(q.Match == api.HTTPQueryMatchRegularExpression, q.Value), slices.Contains(queryMatches, q.Match), "present, exact, or regex"); err != nil {
			return fmt.Errorf("Query[%d], %w", i, err)
		}
		if err := routecheck.QueryName(q.Name); err != nil {
			return fmt.Errorf("Query[%d], %w", i, err)
		}
	}
	for i, h := range m.Headers {
		if err := checkCondition(h.Name, expressionIf(h.Match == api.HTTPHeaderMatchRegularExpression, h.Value), slices.Contains(headerMatches, h.Match), "present, exact, prefix, suffix, or regex"); err != nil {
			return fmt.Errorf("Headers[%d], %w", i, err)
		}
	}
	switch m.Path.Match {
	case api.HTTPPathMatchExact, api.HTTPPathMatchPrefix:
		if !strings.HasPrefix(m.Path.Value, "/") {
			return fmt.Errorf("Path, %s type match doesn't start with '/': %q", m.Path.Match, m.Path.Value)
		}
	case api.HTTPPathMatchRegularExpression:
		return first(checkExpression("Path, value", m.Path.Value), match.CheckCharacters(m.Path.Value), match.CheckEscapable(m.Path.Value))
	default:
		return errors.New("Path, match type should be one of exact, prefix, or regex")
	}
	return nil
}

// expressionIf returns a value if it is a regular expression.
func expressionIf(is bool, value string) string {
	if is {
		return value
	}
	return ""
}

// checkCondition validates a match's name, and its value if that is a regular expression. known reports whether its type is one of types.
func checkCondition(name, expression string, known bool, types string) error {
	switch {
	case name == "":
		return errNoFieldName
	case !known:
		return errors.New("match type should be one of " + types)
	default:
		return first(routecheck.Line("Name", name), checkExpression("value", expression), match.CheckCharacters(expression))
	}
}

type (
	renderedRule struct {
		Filters         renderedFilters
		ResponseFilters *api.HTTPResponseFilters `json:",omitempty"`
		Matches         []api.HTTPMatch
		Services        []renderedRouteService
	}
	renderedRouteService struct {
		api.HTTPService
		Filters         renderedFilters
		ResponseFilters *api.HTTPResponseFilters `json:",omitempty"`
	}
	renderedFilters struct {
		Headers       []api.HTTPHeaderFilter
		URLRewrite    *api.URLRewrite
		RetryFilter   *api.RetryFilter             `json:",omitempty"`
		TimeoutFilter *api.TimeoutFilter           `json:",omitempty"`
		JWT           *api.JWTFilter               `json:",omitempty"`
		ExtProc       []api.ExtProcFilter          `json:",omitempty"`
		ExtAuthz      *api.HTTPRouteExtAuthzFilter `json:",omitempty"`
	}
)

func renderHTTPRoute(e *api.HTTPRouteConfigEntry) any {
	var rules []renderedRule
	for _, r := range e.Rules {
		rule := renderedRule{Filters: renderedFilters(r.Filters), ResponseFilters: orNone(r.ResponseFilters), Matches: r.Matches}
		for _, s := range r.Services {
			rule.Services = append(rule.Services, renderedRouteService{s, renderedFilters(s.Filters), orNone(s.ResponseFilters)})
		}
		rules = append(rules, rule)
	}
	return &struct {
		*api.HTTPRouteConfigEntry
		Rules []renderedRule
	}{e, rules}
}

func httpRouteStatus(e *api.HTTPRouteConfigEntry) *api.ConfigEntryStatus { return &e.Status }

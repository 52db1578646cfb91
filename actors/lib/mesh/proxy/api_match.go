package proxy

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hashicorp/consul/api"
)

// changesOf merges header filters. Later ones win.
func changesOf(lists ...[]api.HTTPHeaderFilter) *api.HTTPHeaderModifiers {
	var all *api.HTTPHeaderModifiers
	for _, f := range slices.Concat(lists...) {
		all = both(all, &api.HTTPHeaderModifiers{Add: f.Add, Set: f.Set, Remove: f.Remove})
	}
	return all
}

// both merges two sets of header changes. The second one wins.
func both(a, b *api.HTTPHeaderModifiers) *api.HTTPHeaderModifiers {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	joined := &api.HTTPHeaderModifiers{Add: map[string]string{}, Set: map[string]string{}, Remove: slices.Concat(a.Remove, b.Remove)}
	for _, m := range []*api.HTTPHeaderModifiers{a, b} {
		maps.Copy(joined.Add, m.Add)
		maps.Copy(joined.Set, m.Set)
	}
	return joined
}

// emptyValue matches only the empty string.
const emptyValue = "^$"

// apiMatch converts an API gateway's match to a service router's.
func apiMatch(m api.HTTPMatch) *api.ServiceRouteHTTPMatch {
	to := &api.ServiceRouteHTTPMatch{}
	switch m.Path.Match {
	case api.HTTPPathMatchExact:
		to.PathExact = m.Path.Value
	case api.HTTPPathMatchPrefix:
		to.PathPrefix = m.Path.Value
	case api.HTTPPathMatchRegularExpression:
		to.PathRegex = m.Path.Value
	}
	if m.Method != api.HTTPMatchMethodAll {
		to.Methods = []string{string(m.Method)}
	}
	for _, h := range m.Headers {
		header := api.ServiceRouteHTTPMatchHeader{Name: h.Name, Invert: h.Invert}
		switch h.Match {
		case api.HTTPHeaderMatchExact:
			header.Exact = h.Value
		case api.HTTPHeaderMatchPrefix:
			header.Prefix = h.Value
		case api.HTTPHeaderMatchSuffix:
			header.Suffix = h.Value
		case api.HTTPHeaderMatchRegularExpression:
			header.Regex = h.Value
		case api.HTTPHeaderMatchPresent:
			header.Present = true
		}
		if h.Value == "" && !header.Present { // a router would read the empty value as no condition
			header.Regex = emptyValue
			if h.Match == api.HTTPHeaderMatchPrefix || h.Match == api.HTTPHeaderMatchSuffix {
				header.Regex = ".*"
			}
		}
		to.Header = append(to.Header, header)
	}
	for _, q := range m.Query {
		parameter := api.ServiceRouteHTTPMatchQueryParam{Name: q.Name}
		switch q.Match {
		case api.HTTPQueryMatchExact:
			parameter.Exact = q.Value
		case api.HTTPQueryMatchRegularExpression:
			parameter.Regex = q.Value
		case api.HTTPQueryMatchPresent:
			parameter.Present = true
		}
		if q.Value == "" && !parameter.Present {
			parameter.Regex = emptyValue
		}
		to.QueryParam = append(to.QueryParam, parameter)
	}
	return to
}

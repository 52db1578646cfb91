package ui

import (
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
)

// routeConditions describes a route's match criteria in words.
func routeConditions(m api.ServiceRouteHTTPMatch) (all []string) {
	if len(m.Methods) > 0 {
		all = append(all, strings.Join(m.Methods, " or "))
	}
	if m.PathExact+m.PathPrefix+m.PathRegex != "" {
		all = append(all, condition("path", m.PathExact, m.PathPrefix, "", m.PathRegex))
		if m.CaseInsensitive {
			all[len(all)-1] += ", ignoring case"
		}
	}
	for _, h := range m.Header {
		text := condition("header "+h.Name, h.Exact, h.Prefix, h.Suffix, h.Regex)
		if h.Invert {
			text = "unless " + text
		}
		all = append(all, text)
	}
	for _, q := range m.QueryParam {
		all = append(all, condition("parameter "+q.Name, q.Exact, "", "", q.Regex))
	}
	return all
}

// condition describes one match criterion. At most one of exact, prefix, suffix and regex is set.
func condition(what, exact, prefix, suffix, regex string) string {
	switch {
	case exact != "":
		return what + " is " + exact
	case prefix != "":
		return what + " begins with " + prefix
	case suffix != "":
		return what + " ends with " + suffix
	case regex != "":
		return what + " matches " + regex
	default:
		return what + " is present"
	}
}

// routeOptions says in words what a route does with its requests.
func routeOptions(d *api.ServiceRouteDestination) (all []string) {
	if d == nil {
		return nil
	}
	if d.PrefixRewrite != "" {
		all = append(all, "rewritten to "+d.PrefixRewrite)
	}
	if d.RequestTimeout > 0 {
		all = append(all, "timeout "+d.RequestTimeout.String())
	}
	if d.NumRetries > 0 {
		all = append(all, "retried "+count(int(d.NumRetries), "time"))
	}
	if d.RequestHeaders != nil || d.ResponseHeaders != nil {
		all = append(all, "changes headers")
	}
	return all
}

// shadows reports whether an earlier route matches every request that a later one does. Regular expressions can cause false negatives.
func shadows(earlier, later api.ServiceRouteHTTPMatch) bool {
	path, prefix := later.PathExact+later.PathPrefix, earlier.PathPrefix
	if earlier.CaseInsensitive {
		path, prefix = strings.ToLower(path), strings.ToLower(prefix)
	}
	anyPath := earlier.PathExact+earlier.PathRegex == "" && len(prefix) <= 1
	samePath := earlier.PathExact == later.PathExact && earlier.PathPrefix == later.PathPrefix && earlier.PathRegex == later.PathRegex
	paths := anyPath || (earlier.CaseInsensitive || !later.CaseInsensitive) && (samePath || prefix != "" && strings.HasPrefix(path, prefix))
	methods := len(earlier.Methods) == 0 || len(later.Methods) > 0 && containsAll(earlier.Methods, later.Methods)
	return paths && methods && containsAll(later.Header, earlier.Header) && containsAll(later.QueryParam, earlier.QueryParam)
}

func containsAll[T comparable](all, wanted []T) bool {
	return !slices.ContainsFunc(wanted, func(one T) bool { return !slices.Contains(all, one) })
}

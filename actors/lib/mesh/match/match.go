// Package match matches HTTP requests against routes and L7 intention permissions. The built-in proxy uses it to route and
// authorize, and the web interface to show where a request would go.
package match

import (
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
)

// Request holds the parts of a request that rules match on.
type Request struct {
	Method, Path string              // the path as it is on the wire, with its escapes and without the query
	Query        map[string][]string // from ParseQuery
	Header       interface{ Values(name string) []string }
}

// Cookies returns the values of the cookies with a name.
func (r *Request) Cookies(name string) (values []string) {
	for _, line := range r.Header.Values("Cookie") {
		for part := range strings.SplitSeq(line, ";") {
			if key, value, ok := strings.Cut(strings.TrimSpace(part), "="); ok && key == name {
				values = append(values, strings.Trim(value, `"`))
			}
		}
	}
	return values
}

// Matcher is the compiled condition of a route or permission. Its zero value matches every request.
type Matcher struct {
	path    func(path string) bool // nil: any
	methods []string               // none: any
	anyCase bool                   // of the method
	headers []headerMatcher
	params  []paramMatcher
}

type headerMatcher struct {
	name    string
	aliases []string // see HeaderCondition
	invert  bool
	absent  bool // a request without the header matches
	joined  bool // the lines of a repeated header are matched as one list
	fits    func(value string) bool
}

// joinedHeaders are common list headers whose lines Envoy joins when it parses a request.
var joinedHeaders = []string{"accept", "accept-encoding", "cache-control", "via", "x-forwarded-for"}

// IsJoined reports whether a route matches the lines of a header as one list.
func IsJoined(header string) bool { return slices.Contains(joinedHeaders, lowerASCII(header)) }

// matches tests the lines of a repeated header separately unless they are joined, as Envoy does.
func (h *headerMatcher) matches(r *Request) bool {
	for _, alias := range h.aliases {
		if slices.ContainsFunc(r.Header.Values(alias), h.fits) {
			return !h.invert
		}
	}
	values := r.Header.Values(h.name)
	switch {
	case len(values) == 0:
		return h.absent
	case h.joined:
		return h.fits(strings.Join(values, ",")) != h.invert
	}
	return slices.ContainsFunc(values, h.fits) != h.invert
}

type paramMatcher struct {
	name string
	fits func(value string) bool
}

// Matches reports whether a request meets every condition.
func (m *Matcher) Matches(r *Request) bool {
	if m.path != nil && !m.path(r.Path) || len(m.methods) > 0 && !m.hasMethod(r.Method) {
		return false
	}
	for _, h := range m.headers {
		if !h.matches(r) {
			return false
		}
	}
	for _, p := range m.params {
		if values := r.Query[p.name]; len(values) == 0 || !p.fits(values[0]) {
			return false
		}
	}
	return true
}

func (m *Matcher) hasMethod(method string) bool {
	return slices.ContainsFunc(m.methods, func(own string) bool { return own == method || m.anyCase && strings.EqualFold(own, method) })
}

// ForRoute returns the matcher of a route.
func ForRoute(match *api.ServiceRouteMatch) *Matcher {
	if match == nil || match.HTTP == nil {
		return &Matcher{}
	}
	http := match.HTTP
	m := &Matcher{path: pathRule(http.PathExact, http.PathPrefix, http.PathRegex, http.CaseInsensitive), methods: http.Methods}
	for _, h := range http.Header {
		fits := textRule(text{present: h.Present, exact: h.Exact, prefix: h.Prefix, suffix: h.Suffix, regex: h.Regex})
		m.headers = append(m.headers, headerMatcher{name: h.Name, invert: h.Invert, absent: h.Invert && h.Present, joined: IsJoined(h.Name), fits: fits})
	}
	for _, q := range http.QueryParam {
		m.params = append(m.params, paramMatcher{q.Name, textRule(text{present: q.Present, exact: q.Exact, regex: q.Regex})})
	}
	return m
}

// Rewrite applies a route's prefix rewrite to a path. The route may be nil.
func Rewrite(route *api.ServiceRoute, path string) string {
	if route == nil || route.Destination == nil || route.Destination.PrefixRewrite == "" || route.Match == nil || route.Match.HTTP == nil {
		return path
	}
	if m := route.Match.HTTP; m.PathExact == "" && m.PathPrefix != "" && len(path) >= len(m.PathPrefix) {
		return route.Destination.PrefixRewrite + path[len(m.PathPrefix):]
	}
	return route.Destination.PrefixRewrite
}

// text is a condition on a value. One of the match fields is set.
type text struct {
	present                                bool
	exact, prefix, suffix, contains, regex string
	ignoreCase                             bool
}

func pathRule(exact, prefix, regex string, ignoreCase bool) func(string) bool {
	if exact == "" && prefix == "" && regex == "" {
		return nil
	}
	return textRule(text{exact: exact, prefix: prefix, regex: regex, ignoreCase: ignoreCase})
}

func textRule(t text) func(string) bool {
	if t.ignoreCase && t.regex == "" {
		plain := t
		plain.ignoreCase = false
		plain.exact, plain.prefix, plain.suffix, plain.contains = lowerASCII(t.exact), lowerASCII(t.prefix), lowerASCII(t.suffix), lowerASCII(t.contains)
		fits := textRule(plain)
		return func(value string) bool { return fits(lowerASCII(value)) }
	}
	switch {
	case t.exact != "":
		return func(value string) bool { return value == t.exact }
	case t.prefix != "":
		return func(value string) bool { return strings.HasPrefix(value, t.prefix) }
	case t.suffix != "":
		return func(value string) bool { return strings.HasSuffix(value, t.suffix) }
	case t.contains != "":
		return func(value string) bool { return strings.Contains(value, t.contains) }
	case t.regex != "":
		whole, err := regexp.Compile("^" + latin1(group(t.regex)) + "$")
		if err != nil {
			return func(string) bool { return false }
		}
		return func(value string) bool { return whole.MatchString(latin1(value)) }
	default: // present
		return func(string) bool { return true }
	}
}

// lowerASCII folds case as Envoy does.
func lowerASCII(text string) string {
	lower := []byte(text)
	for i, c := range lower {
		if 'A' <= c && c <= 'Z' {
			lower[i] += 'a' - 'A'
		}
	}
	return string(lower)
}

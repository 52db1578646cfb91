package configentry

import (
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/mesh/routecheck"
)

// httpMatch validates the HTTP match conditions that routers and intentions have in common.
type httpMatch struct {
	at  string // the path of the conditions, for errors
	sep string // the separator between at and a field name
}

var httpMethods = []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "CONNECT", "OPTIONS", "TRACE"}

// checkPath accepts at most one path condition.
func (m httpMatch) checkPath(exact, prefix, regex string) error {
	for _, path := range [][2]string{{"PathExact", exact}, {"PathPrefix", prefix}} {
		if path[1] != "" && !strings.HasPrefix(path[1], "/") {
			return fmt.Errorf("%s%s%s doesn't start with '/': %q", m.at, m.sep, path[0], path[1])
		}
	}
	if count(exact != "", prefix != "", regex != "") > 1 {
		return fmt.Errorf("%s should only contain at most one of PathExact, PathPrefix, or PathRegex", m.at)
	}
	return checkExpression(m.at+m.sep+"PathRegex", regex)
}

// checkExpression rejects an invalid regular expression, which would make Envoy NACK all of the rules.
func checkExpression(field, expression string) error {
	if err := routecheck.Regex(expression); err != nil {
		return fmt.Errorf("%s is not a valid regular expression: %w", field, err)
	}
	return nil
}

// checkValue validates one header or query parameter match. field names it. Exactly one of tests must be true, and names lists
// them for the error. regex is its regular expression, if any.
func (m httpMatch) checkValue(field string, index int, name, regex, names string, tests ...bool) error {
	switch {
	case name == "":
		return fmt.Errorf("%s%s%s[%d] missing required Name field", m.at, m.sep, field, index)
	case count(tests...) != 1:
		return fmt.Errorf("%s%s%s[%d] should only contain one of %s", m.at, m.sep, field, index, names)
	default:
		at := fmt.Sprintf("%s%s%s[%d]", m.at, m.sep, field, index)
		return first(checkExpression(at+".Regex", regex), routecheck.Line(at+".Name", name))
	}
}

const headerTests = "Present, Exact, Prefix, Suffix, or Regex"

func (m httpMatch) checkMethods(methods []string) error {
	for i, method := range methods {
		switch {
		case !slices.Contains(httpMethods, method):
			return fmt.Errorf("%s%sMethods contains an invalid method %q", m.at, m.sep, method)
		case slices.Contains(methods[:i], method):
			return fmt.Errorf("%s%sMethods contains %q more than once", m.at, m.sep, method)
		}
	}
	return nil
}

// upper returns the methods in upper case.
func upper(methods []string) []string {
	methods = slices.Clone(methods)
	for i := range methods {
		methods[i] = strings.ToUpper(methods[i])
	}
	return methods
}

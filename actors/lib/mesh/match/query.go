package match

import (
	"net/url"
	"regexp"
	"strings"

	"github.com/hashicorp/consul/api"
)

// These patterns apply to a request target: the path with its query, as the client sent it.
const (
	beforeParameter = `[^?]*\?(?:.*[&;])?`
	afterParameter  = `(?:[&;].*)?`
	anyValue        = `(?:=[^&]*)?`
)

// QuerySpellings returns regular expressions for a request target. All of them match if a service could read the query as one that
// meets the conditions, although a route does not: Envoy compares escapes literally, and routes see only the first of repeated parameters.
func QuerySpellings(conditions []api.HTTPQueryMatch) (patterns []string) {
	hasRegex := false
	ambiguous := []string{`[^?]*\?.*;.*`, beforeParameter + `[^&=]*[%+].*`} // a semicolon, or an escaped name
	for _, q := range conditions {
		name, value := queryText(q.Name), anyValue
		if q.Match == api.HTTPQueryMatchExact {
			if value = "=" + queryText(q.Value); q.Value == "" {
				value = "=?"
			}
		}
		patterns = append(patterns, beforeParameter+name+value+afterParameter)
		ambiguous = append(ambiguous, beforeParameter+name+`=[^&]*(?:[%+]|`+nonASCII+`).*`, beforeParameter+name+anyValue+`&(?:.*&)?`+name+anyValue+afterParameter)
		hasRegex = hasRegex || q.Match == api.HTTPQueryMatchRegularExpression
	}
	if hasRegex { // it cannot be applied to the decoded value, so any value counts unless the parameters have only one reading
		patterns = append(patterns, strings.Join(ambiguous, "|"))
	}
	return patterns
}

// queryText matches each spelling of a name or value, which may itself be configured with escapes.
func queryText(text string) string {
	if decoded, err := url.QueryUnescape(text); err == nil && decoded != text {
		return "(?:" + queryBytes(text) + "|" + queryBytes(decoded) + ")"
	}
	return queryBytes(text)
}

func queryBytes(text string) string {
	var pattern strings.Builder
	for _, r := range text {
		pattern.WriteString("(?:" + regexp.QuoteMeta(string(r)) + "|")
		if r == ' ' {
			pattern.WriteString(`\+|`)
		}
		for _, c := range []byte(string(r)) {
			pattern.WriteString("%" + HexPattern(c))
		}
		pattern.WriteString(")")
	}
	return pattern.String()
}

package match

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// HeaderValue returns the condition on a header's value that the proxies evaluate. If a match counts against the caller, it includes
// the other spellings that a service may treat as the same value.
func HeaderValue(name string, value Text, againstCaller bool) Text {
	if !againstCaller || value == (Text{}) {
		value.Regex = NarrowCharacters(value.Regex)
		return value
	}
	switch name = lowerASCII(name); {
	case name == "host", name == ":authority":
		return Text{Regex: anyElement(anyHost(value))}
	case name == ":method", name == ":scheme":
		return Text{Regex: value.caseless()}
	case value.Regex == "" && (strings.HasPrefix(name, ":") || value.Contains != "" && isASCII(value.Contains)):
		return value
	case strings.HasPrefix(name, ":"):
		return Text{Regex: value.widened()}
	}
	return Text{Regex: anyElement(value.widened())}
}

// maxDashes limits the aliases of a header, because Envoy needs a matcher for each.
const maxDashes = 4

// HeaderAliases returns the other names that a service may read as the same header: CGI, WSGI and Rack take _ for -. The reverse is
// omitted, so that a deny on x_user can guard the honest header x-user.
func HeaderAliases(name string) []string {
	if strings.Count(name, "-") > maxDashes {
		return nil
	}
	names := []string{lowerASCII(name)}
	for i, c := range []byte(name) {
		if c == '-' {
			for _, n := range names {
				names = append(names, n[:i]+"_"+n[i+1:])
			}
		}
	}
	return names[1:]
}

// widened converts a condition to a regular expression that counts against the caller.
func (t Text) widened() string {
	regex := cmp.Or(t.Regex, regexp.QuoteMeta(cmp.Or(t.Exact, t.Prefix, t.Suffix, t.Contains)))
	if t.Suffix != "" || t.Contains != "" {
		regex = ".*" + regex
	}
	if t.Prefix != "" || t.Contains != "" {
		regex += ".*"
	}
	if t.IgnoreCase {
		regex = "(?i)" + regex
	}
	return widenCharacters(regex)
}

// caseless is widened without regard to case.
func (t Text) caseless() string {
	if t.Regex != "" {
		return anyCase(t.widened())
	}
	t.IgnoreCase = true
	return t.widened()
}

// anyElement widens a header condition to each element of a comma-separated list. HTTP defines such a list as equivalent to several
// header lines, and proxies, including older versions of Envoy, join the lines before they match.
func anyElement(regex string) string { return between(`(?:.*,[ \t]*)?`, regex, `(?:[ \t]*,.*)?`) }

// hostParts splits a host into its name, without the root domain's dot, and a default port. Any other port stays in the name.
var hostParts = lazyregexp.New(`^(.+?)\.?(?::(80|443))?$`)

// anyHost widens a condition on the host to any case, trailing dots, user information, and any port unless the condition names one.
func anyHost(value Text) string {
	port := ".*"
	for _, host := range []*string{&value.Exact, &value.Suffix} {
		if parts := hostParts().FindStringSubmatch(strings.Replace(*host, ".:", ":", 1)); parts != nil {
			if *host = parts[1]; parts[2] != "" {
				port = "(?:0*" + parts[2] + ")?"
			}
		}
	}
	return between(`(?:.*@)?`, replaceTokens(value.caseless(), func(token, _ string) string {
		if token == ":" || token == `\:` {
			return `(?:\.*:0*)`
		}
		return token
	}), `\.*(?::`+port+`)?`)
}

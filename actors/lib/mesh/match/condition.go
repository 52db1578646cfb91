package match

import (
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
)

// Text is a condition on a string. At most one of the strings is set; with none, every value matches.
type Text struct {
	Exact, Prefix, Suffix, Contains string
	Regex                           string // must match the whole value
	IgnoreCase                      bool   // never set together with Regex
}

// HeaderCondition matches if any line of the header has the value. Inverted, it matches if the header is present and no line does.
type HeaderCondition struct {
	Name      string
	Value     Text
	Invert    bool
	OrMissing bool // with Invert: a request without the header also matches
	// AnySeparator adds the lines that have the value under one of the name's HeaderAliases.
	AnySeparator bool
}

// Aliases returns the other names under which the condition looks for the value.
func (h HeaderCondition) Aliases() []string {
	if !h.AnySeparator {
		return nil
	}
	return HeaderAliases(h.Name)
}

// Condition describes the requests that a permission applies to, in a form that Envoy and Matcher evaluate alike.
// The zero value matches every request.
type Condition struct {
	Path    Text
	Headers []HeaderCondition
	Methods []string
	// AnyMethodCase makes Methods ignore case. Frameworks such as Django convert the method to upper case before they route it.
	AnyMethodCase bool
}

// Granting returns the condition under which a permission allows a request: the request must be spelled as the permission says.
func Granting(p *api.IntentionPermission, n Normalization) *Condition {
	return conditionOf(p, n, false)
}

// Restricting returns the condition under which a permission denies a request or requires a JWT. It includes the condition of Granting,
// and adds the other spellings that a service may treat as the same request.
func Restricting(p *api.IntentionPermission, n Normalization) *Condition {
	return conditionOf(p, n, true)
}

func conditionOf(p *api.IntentionPermission, n Normalization, restricts bool) *Condition {
	if p.HTTP == nil {
		return &Condition{}
	}
	c := &Condition{Path: Text{Exact: p.HTTP.PathExact, Prefix: p.HTTP.PathPrefix, Regex: NarrowCharacters(p.HTTP.PathRegex)}, Methods: p.HTTP.Methods}
	if restricts {
		c.Path.Regex, c.AnyMethodCase = widenCharacters(p.HTTP.PathRegex), true
	}
	if !n.InsecureDisablePathNormalization {
		c.Path.Exact, c.Path.Prefix = canonicalEscapes(c.Path.Exact), canonicalEscapes(c.Path.Prefix)
		if restricts {
			c.Path = anySpelling(c.Path)
		}
	}
	for _, h := range p.HTTP.Header {
		value, name := valueOf(h), h.Name
		if strings.HasPrefix(name, ":") {
			name = lowerASCII(name)
		}
		againstCaller := restricts != h.Invert
		header := HeaderCondition{Name: name, Value: HeaderValue(name, value, againstCaller), Invert: h.Invert, AnySeparator: againstCaller}
		header.OrMissing = h.Invert && (value == Text{} || p.Action != api.IntentionActionAllow) // omitting a header must not avoid a deny
		c.Headers = append(c.Headers, header)
	}
	return c
}

func valueOf(h api.IntentionHTTPHeaderPermission) Text {
	value := Text{Exact: h.Exact, Prefix: h.Prefix, Suffix: h.Suffix, Contains: h.Contains, Regex: h.Regex}
	if h.IgnoreCase && h.Regex != "" {
		value.Regex = "(?i)" + h.Regex
	} else if value != (Text{}) {
		value.IgnoreCase = h.IgnoreCase
	}
	return value
}

// CheckPermission returns an error if a regular expression in a permission is invalid. Only entries written by Consul can have one.
func CheckPermission(p *api.IntentionPermission) error {
	if p.HTTP == nil {
		return nil
	}
	for _, h := range p.HTTP.Header {
		if _, err := syntax.Parse(h.Regex, syntax.Perl); err != nil {
			return err
		}
	}
	_, err := syntax.Parse(p.HTTP.PathRegex, syntax.Perl)
	return err
}

// IsSelective reports that a permission certainly misses some requests: it names a method, a header, or text in a path's regex.
func IsSelective(p *api.IntentionPermission) bool {
	if p.HTTP == nil {
		return false
	}
	isText := func(re *syntax.Regexp) bool { return re.Op == syntax.OpLiteral && string(re.Rune) != "/" }
	re, err := syntax.Parse(p.HTTP.PathRegex, syntax.Perl)
	return len(p.HTTP.Methods)+len(p.HTTP.Header) > 0 ||
		err == nil && p.HTTP.PathExact+p.HTTP.PathPrefix == "" && (isText(re) || re.Op == syntax.OpConcat && slices.ContainsFunc(re.Sub, isText))
}

// Matcher compiles the condition.
func (c *Condition) Matcher() *Matcher {
	m := &Matcher{methods: c.Methods, anyCase: c.AnyMethodCase}
	if c.Path != (Text{}) {
		m.path = c.Path.rule()
	}
	if c.Path.Regex == hiddenDotSegment { // evaluated for most requests, and a normalized path needs one of these characters to match
		matches := m.path
		m.path = func(path string) bool { return strings.ContainsAny(path, "%;") && matches(path) }
	}
	for _, h := range c.Headers {
		m.headers = append(m.headers, headerMatcher{name: h.Name, aliases: h.Aliases(), invert: h.Invert, absent: h.OrMissing, fits: h.Value.rule()})
	}
	return m
}

func (t Text) rule() func(string) bool {
	return textRule(text{exact: t.Exact, prefix: t.Prefix, suffix: t.Suffix, contains: t.Contains, regex: t.Regex, ignoreCase: t.IgnoreCase})
}

// Package routecheck finds the parts of an HTTP route that Envoy would reject. Envoy NACKs a route configuration as a whole, so one such
// part would break all routes of a service or of a gateway port.
//
//	actors/lib/mesh/configentry ───Written──▶ routecheck: reject the entry
//	actors/lib/mesh/proxy ─────────Stored───▶ routecheck: disable only the affected route, in both proxies
//	actors/lib/mesh/apigateway ────Stored───▶ routecheck: the same for an API gateway's rule
package routecheck

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/headervalue"
	"github.com/actor-consul/consul/messages/lazyregexp"
)

// Origin says where a route comes from.
type Origin int

const (
	// Written is a route that a client is writing.
	Written Origin = iota
	// Stored is a route that an earlier release or Consul may have accepted. Its header values may have a stray %, which is sent literally.
	Stored
)

// Envoy's limits.
const (
	maxHeaderBytes    = 16 << 10 // for a name or a value
	maxQueryNameBytes = 1 << 10
	maxHeaderChanges  = 500 // half of Envoy's limit, because an API gateway merges a rule's changes with a router's
)

// Line returns an error unless a string can be part of an HTTP header.
func Line(field, text string) error {
	if !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }) {
		return fmt.Errorf("%s contains a line break, a control character or invalid UTF-8", field)
	}
	return nil
}

// QueryName returns an error for a query parameter name that Envoy cannot match on.
func QueryName(name string) error {
	if len(name) > maxQueryNameBytes {
		return fmt.Errorf("the name of a query parameter is longer than %d bytes", maxQueryNameBytes)
	}
	return nil
}

var unicodeClass = lazyregexp.New(`\\Q.*?(?:\\E|$)|\\[pP](?:\{\^?([^}]*)\}|(.))|(\\x\{0*[1-9a-fA-F][0-9a-fA-F]{2,}\}|\\[4-7][0-7]{2})|\\.`)

// Regex returns an error for a regular expression that Go or Envoy's RE2 cannot compile. Go knows more names for Unicode classes.
func Regex(expression string) error {
	if _, err := regexp.Compile(expression); err != nil {
		return err
	}
	for _, found := range unicodeClass().FindAllStringSubmatch(expression, -1) {
		if found[3] != "" { // Envoy 1.40 compiles regexes as Latin-1
			return fmt.Errorf("Envoy rejects the escape %s: write the character itself", found[0])
		}
		name := found[1] + found[2]
		if name == "LC" || name == "Cn" || name != "" && name != "Any" && unicode.Categories[name] == nil && unicode.Scripts[name] == nil {
			return fmt.Errorf("Envoy does not know the class %s: list the characters instead", found[0])
		}
	}
	return nil
}

// Match checks the conditions of a service router's route.
func Match(m *api.ServiceRouteMatch) error {
	if m == nil || m.HTTP == nil {
		return nil
	}
	err := Regex(m.HTTP.PathRegex)
	for _, h := range m.HTTP.Header {
		err = cmp.Or(err, Line("the name of a header", h.Name), Regex(h.Regex))
	}
	for _, q := range m.HTTP.QueryParam {
		err = cmp.Or(err, QueryName(q.Name), Regex(q.Regex))
	}
	return err
}

// Destination checks the changes that a service router's route makes.
func (o Origin) Destination(to *api.ServiceRouteDestination) error {
	if to == nil {
		return nil
	}
	return cmp.Or(Line("PrefixRewrite", to.PrefixRewrite), o.chainHeaders(to.RequestHeaders, to.ResponseHeaders))
}

// Split checks one split of a service splitter.
func (o Origin) Split(s *api.ServiceSplit) error {
	if s.Weight < 0 {
		return errors.New("Weight must not be negative")
	}
	return o.chainHeaders(s.RequestHeaders, s.ResponseHeaders)
}

// chainHeaders checks the header changes of a router or splitter. A stored route that fails InCallers loses only that header.
func (o Origin) chainHeaders(request, response *api.HTTPHeaderModifiers) error {
	if err := o.Headers(request, response); err != nil || o == Stored {
		return err
	}
	return InCallers(request, response)
}

// InCallers checks header changes that one service writes and its callers' proxies apply. They may be nil.
func InCallers(changes ...*api.HTTPHeaderModifiers) error {
	for _, m := range changes {
		if m == nil {
			continue
		}
		for _, headers := range []map[string]string{m.Add, m.Set} {
			for _, name := range slices.Sorted(maps.Keys(headers)) {
				if err := headervalue.CheckPublic(headers[name]); err != nil {
					return fmt.Errorf("header %.100q: %w", name, err)
				}
			}
		}
	}
	return nil
}

// Rule checks the changes that a rule of an http-route makes.
func (o Origin) Rule(rule *api.HTTPRouteRule) (err error) {
	changes := 0
	check := func(requests *api.HTTPFilters, responses api.HTTPResponseFilters) {
		if requests.URLRewrite != nil {
			err = cmp.Or(err, Line("URLRewrite.Path", requests.URLRewrite.Path))
		}
		for _, f := range requests.Headers {
			err, changes = cmp.Or(err, o.Headers(modifiersOf(f), nil)), changes+len(f.Add)+len(f.Set)
		}
		for _, f := range responses.Headers {
			err, changes = cmp.Or(err, o.Headers(nil, modifiersOf(f))), changes+len(f.Add)+len(f.Set)
		}
	}
	check(&rule.Filters, rule.ResponseFilters)
	for i := range rule.Services {
		check(&rule.Services[i].Filters, rule.Services[i].ResponseFilters)
	}
	if changes > maxHeaderChanges {
		return errTooMany
	}
	return err
}

func modifiersOf(f api.HTTPHeaderFilter) *api.HTTPHeaderModifiers {
	return &api.HTTPHeaderModifiers{Add: f.Add, Set: f.Set, Remove: f.Remove}
}

var (
	errTooMany      = fmt.Errorf("more than %d headers are added or set", maxHeaderChanges)
	errPseudoHeader = errors.New("pseudo-headers cannot be changed: set Host, or rewrite the path")
	errHeaderName   = errors.New("invalid header name")
	errResponseHost = errors.New("Host can only be set in requests")
	errHostValue    = errors.New("Host must be a host name with an optional port, without variables")
)

// Headers checks header changes. Both arguments may be nil.
func (o Origin) Headers(request, response *api.HTTPHeaderModifiers) error {
	if err := o.changes(request, true); err != nil {
		return fmt.Errorf("request headers: %w", err)
	}
	if err := o.changes(response, false); err != nil {
		return fmt.Errorf("response headers: %w", err)
	}
	return nil
}

func (o Origin) changes(m *api.HTTPHeaderModifiers, request bool) error {
	if m == nil {
		return nil
	}
	if len(m.Add)+len(m.Set) > maxHeaderChanges {
		return errTooMany
	}
	for _, name := range m.Remove {
		if err := checkName(name); err != nil {
			return fmt.Errorf("%.100q: %w", name, err)
		}
	}
	for _, headers := range []map[string]string{m.Add, m.Set} {
		for _, name := range slices.Sorted(maps.Keys(headers)) {
			if err := cmp.Or(checkName(name), o.checkValue(name, headers[name], request)); err != nil {
				return fmt.Errorf("%.100q: %w", name, err)
			}
		}
	}
	return nil
}

var (
	headerName = lazyregexp.New("^[-!#$%&'*+.^_`|~0-9A-Za-z]+$")
	hostValue  = lazyregexp.New(`^[-._~:\[\]0-9A-Za-z]+$`)
)

func checkName(name string) error {
	switch {
	case strings.HasPrefix(name, ":"):
		return errPseudoHeader
	case len(name) > maxHeaderBytes || !headerName().MatchString(name):
		return errHeaderName
	}
	return nil
}

// checkValue never quotes the value, which may be a credential.
func (o Origin) checkValue(name, value string, request bool) error {
	switch {
	case IsHost(name) && !request:
		return errResponseHost
	case IsHost(name) && !hostValue().MatchString(value):
		return errHostValue
	case len(headervalue.ForEnvoy(value)) > maxHeaderBytes:
		return fmt.Errorf("the value is longer than %d bytes", maxHeaderBytes)
	}
	if o == Written {
		return cmp.Or(headervalue.Check(value), Line("the value", value))
	}
	return Line("the value", value)
}

// IsHost reports whether a header name is Host. Envoy rewrites that header with a separate setting, and never removes it.
func IsHost(name string) bool { return strings.EqualFold(name, "Host") }

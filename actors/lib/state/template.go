package state

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// template is a parsed prepared query that answers for all names with a prefix.
type template struct {
	query        *wire.PreparedQuery
	match        *regexp.Regexp           // the regular expression, or nil
	texts        map[string]interpolation // parsed texts by the path of their field
	placeholders int                      // number of expressions in all texts
}

// maxRendered limits how many bytes a query may insert for the expressions of a template.
// That allows thousands of uses of a name from DNS. Names in HTTP requests may be longer.
const maxRendered = 1 << 20

// fits reports whether the template stays within maxRendered for a name.
func (t *template) fits(name, segment string) bool {
	return t.placeholders*max(len(name), len(segment)) <= maxRendered
}

// newTemplate parses the texts of a query.
func newTemplate(q *wire.PreparedQuery) (*template, error) {
	if q.Template.Type != wire.QueryTemplateNamePrefixMatch {
		return nil, fmt.Errorf("Bad Template.Type '%s'", q.Template.Type)
	}
	t := &template{query: q, texts: map[string]interpolation{}}
	service := q.Service.Clone()
	var firstErr error
	mapStrings(&service, func(path, text string) string {
		parsed, err := parseInterpolation(text)
		if err != nil && firstErr == nil {
			firstErr = fmt.Errorf("Bad format '%s' in Service%s: %w", text, path, err)
		}
		t.texts[path] = parsed
		for _, p := range parsed {
			if p.literal == "" {
				t.placeholders++
			}
		}
		return text
	})
	if firstErr != nil {
		return nil, firstErr
	}
	if q.Template.Regexp != "" {
		re, err := regexp.Compile(q.Template.Regexp)
		if err != nil {
			return nil, fmt.Errorf("Bad Regexp: %w", err)
		}
		t.match = re
	}
	return t, nil
}

// CheckTemplate returns the error that executing a stored query would give because of its template, or nil.
func CheckTemplate(q *wire.PreparedQuery) error { return newPreparedQuery(q).templateErr }

// CheckFailoverTexts parses the texts of a template that older servers do not know. The leader calls it before it writes the
// log entry: those servers would store a template that the others refuse.
func CheckFailoverTexts(f *wire.QueryFailoverOptions) error {
	for i, target := range f.Targets {
		for _, text := range append([]string{target.Service}, target.Tags...) {
			if _, err := parseInterpolation(text); err != nil {
				return fmt.Errorf("Bad format '%s' in Service.Failover.Targets[%d]: %w", text, i, err)
			}
		}
	}
	return nil
}

// render returns the query for a name, as executed by an agent of a network segment.
func (t *template) render(name, segment string) *wire.PreparedQuery {
	q := *t.query
	q.Service = t.query.Service.Clone()
	s := &scope{variables: map[string]string{
		nameFull: name, namePrefix: q.Name, nameSuffix: strings.TrimPrefix(name, q.Name), agentSegment: segment,
	}}
	if t.match != nil {
		s.matches = t.match.FindStringSubmatch(name)
	}
	mapStrings(&q.Service, func(path, _ string) string { return t.texts[path].expand(s) })
	if q.Template.RemoveEmptyTags {
		q.Service.Tags = slices.DeleteFunc(q.Service.Tags, func(tag string) bool { return tag == "" })
	}
	return &q
}

// mapStrings replaces each text of a query by the result of fn. The paths appear in error
// texts, which are Consul's.
func mapStrings(s *wire.ServiceQuery, fn func(path, text string) string) {
	list := func(path string, texts []string) {
		for i, text := range texts {
			texts[i] = fn(fmt.Sprintf("%s[%d]", path, i), text)
		}
	}
	pairs := func(path string, texts map[string]string) {
		for _, key := range slices.Sorted(maps.Keys(texts)) { // sorted, so that every server returns the same error
			texts[key] = fn(fmt.Sprintf("%s[%s]", path, key), texts[key])
		}
	}
	s.Service = fn(".Service", s.Service)
	s.SamenessGroup = fn(".SamenessGroup", s.SamenessGroup)
	list(".Failover.Datacenters", s.Failover.Datacenters)
	for i := range s.Failover.Targets {
		target, path := &s.Failover.Targets[i], fmt.Sprintf(".Failover.Targets[%d]", i)
		target.Peer = fn(path+".Peer", target.Peer)
		target.Datacenter = fn(path+".Datacenter", target.Datacenter)
		target.Service = fn(path+".Service", target.Service)
		list(path+".Tags", target.Tags)
	}
	list(".IgnoreCheckIDs", s.IgnoreCheckIDs)
	s.Near = fn(".Near", s.Near)
	list(".Tags", s.Tags)
	pairs(".NodeMeta", s.NodeMeta)
	pairs(".ServiceMeta", s.ServiceMeta)
	s.Peer = fn(".Peer", s.Peer)
}

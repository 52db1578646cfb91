package config

import (
	"errors"
	"fmt"
	"strings"

	"github.com/actor-consul/consul/actors/lib/util/nearest"
	"github.com/actor-consul/consul/messages/identity"
)

// enterpriseText is Consul's warning for a key of Consul Enterprise.
const enterpriseText = "%q is a Consul Enterprise configuration and will have no effect"

// setting is the value of a key, and where it was set.
type setting struct {
	key     *Key
	value   any // of the Go type for the key's kind
	origin  origin
	ids     []usedID // of the definitions in value, from all sources
	own     bool     // value and ids were merged here, and no other setting shares them
	several bool     // value has parts from sources before origin
	aliased bool     // the source uses another name for the key
}

// settings has the values of keys by their full name. Keys that were not set are missing.
type settings map[string]setting

// put sets a key. It replaces the older value or merges with it, depending on the key's kind.
func (s settings) put(newer setting) {
	newer.own = false
	if older, ok := s[newer.key.Path]; ok {
		newer.ids = appendLists[usedID](older.ids, newer.ids, older.own).([]usedID)
		if merge := newer.key.Kind.info().merge; merge != nil && older.value != nil {
			newer.value, newer.own = merge(older.value, newer.value, older.own), true
			newer.several = newer.several || older.several || older.origin.source != "" && older.origin.source != newer.origin.source
		}
	}
	s[newer.key.Path] = newer
}

// merge puts all settings of newer.
func (s settings) merge(newer settings) {
	for _, v := range newer {
		s.put(v)
	}
}

// decoder decodes a source into settings. It continues after a mistake, so that all mistakes are reported together.
type decoder struct {
	source   string
	host     Host // for the files with secrets
	problems Problems
	warnings []Warning
	more     int      // problems beyond maxProblems
	nested   int      // depth of the current definition: 1 for a service, 2 for its checks
	ids      []usedID // of the definitions in the current value
}

// decode decodes a source by the table. Problems and warnings are sorted by line.
func decode(host Host, source, format string, data []byte) (settings, []Warning, Problems) {
	n, bad := parse(source, format, data)
	if bad != nil {
		return nil, nil, Problems{*bad}
	}
	d := &decoder{source: source, host: host}
	into := settings{}
	d.object(root, n, "", into)
	return into, d.warnings, d.finish()
}

// finish returns the problems, sorted by line, and at the end the number of those beyond maxProblems.
func (d *decoder) finish() Problems {
	all := d.problems.byLine()
	if d.more > 0 {
		all = append(all, Problem{Source: d.source, Text: fmt.Sprintf("and %d more problems", d.more)})
	}
	return all
}

func (d *decoder) bad(line int, format string, args ...any) {
	if len(d.problems) == maxProblems {
		d.more++
		return
	}
	d.problems.add(origin{d.source, line}, format, args...)
}

func (d *decoder) warn(line int, format string, args ...any) {
	d.warnings = append(d.warnings, warn(origin{d.source, line}, format, args...))
}

// object decodes n, which is an object for section s. path is its full name as the file has it, for error messages.
func (d *decoder) object(s *section, n *node, path string, into settings) {
	list, ok := members(n)
	if !ok {
		d.mismatch(n, path, "an object", false)
		return
	}
	d.warnCheckOrder(s, list, path)
	for _, m := range list {
		if m.value.value == nil {
			d.null(s, m, path)
			continue
		}
		d.member(s, m, join(path, m.name), into)
	}
}

// null handles a key whose value is null. Except for a NotNull key, that is the same as no such key, but the name must be valid.
func (d *decoder) null(s *section, m member, path string) {
	switch e := s.find(m.name); {
	case e == nil:
		d.unknown(s, m, join(path, m.name))
	case e.key != nil && e.key.Is(NotNull):
		d.mismatch(m.value, join(path, m.name), e.key.info().want, false)
	}
}

func (d *decoder) member(s *section, m member, path string, into settings) {
	switch e := s.find(m.name); {
	case e == nil:
		d.unknown(s, m, path)
	case e.section != nil:
		d.object(e.section, m.value, path, into)
	case e.alias != nil:
		d.alias(e.alias, e.key, m, path, into)
	default:
		d.value(e.key, m, path, into)
	}
}

// value decodes the value of a key.
func (d *decoder) value(key *Key, m member, path string, into settings) {
	if key.Is(Enterprise) {
		name, isText := m.value.value.(string)
		if scope, ok := identity.ScopeOf(key.Path); ok && (!isText || !identity.IsDefault(name)) {
			d.bad(m.line, "%s must be %q or unset: %ss are a Consul Enterprise feature", path, identity.Default, scope)
			return
		}
		d.warn(m.line, enterpriseText, path)
		return
	}
	d.secrets(key, m, path)
	info := key.info()
	v, err := info.node(d, m.value, path)
	if item := soleItem(m.value); item != nil && errors.Is(err, errMismatch) {
		if single, itemErr := info.node(d, item, path); itemErr == nil {
			d.warn(m.line, "%s takes a single value, not a list; using the list's only item", path)
			v, err = single, nil
		}
	}
	if errors.Is(err, errMismatch) {
		d.mismatch(m.value, path, info.want, key.sensitive())
		return
	}
	if wrong, ok := errors.AsType[*elementMismatch](err); ok {
		d.mismatch(wrong.value, path+wrong.at, wrong.want, key.sensitive())
		return
	}
	if err != nil {
		d.bad(m.line, "%s %v", path, err)
		return
	}
	s := setting{key: key, value: v, origin: origin{d.source, m.line}}
	if d.nested == 0 {
		s.ids, d.ids = d.ids, nil
	}
	into.put(s)
}

// alias decodes the value of a key that has another name in the file. key is nil if the key was removed from Consul.
func (d *decoder) alias(a *alias, key *Key, m member, path string, into settings) {
	if key == nil {
		d.warn(m.line, "%q was removed from Consul and has no effect%s", path, a.advice())
		return
	}
	if !a.current {
		d.warn(m.line, "%q is deprecated: use %q", path, a.key)
	}
	if _, one := m.value.value.(string); one && key.Kind == Texts { // recursor = "…" became recursors = ["…"]
		m.value = &node{line: m.value.line, value: []*node{m.value}}
	}
	earlier := into[key.Path]
	d.value(key, m, path, into)
	d.preferCurrent(earlier, key, path, into)
	if a.turnsOn != "" && into[a.turnsOn].key == nil {
		into.put(setting{key: byPath[a.turnsOn], value: true, aliased: true, origin: origin{d.source, m.line}})
	}
	if a.spares != "" && into[a.spares].key == nil {
		into.put(setting{key: byPath[a.spares], value: false, origin: origin{d.source, m.line}})
	}
}

func (d *decoder) mismatch(n *node, path, want string, secret bool) {
	d.bad(n.line, "%s: found %s, want %s", path, n.describe(secret), want)
}

func (d *decoder) unknown(s *section, m member, path string) {
	if len(d.problems) == maxProblems {
		d.more++ // without a suggestion, which is expensive to find
		return
	}
	if section, name, dotted := strings.Cut(m.name, "."); dotted && byPath[strings.ToLower(path)] != nil {
		d.bad(m.line, "invalid config key %q; put %q into an object %q", path, name, section)
		return
	}
	suggestion := inAnotherSection(s, m.name)
	if near := nearest.Typo(m.name, s.names); near != "" {
		suggestion = strings.TrimSuffix(path, m.name) + near
	}
	if suggestion != "" {
		suggestion = fmt.Sprintf("; did you mean %q?", suggestion)
	}
	d.bad(m.line, "invalid config key %q%s", path, suggestion)
}

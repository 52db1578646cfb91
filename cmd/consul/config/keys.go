package config

import (
	"fmt"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/keyname"
)

// Use is a set of flags that say how the agent treats a key.
type Use int

// The flags of Use. A key with none of them is accepted, and a warning says why it has no effect.
const (
	Supported  Use = 1 << iota // the agent uses the value
	Reloadable                 // a reload applies a new value
	Ignored                    // accepted without that warning: internal to Consul, or the agent does nothing else anyway
	Enterprise                 // belongs to Consul Enterprise; accepted with a warning
	Positive                   // greater than 0; 0 means the default, with a warning
	Once                       // for a new cluster; a later change has no effect
	Sensitive                  // may contain credentials, although its kind is not Secret; errors do not quote the value
	Lenient                    // accepts a negative or empty value, because Consul does; see lenientValues
	NotNull                    // null is an error, because an unset template variable would disable a protection
)

// Key is a row of the table: a key of the configuration.
type Key struct {
	Path    string // full name, such as "dns_config.node_ttl"
	Kind    Kind
	Default string // in the syntax of a flag; "" for no default, or for one that depends on other keys, as Doc then says
	Use     Use
	Doc     string // what the key is for; the help of its flag shows it
}

// Is reports whether the key has all flags of use.
func (k *Key) Is(use Use) bool { return k.Use&use == use }

// withoutEffect reports whether setting the key causes a warning from [reasons].
func (k *Key) withoutEffect() bool { return k.Use&^Lenient == 0 }

// info describes the values that the key accepts.
func (k *Key) info() kindInfo {
	info := k.Kind.info()
	switch {
	case !k.Is(Lenient):
	case k.Kind == Count:
		return Int.info()
	case k.Kind == Duration:
		info.node, info.text = fromNode(duration), fromText(time.ParseDuration)
	}
	return info
}

// sensitive reports whether errors must not quote the key's value. Objects are included because they may hold anything.
func (k *Key) sensitive() bool {
	return k.Is(Sensitive) || k.Kind == Secret || k.Kind == Object || k.Kind == Objects || k.Kind == Tokens
}

// Keys returns a copy of the table: all keys of configuration files, in the order of the documentation.
func Keys() []Key { return append([]Key(nil), table...) }

// section has the keys and sections that an object of the configuration may have. As in Consul, upper and lower case are
// the same in names.
type section struct {
	camelCase bool // names may also be written in CamelCase, without underscores: for service and check definitions
	names     []string
	entries   map[string]*entry // by the result of fold
}

// entry is what a name in a section stands for. Either section is set; or key is set, and for another name of the key
// alias as well; or only alias is set, for a key that was removed.
type entry struct {
	section *section
	key     *Key
	alias   *alias
}

// root is the table as a tree of sections; byPath has the rows by their full name.
var root, byPath = buildTree(table, aliases, false)

// buildTree builds the tree of sections for a table.
func buildTree(table []Key, aliases []alias, camelCase bool) (*section, map[string]*Key) {
	top := newSection(camelCase)
	byPath := make(map[string]*Key, len(table))
	for i := range table {
		k := &table[i]
		byPath[k.Path] = k
		top.add(k.Path, &entry{key: k})
	}
	for i := range aliases {
		a := &aliases[i]
		k := byPath[a.key]
		if k == nil && a.key != "" {
			panic(fmt.Sprintf("config: %s is an alias of %s, which has no row", a.name, a.key))
		}
		top.add(a.name, &entry{key: k, alias: a})
	}
	return top, byPath
}

func newSection(camelCase bool) *section {
	return &section{camelCase: camelCase, entries: map[string]*entry{}}
}

func (s *section) find(name string) *entry { return s.entries[s.fold(name)] }

// add adds an entry at a path below s, and creates the sections on the way.
func (s *section) add(path string, e *entry) {
	names := splitPath(path)
	last := len(names) - 1
	for _, name := range names[:last] {
		child := s.find(name)
		if child == nil {
			child = &entry{section: newSection(s.camelCase)}
			s.names = append(s.names, name)
			s.entries[s.fold(name)] = child
		}
		if s = child.section; s == nil {
			panic(fmt.Sprintf("config: %s of %s is a key and a section", name, path))
		}
	}
	if s.find(names[last]) != nil {
		panic("config: two rows for " + path)
	}
	s.names = append(s.names, names[last])
	s.entries[s.fold(names[last])] = e
}

// fold returns the form in which names are compared.
func (s *section) fold(name string) string {
	if s.camelCase {
		return keyname.Fold(name)
	}
	return strings.ToLower(name)
}

// splitPath splits at dots, except before a digit: "telemetry.disable_compat_1.9" is a key of telemetry.
func splitPath(path string) []string {
	parts := strings.Split(path, ".")
	names := parts[:1]
	for _, p := range parts[1:] {
		if p[0] >= '0' && p[0] <= '9' {
			names[len(names)-1] += "." + p
			continue
		}
		names = append(names, p)
	}
	return names
}

func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

// mustKey returns the row of a key that the code names. It panics if there is none, since that is a bug.
func mustKey(path string) *Key {
	k := byPath[path]
	if k == nil {
		panic(fmt.Sprintf("config: the table has no key %q", path))
	}
	return k
}

// defaults returns the settings of all keys that have a default.
func defaults() settings { return defaultsOf(table) }

func defaultsOf(table []Key) settings {
	all := make(settings, len(table))
	for i := range table {
		k := &table[i]
		if k.Default == "" {
			continue
		}
		v, err := k.Kind.info().text(k.Default)
		if err != nil {
			panic(fmt.Sprintf("config: default %q of key %s: %v", k.Default, k.Path, err))
		}
		all[k.Path] = setting{key: k, value: v}
	}
	return all
}

// Package ignored lists the fields of config entries and registrations that are accepted but have no effect, and finds them in a value.
//
//	actors/http ──────────▶ the response header X-Consul-Warning, which the CLI prints, and the agent's log
//	cmd/consul/config ────▶ warnings from `consul validate`, at startup and on reload
//	cmd/consul/migration ─▶ findings of `consul operator migrate check`
//	actors/http/ui ───────▶ a notice on the page of a config entry or instance
//
// table.go is the only list, and docs/reference/ignored-fields.md is generated from it. The tests in supervisor/fields set every
// field of the official client, and fail unless the table lists exactly the fields that change nothing.
package ignored

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/keyname"
)

// Header is the HTTP response header that carries a write's warnings, one per line.
const Header = "X-Consul-Warning"

// The subjects other than config entries, whose subject is their kind.
const (
	Service = "service" // the body of /v1/agent/service/register, or a service in a configuration file
	Check   = "check"   // the body of /v1/agent/check/register
	Catalog = "catalog" // the body of /v1/catalog/register
)

// Scope says where a field has no effect.
type Scope int

// The scopes.
const (
	Everywhere    Scope = iota + 1
	BuiltIn             // only Envoy honours the field
	Envoy               // only the built-in proxy honours the field
	Informational       // the field is meant to be stored and returned, or is set by the servers; it causes no warning
)

// Row is a row of the table: fields that have no effect for the same reason.
type Row struct {
	Scope Scope
	// In lists the subjects, separated by spaces. If it is empty, the row applies to all subjects.
	In string
	// Paths lists the fields, separated by spaces. A path omits list indexes, and includes all fields below it. A leading "**."
	// stands for any number of parent fields. Case and underscores do not matter.
	Paths  string
	Reason string
}

// Covers reports whether the row includes a field, given as a dotted path.
func (r *Row) Covers(subject, path string) bool {
	for keys := strings.Split(path, "."); len(keys) > 0; keys = keys[:len(keys)-1] {
		if slices.ContainsFunc(patternsOf(r.In, r.Paths), func(p pattern) bool { return p.matches(subject, keys) }) {
			return true
		}
	}
	return false
}

// Enumeration is a field whose unknown values are accepted, as in Consul, and then replaced by a default.
type Enumeration struct {
	In, Paths string // as in Row
	Values    []string
	AnyCase   bool
	Fallback  string // what happens instead
}

// Warning describes a field that is set, but has no effect.
type Warning struct {
	Scope Scope
	Path  string
	Text  string // continues a sentence that begins with the path
}

// String returns the warning as one line of printable text.
func (w Warning) String() string { return w.Path + " " + w.Text }

// maxWarnings limits the warnings about one value, so they always fit into a response's headers.
const maxWarnings = 16

// Find returns the warnings about a config entry or registration. value is a struct, or parsed JSON or HCL. A field that occurs in
// several list elements is reported once.
func Find(subject string, value any) []Warning {
	f := finder{subject: subject}
	f.visit(reflect.ValueOf(value), make([]string, 0, maxDepth))
	if e, ok := value.(*api.ServiceConfigEntry); ok && e.RateLimits != nil && strings.EqualFold(e.Protocol, "tcp") {
		f.found = append(f.found, Warning{Everywhere, "RateLimits", "has no effect: it limits requests, and the service's protocol is tcp"})
	}
	slices.SortFunc(f.found, func(a, b Warning) int { return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Text, b.Text)) })
	return f.found
}

type finder struct {
	subject string
	found   []Warning
}

// maxDepth is more than the length of any field's path. It bounds the search in free-form maps.
const maxDepth = 12

// userKeyed lists the maps whose keys are the user's own rather than settings, in folded form.
var userKeyed = []string{"meta", "nodemeta", "legacymeta", "taggedaddresses", "header", "add", "set", "arguments", "subsets"}

func (f *finder) visit(v reflect.Value, path []string) {
	switch v = indirect(v); v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			f.visit(v.Index(i), path)
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			if name := keyname.Fold(key.String()); !slices.Contains(userKeyed, name) {
				f.visitField(key.String(), rulesByName[name], value, v, path)
			}
		}
	case reflect.Struct:
		for _, field := range fieldsOf(v.Type()) {
			switch value := v.Field(field.index); {
			case value.IsZero():
			case field.embedded:
				f.visit(value, path)
			default:
				f.visitField(field.name, field.rules, value, v, path)
			}
		}
	}
}

func (f *finder) visitField(key string, rules []rule, v, owner reflect.Value, parent []string) {
	if len(parent) == maxDepth || len(f.found) == maxWarnings {
		return
	}
	path := append(parent, key) //nolint:gocritic // siblings reuse the element
	for _, rule := range rules {
		if !rule.matches(f.subject, path) {
			continue
		}
		if w, ok := rule.warn(indirect(v), owner); ok {
			if w.Path = printable(path); !slices.Contains(f.found, w) {
				f.found = append(f.found, w)
			}
			return
		}
	}
	f.visit(v, path)
}

func indirect(v reflect.Value) reflect.Value {
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	return v
}

// isSet reports whether a value contains anything but zeros. Clients send empty objects for fields that the user has not set.
func isSet(v reflect.Value) bool {
	switch v = indirect(v); v.Kind() {
	case reflect.Invalid:
		return false
	case reflect.Slice, reflect.Map:
		for _, element := range v.Seq2() {
			if isSet(element) {
				return true
			}
		}
		return false
	case reflect.Struct:
		for i := range v.NumField() {
			if isSet(v.Field(i)) {
				return true
			}
		}
		return false
	default:
		return !v.IsZero()
	}
}

// printable joins a path whose map keys may be long or contain control characters.
func printable(path []string) string {
	quoted := fmt.Sprintf("%+.160q", strings.Join(path, "."))
	return quoted[1 : len(quoted)-1]
}

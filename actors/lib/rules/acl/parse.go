package acl

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/util/nearest"
)

const (
	// MaxRules is the length of the longest rules in bytes. Those of real policies have a fifth
	// of it.
	MaxRules = 512 << 10
	// maxShown is how many bytes of an error are shown. It may quote all of the rules.
	maxShown = 400
)

// Mistake is an error in rules.
type Mistake struct {
	place       // unknown if the rules as a whole are wrong
	what  error // begins with the words of Consul, which programs look for
	hint  string
}

// Error implements error.
func (m *Mistake) Error() string {
	text := m.what.Error()
	if len(text) > maxShown {
		text = strings.ToValidUTF8(text[:maxShown], "") + "…"
	}
	if m.Line > 0 {
		text += fmt.Sprintf(" at line %d, column %d", m.Line, m.Column)
	}
	if m.hint != "" {
		text += ": " + m.hint
	}
	return text
}

// Unwrap returns the cause.
func (m *Mistake) Unwrap() error { return errors.Unwrap(m.what) }

// mistake returns an error about the form of the rules.
func mistake(at place, format string, args ...any) *Mistake {
	return &Mistake{place: at, what: fmt.Errorf("Failed to parse ACL rules: "+format, args...)}
}

// withHint adds what to do about it.
func (m *Mistake) withHint(format string, args ...any) *Mistake {
	m.hint = fmt.Sprintf(format, args...)
	return m
}

// Parse reads new rules, in HCL or JSON. It refuses what means nothing, such as a misspelt
// resource, which Consul accepts and ignores. The error is a Mistake.
func Parse(rules string) (*Policy, error) {
	if len(rules) > MaxRules {
		return nil, mistake(place{}, "they are %d bytes long, the limit is %d", len(rules), MaxRules).
			withHint("split them into several policies, and link all of them to the token or role")
	}
	if err := checkDepth(rules, maxDepth); err != nil {
		return nil, err
	}
	read := readHCL
	if isJSON(rules) {
		read = readJSON
	}
	fields, err := read(rules)
	if err != nil {
		return nil, err
	}
	if err := checkRules(fields); err != nil {
		return nil, err
	}
	p, err := decode(rules) // what counts in the end is how a server of Consul reads them
	if err != nil {
		return nil, fromLibrary(err)
	}
	return p, nil
}

// checkRules checks the rules of a policy.
func checkRules(fields []field) error {
	levels := map[string]string{} // of the rules so far
	for _, f := range fields {
		name := strings.ToLower(f.name)
		base, prefix := strings.CutSuffix(name, prefixSuffix)
		w, known := wordFor(Resource(base))
		switch {
		case !known:
			return unknownResource(f)
		case w.named:
			if err := checkNamed(f, w); err != nil {
				return err
			}
			continue
		case prefix || f.value.kind == objectValue || f.value.kind == listValue:
			return mistake(f.at, "%s has no names", base).withHint(`write %s = "read"`, base)
		}
		if before, seen := levels[name]; seen && before != f.value.text { // the control plane of Kubernetes writes the same rule twice
			return mistake(f.at, "%s is specified twice", name).withHint("remove one of them")
		}
		levels[name] = f.value.text
		if err := checkLevel(f.value, name+" policy", false, true); err != nil {
			return err
		}
	}
	return nil
}

func unknownResource(f field) error {
	bad := mistake(f.at, "unknown resource %q", f.name)
	switch base := strings.TrimSuffix(strings.ToLower(f.name), prefixSuffix); base {
	case "namespace", "partition", "sentinel":
		return bad.withHint("it exists in Consul Enterprise only")
	case "intention", "intentions":
		return bad.withHint(`write service "name" { policy = "read" intentions = "read" }`)
	}
	var names []string
	for _, w := range words {
		names = append(names, string(w.resource))
		if w.named {
			names = append(names, string(w.resource)+prefixSuffix)
		}
	}
	if near := nearest.Word(f.name, names); near != "" {
		return bad.withHint("did you mean %s?", near)
	}
	return bad.withHint("the resources are %s", strings.Join(names, ", "))
}

// checkNamed checks the rules for the named objects of a resource: `key "a" { … }`, or in JSON
// {"key": {"a": { … }}}.
func checkNamed(f field, w word) error {
	names := f.value.fields
	if f.value.kind == listValue {
		for _, item := range f.value.items {
			if item.kind != objectValue {
				return withoutName(f)
			}
			names = append(names, item.fields...)
		}
	}
	if len(names) == 0 {
		return withoutName(f)
	}
	for _, name := range names {
		rule := name.value
		if rule.kind == listValue && len(rule.items) == 1 {
			rule = rule.items[0]
		}
		if rule.kind != objectValue {
			return withoutName(f)
		}
		if err := checkRule(f, name.at, rule.fields, w); err != nil {
			return err
		}
	}
	return nil
}

func withoutName(f field) error {
	return mistake(f.at, "%s has no name", f.name).withHint(`write %s "name" { policy = "read" }, with "" for all names`, strings.ToLower(f.name))
}

// checkRule checks what stands in the braces of a rule.
func checkRule(f field, at place, fields []field, w word) error {
	known := []string{"policy"}
	if w.intentions {
		known = append(known, "intentions")
	}
	resource := strings.ToLower(f.name)
	seen := map[string]string{}
	for _, f := range fields {
		name := strings.ToLower(f.name)
		if !slices.Contains(known, name) {
			bad := mistake(f.at, "unknown field %q in a rule for %s", f.name, resource)
			if near := nearest.Word(name, known); near != "" {
				return bad.withHint("did you mean %s?", near)
			}
			return bad.withHint("a rule has only %s", strings.Join(known, " and "))
		}
		if before, found := seen[name]; found && before != f.value.text {
			return mistake(f.at, "%s is specified twice in a rule for %s", name, resource).withHint("remove one of them")
		}
		seen[name] = f.value.text
		what := resource + " policy"
		if name != "policy" {
			what = resource + " " + name + " policy"
		}
		if err := checkLevel(f.value, what, w.list, name != "policy"); err != nil {
			return err
		}
	}
	if _, found := seen["policy"]; !found {
		return invalidLevel(at, "", resource+" policy", w.list)
	}
	return nil
}

// checkLevel checks a level. An empty one counts as left out, as in Consul, if it is optional.
func checkLevel(v value, what string, list, optional bool) error {
	if _, ok := level(v.text, list); v.kind == textValue && (ok || optional && v.text == "") {
		return nil
	}
	return invalidLevel(v.at, v.text, what, list)
}

func invalidLevel(at place, text, what string, list bool) error {
	levels := "deny, read and write"
	if list {
		levels = "deny, read, list and write"
	}
	return (&Mistake{place: at, what: fmt.Errorf("Invalid %s: %q", what, text)}).withHint("the levels are %s", levels)
}

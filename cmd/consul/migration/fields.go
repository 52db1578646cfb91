package migration

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// expected lists the fields that may differ after a restore, by the start of their kind. docs/reference/compatibility.md explains each.
var expected = []struct{ kind, path string }{
	{configKind, "Kind"}, {configKind, "Hash"}, {configKind + " proxy-defaults", "Protocol"}, {"intention", "Hash"},
	{"peering", "State"}, {"peering", "StreamStatus"}, {"CA root", "DaysRemaining"},
	{"ACL", "Policies.Name"}, {"ACL", "Roles.Name"}, {"service", "Connect.SidecarService.Token"},
}

// isExpected reports whether a field is in expected, or names the default namespace or partition.
func isExpected(kind, path string, value any) bool {
	if value == "default" && (strings.HasSuffix(path, "Namespace") || strings.HasSuffix(path, "Partition")) {
		return true
	}
	return slices.ContainsFunc(expected, func(e struct{ kind, path string }) bool { return path == e.path && strings.HasPrefix(kind, e.kind) })
}

// lostFields collects the problems of one object, by path. Objects are decoded without a Go type, so that they keep unknown fields.
type lostFields struct {
	kind     string
	problems map[string]string
}

func newLostFields(kind string) *lostFields { return &lostFields{kind, map[string]string{}} }

func (l *lostFields) add(path, problem string, value any) {
	if !isExpected(l.kind, path, value) {
		l.problems[path] = problem
	}
}

// compare adds the fields that ours lacks, or has with a different value. An empty field equals a missing one.
func (l *lostFields) compare(path string, theirs, ours any) {
	if isEmpty(theirs) && isEmpty(ours) || isExpected(l.kind, path, theirs) {
		return
	}
	fields, isMap := theirs.(map[string]any)
	ourFields, isOurMap := ours.(map[string]any)
	list, _ := theirs.([]any)
	ourList, _ := ours.([]any)
	switch {
	case ours == nil:
		l.add(path, dropped, theirs)
	case isMap && isOurMap:
		for name, value := range fields {
			l.compare(join(path, name), value, ourFields[name])
		}
	case len(list) > 0 && len(list) == len(ourList):
		for i := range list {
			l.compare(path, list[i], ourList[i])
		}
	case len(list) != len(ourList) || fmt.Sprint(theirs) != fmt.Sprint(ours): // msgpack has several types for one number
		l.add(path, altered, theirs)
	}
}

// findUnknown adds the fields that a Go type cannot store.
func (l *lostFields) findUnknown(path string, value any, t reflect.Type) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	list, _ := value.([]any)
	for _, element := range list {
		l.findUnknown(path, element, t)
	}
	fields, _ := value.(map[string]any)
	for name, field := range fields {
		if t.Kind() == reflect.Map {
			l.findUnknown(join(path, name), field, t.Elem())
		}
		if t.Kind() != reflect.Struct || isEmpty(field) {
			continue
		}
		if f, known := t.FieldByNameFunc(func(ours string) bool { return strings.EqualFold(ours, name) }); known {
			l.findUnknown(join(path, name), field, f.Type)
		} else {
			l.add(join(path, name), dropped, field)
		}
	}
}

func join(path, name string) string { return strings.TrimPrefix(path+"."+name, ".") }

// emptyTexts holds an empty string, duration and time in JSON, and an empty time in msgpack.
var emptyTexts = []string{"", "0s", "0001-01-01T00:00:00Z", "\x01" + strings.Repeat("\x00", 12) + "\xff\xff"}

// isEmpty reports whether a value is the zero value of its type.
func isEmpty(value any) bool {
	switch v := value.(type) {
	case nil:
		return true
	case string:
		return slices.Contains(emptyTexts, v)
	case json.Number:
		return v == "0"
	case []any:
		return len(v) == 0
	case map[string]any:
		return !slices.ContainsFunc(slices.Collect(maps.Values(v)), func(field any) bool { return !isEmpty(field) })
	}
	return reflect.ValueOf(value).IsZero()
}

// valueAt returns the field at a path, or nil.
func valueAt(value any, path string) any {
	for name := range strings.SplitSeq(path, ".") {
		fields, _ := value.(map[string]any)
		value = fields[name]
	}
	return value
}

func textAt(value any, path string) string {
	text, _ := valueAt(value, path).(string)
	return text
}

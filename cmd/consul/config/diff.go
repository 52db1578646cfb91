package config

import (
	"reflect"
	"slices"
)

// Effect is the effect of a reload on a changed key.
type Effect int

// The effects.
const (
	Applied      Effect = iota // the running agent uses the new value
	NeedsRestart               // the agent uses the old value until it is restarted
	NoEffect                   // the agent does not support the key, or used it when the cluster was new
)

// Change is a key whose value differs between two configurations.
type Change struct {
	Key    string // full name, as in the table
	Effect Effect
}

// Diff compares two configurations. It returns the changed keys in the order of the table, and the number of unchanged
// keys. For supported keys it compares the resolved values, so that a template with a new result is a change, too.
func Diff(older, newer *Runtime) (changes []Change, unchanged int) {
	for i := range table {
		k := &table[i]
		from, to := older.resolved(k), newer.resolved(k)
		if equal(from, to) {
			unchanged++
			continue
		}
		changes = append(changes, Change{Key: k.Path, Effect: newer.effect(k, from)})
	}
	return changes, unchanged
}

// effect returns the effect of a key that had another value before.
func (r *Runtime) effect(k *Key, from any) Effect {
	switch {
	case k.Is(Once), slices.Contains(r.enrollment.replacedKeys(), k.Path):
		return NoEffect
	case k.Path == "encrypt" && from != "" && !r.DisableKeyringFile:
		return NoEffect // the agent has its keys from the file of the keyring, after a restart, too
	case k.Is(Supported | Reloadable):
		return Applied
	case k.Is(Supported):
		return NeedsRestart
	}
	return NoEffect
}

// resolved returns the value of the key's field in Runtime. For a key without a field, it returns the value as it was set.
func (r *Runtime) resolved(k *Key) any {
	i := slices.IndexFunc(runtimeFields, func(f field) bool { return f.path == k.Path })
	if i < 0 {
		return r.settings[k.Path].value
	}
	return reflect.ValueOf(r).Elem().FieldByIndex(runtimeFields[i].index).Interface()
}

// InForce returns the configuration in force after a reload: that of the start, with the new values of the keys that a
// reload applies.
func InForce(started, newest *Runtime) *Runtime {
	r := *started
	to, from := reflect.ValueOf(&r).Elem(), reflect.ValueOf(newest).Elem()
	for _, f := range runtimeFields {
		if byPath[f.path].Is(Supported | Reloadable) {
			to.FieldByIndex(f.index).Set(from.FieldByIndex(f.index))
		}
	}
	r.Handlers, r.MetricsProxy, r.BootstrapEntries = newest.Handlers, newest.MetricsProxy, newest.BootstrapEntries
	r.SkippedFiles = newest.SkippedFiles
	return &r
}

// equal compares two values. Nil and an empty list or map are equal.
func equal(a, b any) bool {
	if isEmpty(a) && isEmpty(b) {
		return true
	}
	return reflect.DeepEqual(a, b)
}

func isEmpty(v any) bool {
	switch r := reflect.ValueOf(v); r.Kind() {
	case reflect.Invalid:
		return true
	case reflect.Map, reflect.Slice:
		return r.Len() == 0
	}
	return false
}

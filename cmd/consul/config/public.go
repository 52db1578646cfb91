package config

import (
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	"github.com/actor-consul/consul/messages/secret"
)

// public returns a copy of the configuration without secrets. Everything that shows configuration values reads this copy:
// /v1/agent/self, fmt and JSON.
func (r *Runtime) public() *Runtime {
	p := secret.Hide(r)
	p.RetryJoin, p.RetryJoinWAN, p.PrimaryGateways = ShownJoins(r.RetryJoin), ShownJoins(r.RetryJoinWAN), ShownJoins(r.PrimaryGateways)
	p.LAN.Join, p.WAN.Join = ShownJoins(r.LAN.Join), ShownJoins(r.WAN.Join)
	p.AutoConfig.ServerAddresses = ShownJoins(r.AutoConfig.ServerAddresses)
	p.Audit = r.Audit // a sink is free-form, but only describes a file

	// Hide removes nearly all strings from free-form objects. The parsed forms of these objects tell which strings are public.
	p.Watches = publicStrings(p.Handlers, []string{"http", "script"}).objects(r.Watches)
	p.ConfigEntries.Bootstrap = publicStrings(p.BootstrapEntries).objects(r.ConfigEntries.Bootstrap)
	for i := range r.Services {
		if d, err := r.Services[i].Definition(); err == nil {
			known := publicStrings(secret.Hide(d))
			p.Services[i].Proxy, p.Services[i].Connect = known.object(r.Services[i].Proxy), known.object(r.Services[i].Connect)
		}
	}

	p.settings = make(settings, len(r.settings))
	for path, s := range r.settings {
		s.value = publicSetting(s)
		p.settings[path] = s
	}
	return p
}

// publicSetting returns the value of a key as it was set, without secrets. It matters for keys without a field in Runtime.
func publicSetting(s setting) any {
	switch v := s.value.(type) {
	case []Service, []Check: // these have a field, and can be large
		return nil
	case string:
		if s.key.Kind == Secret {
			return secret.Hide(secret.Text(v)).Reveal()
		}
		return secret.Hide(v)
	case []string:
		return secret.Hide(v)
	case map[string]string:
		return secret.Hide(v)
	}
	return secret.Hide(s.value)
}

// stringSet is a set of strings that may be shown.
type stringSet map[string]bool

// publicStrings collects the strings in values that secret.Hide has returned.
func publicStrings(values ...any) stringSet {
	set := stringSet{"": true}
	set.add(reflect.ValueOf(values))
	return set
}

func (set stringSet) add(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		set[v.String()] = true
	case reflect.Pointer, reflect.Interface:
		set.add(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				set.add(v.Field(i))
			}
		}
	case reflect.Slice, reflect.Map:
		for _, element := range v.Seq2() {
			set.add(element)
		}
	}
}

// value returns a copy of a free-form value in which only the set's strings and durations remain.
func (set stringSet) value(raw any) any {
	switch v := raw.(type) {
	case nil, bool, int, int64, float64:
		return v
	case string:
		if _, err := time.ParseDuration(v); err == nil || set[v] {
			return v
		}
		if address := secret.HideURL(v); set[address] {
			return address
		}
	case []any:
		list := make([]any, len(v))
		for i := range v {
			list[i] = set.value(v[i])
		}
		return list
	case []map[string]any:
		return set.objects(v)
	case map[string]any:
		return set.object(v)
	}
	return secret.Hidden
}

func (set stringSet) object(raw map[string]any) map[string]any {
	if raw == nil {
		return nil
	}
	object := make(map[string]any, len(raw))
	for key, value := range raw {
		object[key] = set.value(value)
	}
	return object
}

func (set stringSet) objects(raw []map[string]any) (list []map[string]any) {
	for _, object := range raw {
		list = append(list, set.object(object))
	}
	return list
}

// Format implements fmt.Formatter. It prints DebugConfig.
func (r Runtime) Format(f fmt.State, verb rune) {
	_, _ = fmt.Fprintf(f, fmt.FormatString(f, verb), r.DebugConfig())
}

// MarshalJSON implements json.Marshaler. It encodes DebugConfig.
func (r Runtime) MarshalJSON() ([]byte, error) { return json.Marshal(r.DebugConfig()) }

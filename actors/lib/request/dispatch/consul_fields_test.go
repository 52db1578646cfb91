package dispatch_test

import (
	"bytes"
	_ "embed"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/messages/wire"
)

// consulFields says what Consul 1.16 sends over port 8300. Its three parts list the methods with the types of
// their arguments and replies, the kinds of config entries with their types, and the fields of all types. [] is a
// list, {} a map, and + stands for the fields of another type.
//
//go:embed testdata/consul_fields.txt
var consulFields string

// notKept has the reasons why fields of Consul's, as TYPE.FIELD, are not kept.
var notKept = map[string]string{
	"IntentionListRequest.Legacy":               "no intention is in the table of Consul 1.8",
	"ProxyConfigEntry.Protocol":                 "the state of each server computes it",
	"TxnOp.Intention":                           "it changes that table",
	"IntentionQueryMatch.WithSamenessGroups":    "sameness groups are for Consul Enterprise",
	"IntentionQueryExact.SourceSamenessGroup":   "sameness groups are for Consul Enterprise",
	"DiscoveryChainRequest.EvaluateInNamespace": "namespaces are for Consul Enterprise",
	"DiscoveryChainRequest.EvaluateInPartition": "partitions are for Consul Enterprise",
	"State.Ext":                         "it is for Consul Enterprise",
	"Server.Ext":                        "it is for Consul Enterprise",
	"ACLInitialTokenBootstrapRequest.*": "a write does not use the options of a read",
	"AssignServiceManualVIPsRequest.*":  "a write does not use the options of a read",
}

// TestConsulFields lets each method decode arguments and a reply that have all fields of Consul's, and encode
// them again. A field that is lost on the way is one that Consul's agents do not learn, or ask for in vain.
func TestConsulFields(t *testing.T) {
	c := readConsulTypes()
	lost := map[string][]string{}
	check := func(method, typ string, into any) {
		sent := encode(c.sample(typ, typ))
		if err := wire.Decode(sent, len(sent), into); err != nil {
			t.Errorf("%s: a %s with the fields of Consul cannot be read: %v", method, typ, err)
			return
		}
		c.compare(t, typ, typ, decodeAll(t, sent)[0], decodeAll(t, encode(into))[0], func(field string) {
			lost[field] = append(lost[field], method)
		})
	}
	compared := 0
	for _, m := range slices.Concat(endpoint.Methods, operations.All) {
		reply := m.NewReply()
		if r := reflect.TypeOf(reply).Elem(); r.Kind() == reflect.Struct {
			_, hasMeta := r.FieldByName("QueryMeta")
			if _, ok := reply.(wire.Reply); hasMeta && !ok {
				t.Errorf("%s: a field of the reply hides the method Meta, so that blocking queries do not wait", m.Name())
			}
		}
		types, ok := c.methods[m.Name()]
		if !ok {
			continue // only agents of ours call it
		}
		compared++
		for _, kind := range slices.Sorted(maps.Keys(c.kinds)) {
			if c.kind = kind; kind != "service-defaults" && !strings.HasPrefix(m.Name(), "ConfigEntry.") {
				continue
			}
			check(m.Name(), types[0], m.NewArgs())
			if types[1] != "any" { // it is nothing
				check(m.Name(), types[1], m.NewReply())
			}
		}
	}
	t.Logf("%d of %d methods are compared", compared, len(c.methods))
	used := map[string]bool{}
	for _, field := range slices.Sorted(maps.Keys(lost)) {
		typ, _, _ := strings.Cut(field, ".")
		used[field], used[typ+".*"] = true, true
		if notKept[field]+notKept[typ+".*"] == "" {
			t.Errorf("%s is lost in %s", field, strings.Join(slices.Compact(lost[field]), ", "))
		}
	}
	for field := range notKept {
		if !used[field] {
			t.Errorf("%s is listed as not kept, but it is kept", field)
		}
	}
}

type consulTypes struct {
	methods map[string][2]string // the types of arguments and reply
	kinds   map[string]string
	structs map[string][]consulField
	packed  map[string]bool // a type that is sent as bytes that contain msgpack

	kind string // of the config entries in a sample
}

type consulField struct{ name, typ string }

func readConsulTypes() *consulTypes {
	c := &consulTypes{methods: map[string][2]string{}, kinds: map[string]string{}, structs: map[string][]consulField{}, packed: map[string]bool{}}
	parts := strings.Split(strings.TrimSpace(consulFields), "\n\n")
	for line := range strings.Lines(parts[0]) {
		f := strings.Fields(line)
		c.methods[f[0]] = [2]string{f[1], f[2]}
	}
	for line := range strings.Lines(parts[1]) {
		f := strings.Fields(line)
		c.kinds[f[0]] = f[1]
	}
	for line := range strings.Lines(parts[2]) {
		head, list, _ := strings.Cut(strings.TrimRight(line, ")\n"), " (")
		name, packed := strings.CutSuffix(head, " packed")
		c.packed[name] = packed
		for text := range strings.SplitSeq(list, "; ") {
			if text != "" && text != "Hash int" { // the hash of a config entry, which the state of each server computes
				field, typ, _ := strings.Cut(text, " ")
				c.structs[name] = append(c.structs[name], consulField{field, typ})
			}
		}
	}
	return c
}

// fields returns the fields of a type, with those of the types that it includes.
func (c *consulTypes) fields(typ string) (all []consulField) {
	for _, f := range c.structs[typ] {
		if included, ok := strings.CutPrefix(f.name, "+"); ok {
			all = append(all, c.fields(included)...)
		} else {
			all = append(all, f)
		}
	}
	return all
}

var sampleTime = time.Date(2024, 2, 3, 4, 5, 6, 7, time.UTC)

// sample returns a value of a type in which each field has a value. Types within themselves are left out.
func (c *consulTypes) sample(typ, name string, within ...string) any {
	if element, ok := strings.CutPrefix(typ, "[]"); ok {
		return []any{c.sample(element, name, within...)}
	}
	if element, ok := strings.CutPrefix(typ, "{}"); ok {
		return map[string]any{"key": c.sample(element, name, within...)}
	}
	switch typ {
	case "text", "bytes", "any":
		if name == "Kind" {
			return c.kind
		}
		return name
	case "int":
		return 7
	case "one": // the number of entries
		return 1
	case "float":
		return 1.5
	case "bool":
		return true
	case "time":
		return sampleTime
	case "entry":
		typ = c.kinds[c.kind]
	}
	value := map[string]any{}
	for _, f := range c.fields(typ) {
		if element := strings.TrimLeft(f.typ, "[]{}"); element != typ && !slices.Contains(within, element) {
			value[f.name] = c.sample(f.typ, f.name, append(within, typ)...)
		}
	}
	if !c.packed[typ] {
		return value
	}
	var all []any
	for _, part := range packedParts(typ) {
		switch part {
		case "fields":
			all = append(all, value)
		case "entry":
			all = append(all, c.sample(part, ""))
		default:
			all = append(all, c.sample(part, "Kind"))
		}
	}
	return encode(all...)
}

// packedParts returns the types of the values that are sent for a packed type. "fields" is the value itself.
func packedParts(typ string) []string {
	switch typ {
	case "ConfigEntryRequest":
		return []string{"text", "fields"}
	case "ConfigEntryResponse":
		return []string{"text", "entry", "QueryMeta"}
	case "IndexedConfigEntries":
		return []string{"one", "text", "fields"}
	case "IndexedGenericConfigEntries":
		return []string{"one", "text", "entry", "QueryMeta"}
	default:
		return []string{"fields"}
	}
}

func encode(values ...any) []byte {
	var b bytes.Buffer
	for _, v := range values {
		if err := wire.NewEncoder(&b).Encode(v); err != nil {
			panic(err)
		}
	}
	return b.Bytes()
}

// decodeAll returns the values that follow each other in msgpack.
func decodeAll(t *testing.T, data []byte) (values []any) {
	t.Helper()
	for r := bytes.NewReader(data); r.Len() > 0; {
		var v any
		if err := wire.NewDecoder(r).Decode(&v); err != nil {
			t.Fatal(err)
		}
		values = append(values, v)
	}
	return values
}

// compare reports the fields of want that got does not have, or with another value. name is that of the value.
func (c *consulTypes) compare(t *testing.T, typ, name string, want, got any, lost func(field string)) {
	t.Helper()
	if typ == "entry" {
		typ = c.kinds[c.kind]
	}
	if !c.packed[typ] {
		c.compareFields(t, typ, name, want, got, lost)
		return
	}
	sent, _ := want.(string)
	kept, _ := got.(string)
	values, parts := decodeAll(t, []byte(kept)), packedParts(typ)
	if len(values) != len(parts) {
		lost(name)
		return
	}
	for i, value := range decodeAll(t, []byte(sent)) {
		if parts[i] == "fields" {
			c.compareFields(t, typ, name, value, values[i], lost)
		} else {
			c.compare(t, parts[i], name, value, values[i], lost)
		}
	}
}

func (c *consulTypes) compareFields(t *testing.T, typ, name string, want, got any, lost func(field string)) {
	t.Helper()
	switch w := want.(type) {
	case []any:
		if g, ok := got.([]any); ok && len(g) == len(w) {
			c.compare(t, strings.TrimPrefix(typ, "[]"), name, w[0], g[0], lost)
			return
		}
	case map[string]any:
		g, ok := got.(map[string]any)
		if element, isMap := strings.CutPrefix(typ, "{}"); ok && isMap {
			c.compare(t, element, name, w["key"], g["key"], lost)
			return
		}
		for _, f := range c.fields(typ) {
			if value, given := w[f.name]; ok && given {
				c.compare(t, f.typ, typ+"."+f.name, value, g[f.name], lost)
			}
		}
		if ok {
			return
		}
	default:
		if reflect.DeepEqual(want, got) {
			return
		}
	}
	lost(name)
}

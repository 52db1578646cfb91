package configentry

import (
	"encoding/json"
	"math"
	"reflect"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// TestConfigEntrySpellings: an entry is the same whether its keys are written as in Go, as in
// HCL, or in lower case. What belongs to the user stays as it was written.
func TestConfigEntrySpellings(t *testing.T) {
	want := &api.ServiceConfigEntry{
		Kind: "service-defaults", Name: "web", Protocol: "http", MaxInboundConnections: 7,
		Meta:           map[string]string{"my_key": "v"},
		UpstreamConfig: &api.UpstreamConfiguration{Defaults: &api.UpstreamConfig{ConnectTimeoutMs: 5, EnvoyClusterJSON: "{}"}},
	}
	for name, text := range map[string]string{
		"go":    `{"Kind": "service-defaults", "Name": "web", "Protocol": "http", "MaxInboundConnections": 7, "Meta": {"my_key": "v"}, "UpstreamConfig": {"Defaults": {"ConnectTimeoutMs": 5, "EnvoyClusterJSON": "{}"}}}`,
		"hcl":   `{"kind": "service-defaults", "name": "web", "protocol": "http", "max_inbound_connections": 7, "meta": {"my_key": "v"}, "upstream_config": {"defaults": {"connect_timeout_ms": 5, "envoy_cluster_json": "{}"}}}`,
		"lower": `{"KIND": "service-defaults", "name": "web", "protocol": "http", "maxinboundconnections": 7, "meta": {"my_key": "v"}, "upstreamconfig": [{"defaults": {"connecttimeoutms": 5, "envoyclusterjson": "{}"}}]}`,
	} {
		t.Run(name, func(t *testing.T) {
			got, err := DecodeJSON([]byte(text))
			if err != nil || !reflect.DeepEqual(got, want) {
				shown, _ := json.Marshal(got)
				t.Errorf("%s, %v", shown, err)
			}
		})
	}
}

func TestLargeLimitsDoNotWrap(t *testing.T) {
	for given, want := range map[string]int{
		"null": 0, "7": 7, `"7"`: 7, "-1": -1, "2147483647": math.MaxInt32, "-4294967295": max(-4294967295, math.MinInt),
		"4294967295": min(4294967295, math.MaxInt), "4294967297": min(4294967297, math.MaxInt), "9223372036854775807": math.MaxInt,
	} {
		e, err := DecodeJSON([]byte(`{"Kind": "service-defaults", "Name": "web", "MaxInboundConnections": ` + given + `}`))
		if err != nil {
			t.Fatalf("%s: %v", given, err)
		}
		if got := e.(*api.ServiceConfigEntry).MaxInboundConnections; got != want {
			t.Errorf("%s became %d, want %d", given, got, want)
		}
	}
}

// TestKindsUnknownToConsul: such an entry would end servers of Consul in the same cluster.
func TestKindsUnknownToConsul(t *testing.T) {
	for _, kind := range []string{api.RateLimitIPConfig, api.RateLimit, api.InferenceGateway, "odd"} {
		want := "invalid config entry kind: " + kind
		if _, err := Decode(map[string]any{"Kind": kind, "Name": "x"}); err == nil || err.Error() != want {
			t.Errorf("%s: %v, want %q", kind, err, want)
		}
	}
}

// TestConfigEntryKeepsEveryField fills every field of an entry of each kind, writes its keys
// as HCL has them, and wants the same entry back.
func TestConfigEntryKeepsEveryField(t *testing.T) {
	for _, kind := range WritableKinds {
		t.Run(kind, func(t *testing.T) {
			e, err := wire.NewConfigEntry(kind, "n")
			if err != nil {
				t.Fatal(err)
			}
			fillFields(reflect.ValueOf(e).Elem(), 6)
			text, err := json.Marshal(e)
			if err != nil {
				t.Fatal(err)
			}
			var raw map[string]any
			if err := json.Unmarshal(text, &raw); err != nil {
				t.Fatal(err)
			}
			want, err := api.DecodeConfigEntry(raw)
			if err != nil {
				t.Fatal(err)
			}
			raw = snakeCased(raw, reflect.TypeOf(e)).(map[string]any)
			got, err := Decode(raw)
			if err != nil || !reflect.DeepEqual(got, want) {
				a, _ := json.Marshal(got)
				b, _ := json.Marshal(want)
				t.Errorf("%v\n%s\nwant\n%s", err, a, b)
			}
		})
	}
}

// fillFields sets every field that is not set yet, down to some depth.
func fillFields(v reflect.Value, depth int) {
	if depth == 0 || !v.CanSet() || !v.IsZero() && v.Kind() != reflect.Struct {
		return
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString("default") // also valid as a namespace
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int, reflect.Int64, reflect.Int32:
		v.SetInt(7000000000 % (1 << 31))
	case reflect.Uint64, reflect.Uint32, reflect.Uint:
		v.SetUint(7)
	case reflect.Float32, reflect.Float64:
		v.SetFloat(1.5)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillFields(v.Elem(), depth-1)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillFields(v.Index(0), depth-1)
	case reflect.Map:
		element := reflect.New(v.Type().Elem()).Elem()
		if element.Kind() == reflect.Interface {
			element.Set(reflect.ValueOf("any_value"))
		}
		fillFields(element, depth-1)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("user_key").Convert(v.Type().Key()), element)
	case reflect.Struct:
		for i := range v.NumField() {
			fillFields(v.Field(i), depth-1)
		}
	}
}

var wordStart = regexp.MustCompile(`([a-z0-9])([A-Z])`)

// snakeCased returns a parsed value whose keys are written with underscores where they name
// fields of t.
func snakeCased(value any, t reflect.Type) any {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch v := value.(type) {
	case []any:
		for i := range v {
			v[i] = snakeCased(v[i], t.Elem())
		}
	case map[string]any:
		out := map[string]any{}
		for key, inner := range v {
			if t.Kind() == reflect.Map {
				out[key] = snakeCased(inner, t.Elem())
				continue
			}
			if f, ok := t.FieldByName(key); ok {
				inner = snakeCased(inner, f.Type)
			}
			out[strings.ToLower(wordStart.ReplaceAllString(key, "${1}_$2"))] = inner
		}
		return out
	}
	return value
}

func TestConfigEntryRefused(t *testing.T) {
	for text, want := range map[string]string{
		`{"Kind": "service-intentions", "Name": "db", "Sources": [{"Name": "web", "Permissions": [{"Action": "allow", "HTTP": {"PathPrefx": "/public"}}]}]}`: `invalid config key "Sources[0].Permissions[0].HTTP.PathPrefx"; did you mean PathPrefix?`,
		`{"Kind": "service-defaults", "Name": "a", "frobnicate": 1}`:                                                                                         `invalid config key "frobnicate"`,
		`{"Kind": "service-defaults", "Name": "a", "max_inbound_connections": 1, "MaxInboundConnections": 2}`:                                                `is given twice`,
		`{"Kind": "bound-api-gateway", "Name": "a"}`:                                                                                                         "only writeable by controller",
		`{"Name": "a"}`: "Payload does not contain a kind/Kind key",
		`{"Kind": 1}`:   "Kind value in payload is not a string",
		`{"Kind": "x"}`: "invalid config entry kind: x",
	} {
		if _, err := DecodeJSON([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

// FuzzDecodeJSON decodes arbitrary JSON. Memory stays proportional to the input, the result is the same each time, and it can be
// encoded and decoded again.
func FuzzDecodeJSON(f *testing.F) {
	f.Add([]byte(`{"Kind":"service-splitter","Name":"web","splits":[{"weight":100,"service_subset":"v1"}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		once, err := DecodeJSON(text)
		runtime.ReadMemStats(&after)
		if n := after.TotalAlloc - before.TotalAlloc; n > 1<<18+2000*uint64(len(text)) {
			t.Errorf("%d bytes allocate %d", len(text), n)
		}
		twice, errTwice := DecodeJSON(text)
		if (err == nil) != (errTwice == nil) || err == nil && !reflect.DeepEqual(once, twice) {
			t.Fatalf("%s is decoded as %+v, %v, and then as %+v, %v", text, once, err, twice, errTwice)
		}
		if err != nil {
			return
		}
		encoded, err := json.Marshal(once)
		if err != nil {
			t.Fatalf("%+v was decoded and cannot be encoded: %v", once, err)
		}
		if _, err := DecodeJSON(encoded); err != nil {
			t.Errorf("%s was encoded as %s, which cannot be decoded: %v", text, encoded, err)
		}
	})
}

// TestWireKnowsTheUnsupportedKinds compares the table with the list in package wire, which cannot import it.
func TestWireKnowsTheUnsupportedKinds(t *testing.T) {
	for _, k := range kinds {
		if got, want := wire.UnknownToConsul(k.Name), k.Support == Unsupported; got != want {
			t.Errorf("wire.UnknownToConsul(%q) = %t, but the table says %t", k.Name, got, want)
		}
	}
}

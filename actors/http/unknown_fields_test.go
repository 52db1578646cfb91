package http

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	consul "github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/unknownfield"
	"github.com/actor-consul/consul/messages/wire"
)

// TestUnknownFields checks that a misspelt field changes nothing.
func TestUnknownFields(t *testing.T) {
	tests := []struct{ name, request, body, want string }{
		{"delete_tree", "PUT /v1/txn", `[{"KV":{"Verb":"delete-tree","Prefix":"old/"}}]`,
			`400 Failed to parse body: json: unknown field "Prefix"; the known fields are Flags, Index, Key, Session, Value, Verb`},
		{"txn_namespace", "PUT /v1/txn", `[{"KV":{"Verb":"delete","Key":"a","Namespace":"x"}}]`,
			`400 Failed to parse body: json: unknown field "Namespace" - Namespaces are a Consul Enterprise feature`},
		{"deregister", "PUT /v1/catalog/deregister", `{"Node":"n1","Service":"web"}`,
			`400 Request decode failed: json: unknown field "Service"; did you mean ServiceID?`},
		{"deregister_snake_case", "PUT /v1/catalog/deregister", `{"Node":"n1","service_id":"web"}`,
			`400 Request decode failed: json: unknown field "service_id"; did you mean ServiceID?`},
		{"session", "PUT /v1/session/create", `{"Namespace":"x"}`,
			`400 Request decode failed: json: unknown field "Namespace" - Namespaces are a Consul Enterprise feature`},
		{"query", "POST /v1/query", `{"Name":"q","Service":{"Service":"web","OnlyPasing":true}}`,
			`400 Request decode failed: json: unknown field "OnlyPasing"; did you mean OnlyPassing?`},
		{"autopilot", "PUT /v1/operator/autopilot/configuration", `{"CleanupDeadServer":true}`,
			`400 Error parsing autopilot config: json: unknown field "CleanupDeadServer"; did you mean CleanupDeadServers?`},
		{"intention", "POST /v1/connect/intentions", `{"SourceName":"a","DestinationName":"b","Action":"allow","Permission":[]}`,
			`400 Request decode failed: json: unknown field "Permission"; did you mean Permissions?`},
		{"txn_delete_service", "PUT /v1/txn", `[{"Service":{"Verb":"delete","Node":"n1","Service":{"Nam":"web"}}}]`,
			`400 Failed to parse body: json: unknown field "Nam"; the known fields are Address, Connect, ContentHash, CreateIndex, Datacenter, EnableTagOverride, ID, Kind, Locality, Meta, ModifyIndex, PeerName, Port, Ports, Proxy, Service, SocketPath, TaggedAddresses, Tags, Weights`},
		{"txn_delete_check", "PUT /v1/txn", `[{"Check":{"Verb":"delete","Check":{"Node":"n1","CheckId2":"web"}}}]`,
			`400 Failed to parse body: json: unknown field "CheckId2"; did you mean CheckID?`},
		{"any_case", "PUT /v1/catalog/deregister", `{"node":"n1","serviceid":"web"}`, `200 true`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			a := newTestAgent(t).api(t)
			call(a, "PUT", "/v1/kv/keep", "1")
			method, target, _ := strings.Cut(tt.request, " ")
			if got := statusAndBody(call(a, method, target, tt.body)); got != tt.want {
				t.Errorf("answer = %s\nwant %s", got, tt.want)
			}
			if got := call(a, "GET", "/v1/kv/keep?raw", "").Body.String(); got != "1" {
				t.Errorf("the key has the value %q", got)
			}
		})
	}
}

// TestUnknownFieldsOfRegistrations checks that they are accepted, and logged once.
func TestUnknownFieldsOfRegistrations(t *testing.T) {
	s := newTestAgent(t)
	a := s.api(t)
	for range 3 {
		s.register(t, a, `{"Node":"n","Address":"10.0.0.1","Service":{"Service":"s","Zebra":80}}`)
	}
	if n := s.logs.FilterMessageSnippet(`ignored a part of a registration: json: unknown field "Zebra"`).Len(); n != 1 {
		t.Errorf("%d lines in the log, want 1: %v", n, s.logs.All())
	}
}

// TestFieldsOfOfficialClient fills in every field that the official client can send. None of them may
// be refused.
func TestFieldsOfOfficialClient(t *testing.T) {
	tests := []struct{ sent, into any }{
		{new(consul.TxnOps), []*txnOp{}},
		{new(consul.CatalogDeregistration), wire.DeregisterRequest{}},
		{new(consul.AgentCheckRegistration), wire.CheckDefinition{}},
		{new(consul.SessionEntry), wire.Session{}},
		{new(consul.PreparedQueryDefinition), wire.PreparedQuery{}},
		{new(consul.Intention), wire.Intention{}},
		{new(consul.CAConfig), wire.CAConfiguration{}},
		{new(consul.AutopilotConfiguration), autopilotJSON{}},
		{new(consul.CoordinateEntry), wire.CoordinateUpdateRequest{}},
	}
	for _, tt := range tests {
		fill(reflect.ValueOf(tt.sent).Elem(), 0)
		body, err := json.Marshal(tt.sent)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range unknownfield.Find(body, reflect.TypeOf(tt.into)) {
			if !f.OfRegistration {
				t.Errorf("%T: %v", tt.sent, f)
			}
		}
	}
}

func TestRegistrationsOfOfficialClientAreNoMistakes(t *testing.T) {
	for sent, into := range map[any]reflect.Type{
		new(consul.AgentServiceRegistration): reflect.TypeFor[wire.ServiceDefinition](),
		new(consul.AgentService):             reflect.TypeFor[wire.ServiceDefinition](),
		new(consul.CatalogRegistration):      reflect.TypeFor[wire.RegisterRequest](),
	} {
		fill(reflect.ValueOf(sent).Elem(), 0)
		body, err := json.Marshal(sent)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range unknownfield.Find(body, into) {
			if f.Mistaken() {
				t.Errorf("%T: %v", sent, f)
			}
		}
	}
}

// fill sets all fields to values that package json does not omit.
func fill(v reflect.Value, depth int) {
	if depth > 12 {
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), depth+1)
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).CanSet() {
				fill(v.Field(i), depth+1)
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), depth+1)
	case reflect.Map:
		value := reflect.New(v.Type().Elem()).Elem()
		fill(value, depth+1)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("default").Convert(v.Type().Key()), value)
	case reflect.String:
		v.SetString("default")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int, reflect.Int64:
		v.SetInt(1)
	case reflect.Uint64, reflect.Uint:
		v.SetUint(1)
	case reflect.Float64:
		v.SetFloat(1)
	}
}

// The agent must never read a file that a client names, and must not register with a different token instead.
func TestTokenFileIsRejected(t *testing.T) {
	a := newTestAgent(t).api(t)
	for body, path := range map[string]string{
		`{"Name":"a","TokenFile":"/t"}`:                                          "agent/service",
		`{"Name":"a","Check":{"TTL":"1m","token_file":"/t"}}`:                    "agent/service",
		`{"Name":"a","Port":1,"Connect":{"SidecarService":{"token_file":"/t"}}}`: "agent/service",
		`{"Name":"a","TTL":"1m","token_file":"/t"}`:                              "agent/check",
		`{"Node":"n","Address":"a","Service":{"Service":"a","TokenFile":"/t"}}`:  "catalog",
	} {
		if got := statusAndBody(call(a, "PUT", "/v1/"+path+"/register", body)); !strings.HasPrefix(got, "400") || !strings.Contains(got, "X-Consul-Token") {
			t.Errorf("%s: %s", body, got)
		}
	}
}

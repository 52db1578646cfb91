package migration

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry/configentrytest"
	"github.com/actor-consul/consul/messages/wire"
)

func fromJSON(t *testing.T, text string) any {
	t.Helper()
	objects, err := decodeObjects([]byte(text), "")
	if err != nil {
		t.Fatal(err)
	}
	if len(objects) == 0 {
		return nil
	}
	return objects[0]
}

func TestCompareObject(t *testing.T) {
	token := &listing{kind: tokenKind, shape: reflect.TypeFor[wire.ACLToken]()}
	tests := []struct{ name, theirs, ours, want string }{
		{"empty_fields", `{"A":0,"B":"0s","C":{"D":[],"E":false},"F":"0001-01-01T00:00:00Z"}`, `{}`, ""},
		{"our_extra_field", `{"A":1}`, `{"A":1,"B":2}`, ""},
		{"default_tenant", `{"Namespace":"default","A":[{"Partition":"default","B":1}]}`, `{"A":[{"B":1}]}`, ""},
		{"other_tenant", `{"Namespace":"team"}`, `{}`, "Namespace: " + dropped},
		{"expected_for_another_kind", `{"Hash":"a"}`, `{"Hash":"b"}`, "Hash: " + altered},
		{"switched_on", `{"Local":false}`, `{"Local":true}`, "Local: " + altered},
		{"large_number", `{"A":18446744073709551615}`, `{"A":18446744073709551614}`, "A: " + altered},
		{"shorter_list", `{"A":["a b"]}`, `{"A":["a","b"]}`, "A: " + altered},
		{"at_the_snapshot", `{"ModifyIndex":10,"Description":"a"}`, `{"ModifyIndex":10,"Description":"b"}`, "Description: " + altered},
		{"changed", `{"ModifyIndex":11,"Description":"a"}`, `{"ModifyIndex":9}`, ""},
		{"new_with_unknown_field", `{"ModifyIndex":11,"Roles":[{"ID":"a","Until":1}]}`, `null`, "Roles.Until: " + dropped},
		{"new_with_json_name", `{"ModifyIndex":11,"TemplatedPolicies":[{"TemplateVariables":{"name":"a"}}]}`, `null`, ""},
		{"missing", `{"ModifyIndex":10,"ExpirationTime":"2999-01-01T00:00:00Z"}`, `null`, ": missing after the restore"},
		{"expired_here", `{"ModifyIndex":10,"ExpirationTime":"2001-01-01T00:00:00Z"}`, `null`, ""},
		{"link_renamed_and_deleted", `{"Roles":[{"ID":"b","Name":"new"}]}`, `{"Roles":[{"ID":"a"},{"ID":"b","Name":"old"}]}`, ""},
		{"link_lost", `{"Roles":[{"ID":"a"},{"ID":"b"}]}`, `{"Roles":[{"ID":"b"}]}`, "Roles: " + altered},
	}
	for _, tt := range tests {
		r := &rehearsal{Verdict: Verdict{Index: 10, Compared: map[string]int{}}, losses: tally{}}
		r.compareObject(token, fromJSON(t, tt.theirs), fromJSON(t, tt.ours))
		var got string
		for _, l := range r.losses.sorted() {
			got += l.Field + ": " + l.Problem
		}
		if got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

// TestShapesHaveTheirJSONNames guards findUnknown, which looks up fields by their Go names.
func TestShapesHaveTheirJSONNames(t *testing.T) {
	seen := map[reflect.Type]bool{}
	var walk func(reflect.Type)
	walk = func(shape reflect.Type) {
		for slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map}, shape.Kind()) {
			shape = shape.Elem()
		}
		if shape.Kind() != reflect.Struct || seen[shape] || shape == reflect.TypeFor[time.Time]() {
			return
		}
		seen[shape] = true
		for _, f := range reflect.VisibleFields(shape) {
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" && !strings.EqualFold(name, f.Name) {
				t.Errorf("%s.%s is %s in JSON", shape, f.Name, name)
			}
			walk(f.Type)
		}
	}
	for _, l := range listings() {
		walk(l.shape)
	}
}

func TestExpectedFieldsAreDocumented(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/reference/compatibility.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range expected {
		if !bytes.Contains(manual, []byte("`"+e.path+"`")) {
			t.Errorf("compatibility.md does not explain %s of %s", e.path, e.kind)
		}
	}
}

func TestKeyPages(t *testing.T) {
	names := []string{"a", "a/", "a/1", "a/10", "a/11", "a/2", "b/.x", "b/y", "c//1", "c/2", "d\x01", "dd", "e 1", "e2", "é1", "é2", "ü"}
	var keys []storedKey
	for _, name := range names {
		keys = append(keys, storedKey{name, pageSize/2 + 1})
	}
	listed, largest := map[string]int{}, 0
	for _, page := range keyPages(keys, 0) {
		if strings.TrimSuffix(page.path, "/") != path.Clean(page.path) || strings.ContainsAny(page.path, " \x01") {
			t.Errorf("Consul would not serve %q", page.path)
		}
		prefix, n := strings.TrimPrefix(page.path, "/v1/kv/"), 0
		for _, name := range names {
			if name == prefix || page.query != "" && strings.HasPrefix(name, prefix) {
				listed[name]++
				n++
			}
		}
		largest = max(largest, n)
	}
	if len(listed) != len(names) || slices.Max(slices.Collect(maps.Values(listed))) != 1 || largest != 2 {
		t.Errorf("the pages list %v, and up to %d keys each", listed, largest)
	}
	if got := keyPages(nil, 0); !slices.Equal(got, []request{{"/v1/kv/", "&recurse"}}) {
		t.Errorf("without keys: %v", got)
	}
}

func TestDropped(t *testing.T) {
	var snapshot bytes.Buffer
	put := func(recordType wire.MessageType, v any) {
		record, err := wire.Encode(recordType, v)
		if err != nil {
			t.Fatal(err)
		}
		snapshot.Write(record)
	}
	snapshot.WriteByte(0x80) // an empty header
	for _, kind := range configentry.WritableKinds {
		put(wire.ConfigEntryRequestType, &wire.ConfigEntryRequest{Entry: configentrytest.Example(t, kind, "web")})
	}
	for i := range 2 {
		put(wire.KVSRequestType, map[string]any{"Key": fmt.Sprint("k", i), "Owner": "secret", "Unset": 0, "Never": time.Time{}})
	}
	put(wire.KVSRequestType, map[string]any{"Flags": "secret"})
	put(wire.ACLTokenSetRequestType, map[string]any{"SecretID": "secret"})
	put(wire.DeprecatedACLRequestType, map[string]any{"ID": "secret"})
	put(wire.ConfigEntryRequestType, []byte("\xa4mesh\x81\xa5Entry\x81\xa3TLS\x01"))
	losses, err := Dropped(&snapshot)
	want := []Loss{
		{"config entry mesh", "", dropped, 1, ""},
		{"record ACL", "", noEffect, 1, ""},
		{"record ACLToken", "", dropped, 1, ""},
		{"record KVS", "", "invalid, so the restore would fail", 1, ""},
		{"record KVS", "Owner", dropped, 2, "k0"},
	}
	if err != nil || !slices.Equal(losses, want) {
		t.Errorf("Dropped() = %v, %v, want %v", losses, err, want)
	}
}

func TestFindBroken(t *testing.T) {
	signedBy := func(provider, login string) map[string]string {
		return map[string]string{
			"/v1/operator/usage":           `{"Usage":{"dc1":{"ConnectServiceInstances":{"connect-native":1}}}}`,
			"/v1/connect/ca/roots":         `{"Roots":[{"Name":"` + provider + ` CA Primary Cert","Active":true}]}`,
			"/v1/connect/ca/configuration": `{"Config":{"AuthMethod":{"type":"` + login + `"}}}`,
		}
	}
	for want, responses := range map[string]map[string]string{
		"":                                     signedBy("Vault", "approle"),
		"Vault auth method gcp":                signedBy("Vault", "gcp"),
		"mesh certificates: signed by Aws-Pca": signedBy("Aws-Pca", ""),
		"auth method m of the type new":        {"/v1/acl/auth-methods": `[{"Name":"m","Type":"new"}]`},
		"1 check of the type new":              {"/v1/health/state/any": `[{"Type":"new"}]`},

		"prepared queries that use a sameness group: q": {"/v1/query": `[{"Name":"q","Service":{"SamenessGroup":"g"}}]`},

		"prepared query templates with unsupported expressions: sum": {"/v1/query": `[
			{"Name":"sum","Template":{"Type":"name_prefix_match"},"Service":{"Service":"db${1 + 1}"}},
			{"Name":"suffix","Template":{"Type":"name_prefix_match"},"Service":{"Service":"${name.suffix}"}},
			{"Name":"literal","Service":{"Service":"db${1 + 1}"}}]`},
	} {
		to := answering(t, responses)
		agent, err := api.NewClient(to)
		if err != nil {
			t.Fatal(err)
		}
		r := new(rehearsal)
		r.findBroken(t.Context(), newCluster(agent, to))
		got := strings.Join(r.Unchecked, "")
		for _, f := range r.Broken {
			got += f.Subject
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

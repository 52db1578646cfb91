package acl_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
)

func TestParse(t *testing.T) {
	key := acl.Rule{Resource: acl.KeyResource, Name: "a", Access: acl.Read}
	prefix := acl.Rule{Resource: acl.KeyResource, Name: "a/", Prefix: true, Access: acl.Write}
	service := acl.Rule{Resource: acl.ServiceResource, Name: "web", Access: acl.Read, Intentions: acl.Write}
	operator := acl.Rule{Resource: acl.OperatorResource, Access: acl.Read}
	for _, tt := range []struct {
		name, rules string
		want        []acl.Rule
	}{
		{"empty", "", nil},
		{"blanks", " \n\t", nil},
		{"comments", "# one\n// two\n/* three */\nkey \"a\" { policy = \"read\" }", []acl.Rule{key}},
		{"exact", `key "a" { policy = "read" }`, []acl.Rule{key}},
		{"prefix", `key_prefix "a/" { policy = "write" }`, []acl.Rule{prefix}},
		{"intentions", `service "web" { policy = "read" intentions = "write" }`, []acl.Rule{service}},
		{"empty_intentions", `service "web" { policy = "read" intentions = "" }`, []acl.Rule{{Resource: acl.ServiceResource, Name: "web", Access: acl.Read}}},
		{"plain", `operator = "read"`, []acl.Rule{operator}},
		{"empty_plain", `operator = ""`, nil},
		{"repeated", "operator = \"read\"\nkey \"a\" { policy = \"read\" policy = \"read\" }\noperator = \"read\"", []acl.Rule{key, operator}},
		{"capitals", `KEY "a" { Policy = "READ" } Operator = "Read"`, []acl.Rule{key, operator}},
		{"same_key_twice", `key "a" { policy = "read" } key "a" { policy = "read" }`, []acl.Rule{key, key}},
		{"list", `key "a" { policy = "list" }`, []acl.Rule{{Resource: acl.KeyResource, Name: "a", Access: acl.List}}},
		{"all_names", `key "" { policy = "read" }`, []acl.Rule{{Resource: acl.KeyResource, Access: acl.Read}}},
		{"name_is_a_field", `key "policy" { policy = "read" }`, []acl.Rule{{Resource: acl.KeyResource, Name: "policy", Access: acl.Read}}},
		{"nested", `key { "a" { policy = "read" } }`, []acl.Rule{key}},
		{"json", `{"key_prefix": {"a/": {"policy": "write"}}, "operator": "read"}`, []acl.Rule{prefix, operator}},
		{"json_lists", `{"key_prefix": [{"a/": [{"policy": "write"}]}], "key": [{"a": {"policy": "read"}}]}`, []acl.Rule{key, prefix}},
		{"json_intentions", `{"service": {"web": {"policy": "read", "intentions": "write"}}}`, []acl.Rule{service}},
		{"json_two_names", `{"key": {"a": {"policy": "read"}}, "key_prefix": {"a/": {"policy": "write"}}}`, []acl.Rule{key, prefix}},
		{"line_ends", "key \"a\" {\r\n policy = \"read\"\r\n}\r\n", []acl.Rule{key}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p, err := acl.Parse(tt.rules)
			if err != nil {
				t.Fatal(err)
			}
			if !reflect.DeepEqual(p.Rules, tt.want) {
				t.Errorf("%v, want %v", p.Rules, tt.want)
			}
		})
	}
}

// TestParseEveryResource checks the built-in policies, which have every resource.
func TestParseEveryResource(t *testing.T) {
	for _, p := range []acl.BuiltinPolicy{acl.GlobalManagement, acl.GlobalReadOnly} {
		got, err := acl.Parse(p.Rules)
		if err != nil || len(got.Rules) != 13 {
			t.Errorf("%s: %v, %v", p.Name, got, err)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	for _, tt := range []struct{ name, rules, want string }{
		{"unknown_resource", `bucket "a" { policy = "read" }`, `Failed to parse ACL rules: unknown resource "bucket" at line 1, column 1: the resources are acl, agent, agent_prefix, `},
		{"misspelt_resource", "\n  servce \"a\" { policy = \"read\" }", `Failed to parse ACL rules: unknown resource "servce" at line 2, column 3: did you mean service?`},
		{"enterprise", `namespace "a" { key "b" { policy = "read" } }`, `Failed to parse ACL rules: unknown resource "namespace" at line 1, column 1: it exists in Consul Enterprise only`},
		{"intentions_alone", `intention "a" { policy = "read" }`, `Failed to parse ACL rules: unknown resource "intention" at line 1, column 1: write service "name" { policy = "read" intentions = "read" }`},
		{"unknown_field", `service "a" { policy = "read" intention = "write" }`, `Failed to parse ACL rules: unknown field "intention" in a rule for service at line 1, column 31: did you mean intentions?`},
		{"field_of_others", `key "a" { policy = "read" intentions = "write" }`, `Failed to parse ACL rules: unknown field "intentions" in a rule for key at line 1, column 27: a rule has only policy`},
		{"field_twice", `key "a" { policy = "read" policy = "write" }`, `Failed to parse ACL rules: policy is specified twice in a rule for key at line 1, column 27: remove one of them`},
		{"no_name", `key { policy = "read" }`, `Failed to parse ACL rules: key has no name at line 1, column 1: write key "name" { policy = "read" }, with "" for all names`},
		{"text_for_a_block", `key_prefix = "read"`, `Failed to parse ACL rules: key_prefix has no name at line 1, column 1: write key_prefix "name" { policy = "read" }, with "" for all names`},
		{"two_names", `key "a" "b" { policy = "read" }`, `Failed to parse ACL rules: unknown field "b" in a rule for key at line 1, column 9: a rule has only policy`},
		{"plain_twice", "acl = \"read\"\nACL = \"write\"", `Failed to parse ACL rules: acl is specified twice at line 2, column 1: remove one of them`},
		{"plain_as_a_block", `acl "x" { policy = "read" }`, `Failed to parse ACL rules: acl has no names at line 1, column 1: write acl = "read"`},
		{"plain_prefix", `acl_prefix "" { policy = "read" }`, `Failed to parse ACL rules: acl has no names at line 1, column 1: write acl = "read"`},
		{"unknown_level", `key "a" { policy = "readwrite" }`, `Invalid key policy: "readwrite" at line 1, column 20: the levels are deny, read, list and write`},
		{"unknown_level_of_a_prefix", `node_prefix "a" { policy = "all" }`, `Invalid node_prefix policy: "all" at line 1, column 28: the levels are deny, read and write`},
		{"no_level", `key "a" {}`, `Invalid key policy: "" at line 1, column 5: the levels are deny, read, list and write`},
		{"empty_level", `key "a" { policy = "" }`, `Invalid key policy: "" at line 1, column 20: the levels are deny, read, list and write`},
		{"list_on_service", `service "a" { policy = "list" }`, `Invalid service policy: "list" at line 1, column 24: the levels are deny, read and write`},
		{"list_on_acl", `acl = "list"`, `Invalid acl policy: "list" at line 1, column 7: the levels are deny, read and write`},
		{"list_for_intentions", `service "a" { policy = "read" intentions = "list" }`, `Invalid service intentions policy: "list" at line 1, column 44: the levels are deny, read and write`},
		{"plain_is_null", `{"acl": null}`, `Invalid acl policy: "" at line 1, column 9: the levels are deny, read and write`},
		{"plain_is_a_boolean", `acl = true`, `Invalid acl policy: "true" at line 1, column 7: the levels are deny, read and write`},
		{"level_without_quotes", `key "a" { policy = read }`, `Failed to parse ACL rules: Unknown token: 1:20 IDENT read at line 1, column 20: access levels must be in double quotes: "read"`},
		{"not_rules", `hello`, `Failed to parse ACL rules: key 'hello' expected start of object ('{') or assignment ('=') at line 1, column 7: write acl = "read" or `},
		{"not_closed", `key "a" {`, `Failed to parse ACL rules: object expected closing RBRACE got: EOF at line 1, column 11: a closing } is missing`},
		{"list_of_names", `key = [{ a = { policy = "read" } }]`, `Failed to parse ACL rules: root.key[0]: Name asked for 'key', impossible at line 1, column 10: write key "name" { policy = "read" } for each name, without a list`},
		{"cut_off", `acl = "read" operator =`, `Failed to parse ACL rules: unexpected end of input, expected a value at line 1, column 23`},
		{"json_cut_off", `{"key": `, `Failed to parse ACL rules: the JSON is truncated at line 1, column 9`},
		{"json_not_closed", `{"key": {"a": {"policy": "read"}}`, `Failed to parse ACL rules: the JSON is truncated at line 1, column 34`},
		{"json_comma", "{\n\"acl\": \"read\",\n}", `Failed to parse ACL rules: `},
		{"json_and_more", `{} {}`, `Failed to parse ACL rules: unexpected data after the end of the object at line 1, column `},
		{"json_unknown", "{\n\"ky\": {\"a\": {\"policy\": \"read\"}}}", `Failed to parse ACL rules: unknown resource "ky" at line 2, column 1: did you mean key?`},
		{"json_level", `{"key": {"a": {"policy": "all"}}}`, `Invalid key policy: "all" at line 1, column 26: `},
		{"json_slash", `{"key": {"a\/b": {"policy": "read"}}}`, `Failed to parse ACL rules: Consul cannot parse the string "a\/b" at line 1, column 10: write its characters without a backslash`},
		{"deep", strings.Repeat("a {", 9), `Failed to parse ACL rules: objects and lists nest deeper than 8 levels at line 1, column 27`},
		{"json_deep", strings.Repeat(`{"a":`, 1<<16), `Failed to parse ACL rules: objects and lists nest deeper than 8 levels at line 1, column 41`},
		{"long", strings.Repeat(" ", acl.MaxRules+1), `Failed to parse ACL rules: they are 524289 bytes long, the limit is 524288: split them into several policies`},
		{"long_level", `key "a" { policy = "` + strings.Repeat("x", acl.MaxRules/2) + `" }`, `Invalid key policy: "xxx`},
		{"long_word", strings.Repeat(`"x" `, acl.MaxRules/4), `Failed to parse ACL rules: key '"x" "x" `},
		{"bad_escape", `key "\q" { policy = "read" }`, `Failed to parse ACL rules: `},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, err := acl.Parse(tt.rules)
			if wrong := (*acl.Mistake)(nil); !errors.As(err, &wrong) {
				t.Fatalf("error %v", err)
			}
			if !strings.HasPrefix(err.Error(), tt.want) {
				t.Errorf("%q, want %q", err, tt.want)
			}
			if len(err.Error()) > 1000 {
				t.Errorf("the error has %d bytes", len(err.Error()))
			}
		})
	}
}

// TestParseStored checks that rules which Consul has accepted mean the same as there.
func TestParseStored(t *testing.T) {
	for _, tt := range []struct{ name, rules, want string }{
		{"unknown_resource", "bucket \"a\" { policy = \"read\" }\nacl = \"read\"", `acl = "read"`},
		{"unknown_field", `service "a" { policy = "read" intention = "write" }`, `service "a" { policy = "read" }`},
		{"no_name", `key { policy = "write" }`, `key "policy" { policy = "write" }`},
		{"last_plain_rule_wins", "acl = \"read\"\nacl = \"write\"", `acl = "write"`},
		{"last_level_wins", `key "a" { policy = "read" policy = "write" }`, `key "a" { policy = "write" }`},
		{"json_cut_off", `{"key": `, ""},
		{"sentinel", `key "a" { policy = "write" sentinel { code = "x" } }`, `key "a" { policy = "write" }`},
		{"namespace", `namespace "a" { key "b" { policy = "read" } }`, ""},
		{"identity_as_a_text", "identity = \"read\"\nacl = \"read\"", `acl = "read"`},
		{"identity", `identity "a" { policy = "read" }`, `identity "a" { policy = "read" }`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := acl.ParseStored(tt.rules)
			if p.Unreadable != nil || p.String() != tt.want {
				t.Errorf("%s, %v, want %s", p, p.Unreadable, tt.want)
			}
		})
	}
	for _, rules := range []string{`key "a" { policy = "all" }`, `key "a" {`, strings.Repeat(`{"a":`, 1<<20), strings.Repeat("a {", 1<<20), `{"b":{"a":` + "\x00," + strings.Repeat(`"a":{`, 1<<20)} {
		if p := acl.ParseStored(rules); p.Unreadable == nil || len(p.Rules) > 0 {
			t.Errorf("%.30s: %s", rules, p)
		}
	}
}

// FuzzParse checks that no text makes the parsers panic, and that all ways to read rules agree.
func FuzzParse(f *testing.F) {
	for _, rules := range []string{
		"", acl.GlobalManagement.Rules, acl.ServiceIdentityRules("web"), `{"key_prefix": {"a/": {"policy": "write"}}, "operator": "read"}`,
		`{"key": [{"a": [{"policy": "list"}]}]}`, `key "${a}" { policy = "read" }`, "key \"a\" { policy = <<X\nread\nX\n}", `key "\u0024{\"" { policy = "read" }`,
		`service "a" { policy = "read", intentions = "deny" } /* x */`, `key = [{ a = { policy = "read" } }]`, `{"key": {"a\/b": null}}`,
	} {
		f.Add(rules)
	}
	f.Fuzz(func(t *testing.T, rules string) {
		stored := acl.ParseStored(rules)
		acl.Compile([]acl.NamedPolicy{{Policy: stored}}, acl.Options{}).Allows(acl.KeyRead("a"))
		p, err := acl.Parse(rules)
		if err != nil {
			if wrong := (*acl.Mistake)(nil); !errors.As(err, &wrong) {
				t.Fatalf("%q: %v", rules, err)
			}
			return
		}
		if !reflect.DeepEqual(p, stored) {
			t.Errorf("%q: %v, but when stored %v", rules, p, stored)
		}
		again, err := acl.Parse(p.String())
		if err != nil || !reflect.DeepEqual(again, p) {
			t.Errorf("%q: %v, printed and read again %v, %v", rules, p, again, err)
		}
	})
}

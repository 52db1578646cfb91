package config

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
)

// lines splits an expected text into lines. It returns nil for "".
func lines(s string) []string {
	if s = strings.TrimSpace(s); s == "" {
		return nil
	}
	return strings.Split(s, "\n")
}

// TestMistakes checks whole errors, as an operator sees them.
func TestMistakes(t *testing.T) {
	tests := map[string]struct{ name, text, want string }{
		"unknown_hcl": {"a.hcl", "server = true\n\ndatacentre = \"dc1\"\n",
			`a.hcl:3: invalid config key "datacentre"; did you mean "datacenter"?`},
		"unknown_json": {"a.json", "{\n  \"server\": true,\n  \"datacentre\":\n    \"dc1\"\n}",
			`a.json:3: invalid config key "datacentre"; did you mean "datacenter"?`},
		"all_unknown_keys": {"a.hcl", "dns_config {\n  nodettl = \"1s\"\n}\nxyzzy = 1\nport { http = 1 }\n",
			`a.hcl:2: invalid config key "dns_config.nodettl"; did you mean "dns_config.node_ttl"?
a.hcl:4: invalid config key "xyzzy"
a.hcl:5: invalid config key "port"; did you mean "ports"?`},
		"key_of_another_section": {"a.hcl", `only_passing = true`,
			`a.hcl:1: invalid config key "only_passing"; did you mean "dns_config.only_passing"?`},
		"dotted":           {"a.hcl", `ports.http = 80`, `a.hcl:1: invalid config key "ports.http"; put "http" into an object "ports"`},
		"swapped_letters":  {"a.hcl", `sevrer = true`, `a.hcl:1: invalid config key "sevrer"; did you mean "server"?`},
		"unknown_and_null": {"a.json", `{"segmemts": null}`, `a.json:1: invalid config key "segmemts"; did you mean "segments"?`},
		"deep_json": {"a.json", "{\"dns_config\":\n {\"soa\":\n  {\"refresh\": 1,\n   \"refrehs\": 2}}}",
			`a.json:4: invalid config key "dns_config.soa.refrehs"; did you mean "dns_config.soa.refresh"?`},
		"within_a_service": {"a.json", "{\"services\": [{\"name\": \"a\"},\n{\"name\": \"b\", \"prot\": 1}]}",
			`a.json:2: invalid config key "services[1].prot"; did you mean "services[1].port"?`},
		"within_a_check_of_a_service": {"a.hcl", "service {\n  name = \"a\"\n  check {\n    interval = \"1s\"\n    timeuot = \"1s\"\n  }\n}",
			`a.hcl:5: invalid config key "service.check.timeuot"; did you mean "service.check.timeout"?`},

		"text_for_number": {"a.json", "{\"ports\": {\n\"http\": \"8500\"}}", `a.json:2: ports.http: found the text "8500", want a port number`},
		"number_for_text": {"a.hcl", "node_name = 7", `a.hcl:1: node_name: found the number 7, want a text`},
		"text_for_bool":   {"a.hcl", `server = "yes"`, `a.hcl:1: server: found the text "yes", want true or false`},
		"text_for_list":   {"a.hcl", `retry_join = "10.0.0.1"`, `a.hcl:1: retry_join: found the text "10.0.0.1", want a list of strings`},
		"mixed_list":      {"a.hcl", `retry_join = ["a", 1]`, `a.hcl:1: retry_join[1]: found the number 1, want a text`},
		"list_for_object": {"a.json", `{"ports": [1]}`, `a.json:1: ports: found a list, want an object`},
		"text_for_object": {"a.hcl", `ports = "8500"`, `a.hcl:1: ports: found the text "8500", want an object`},
		"object_for_text": {"a.hcl", `node_name { a = 1 }`, `a.hcl:1: node_name: found an object, want a text`},
		"fraction":        {"a.hcl", `ports { http = 80.5 }`, `a.hcl:1: ports.http: found the number 80.5, want a port number`},
		"no_duration":     {"a.hcl", `retry_interval = "soon"`, `a.hcl:1: retry_interval: found the text "soon", want a duration such as "10s"`},
		"bare_duration":   {"a.json", `{"retry_interval": 30}`, `a.json:1: retry_interval: found the number 30, want a duration such as "10s"`},
		"secret":          {"a.hcl", `encrypt = 1234`, `a.hcl:1: encrypt: found a number, want a text`},
		"text_for_ttls":   {"a.hcl", `dns_config { service_ttl = "5s" }`, `a.hcl:1: dns_config.service_ttl: found the text "5s", want an object whose values are durations such as "10s"`},
		"text_for_meta":   {"a.hcl", `node_meta = "x"`, `a.hcl:1: node_meta: found the text "x", want an object whose values are strings (as a flag: key:value)`},
		"list_for_header": {"a.hcl", `check { ttl = "1s" header { X = "1" } }`, `a.hcl:1: check.header.X: found a text, want a list of strings`},
		"list_for_tagged": {"a.hcl", `service { name = "a" tagged_addresses = ["x"] }`, `a.hcl:1: service.tagged_addresses: found a list, want an object of addresses with ports`},
		"true_for_number": {"a.hcl", `limits { rpc_rate = true }`, `a.hcl:1: limits.rpc_rate: found true, want a number`},
		"text_for_any":    {"a.hcl", `connect { ca_config = "x" }`, `a.hcl:1: connect.ca_config: found a text, want an object`},

		"port_too_high":       {"a.hcl", "ports {\n http = 65536\n}", `a.hcl:2: ports.http cannot be 65536. Must be a port from 1 to 65535, or -1 to disable it`},
		"element_of_a_list":   {"a.hcl", "service {\n  name = \"a\"\n  tags = [\n    \"x\",\n    7,\n  ]\n}", `a.hcl:5: service.tags[1]: found the number 7, want a text`},
		"element_of_a_map":    {"a.json", `{"service": {"name": "a", "meta": {"x": "1", "version": 2}}}`, `a.json:1: service.meta.version: found the number 2, want a text`},
		"element_of_a_header": {"a.hcl", `check { ttl = "1s" header { X = ["1", true] } }`, `a.hcl:1: check.header.X[1]: found true, want a text`},
		"element_of_ttls":     {"a.hcl", `dns_config { service_ttl { web = 5 } }`, `a.hcl:1: dns_config.service_ttl.web: found the number 5, want a duration such as "10s"`},
		"element_of_secrets":  {"a.hcl", `service { name = "a" checks = [{ ttl = "1s" token = 1234 }] }`, `a.hcl:1: service.checks[0].token: found a number, want a text`},
		"negative_count":      {"a.hcl", `dns_config { udp_answer_limit = -1 }`, `a.hcl:1: dns_config.udp_answer_limit cannot be -1. Must be greater than or equal to zero`},
		"negative_duration":   {"a.hcl", `raft_snapshot_interval = "-1s"`, `a.hcl:1: raft_snapshot_interval cannot be -1s. Must not be negative`},

		"nameless_service": {"a.hcl", "services = [\n{ name = \"a\" },\n{ port = 1 }]", `a.hcl:3: services[1]: a service needs a name`},
		"service_port":     {"a.hcl", `service { name = "a" port = 70000 }`, `a.hcl:1: service: port cannot be 70000. Must be from 0 to 65535`},
		"check_without_ttl": {"a.json", `{"service": {"name": "a", "checks": [{"ttl": "1s"}, {"name": "b", "interval": "1s"}]}}`,
			`a.json:1: service.checks[1]: a check needs a type: set http, tcp, args or another check type`},
		"check_with_both": {"a.hcl", `service { name = "a" check { args = ["/bin/true"] interval = "5s" ttl = "20s" } }`,
			`a.hcl:1: service.check: Invalid check: Interval and TTL cannot both be specified`},
		"check_without":    {"a.hcl", `check { name = "a" http = "http://x" }`, `a.hcl:1: check: a check needs an interval or a ttl`},
		"text_for_service": {"a.hcl", `service = "web"`, `a.hcl:1: service: found the text "web", want a service definition or a list of them`},

		"bad_json":        {"a.json", "{\n\"server\": true,\n}", "a.json:2: invalid JSON: invalid character ',' at start of value; remove the comma after the last item"},
		"json_list_comma": {"a.json", "{\"recursors\": [\"1.1.1.1\", ]}", "a.json:1: invalid JSON: invalid character ',' at start of value; remove the comma after the last item"},
		"json_comment": {"a.json", "{\n// x\n\"server\": true}",
			"a.json:2: invalid JSON: invalid character '/' at start of value; JSON has no comments: remove them, or write the file in HCL and name it .hcl"},
		"json_last_comment": {"a.json", "{}\n# x",
			"a.json:2: invalid JSON: unexpected data after the end of the object; JSON has no comments: remove them, or write the file in HCL and name it .hcl"},
		"json_without_colon": {"a.json", "{\n\"server\" true}", "a.json:2: invalid JSON: invalid character 't' after object name (expecting ':')"},
		"hcl_space":          {"a.hcl", "ports {\n\u00a0 http = 1\n}", `a.hcl:2: invalid HCL: illegal char '\u00a0' (U+00A0); it looks like a space: replace it with a regular space`},
		"hcl_quotes":         {"a.hcl", "node_name = “web”", `a.hcl:1: invalid HCL: illegal char '“' (U+201C); strings must be in double quotes: "`},
		"hcl_cut_off":        {"a.hcl", "server = true\nlog_level = # to be written\n", "a.hcl:2: invalid HCL: the file ends where a value should be"},
		"json_cut_off":       {"a.json", "{\n\"ports\": {\n", "a.json:2: invalid JSON: the file ends in the middle of a value"},
		"json_and_more":      {"a.json", "{}\n{}", "a.json:2: invalid JSON: unexpected data after the end of the object"},
		"json_list":          {"a.json", `[1]`, "a.json:1: found a list, want an object with keys"},
		"json_too_deep":      {"a.json", `{"watches": ` + strings.Repeat("[", 70) + strings.Repeat("]", 70) + "}", "a.json:1: invalid JSON: objects and lists nest deeper than 64"},
		"bad_hcl":            {"a.hcl", "server = true\nports {\n", "a.hcl:3: invalid HCL: object expected closing RBRACE got: EOF"},
		"hcl_too_deep":       {"a.hcl", "watches = " + strings.Repeat("[", 70) + strings.Repeat("]", 70), "a.hcl:1: invalid HCL: objects and lists nest deeper than 64"},
		"hcl_labels":         {"a.hcl", "a \"b\" \"c\" \"d\" \"e\" { }", "a.hcl:1: invalid HCL: 5 keys before one value"},
		"hcl_escape":         {"a.hcl", "server = true\nnode_name = \"\\777\"", `a.hcl:2: invalid HCL: unquote "\777" err: invalid syntax`},
		"hcl_null":           {"a.hcl", "node_name = \"a\"\n\x00", "a.hcl:2: invalid HCL: unexpected null character (0x00); save the file as UTF-8"},
		"hcl_null_and_deep":  {"a.hcl", "a {\x00" + strings.Repeat("a {", 1<<20), "a.hcl:1: invalid HCL: unexpected null character (0x00); save the file as UTF-8"},
		"hcl_number":         {"a.hcl", "ports { http = 99999999999999999999 }", "a.hcl:1: ports.http: found the number 99999999999999999999, want a port number"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			_, _, problems := decode(AnyHost(), tt.name, formatOf(tt.name), []byte(tt.text))
			var got string
			if problems != nil {
				got = problems.Error()
			}
			if got != tt.want {
				t.Errorf("got\n%s\nwant\n%s", got, tt.want)
			}
		})
	}
}

func TestManyMistakes(t *testing.T) {
	_, _, problems := decode(AnyHost(), "a.hcl", formatHCL, []byte(strings.Repeat("xyzzy = 1\n", maxProblems+5)))
	if len(problems) != maxProblems+1 || problems[maxProblems].Error() != "a.hcl: and 5 more problems" {
		t.Errorf("%d problems, the last is %q", len(problems), problems[len(problems)-1].Error())
	}
}

// TestFormatsAgree decodes one configuration in different formats and styles.
func TestFormatsAgree(t *testing.T) {
	tests := map[string]string{
		"json":         `{"ports": {"http": 80, "dns": 53}, "retry_join": ["a", "b"], "dns_config": {"service_ttl": {"*": "5s"}, "soa": {"retry": 7}}, "node_meta": {"k": "v"}}`,
		"json_blocks":  `{"ports": [{"http": 80}, {"dns": 53}], "retry_join": ["a", "b"], "dns_config": [{"service_ttl": [{"*": "5s"}], "soa": [{"retry": 7.0}]}], "node_meta": [{"k": "v"}]}`,
		"json_case":    `{"Ports": {"HTTP": 80, "Dns": 53}, "RETRY_JOIN": ["a", "b"], "dns_config": {"service_ttl": {"*": "5s"}, "soa": {"retry": 7}}, "node_meta": {"k": "v"}}`,
		"hcl_blocks":   "ports { http = 80 }\nports { dns = 53 }\nretry_join = [\"a\"]\nretry_join = [\"b\"]\ndns_config { service_ttl { \"*\" = \"5s\" } soa { retry = 7 } }\nnode_meta { k = \"v\" }",
		"hcl_objects":  `ports = { http = 80, dns = 53 } retry_join = ["a", "b"] dns_config = { service_ttl = { "*" = "5s" } soa = { retry = 7 } } node_meta = { k = "v" }`,
		"hcl_as_json":  `{"ports": {"http": 80, "dns": 53}, "retry_join": ["a", "b"], "dns_config": {"service_ttl": {"*": "5s"}, "soa": {"retry": 7}}, "node_meta": {"k": "v"}}`,
		"hcl_labelled": "ports { http = 80 dns = 0x35 }\r\nretry_join = [\"a\", \"b\",]\r\ndns_config \"soa\" { retry = 7 } # labels are keys\r\ndns_config { service_ttl { \"*\" = \"5s\" } }\r\nnode_meta { k = \"v\" }",
	}
	for name, text := range tests {
		t.Run(name, func(t *testing.T) {
			format, _, _ := strings.Cut(name, "_")
			got, warnings, problems := decode(AnyHost(), "a", format, []byte(text))
			if problems != nil || warnings != nil {
				t.Fatal(problems, warnings)
			}
			want := map[string]any{
				"ports.http": 80, "ports.dns": 53, "retry_join": []string{"a", "b"}, "dns_config.soa.retry": 7,
				"dns_config.service_ttl": map[string]time.Duration{"*": 5 * time.Second}, "node_meta": map[string]string{"k": "v"},
			}
			for path, value := range want {
				if !equal(got[path].value, value) {
					t.Errorf("%s is %v, want %v", path, got[path].value, value)
				}
			}
			if len(got) != len(want) {
				t.Errorf("%d keys, want %d", len(got), len(want))
			}
		})
	}
}

func TestAliases(t *testing.T) {
	tests := map[string]struct {
		text     string
		path     string // of the key that is set
		want     any
		warnings string
	}{
		"singular": {`recursor = "8.8.8.8"`, "recursors", []string{"8.8.8.8"}, `a.hcl:1: "recursor" is deprecated: use "recursors"`},
		"moved":    {`statsite_addr = "x:1"`, "telemetry.statsite_address", "x:1", `a.hcl:1: "statsite_addr" is deprecated: use "telemetry.statsite_address"`},
		"ui":       {`ui = true`, "ui_config.enabled", true, `a.hcl:1: "ui" is deprecated: use "ui_config.enabled"`},
		"gone":     {`acl_enforce_version_8 = true`, "", nil, `a.hcl:1: "acl_enforce_version_8" was removed from Consul and has no effect`},
		"gone_advice": {`retry_join_ec2 { tag_key = "x" }`, "", nil,
			`a.hcl:1: "retry_join_ec2" was removed from Consul and has no effect; use retry_join = ["provider=aws tag_key=… tag_value=…"]`},
		"dotted":     {`telemetry { disable_compat_1.9 = true }`, "", nil, `a.hcl:1: "telemetry.disable_compat_1.9" was removed from Consul and has no effect`},
		"sdk":        {`acl { tokens { master = "root" } }`, "acl.tokens.initial_management", "root", ``},
		"enterprise": {`segment = "alpha"`, "", nil, `a.hcl:1: "segment" is a Consul Enterprise configuration and will have no effect`},
		"enterprise_twice": {"license_path = \"a\"\npartition = \"default\"", "", nil,
			"a.hcl:1: \"license_path\" is a Consul Enterprise configuration and will have no effect\na.hcl:2: \"partition\" is a Consul Enterprise configuration and will have no effect"},
		"read_replica": {`non_voting_server = true`, "read_replica", true, `a.hcl:1: "non_voting_server" is deprecated: use "read_replica"`},
		"null":         {`{"segments": null, "recursor": null}`, "", nil, ``},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			got, warnings, problems := decode(AnyHost(), "a.hcl", formatHCL, []byte(tt.text))
			if problems != nil {
				t.Fatal(problems)
			}
			if tt.path == "" && len(got) > 0 || tt.path != "" && !equal(got[tt.path].value, tt.want) {
				t.Errorf("got %v, want %s = %v", got, tt.path, tt.want)
			}
			var texts []string
			for _, w := range warnings {
				texts = append(texts, w.String())
			}
			if !slices.Equal(texts, lines(tt.warnings)) {
				t.Errorf("warnings are\n%s\nwant\n%s", strings.Join(texts, "\n"), tt.warnings)
			}
		})
	}
}

// FuzzDecode looks for input that makes a decoder panic or allocate too much. Settings that can be decoded must then either
// resolve or cause an error.
func FuzzDecode(f *testing.F) {
	f.Add(formatHCL, []byte("server = true\nports { http = 80 }\nservice \"web\" { port = 1 }"))
	f.Add(formatJSON, []byte(`{"server": true, "ports": {"http": 80}, "services": [{"Name": "web", "Checks": [{"TTL": "1s"}]}]}`))
	f.Fuzz(func(t *testing.T, format string, data []byte) {
		if format != formatJSON {
			format = formatHCL
		}
		var s settings
		var warnings []Warning
		var problems Problems
		if n := actortest.Allocated(func() { s, warnings, problems = decode(AnyHost(), "fuzz", format, data) }); n > 1<<20+20_000*uint64(len(data)) {
			t.Errorf("%d bytes allocate %d", len(data), n)
		}
		for _, w := range warnings {
			if w.String() == "" {
				t.Error("an empty warning")
			}
		}
		if problems != nil {
			if problems.Error() == "" {
				t.Error("an empty problem")
			}
			return
		}
		m := newMerger(defaults(), AnyHost())
		m.addDev()
		m.add(s)
		rt, _, err := resolve(m.all, Args{Flags: &FlagValues{Dev: true}, Host: testHost()})
		if (rt == nil) == (err == nil) {
			t.Errorf("resolve returned %v and %v", rt, err)
		}
	})
}

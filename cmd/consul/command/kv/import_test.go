package kv

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestImportBatches(t *testing.T) {
	pairs := func(sizes ...int) (all []*api.KVPair) {
		for _, size := range sizes {
			all = append(all, &api.KVPair{Key: "k", Value: []byte(strings.Repeat("x", size))})
		}
		return all
	}
	for name, c := range map[string]struct {
		pairs []*api.KVPair
		want  []int // keys in each batch
	}{
		"none":       {nil, nil},
		"few":        {pairs(1, 2, 3), []int{3}},
		"many":       {pairs(make([]int, 250)...), []int{100, 100, 50}},
		"large":      {pairs(1, 100<<10, 100<<10, 1), []int{2, 2}},
		"very_large": {pairs(512<<10, 1, 512<<10), []int{1, 1, 1}},
	} {
		var got []int
		for batch := range importBatches(c.pairs) {
			got = append(got, len(batch))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: batches of %v keys, want %v", name, got, c.want)
		}
	}
}

func TestParseImport(t *testing.T) {
	for name, c := range map[string]struct{ data, want, err string }{
		"export":        {`[{"key": "a/b", "flags": 3, "value": "YjE="}]`, "a/b=b1", ""},
		"export_empty":  {" []", "", ""},
		"json":          {`{"app": {"port": 80, "host": "a.b"}, "on": true}`, "app/host=a.b app/port=80 on=true", ""},
		"json_numbers":  {`{"a": 12345678901234567890, "b": 1.10, "c": 1e3}`, "a=12345678901234567890 b=1.10 c=1e3", ""},
		"json_list":     {`{"a": [1, "<b>", {"c": null, "d": 1.10}]}`, `a=[1,"<b>",{"c":null,"d":1.10}]`, ""},
		"json_empty":    {`{"a": null, "b": "", "c": {}, "d": []}`, "a= b= c/= d=[]", ""},
		"json_emoji":    {`{"a": "\ud83d\ude00"}`, "a=\U0001F600", ""},
		"json_slashes":  {`{"/a/b": 1, "a/": {"c": 2}}`, "a/b=1 a/c=2", ""},
		"json_tabs":     {"{\n\t\"a\": {\n\t\t\"b\": 1\n\t}\n}", "a/b=1", ""},
		"yaml":          {"app:\n  port: 0080\n  hex: 0x1F\n  version: 1.10\n  day: 2024-01-02\n  no:\n", "app/day=2024-01-02 app/hex=0x1F app/no= app/port=0080 app/version=1.10", ""},
		"yaml_flow":     {"{a: 1}", "a=1", ""},
		"yaml_names":    {"80: web\ntrue: x\n", "80=web true=x", ""},
		"yaml_list":     {"a:\n- 1.10\n- 0x1F\n- yes\n- {b: ~, c: true}\n", `a=[1.10,"0x1F","yes",{"b":null,"c":true}]`, ""},
		"yaml_block":    {"a: |\n  one\n  two\n", "a=one\ntwo\n", ""},
		"yaml_merge":    {"base: &b {x: 1, y: 2}\nweb:\n  <<: *b\n  y: 3\nsame: *b\n", "base/x=1 base/y=2 same/x=1 same/y=2 web/x=1 web/y=3", ""},
		"yaml_binary":   {"a: !!binary YjE=\n", "a=b1", ""},
		"yaml_parts":    {"a: 1\n---\nb: 2\n", "a=1 b=2", ""},
		"yaml_end":      {"---\na: 1\n---\n", "a=1", ""},
		"yaml_comment":  {"# nothing\n", "", "neither"},
		"comment_first": {"// settings\n{\"a\": 1}", "", "line 1: JSON does not allow comments"},
		"comment_in":    {"{\n/* port */ \"a\": 1}", "", "line 2: JSON does not allow comments"},
		"comment_last":  {"[]\n\n// done", "", "line 3: JSON does not allow comments"},
		"no_comment":    {`{"a": "http://b/*"}`, "a=http://b/*", ""},
		"not_export":    {`[1]`, "", `"consul kv export"`},
		"no_key":        {`[{"value": ""}]`, "", "entry 1 has no key"},
		"path":          {"kv.json", "", "use @FILE"},
		"nothing":       {"", "", "use @FILE"},
		"yaml_top_list": {"- a: 1\n", "", "neither"},
		"wrong_json":    {`{"a": 1 "b": 2}`, "", "invalid character '\"' after object"},
		"no_comma":      {"{\n\"a\":1\n\"b\":\"x\"}", "", "line 2: invalid JSON"},
		"no_comma_list": {`{"a": {"b": [1 true]}}`, "", "invalid JSON"},
		"no_comma_late": {"# x\n{\"a\": [1,], \"b\":null \"c\":2}", "", "invalid JSON"},
		"no_colon":      {`{"a", "b"}`, "", "invalid JSON"},
		"no_quote":      {`{"a": b"}`, "", "invalid JSON"},
		"last_comma":    {`{"a": 1,}`, "a=1", ""},
		"yaml_quoted":   {`{"a": 10 s, "b": ""}`, "a=10 s b=", ""},
		"two_objects":   {`{"a": 1} {"b": 2}`, "", "after the object"},
		"wrong_yaml":    {"a: 1\n b: 2\n", "", "line 2"},
		"twice":         {`{"a/b": 1, "a": {"b": 2}}`, "", `duplicate key "a/b"`},
		"yaml_twice":    {"a: 1\na: 2\n", "", "already"},
		"no_name":       {`{"a": {"": 1}}`, "", "empty"},
		"bomb":          {yamlBomb(), "", "aliasing"},
	} {
		t.Run(name, func(t *testing.T) {
			pairs, err := parseImport([]byte(c.data))
			if (err != nil) != (c.err != "") || err != nil && !strings.Contains(err.Error(), c.err) {
				t.Fatalf("error %v, want %q", err, c.err)
			}
			got := make([]string, len(pairs))
			for i, pair := range pairs {
				got[i] = pair.Key + "=" + string(pair.Value)
			}
			if text := strings.Join(got, " "); text != c.want {
				t.Errorf("got %q, want %q", text, c.want)
			}
		})
	}
}

// yamlBomb returns a short text that stands for 10^9 values.
func yamlBomb() string {
	text := "a0: &a0 [" + strings.Repeat("x, ", 10) + "]\n"
	for i := range 9 {
		text += fmt.Sprintf("a%d: &a%d [%s]\n", i+1, i+1, strings.Repeat(fmt.Sprintf("*a%d, ", i), 10))
	}
	return text
}

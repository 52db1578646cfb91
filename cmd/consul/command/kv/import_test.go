package kv

import (
	"fmt"
	"net/http"
	"net/http/httptest"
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
		"many":       {pairs(make([]int, 250)...), []int{128, 122}},
		"large":      {pairs(1, 150<<10, 150<<10, 150<<10, 1), []int{3, 2}},
		"very_large": {pairs(512<<10, 1, 512<<10), []int{1, 1, 1}},
	} {
		var got []int
		for batch := range Batches(c.pairs) {
			got = append(got, len(batch))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: batches of %v keys, want %v", name, got, c.want)
		}
	}
}

func TestParseImport(t *testing.T) {
	for name, c := range map[string]struct{ data, want, err string }{
		"export":           {`[{"key": "a/b", "flags": 3, "value": "YjE="}]`, "a/b=b1", ""},
		"export_empty":     {" []", "", ""},
		"json":             {`{"app": {"port": 80, "host": "a.b"}, "on": true}`, "app/host=a.b app/port=80 on=true", ""},
		"json_numbers":     {`{"a": 12345678901234567890, "b": 1.10, "c": 1e3}`, "a=12345678901234567890 b=1.10 c=1e3", ""},
		"json_list":        {`{"a": [1, "<b>", {"c": null, "d": 1.10}]}`, `a=[1,"<b>",{"c":null,"d":1.10}]`, ""},
		"json_empty":       {`{"a": null, "b": "", "c": {}, "d": []}`, "a= b= c/= d=[]", ""},
		"json_emoji":       {`{"a": "\ud83d\ude00"}`, "a=\U0001F600", ""},
		"json_slashes":     {`{"/a/b": 1, "a/": {"c": 2}}`, "a/b=1 a/c=2", ""},
		"json_tabs":        {"{\n\t\"a\": {\n\t\t\"b\": 1\n\t}\n}", "a/b=1", ""},
		"yaml":             {"app:\n  port: 0080\n  hex: 0x1F\n  version: 1.10\n  day: 2024-01-02\n  no:\n", "app/day=2024-01-02 app/hex=0x1F app/no= app/port=0080 app/version=1.10", ""},
		"yaml_flow":        {"{a: 1}", "a=1", ""},
		"yaml_names":       {"80: web\ntrue: x\n", "80=web true=x", ""},
		"yaml_list":        {"a:\n- 1.10\n- 0x1F\n- yes\n- {b: ~, c: true}\n", `a=[1.10,"0x1F","yes",{"b":null,"c":true}]`, ""},
		"yaml_block":       {"a: |\n  one\n  two\n", "a=one\ntwo\n", ""},
		"yaml_merge":       {"base: &b {x: 1, y: 2}\nweb:\n  <<: *b\n  y: 3\nsame: *b\n", "base/x=1 base/y=2 same/x=1 same/y=2 web/x=1 web/y=3", ""},
		"yaml_binary":      {"a: !!binary YjE=\n", "a=b1", ""},
		"yaml_parts":       {"a: 1\n---\nb: 2\n", "a=1 b=2", ""},
		"yaml_end":         {"---\na: 1\n---\n", "a=1", ""},
		"yaml_comment":     {"# nothing\n", "", "neither"},
		"comment_first":    {"// settings\n{\"a\": 1}", "", "line 1: JSON does not allow comments"},
		"comment_in":       {"{\n/* port */ \"a\": 1}", "", "line 2: JSON does not allow comments"},
		"comment_last":     {"[]\n\n// done", "", "line 3: JSON does not allow comments"},
		"no_comment":       {`{"a": "http://b/*"}`, "a=http://b/*", ""},
		"not_export":       {`[1]`, "", `"consul kv export"`},
		"no_key":           {`[{"value": ""}]`, "", "entry 1 has no key"},
		"path":             {"kv.json", "", "use @FILE"},
		"nothing":          {"", "", "use @FILE"},
		"yaml_top_list":    {"- a: 1\n", "", "neither"},
		"wrong_json":       {`{"a": 1 "b": 2}`, "", "invalid character '\"' after object"},
		"no_comma":         {"{\n\"a\":1\n\"b\":\"x\"}", "", "line 3: invalid JSON"},
		"no_comma_list":    {`{"a": {"b": [1 true]}}`, "", "invalid JSON"},
		"no_comma_late":    {"# x\n{\"a\": [1,], \"b\":null \"c\":2}", "", "invalid JSON"},
		"unmarked_utf16":   {"{\x00}\x00", "", "save the file as UTF-8"},
		"no_colon":         {`{"a", "b"}`, "", "invalid JSON"},
		"no_quote":         {`{"a": b"}`, "", "invalid JSON"},
		"last_comma":       {`{"a": 1,}`, "", "line 1: invalid JSON"},
		"yaml_quoted":      {`{a: 10 s, "b": ""}`, "a=10 s b=", ""},
		"two_objects":      {`{"a": 1} {"b": 2}`, "", "after top-level value"},
		"wrong_yaml":       {"a: 1\n b: 2\n", "", "line 2"},
		"twice":            {`{"a/b": 1, "a": {"b": 2}}`, "", `duplicate key "a/b"`},
		"yaml_twice":       {"a: 1\na: 2\n", "", "already"},
		"no_name":          {`{"a": {"": 1}}`, "", "empty"},
		"json_twice":       {"{\"a\": {\"b\": 1},\n\"a\": {\"c\": 2}}", "", `line 2: the name "a" appears twice`},
		"json_twice_deep":  {`{"a": [{"b": 1, "b": 2}]}`, "", "appears twice"},
		"json_same_names":  {`{"a": {"a": "a"}, "b": ["a", "a"]}`, `a/a=a b=["a","a"]`, ""},
		"json_surrogate":   {`{"a": "\ud83d"}`, "", "surrogate"},
		"json_fffd":        {"{\"a\": \"\\ufffd\ufffd\"}", "a=\ufffd\ufffd", ""},
		"yaml_tag":         {"a: !Sesame9\n", "", "line 1: YAML reads a leading !"},
		"yaml_tag_value":   {"a: !secret b\n", "", "leading !"},
		"yaml_tag_bare":    {"a: ! b\n", "", "leading !"},
		"yaml_tag_double":  {"a: !!Sesame9\n", "", "leading !"},
		"yaml_tag_map":     {"a: !env {b: c}\n", "", "leading !"},
		"yaml_tag_list":    {"a: [!Ref b]\n", "", "leading !"},
		"yaml_tag_string":  {"a: !!str null\nb: '!c'\n", "a=null b=!c", ""},
		"yaml_anchor":      {"a: &Sesame9\n", "", "leading &"},
		"yaml_alias":       {"a: &x 1\nb: *x\nc: &unused\n  d: 2\n", "a=1 b=1 c/d=2", ""},
		"yaml_color":       {"a: #ff0000\nb: 1\n", "", "leading #"},
		"yaml_color_last":  {"b:\n  a: #ff0000\n", "", "leading #"},
		"yaml_remarks":     {"a: # none\n#off: 1\nb: #part\n  c: 1 #one\n", "a= b/c=1", ""},
		"yaml_braces":      {"a: {name}\n", "", "leading {"},
		"yaml_template":    {"a: {{ name }}\n", "", "line 1"},
		"yaml_null_name":   {"null: a\n~: b\nTrue: c\n1.10: d\n", "1.10=d True=c null=a ~=b", ""},
		"yaml_booleans":    {"a: True\nb: [FALSE, false]\n", `a=True b=["FALSE",false]`, ""},
		"yaml_name_twice":  {"1: a\n'1': b\n", "", "already"},
		"yaml_merge_list":  {"a: &a {x: 1}\nb: &b {x: 2, y: 2}\nc: {<<: [*a, *b]}\n", "a/x=1 b/x=2 b/y=2 c/x=1 c/y=2", ""},
		"yaml_binary_list": {"a: [!!binary /w==]\n", "", "binary data"},
		"api_list":         {`[{"Key": "/a", "Value": "YjE=", "Flags": 0, "LockIndex": 0, "CreateIndex": 5, "ModifyIndex": 5}]`, "/a=b1", ""},
		"export_typo":      {`[{"key": "a", "val": "YjE="}]`, "", `unknown field "val"`},
		"export_twice":     {`[{"key": "a", "value": "YjE="}, {"key": "a"}]`, "", "entry 2 repeats"},
		"export_overlap":   {`[{"key": "a", "value": "YjE="}, {"key": "a", "value": "YjE="}]`, "a=b1", ""},
		"two_exports":      {`[] [{"key": "a"}]`, "", "after top-level value"},
		"one_entry":        {`{"Key": "a", "Value": "YjE="}`, "", "top-level list"},
		"wrapped":          {`{"value": [{"key": "a", "flags": 0, "value": "YjE="}], "Count": 1}`, "", "top-level list"},
		"like_entry":       {`{"key": "a", "value": 5}`, "key=a value=5", ""},
		"tags":             {`{"tags": [{"key": "env", "value": "prod"}]}`, `tags=[{"key":"env","value":"prod"}]`, ""},
		"error":            {"The list is empty: pass a token.\nError exporting KV data: ACLs hide keys.\n", "", "error message"},
		"error_json":       {`{"error": "permission denied"}`, "", "error message"},
		"like_error":       {"error: Not found\ntitle: My shop\n", "error=Not found title=My shop", ""},
		"spaced_name":      {"welcome text: hello there\n", "welcome text=hello there", ""},
		"bomb":             {yamlBomb(), "", "aliasing"},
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

// TestFailedImportListsWrittenKeys fails the nth transaction of an import.
func TestFailedImportListsWrittenKeys(t *testing.T) {
	const denied = `{"Errors": [{"OpIndex": 1, "What": "Permission denied"}]}`
	for name, c := range map[string]struct {
		keys, nth, status   int
		body                string
		imported, uncertain int
		stderr              string
	}{
		"one_batch": {3, 1, http.StatusConflict, denied, 0, 0, "Nothing was imported"},
		"second":    {200, 2, http.StatusConflict, denied, 128, 0, "key k129: "},
		"no_leader": {200, 2, http.StatusInternalServerError, "leadership lost", 128, 72, "128 of 200 keys"},
		"too_large": {200, 0, http.StatusRequestEntityTooLarge, "too large", 0, 0, "Nothing was imported"},
	} {
		transactions := 0
		agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/txn" {
				transactions++
			} else if !r.URL.Query().Has("cas") {
				t.Errorf("%s: a write outside the transactions: %s", name, r.URL)
			}
			if transactions == c.nth {
				http.Error(w, c.body, c.status)
				return
			}
			fmt.Fprint(w, "{}")
		}))
		var data, stdout, stderr strings.Builder
		for i := range c.keys {
			fmt.Fprintf(&data, "k%03d: v\n", i)
		}
		status := Commands.Run([]string{"kv", "import", "-http-addr=" + agent.URL, data.String()}, &stdout, &stderr)
		agent.Close()
		if status != 1 || strings.Count(stdout.String(), "Imported: ") != c.imported ||
			strings.Count(stderr.String(), "Possibly imported: ") != c.uncertain || !strings.Contains(stderr.String(), c.stderr) {
			t.Errorf("%s: exit status %d, stdout %q, stderr %q", name, status, &stdout, &stderr)
		}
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

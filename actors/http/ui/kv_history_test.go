package ui

import (
	"encoding/base64"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

func TestMerge(t *testing.T) {
	for _, tt := range []struct{ base, mine, theirs, want string }{
		{"a\nb\nc", "A\nb\nc", "a\nB\nc", "A\nB\nc"},
		{"a\nb\n", "a\nb\nc\n", "b\n", "b\nc\n"},
		{"a\nb\nc\n", "A\nb\nc\n", "A\nb\nC\n", "A\nb\nC\n"},
		{"a\r\nb\r\n", "A\r\nb\r\n", "a\r\nB\r\n", "A\r\nB\r\n"},
		{`{"a":1,"b":"<é>"}`, `{"a":2,"b":"<é>"}`, `{"a":1,"b":1.50}`, `{"a":2,"b":1.50}`},
		{"a\nb", "A\nb", "x\nb", ""},
		{"a\n", "a\nmine\n", "a\ntheirs\n", ""},
		{"a\nb\nc\nd", "a\nd", "a\nb\nx\nc\nd", ""},
		{`{"a":1,"b":2}`, `{"a":1}`, `{"b":2}`, ""},
		{"a\x00\nb", "A\x00\nb", "a\x00\nB", ""},
	} {
		if got := mergeValues("k", []byte(tt.base), []byte(tt.mine), []byte(tt.theirs)); string(got) != tt.want {
			t.Errorf("%q, %q and %q: %q, want %q", tt.base, tt.mine, tt.theirs, got, tt.want)
		}
	}
	chance := rand.New(rand.NewPCG(1, 2))
	text := func() string {
		lines := make([]string, chance.IntN(30))
		for i := range lines {
			lines[i] = []string{"", "a", "b", "@@ -1", "+", "-", string(rune('c' + i))}[min(chance.IntN(14), 6)]
		}
		return strings.Join(lines, "\n")
	}
	for range 2000 {
		base, mine := text(), text()
		if got, ok := mergeLines(base, mine, base); !ok || got != mine {
			t.Fatalf("%q changed into %q by one user: %q", base, mine, got)
		}
		mergeLines(base, mine, text()) // it does not panic
	}
}

func TestPreviews(t *testing.T) {
	for value, want := range map[string]string{"{\n  \"a\": 1\n}": `{ "a": 1 }`, "\none\ntwo": "one", "---\na: 1": "--- a: 1", "\x00": ""} {
		if got := beginning(&wire.DirEntry{Value: []byte(value)}); got != want {
			t.Errorf("%q begins with %q, want %q", value, got, want)
		}
	}
	if deep := strings.Repeat("[", 5000) + strings.Repeat("]", 5000); string(readable([]byte(deep))) != deep {
		t.Error("deep JSON is indented")
	}
}

// withVersions has a key k with three versions, whose author has a name.
func withVersions(author string) *fakeAPI {
	api, by := cluster("web"), &wire.Author{AccessorID: "t", Description: author}
	api.answers["/v1/status/leader"] = []string{}
	api.answers["/v1/txn"] = wire.TxnResponse{}
	api.answers["/v1/kv/k"] = wire.DirEntries{{Key: "k", Value: []byte(`{"a":3,"b":1}`), RaftIndex: wire.RaftIndex{ModifyIndex: 10}}}
	api.answers[historyPath] = []wire.KeyVersion{
		{Key: "k", Index: 9, Time: time.Now(), Author: by, Value: []byte(`{"a":3,"b":1}`)},
		{Key: "k", Index: 8, Time: time.Now(), Value: []byte(`{"a":2,"b":1}`), Flags: 4},
		{Key: "k", Index: 2, Value: []byte(author)},
	}
	return api
}

func TestKeyHistory(t *testing.T) {
	h, sent := recorded(withVersions("CI"))
	for target, want := range map[string]string{
		"kv/k":                      `Changed <time|just now</time> by|>CI<|3 versions`,
		"kv/k?do=history":           `oldest known|<del>  &#34;a&#34;: 2,|<ins>  &#34;a&#34;: 3,|Flags</b> <del>4</del>|Flags</b> <ins>0</ins>|name="index" value="10"|name="version" value="8"|Undo this change`,
		"kv/k?do=history&version=2": `What restoring it would change|<ins>CI</ins>|name="version" value="2"|Restore this version`,
		"kv/?do=changes":            `Recently changed or deleted|/kv/k?do=history">k<`,
		"kv/k/edit":                 "id=\"meanwhile\" role=\"status\" data-index=\"10\"|just now by CI|name=\"base\"|{\n  &#34;a&#34;: 3,|value=\"bare\" checked",
	} {
		shows(t, get(h, "/ui/dc1/"+target).Body.String(), target, want)
	}
	encoded := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	post(h, "/ui/dc1/kv/k?do=history", url.Values{"index": {"10"}, "version": {"8"}})
	shows(t, *sent, "a restore", `"Verb":"cas"|`+encoded(`{"a":2,"b":1}`)+`|"Flags":4,"Index":10`)
	if got := post(h, "/ui/dc1/kv/k?do=history", url.Values{"index": {"10"}, "version": {"1"}}); got.Code != http.StatusConflict {
		t.Errorf("a version that is gone: %d", got.Code)
	}
	post(h, "/ui/dc1/kv/k/edit", url.Values{"index": {"10"}, "minify": {"bare"}, "merge": {"1"}, "base": {encoded(`{"a":2,"b":1}`)}, "value": {`{ "a": 2, "b": 7 }`}})
	shows(t, *sent, "a merge", encoded(`{"a":3,"b":7}`))

	h = handler(withVersions(hostile))
	for _, target := range []string{"kv/k", "kv/k/edit", "kv/k?do=history&version=2", "kv/?do=changes"} {
		staysText(t, get(h, "/ui/dc1/"+target).Body.String())
	}
	api := withVersions("CI")
	api.answers[historyPath] = "500 rpc error making call: rpc: can't find method KVS.History"
	shows(t, get(handler(api), "/ui/dc1/kv/k?do=history").Body.String(), "with Consul's servers", "The servers keep no history")
	shows(t, get(handler(api), "/ui/dc1/kv/k").Body.String(), "a key with Consul's servers", "JSON, indented")
}

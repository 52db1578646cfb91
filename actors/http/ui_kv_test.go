package http

import (
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// keyPages is the interface with an API that has these keys.
func keyPages(t *testing.T, keys ...string) *api {
	t.Helper()
	s := newTestAgent(t)
	s.cfg.UI.Path = "/ui/"
	s.cfg.Limits.KVMaxValueSize = 1000
	a := s.api(t)
	for i := 0; i < len(keys); i += 2 {
		if got := call(a, "PUT", "/v1/kv/"+url.PathEscape(keys[i]), keys[i+1]); got.Code != http.StatusOK {
			t.Fatalf("%q: %s", keys[i], got.Body)
		}
	}
	return a
}

// submit sends the form of a page, with its hidden fields and these, in turn name and value.
func submit(t *testing.T, a *api, page string, fields ...string) *httptest.ResponseRecorder {
	t.Helper()
	form := url.Values{}
	for _, m := range hiddenField.FindAllStringSubmatch(call(a, "GET", page, "").Body.String(), -1) {
		form.Set(m[1], html.UnescapeString(m[2]))
	}
	for i := 0; i < len(fields); i += 2 {
		form.Set(fields[i], fields[i+1])
	}
	return call(a, "POST", page, form.Encode(), "Content-Type", "application/x-www-form-urlencoded")
}

var hiddenField = regexp.MustCompile(`<input type="hidden" name="(\w+)" value="([^"]*)">`)

// shows checks the status of a page, and texts that it has in this order, separated by |.
func shows(t *testing.T, what string, got *httptest.ResponseRecorder, status int, want string) {
	t.Helper()
	text := html.UnescapeString(got.Body.String())
	if got.Code != status {
		t.Errorf("%s: %d, want %d", what, got.Code, status)
	}
	rest := text
	for _, part := range strings.Split(want, "|") {
		_, after, found := strings.Cut(rest, part)
		if !found {
			t.Errorf("%s does not show %q there:\n%s", what, part, text)
			return
		}
		rest = after
	}
}

func TestKeyPages(t *testing.T) {
	const evil = `<script>alert(1)</script>"'><img src=x>`
	a := keyPages(t, "app/db/port", "5432", "app/db/url", "postgres://db", "app/web.json", `{"a":[1]}`, "app/", "", "a//b", "slashes",
		"x", "plain", "x/edit", "named edit", "bin", "\x00\xff", "dir/k", "v", evil, "</textarea>"+evil)
	for target, want := range map[string]string{
		"kv":                               `Key/Value|a/</a>|1 key<|app/</a>|3 keys|dir/</a>|bin</a>|2 bytes|href="/ui/dc1/kv/x">x</a>|plain`,
		"kv/app/":                          `Key/Value</a>|app/|db/</a>|2 keys|web.json</a>|{"a":[1]}`,
		"kv/app/?view=all":                 `db/port</a>|5432|db/url</a>`,
		"kv/?filter=PORT":                  `app/db/port</a>`,
		"kv/?filter=postgres":              `0 keys of 10 found|No key name matches`,
		"kv/?filter=postgres+app&values=1": `app/db/url</a>|postgres://db`,
		"kv/nope/":                         `There is no key below nope/|Create the first one`,
		"kv/app/web.json":                  `JSON, indented|  "a": [` + "\n" + `    1|Flags|Changed at index`,
		"kv/app/web.json?as=stored":        `{"a":[1]}</pre>`,
		"kv/app/web.json?as=hex":           `00000000  7b 22 61 22`,
		"kv/app/?do=read":                  `The value is empty`,
		"kv/a//b":                          `slashes`,
		"kv/a//b/edit":                     `slashes</textarea>`,
		"kv/x/edit":                        `plain</textarea>`,
		"kv/x/edit?do=read":                `named edit</pre>`,
		"kv/bin":                           `00000000  00 ff`,
		"kv/bin/edit":                      `name="hex" value="1"|00 ff</textarea>`,
		"kv/dir/create":                    `<span>dir/</span><input id="name"`,
		"kv?key=" + url.QueryEscape(evil):  evil,
	} {
		got := call(a, "GET", "/ui/dc1/"+target, "")
		shows(t, target, got, http.StatusOK, want)
		if text := got.Body.String(); strings.Contains(text, "<script>") || strings.Contains(text, "<img src=x>") {
			t.Errorf("%s has markup of a user:\n%s", target, text)
		}
	}
	shows(t, "a key that does not exist", call(a, "GET", "/ui/dc1/kv/nope", ""), http.StatusNotFound, "There is no key nope")
	if got := call(a, "GET", "/ui/dc1/kv/dir", ""); got.Header().Get("Location") != "/ui/dc1/kv/dir/" {
		t.Errorf("a folder without its slash leads to %q", got.Header().Get("Location"))
	}
	got := call(a, "GET", "/ui/dc1/kv/bin?do=download", "")
	if got.Body.String() != "\x00\xff" || got.Header().Get("Content-Disposition") != "attachment; filename=bin" {
		t.Errorf("the download is %q with %v", got.Body, got.Header())
	}
}

// value returns what is stored in a key.
func value(a *api, key string) string {
	return statusAndBody(call(a, "GET", "/v1/kv/"+url.PathEscape(key)+"?raw", ""))
}

func TestSaveKey(t *testing.T) {
	a := keyPages(t, "a/b", "old\n", "c.json", `{"a": 1}`, "bin", "\x00\xff", "win", "a\r\nb\r\n")
	const page = "/ui/dc1/kv/a/b/edit"
	got := submit(t, a, page, "value", "new\r\nlines\r\n", "flags", "0x10")
	if got.Code != http.StatusSeeOther || got.Header().Get("Location") != "/ui/dc1/kv/a/b" || value(a, "a/b") != "200 new\nlines\n" {
		t.Fatalf("%d to %s: %q", got.Code, got.Header().Get("Location"), value(a, "a/b"))
	}
	if got := call(a, "GET", "/v1/kv/a/b", "").Body.String(); !strings.Contains(got, `"Flags":16`) {
		t.Errorf("the flags are not saved: %s", got)
	}
	submit(t, a, "/ui/dc1/kv/bin/edit", "value", "00 fe\r\n0a")
	submit(t, a, "/ui/dc1/kv/win/edit", "value", "a\r\nc\r\n")
	if bin, win := value(a, "bin"), value(a, "win"); bin != "200 \x00\xfe\n" || win != "200 a\r\nc\r\n" {
		t.Errorf("the values are %q and %q", bin, win)
	}

	shows(t, "a mistake", submit(t, a, "/ui/dc1/kv/c.json/edit", "value", "{\r\n  x\r\n}"), 422, "line 2, column 3|2:   x\n     ^|  x\n}</textarea>|Save anyway")
	shows(t, "a long value", submit(t, a, page, "value", strings.Repeat("x", 1001)), 413, "1,001 bytes. The agent accepts 1,000 bytes|kv_max_value_size")
	shows(t, "wrong flags", submit(t, a, page, "value", "x", "flags", "x"), 400, "The flags are not a number")
	shows(t, "wrong numbers", submit(t, a, "/ui/dc1/kv/bin/edit", "value", "0g"), 400, "Invalid hexadecimal|0g</textarea>")
	if got := value(a, "c.json"); got != `200 {"a": 1}` {
		t.Errorf("a value with a mistake was saved: %s", got)
	}
	if got := submit(t, a, "/ui/dc1/kv/c.json/edit", "value", "{", "anyway", "1"); got.Code != http.StatusSeeOther || value(a, "c.json") != "200 {" {
		t.Errorf("it is not saved anyway: %d %s", got.Code, value(a, "c.json"))
	}

	// Another client is faster.
	conflict := submit(t, a, page, "value", "mine\n", "index", "1")
	shows(t, "a conflict", conflict, http.StatusConflict, `Edit conflict|<del>new</del>|<ins>mine</ins>|mine|Save mine|Keep the other one`)
	index := hiddenField.FindStringSubmatch(conflict.Body.String())
	if got := submit(t, a, page, "value", "mine\n", "index", index[2]); got.Code != http.StatusSeeOther || value(a, "a/b") != "200 mine\n" {
		t.Errorf("the user's choice is not saved: %d %s", got.Code, value(a, "a/b"))
	}
	call(a, "DELETE", "/v1/kv/a/b", "")
	conflict = call(a, "POST", page, "value=again&index=9", "Content-Type", "application/x-www-form-urlencoded")
	shows(t, "a key that is gone", conflict, http.StatusConflict, `has deleted this key|name="index" value="0"|again`)
}

func TestCreateAndCopyKey(t *testing.T) {
	a := keyPages(t, "a/b", "v", "taken", "t")
	const create = "/ui/dc1/kv/a/?do=create"
	if got := submit(t, a, create, "name", "/new", "value", "n"); got.Header().Get("Location") != "/ui/dc1/kv/a/new" || value(a, "a/new") != "200 n" {
		t.Errorf("%d to %s: %s", got.Code, got.Header().Get("Location"), value(a, "a/new"))
	}
	shows(t, "a key that exists", submit(t, a, create, "name", "b", "value", "n"), http.StatusConflict, `a/b already exists|href="/ui/dc1/kv/a/b"|value="b"|n</textarea>`)
	shows(t, "no name", submit(t, a, create, "name", "/", "value", "n"), http.StatusBadRequest, "The key has no name")

	const page = "/ui/dc1/kv/a/b"
	shows(t, "a name that exists", submit(t, a, page, "name", "taken", "move", "1"), http.StatusConflict, "taken already exists")
	shows(t, "another version", submit(t, a, page, "name", "c", "move", "1", "index", "1"), http.StatusConflict, "Another client has changed a/b")
	if got := submit(t, a, page, "name", "copy"); got.Code != http.StatusSeeOther || value(a, "copy") != "200 v" || value(a, "a/b") != "200 v" {
		t.Errorf("the copy: %d %s", got.Code, value(a, "copy"))
	}
	if got := submit(t, a, page, "name", "a//c", "move", "1"); got.Header().Get("Location") != "/ui/dc1/kv?key=a%2F%2Fc" || value(a, "a//c") != "200 v" || value(a, "a/b") != "404 " {
		t.Errorf("the move: %d %s", got.Code, value(a, "a//c"))
	}
}

func TestDeleteKeys(t *testing.T) {
	a := keyPages(t, "a/b", "v", "a/c", "w", "a/d/e", "x", "ab", "stays")
	const page = "/ui/dc1/kv/a/b?do=delete"
	shows(t, "the question", call(a, "GET", page, ""), http.StatusOK, "Delete a/b?|1 byte|v")
	shows(t, "another version", submit(t, a, page, "index", "1"), http.StatusConflict, "Another client has changed a/b")
	if got := submit(t, a, page); got.Header().Get("Location") != "/ui/dc1/kv/a/" || value(a, "a/b") != "404 " {
		t.Errorf("%d to %s: %s", got.Code, got.Header().Get("Location"), value(a, "a/b"))
	}

	const folder = "/ui/dc1/kv/a/?do=clear"
	before := call(a, "GET", folder, "")
	shows(t, "the question", before, http.StatusOK, "Delete a/ with 2 keys?|a/c|a/d/e|Delete 2 keys")
	if strings.Contains(before.Body.String(), "data-live") {
		t.Error("the question changes while the user reads it")
	}
	call(a, "PUT", "/v1/kv/a/new", "precious")
	index := hiddenField.FindStringSubmatch(before.Body.String())[2]
	shows(t, "a new key", submit(t, a, folder, "index", index), http.StatusConflict, "Another client has changed a/|Delete a/ with 3 keys?|a/new")
	if got := submit(t, a, folder); got.Header().Get("Location") != "/ui/dc1/kv/" {
		t.Errorf("%d to %s", got.Code, got.Header().Get("Location"))
	}
	if got := call(a, "GET", "/v1/kv/?keys", "").Body.String(); got != `["ab"]` {
		t.Errorf("left are %s", got)
	}
}

func TestDeleteManyKeys(t *testing.T) {
	var keys []string
	for i := range 300 {
		keys = append(keys, "many/"+strings.Repeat("x", i%7)+strconv.Itoa(i), "v")
	}
	a := keyPages(t, keys...)
	if got := submit(t, a, "/ui/dc1/kv/many/?do=clear"); got.Code != http.StatusSeeOther {
		t.Errorf("%d %s", got.Code, got.Body)
	}
	if got := call(a, "GET", "/v1/kv/?keys", "").Body.String(); got != `[]` {
		t.Errorf("left are %s", got)
	}
}

func TestExportAndImportKeys(t *testing.T) {
	a := keyPages(t, "a/b", "v", "a/bin", "\x00\xff", "a/", "", "b", "other")
	got := call(a, "GET", "/ui/dc1/kv/a/?do=export", "")
	const want = "[\n\t{\n\t\t\"key\": \"a/\",\n\t\t\"flags\": 0,\n\t\t\"value\": \"\"\n\t},\n\t{\n\t\t\"key\": \"a/b\",\n\t\t\"flags\": 0,\n\t\t\"value\": \"dg==\"\n\t}," +
		"\n\t{\n\t\t\"key\": \"a/bin\",\n\t\t\"flags\": 0,\n\t\t\"value\": \"AP8=\"\n\t}\n]\n"
	if got.Body.String() != want || got.Header().Get("Content-Disposition") != "attachment; filename=a.json" {
		t.Fatalf("the export is %s with %v", got.Body, got.Header())
	}

	call(a, "PUT", "/v1/kv/a/b", "changed")
	call(a, "DELETE", "/v1/kv/a/bin", "")
	const page = "/ui/dc1/kv/?do=import"
	question := submit(t, a, page, "value", want)
	shows(t, "the question", question, http.StatusOK, `Import 2 keys?|1 key will be overwritten|a/b</a>|changed|1 key will be new|a/bin</span>|1 key has the same value already|"key":"a/"`)
	if value(a, "a/b") != "200 changed" {
		t.Error("the key was written before the user has agreed")
	}
	index := hiddenField.FindStringSubmatch(question.Body.String())[2]
	call(a, "PUT", "/v1/kv/a/bin", "precious")
	shows(t, "a new key", submit(t, a, page, "value", want, "index", index), http.StatusConflict, "changed some of these keys|2 keys will be overwritten")
	index = hiddenField.FindStringSubmatch(submit(t, a, page, "value", want).Body.String())[2]
	if got := submit(t, a, page, "value", want, "index", index); got.Header().Get("Location") != "/ui/dc1/kv/" || value(a, "a/bin") != "200 \x00\xff" || value(a, "a/b") != "200 v" {
		t.Errorf("%d %s: %s and %s", got.Code, got.Body, value(a, "a/b"), value(a, "a/bin"))
	}
	for sent, want := range map[string]string{
		"":                                    "not a KV export",
		"[{]":                                 "line 1: invalid JSON",
		`{"a": 1}`:                            "not a KV export",
		`[{"key":"a","value":"%"}]`:           `entry 1: "value" must be a string in base64`,
		`[{"value":""}]`:                      "entry 1 has no key",
		`[{"key":"a"},{"key":"a","flags":1}]`: "entry 2 repeats",
		`[{"key":"a","value":"` + strings.Repeat("AAAA", 400) + `"}]`: "too large",
	} {
		got := submit(t, a, page, "value", sent)
		if shows(t, sent, got, got.Code, want); got.Code < 400 {
			t.Errorf("%s: %d", sent, got.Code)
		}
	}
}

// TestKeysReadOnly opens the pages of keys from an address that may not write.
func TestKeysReadOnly(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.UI.Path = "/ui/"
	call(s.api(t), "PUT", "/v1/kv/app/port", "5432")
	s.cfg.AllowWriteFrom = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	a := s.api(t)
	shows(t, "a folder", call(a, "GET", "/ui/dc1/kv/app/", ""), http.StatusOK, "port</a>|4 bytes|5432")
	shows(t, "a search", call(a, "GET", "/ui/dc1/kv/?filter=543&values=1", ""), http.StatusOK, "app/port</a>|5432")
	shows(t, "a change", submit(t, a, "/ui/dc1/kv/app/port/edit", "value", "1"), http.StatusForbidden, "Writes are not allowed from your address")
	s.cfg.AllowWriteFrom, s.cfg.UI.ReadOnly = nil, true
	a = s.api(t)
	if text := call(a, "GET", "/ui/dc1/kv/app/port", "").Body.String(); strings.Contains(text, "/edit") || strings.Contains(text, "Rename") {
		t.Errorf("a page that is read-only offers changes:\n%s", text)
	}
	shows(t, "a change", submit(t, a, "/ui/dc1/kv/app/port/edit", "value", "1"), http.StatusForbidden, "read-only")
	if got := value(a, "app/port"); got != "200 5432" {
		t.Errorf("the value is %s", got)
	}
}

// TestLongSearch searches in more values than one page reads.
func TestLongSearch(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.UI.Path = "/ui/"
	a := s.api(t)
	for i := range 36 {
		call(a, "PUT", fmt.Sprintf("/v1/kv/k%02d", i), strings.Repeat("x", 500_000)+strconv.Itoa(i))
	}
	first := call(a, "GET", "/ui/dc1/kv?filter=x35&values=1", "")
	shows(t, "the first part", first, http.StatusOK, "0 keys of 36 found|stopped after the values of 34 keys of 36|after=k33")
	shows(t, "the second part", call(a, "GET", "/ui/dc1/kv?filter=x35&values=1&after=k33", ""), http.StatusOK, "1 key of 36 found|k35</a>|…xxx")
}

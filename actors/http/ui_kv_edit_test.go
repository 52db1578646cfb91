package http

import (
	"bytes"
	"encoding/json"
	"fmt"
	"html"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages/wire"
)

var (
	kvInput    = regexp.MustCompile(`<input [^>]*name="(\w+)" value="([^"]*)"`)
	kvTextarea = regexp.MustCompile(`(?s)<textarea [^>]*name="value"[^>]*>\n(.*?)</textarea>`)
)

// kvForm is the form of a Key/Value page as a browser holds it.
type kvForm struct {
	api    http.Handler
	page   string
	fields url.Values
	got    *httptest.ResponseRecorder
}

func openKVForm(a http.Handler, page string) *kvForm {
	f := &kvForm{api: a, page: "/ui/dc1/" + page}
	return f.load(call(a, "GET", f.page, ""))
}

func (f *kvForm) load(got *httptest.ResponseRecorder) *kvForm {
	f.got, f.fields = got, url.Values{}
	for _, m := range kvInput.FindAllStringSubmatch(got.Body.String(), -1) {
		f.fields.Set(m[1], strings.NewReplacer("\r", "", "\n", "").Replace(html.UnescapeString(m[2])))
	}
	if m := kvTextarea.FindStringSubmatch(got.Body.String()); m != nil {
		f.fields.Set("value", html.UnescapeString(m[1]))
	}
	return f
}

// send submits the form with changed fields, given as names and values in turn. Like a browser, it sends every line ending as CRLF,
// except in the upload, which is the field "file".
func (f *kvForm) send(changed ...string) *kvForm {
	for i := 0; i < len(changed); i += 2 {
		f.fields.Set(changed[i], changed[i+1])
	}
	var body bytes.Buffer
	w := multipart.NewWriter(&body)
	for name := range f.fields {
		if name == "file" {
			part, _ := w.CreateFormFile(name, "upload")
			_, _ = part.Write([]byte(f.fields.Get(name)))
		} else {
			_ = w.WriteField(name, strings.NewReplacer("\r\n", "\r\n", "\r", "\r\n", "\n", "\r\n").Replace(f.fields.Get(name)))
		}
	}
	_ = w.Close()
	return f.load(call(f.api, "POST", f.page, body.String(), "Content-Type", w.FormDataContentType()))
}

// storedKey returns a key, or an empty entry.
func storedKey(t *testing.T, a *api, key string) *wire.DirEntry {
	t.Helper()
	name, _ := json.Marshal(key)
	var reply wire.TxnResponse
	if err := json.Unmarshal(call(a, "PUT", "/v1/txn", `[{"KV":{"Verb":"get-or-empty","Key":`+string(name)+`}}]`).Body.Bytes(), &reply); err != nil {
		t.Fatal(err)
	}
	return reply.Results[0].KV
}

func wantKey(t *testing.T, a *api, key, value string, flags uint64) {
	t.Helper()
	if e := storedKey(t, a, key); e.ModifyIndex == 0 || string(e.Value) != value || e.Flags != flags {
		t.Errorf("%q is %q with flags %d at index %d, want %q with %d", key, e.Value, e.Flags, e.ModifyIndex, value, flags)
	}
}

func TestKeyMergeKeepsFlags(t *testing.T) {
	for name, c := range map[string]struct {
		base, theirs, theirFlags, mine, myFlags, want string
		flags                                         uint64
	}{
		"their flags and line": {"a\nb\n", "a\nB\n", "7", "A\nb\n", "1", "A\nB\n", 7},
		"only their flags":     {"a\n", "a\n", "7", "A\n", "1", "A\n", 7},
		"only my flags":        {"a\n", "A\n", "1", "a\n", "7", "A\n", 7},
		"empty value":          {"", "", "7", "A", "1", "A", 7},
		"binary value":         {"\x00", "\x00", "7", "01", "1", "\x01", 7},
	} {
		t.Run(name, func(t *testing.T) {
			a := keyPages(t)
			call(a, "PUT", "/v1/kv/k?flags=1", c.base)
			f := openKVForm(a, "kv/k/edit")
			call(a, "PUT", "/v1/kv/k?flags="+c.theirFlags, c.theirs)
			shows(t, "the conflict", f.send("value", c.mine, "flags", c.myFlags).got, http.StatusConflict, "Flags</b> <del>1</del>|Flags</b> <ins>7</ins>|Keep both changes")
			f.send("merge", "1")
			wantKey(t, a, "k", c.want, c.flags)
		})
	}

	a := keyPages(t, "k", "a\nb\n")
	f := openKVForm(a, "kv/k/edit")
	call(a, "PUT", "/v1/kv/k?flags=7", "a\nB\n")
	shows(t, "both changed the flags", f.send("value", "A\nb\n", "flags", "8").got, http.StatusConflict, "Flags</b> <del>7</del>|Flags</b> <ins>8</ins>|Save mine<")
	shows(t, "a merge with invalid flags", f.send("merge", "1", "flags", "x").got, http.StatusBadRequest, "not a number")
	shows(t, "a save after the failed merge", f.send("flags", "0").got, http.StatusConflict, "Keep both changes")
	wantKey(t, a, "k", "a\nB\n", 7)
}

func TestKeyBytesSurviveForms(t *testing.T) {
	for _, file := range []string{"a\r\nb\r\n", "a\nb\n", "a\r\nb\n", "a\rb", "a\x00", "\ufeffa\r\n", "\na", "\r\na", "\xff", "", "{\n \"a\": 1\n}", `{"a":1}` + "\n"} {
		t.Run(fmt.Sprintf("%q", file), func(t *testing.T) {
			a := keyPages(t, "taken", "v", "crlf.json", "{\r\n}", "minified.json", `{"a":2}`)
			f := openKVForm(a, "kv/create").send("name", "taken", "file", file)
			shows(t, "a name clash", f.got, http.StatusConflict, "already exists")
			f.send("name", "new")
			wantKey(t, a, "new", file, 0)

			openKVForm(a, "kv/new/edit").send("flags", "1")
			wantKey(t, a, "new", file, 1)

			for _, key := range []string{"crlf.json", "minified.json"} {
				f := openKVForm(a, "kv/"+key+"/edit").send("file", file, "flags", "x").send("flags", "0")
				if f.got.Code == http.StatusUnprocessableEntity {
					f.send("anyway", "1")
				}
				wantKey(t, a, key, file, 0)
			}
		})
	}
}

func TestRenameKeepsCharacters(t *testing.T) {
	for _, name := range []string{"a\u00a0b", "a\u200db", "a\nb", "a\x00b", `a\u00a0b`, `"a"`, "/a"} {
		a := keyPages(t)
		key, _ := json.Marshal(name + "/old")
		call(a, "PUT", "/v1/txn", `[{"KV":{"Verb":"set","Value":"dg==","Key":`+string(key)+`}}]`)
		f := openKVForm(a, "kv?key="+url.QueryEscape(name+"/old"))
		f.send("name", strings.Replace(f.fields.Get("name"), "old", "new", 1), "move", "1")
		wantKey(t, a, name+"/new", "v", 0)

		f = openKVForm(a, "kv?do=move&key="+url.QueryEscape(name+"/"))
		typed := f.fields.Get("name")
		at := max(strings.LastIndexByte(typed, '/'), 0)
		f.send("name", typed[:at]+"2"+typed[at:], "move", "1")
		wantKey(t, a, name+"2/new", "v", 0)
	}
}

func TestKeyFlagsAreDecimal(t *testing.T) {
	a := keyPages(t, "k", "v")
	for typed, want := range map[string]uint64{"0100": 100, "09": 9, "0x10": 16, "": 0} {
		openKVForm(a, "kv/k/edit").send("flags", typed)
		wantKey(t, a, "k", "v", want)
	}
}

// keyPagesWithHistory is keyPages with a server that keeps earlier values, and that follows Consul's rules for the LockIndex.
func keyPagesWithHistory(t *testing.T) *api {
	t.Helper()
	s := newTestAgent(t)
	s.cfg.UI.Path = "/ui/"
	s.fsm.KeepHistory(1<<20, "")
	entry, err := wire.Encode(wire.SystemMetadataRequestType, &wire.SystemMetadataRequest{
		Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: wire.MetadataIntentionFormat, Value: wire.IntentionsInConfigEntries},
	})
	if err != nil {
		t.Fatal(err)
	}
	s.index++
	if err := s.fsm.Apply(&raft.Log{Index: s.index, Data: entry}); err != nil {
		t.Fatal(err)
	}
	return s.api(t)
}

func TestWritesKeepLock(t *testing.T) {
	const notice = "This key is locked by"
	a := keyPagesWithHistory(t)
	call(a, "PUT", "/v1/catalog/register", `{"Node":"oak","Address":"10.0.0.1"}`)
	session := strings.Split(call(a, "PUT", "/v1/session/create", `{"Node":"oak","NodeChecks":[]}`).Body.String(), `"`)[3]
	for _, op := range []string{"acquire", "release", "acquire"} {
		call(a, "PUT", "/v1/kv/k?"+op+"="+session, "held")
	}
	locked := func(what, value string) {
		t.Helper()
		if e := storedKey(t, a, "k"); string(e.Value) != value || e.LockIndex != 2 || e.Session != session {
			t.Errorf("after %s: %+v", what, e)
		}
	}
	f, stale := openKVForm(a, "kv/k/edit"), openKVForm(a, "kv/k/edit")
	shows(t, "the form", f.got, http.StatusOK, notice)
	f.send("value", "edited")
	shows(t, "an outdated form", stale.send("value", "late").got, http.StatusConflict, "Edit conflict")
	locked("an edit", "edited")

	f = openKVForm(a, "kv/k?do=history")
	shows(t, "the history", f.got, http.StatusOK, notice)
	f.send()
	locked("an undo", "held")

	openKVForm(a, "kv/?do=import").send("value", `[{"key":"k","value":"dg=="}]`).send()
	locked("an import", "v")

	f = openKVForm(a, "kv/k/edit")
	call(a, "PUT", "/v1/kv/k?release="+session, "v")
	shows(t, "a released lock", f.send("value", "late").got, http.StatusConflict, "Edit conflict")
	if f.send(); storedKey(t, a, "k").Session != "" || strings.Contains(openKVForm(a, "kv/k/edit").got.Body.String(), notice) {
		t.Error("a released key is locked again, or is said to be")
	}
}

func TestUndoActsOnSeenVersion(t *testing.T) {
	a := keyPagesWithHistory(t)
	call(a, "PUT", "/v1/kv/k", "first")
	call(a, "PUT", "/v1/kv/k", "second")
	f := openKVForm(a, "kv/k?do=history")
	call(a, "PUT", "/v1/kv/k?flags=7", "second")
	shows(t, "an undo after another write", f.send().got, http.StatusConflict, `Another client has changed k|Flags</b> <ins>7</ins>|data-key="restore"`)
	wantKey(t, a, "k", "second", 7)
}

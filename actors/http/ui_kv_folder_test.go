package http

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/http/ui"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// TestFolderChangesAreValidatedFirst changes folders whose last key, in a later transaction, is forbidden or invalid.
func TestFolderChangesAreValidatedFirst(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.UI.Path, s.cfg.ValidateKeys = "/ui/", true
	admin := s.api(t)
	var export strings.Builder
	for i := range 200 {
		call(admin, "PUT", fmt.Sprintf("/v1/kv/a/k%03d", i), "v")
		fmt.Fprintf(&export, `{"key":"new/k%03d"},`, i)
	}
	call(admin, "PUT", "/v1/kv/h/hidden", "v")
	call(admin, "PUT", "/v1/kv/h/shown", "v")
	policy := acl.ParseStored(`key_prefix "" { policy = "write" } key "a/k199" { policy = "read" } key "b/k199" { policy = "read" } key "h/hidden" { policy = "deny" }`)
	user := &acl.Grant{Rights: acl.Compile([]acl.NamedPolicy{{Name: "p", Policy: policy}}, acl.Options{}).Rights(), Accessor: "user"}
	s.cfg.Invoker = dispatch.New(dispatch.Config{
		Features: operations.WithoutActors(), Datacenter: "dc1", View: s.fsm.View, Status: &s.status, Raft: s.cfg.Raft,
		Rights: func(acl.Caller) acl.Rights { return user },
	})
	a := s.api(t)
	pages := ui.New(ui.Config{Datacenter: "dc1", API: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("X-Consul-Token", "user")
		a.ServeHTTP(w, r)
	})})

	before := s.index
	shows(t, "a deletion", openKVForm(pages, "kv/a/?do=clear").send().got, http.StatusForbidden, `key:write permission on "a/k199"|Nothing was changed`)
	shows(t, "a rename", openKVForm(pages, "kv/a/?do=move").send("name", "c", "move", "1").got, http.StatusForbidden, `key:write permission on "a/k199"|Nothing was changed`)
	shows(t, "a copy", openKVForm(pages, "kv/a/?do=move").send("name", "b").got, http.StatusForbidden, `Nothing was changed|key "b/k199" { policy = "write" }`)
	for _, index := range []string{"", "0"} { // the preview and the confirmation
		send := func(key string) *kvForm {
			return openKVForm(pages, "kv/?do=import").send("index", index, "value", "["+export.String()+`{"key":"`+key+`"}]`)
		}
		shows(t, "an unreadable key", send("h/hidden").got, http.StatusForbidden, `key:write permission on "h/hidden"|Nothing was changed|new/k199`)
		shows(t, "an invalid name", send("x/../y").got, http.StatusBadRequest, `invalid key "x/../y"|Nothing was changed`)
	}
	if s.index != before {
		t.Errorf("the rejected changes wrote %d log entries", s.index-before)
	}

	shows(t, "a permitted copy", openKVForm(pages, "kv/a/?do=move").send("name", "c").got, http.StatusSeeOther, "")
	shows(t, "a folder with a hidden key", openKVForm(pages, "kv/h/?do=clear").got, http.StatusOK, "Delete h/ with the 1 key that your token can read?")
}

func TestKeysThatAreNotUTF8(t *testing.T) {
	const cli = "not valid UTF-8|Nothing was changed"
	a := keyPages(t, "a/\xff", "bad", "a/ok", "v", "twins/\xff", "bad", "twins/\ufffd", "valid", "valid/\ufffd", "v", "dir\xff/k", "v")
	before := listed(a)
	for _, folder := range []string{"kv/a/", "kv/twins/"} {
		shows(t, "a deletion", openKVForm(a, folder+"?do=clear").send().got, http.StatusBadRequest, cli)
		shows(t, "a rename", openKVForm(a, folder+"?do=move").send("name", "b", "move", "1").got, http.StatusBadRequest, cli)
		shows(t, "a copy", openKVForm(a, folder+"?do=move").send("name", "b").got, http.StatusBadRequest, cli)
		shows(t, "an export", openKVForm(a, folder+"?do=export").got, http.StatusBadRequest, cli)
	}
	shows(t, "a folder's export", openKVForm(a, "kv?do=export&key=dir%FF/").got, http.StatusBadRequest, cli)
	shows(t, "a folder as it is listed", openKVForm(a, "kv/dir%EF%BF%BD/").got, http.StatusNotFound, "not UTF-8")
	shows(t, "a key's links", openKVForm(a, "kv?key=twins/%FF").got, http.StatusOK, "do=edit&key=twins%2F%FF|bad</pre>")
	for _, do := range []string{"edit", "delete"} {
		shows(t, do, openKVForm(a, "kv?key=twins/%FF&do="+do).send().got, http.StatusBadRequest, cli)
	}
	if got := listed(a); got != before {
		t.Errorf("the keys are now %s", got)
	}

	shows(t, "a valid export", openKVForm(a, "kv/valid/?do=export").got, http.StatusOK, "valid/\ufffd")
	if f := openKVForm(a, "kv/valid/?do=clear").send(); f.got.Code != http.StatusSeeOther || strings.Contains(listed(a), "valid/") {
		t.Errorf("a name with U+FFFD is not deleted: %d", f.got.Code)
	}
}

func TestRenameFolderNoticesWrite(t *testing.T) {
	a := keyPages(t, "a/k", "old")
	renaming, copying := openKVForm(a, "kv/a/?do=move"), openKVForm(a, "kv/a/?do=move")
	call(a, "PUT", "/v1/kv/a/k", "new")
	shows(t, "a rename", renaming.send("name", "b", "move", "1").got, http.StatusConflict, "keys have changed|new</span>")
	copying.send("name", "c")
	renaming.send("move", "1")
	if got := listed(a); got != `["b/k","c/k"]` {
		t.Errorf("the keys are %s", got)
	}
}

func TestEmptyFolder(t *testing.T) {
	a := keyPages(t, "empty/", "", "one/", "", "one/k", "v")
	shows(t, "the list", openKVForm(a, "kv/").got, http.StatusOK, `empty/</a>|"num">0 keys<|one/</a>|"num">1 key<`)
	shows(t, "the empty folder", openKVForm(a, "kv/empty/").got, http.StatusOK, "Delete the folder|no key in this folder yet")
	shows(t, "the other folder", openKVForm(a, "kv/one/").got, http.StatusOK, "All keys below <b>1</b>")
	shows(t, "the deletion", openKVForm(a, "kv/empty/?do=clear").got, http.StatusOK, "<h1>Delete empty/?</h1>")
}

func TestImportRejectsWrongFiles(t *testing.T) {
	a := keyPages(t, "a", "precious")
	for file, want := range map[string]string{
		`[{"key":"a","vaule":"dg=="}]`:            `entry 1 has the unknown field "vaule"`,
		`[{"key":"a","value":"dg==","value":""}]`: "line 1: invalid JSON: duplicate",
		`[{"key":"b"},{"key":5}]`:                 `entry 2: "key" must be a string`,
		`[{"key":"a","flags":-1}]`:                `entry 1: "flags" must be an unsigned`,
		`[{"key":"a","value":"plain text"}]`:      `entry 1: "value" must be a string in base64`,
		`[{"key":"\ud83d"}]`:                      "line 1: invalid JSON",
		"[{\"key\":\"\xff\"}]":                    "line 1: invalid JSON: invalid UTF-8",
		`{"a":1}`:                                 "a list of objects with key, flags and value",
		`[1]`:                                     "a list of objects with key, flags and value",
		"[\n{":                                    "line 2: invalid JSON",
	} {
		shows(t, file, openKVForm(a, "kv/?do=import").send("file", file).got, http.StatusUnprocessableEntity, want)
	}
	openKVForm(a, "kv/?do=import").send("file", "\ufeff[{\"Key\":\"a\",\r\n\"Value\":\"dg==\\n\",\"ModifyIndex\":5}]").send()
	wantKey(t, a, "a", "v", 0)
}

func TestImportNoticesDeletion(t *testing.T) {
	a := keyPages(t, "a", "old", "b", "old")
	f := openKVForm(a, "kv/?do=import").send("value", `[{"key":"a"},{"key":"b"}]`)
	call(a, "DELETE", "/v1/kv/a", "")
	shows(t, "a deleted key", f.send().got, http.StatusConflict, "1 key will be overwritten|1 key will be new")
}

func TestImportTakesLargeExport(t *testing.T) {
	tier.Long(t)
	s := newTestAgent(t)
	s.cfg.UI.Path, s.cfg.Memory = "/ui/", memory.New(256<<20, 1<<30)
	a := s.api(t)
	large := strings.Repeat("x", 500_000)
	for i := range 7 {
		call(a, "PUT", fmt.Sprint("/v1/kv/k", i), large)
	}
	export := openKVForm(a, "kv/?do=export").got.Body.String()
	call(a, "DELETE", "/v1/kv/?recurse", "")
	if f := openKVForm(a, "kv/?do=import").send("file", export).send(); len(export) < 4<<20 || f.got.Code != http.StatusSeeOther || value(a, "k6") != "200 "+large {
		t.Errorf("the import of %d bytes: status %d", len(export), f.got.Code)
	}
	shows(t, "a file over the limit", openKVForm(a, "kv/?do=import").send("file", strings.Repeat(" ", 8<<20)).got, http.StatusRequestEntityTooLarge, "too large|consul kv import @FILE")
}

func TestInvalidKeyInputIsClientError(t *testing.T) {
	a := keyPages(t, "k", "v", "bin", "\x00", "dir/k", "v")
	long := strings.Repeat("x", 1<<20)
	for name, f := range map[string]*kvForm{
		"hexadecimal":       openKVForm(a, "kv/bin/edit").send("value", "0g"),
		"flags":             openKVForm(a, "kv/k/edit").send("flags", "-1"),
		"no key":            openKVForm(a, "kv?do=edit").send("value", "v"),
		"no key to delete":  openKVForm(a, "kv?do=delete").send(),
		"no key to restore": openKVForm(a, "kv?do=history").send("version", "x"),
		"no folder":         openKVForm(a, "kv/none/?do=clear").send("index", "0"),
		"long name":         openKVForm(a, "kv/create").send("name", long),
		"long copy":         openKVForm(a, "kv/k").send("name", long),
		"long folder":       openKVForm(a, "kv/dir/?do=move").send("name", long),
		"session":           openKVForm(a, "sessions/none/destroy").send(),
	} {
		if f.got.Code/100 != 4 || strings.Contains(f.got.Body.String(), "encoding/") {
			t.Errorf("%s: %d %.3000s", name, f.got.Code, f.got.Body)
		}
	}
	openKVForm(a, "kv/create").send("name", "large.json", "value", "[1e999]")
	wantKey(t, a, "large.json", "[1e999]", 0)
}

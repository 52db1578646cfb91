package http

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/http/ui"
)

// manyKeys returns names and values for keyPages, below a folder.
func manyKeys(folder string, n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprintf("%sk%03d", folder, i), fmt.Sprint("v", i))
	}
	return keys
}

// listed returns the names of all keys.
func listed(a *api) string { return call(a, "GET", "/v1/kv/?keys", "").Body.String() }

func TestRenameFolder(t *testing.T) {
	a := keyPages(t, "a/", "", "a/b", "v", "a/d/e", "\x00\xff", "ab", "stays", "c/b", "taken")
	call(a, "PUT", "/v1/kv/a/b?flags=7", "v")
	const page = "/ui/dc1/kv/a/?do=move"
	shows(t, "the folder", call(a, "GET", "/ui/dc1/kv/a/", ""), http.StatusOK, `href="`+page+`">Rename or copy</a>`)
	shows(t, "the question", call(a, "GET", page, ""), http.StatusOK, "a/ with 3 keys|a/d/e|Rename</button>|Copy</button>")

	for _, prefix := range []string{"a?do=move", "?do=move"} {
		shows(t, prefix, submit(t, a, "/ui/dc1/kv/"+prefix, "name", "x", "move", "1", "count", "4"), http.StatusNotFound, "This is not a folder")
	}

	before := listed(a)
	for name, want := range map[string]string{"": "already has this name", "/a": "already has this name", "a/old": "would become a/old/, which is in the same folder", "c/": "1 key would be overwritten|c/b"} {
		got := submit(t, a, page, "name", name, "move", "1")
		if shows(t, "the name "+name, got, got.Code, want+"|Nothing was changed"); got.Code < 400 || listed(a) != before {
			t.Errorf("the name %q: %d, then there are %s", name, got.Code, listed(a))
		}
	}
	shows(t, "a new key", submit(t, a, page, "name", "x", "move", "1", "count", "2"), http.StatusConflict, "The folder's keys have changed|It has 3 keys")

	if got := submit(t, a, page, "name", "x y", "move", "1"); got.Code != http.StatusSeeOther || got.Header().Get("Location") != "/ui/dc1/kv/x%20y/" {
		t.Fatalf("%d to %q: %s", got.Code, got.Header().Get("Location"), got.Body)
	}
	if got := listed(a); got != `["ab","c/b","x y/","x y/b","x y/d/e"]` || value(a, "x y/d/e") != "200 \x00\xff" {
		t.Errorf("after the change, there are %s", got)
	}
	if got := call(a, "GET", "/v1/kv/x%20y/b", "").Body.String(); !strings.Contains(got, `"Flags":7`) {
		t.Errorf("the flags are lost: %s", got)
	}
}

// TestCopyFolder copies a folder twice: the second copy adds what is new, and overwrites nothing.
func TestCopyFolder(t *testing.T) {
	a := keyPages(t, manyKeys("a/", 70)...)
	const page = "/ui/dc1/kv/a/?do=move"
	for range 2 {
		if got := submit(t, a, page, "name", "b"); got.Code != http.StatusSeeOther || value(a, "b/k069") != "200 v69" || value(a, "a/k069") != "200 v69" {
			t.Fatalf("%d %s", got.Code, got.Body)
		}
		call(a, "DELETE", "/v1/kv/b/k069", "")
	}
	call(a, "PUT", "/v1/kv/b/k000", "newer")
	shows(t, "a changed copy", submit(t, a, page, "name", "b"), http.StatusConflict, "1 key would be overwritten|b/k000|Nothing was changed")
}

func TestRenameLockedFolder(t *testing.T) {
	a := keyPages(t, "a/b", "v", "a/leader", "")
	call(a, "PUT", "/v1/catalog/register", `{"Node":"oak","Address":"10.0.0.1"}`)
	session := call(a, "PUT", "/v1/session/create", `{"Node":"oak","NodeChecks":[],"TTL":"1h"}`).Body.String()
	id := strings.Split(session, `"`)[3]
	if got := call(a, "PUT", "/v1/kv/a/leader?acquire="+id, "web-1").Body.String(); got != "true" {
		t.Fatalf("%s: %s", session, got)
	}
	const page = "/ui/dc1/kv/a/?do=move"
	got := call(a, "GET", page, "")
	shows(t, "a locked folder", got, http.StatusOK, "Sessions hold locks here|a/leader</a>|Copy</button>")
	if strings.Contains(got.Body.String(), "Rename</button>") {
		t.Error("the page offers to rename locked keys")
	}
	shows(t, "a locked folder", submit(t, a, page, "name", "b", "move", "1"), http.StatusConflict, "1 key locked by a session|a/leader. Nothing was changed|sessions?filter=a%2Fleader")
	if got := listed(a); got != `["a/b","a/leader"]` {
		t.Errorf("there are %s", got)
	}
	if got := submit(t, a, page, "name", "b"); got.Code != http.StatusSeeOther || value(a, "b/leader") != "200 web-1" {
		t.Errorf("the copy: %d %s", got.Code, got.Body)
	}
}

// rename sends the form that renames a/ to b/, with the number of keys that the user was told.
func rename(pages http.Handler, count string) *httptest.ResponseRecorder {
	return openKVForm(pages, "kv/a/?do=move").send("name", "b", "move", "1", "count", count).got
}

// TestInterruptedRename has another client change a key while the folder is renamed. Its value is not lost, and the
// change can be repeated.
func TestInterruptedRename(t *testing.T) {
	a := keyPages(t, manyKeys("a/", 100)...)
	transactions := 0
	pages := ui.New(ui.Config{Datacenter: "dc1", API: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if strings.Contains(string(body), `"delete-cas"`) && strings.Contains(string(body), `"Index"`) { // not the dry run
			if n := strings.Count(string(body), `"Verb"`); n > 64 {
				t.Errorf("a transaction has %d operations", n)
			}
			if transactions++; transactions == 2 {
				call(a, "PUT", "/v1/kv/a/k040", "newer")
			}
		}
		a.ServeHTTP(w, r)
	})})
	shows(t, "the interrupted change", rename(pages, "100"), http.StatusConflict, "Another client is writing here|a/k040 was changed|"+
		"32 keys renamed: a/k000 … a/k031. Not renamed: 68 keys, a/k032 … a/k099. Repeat|a/ with 68 keys|a/k032</a>|value=\"b\"")
	if got := value(a, "a/k040"); got != "200 newer" {
		t.Errorf("the newer value is lost: %s", got)
	}
	if got := rename(pages, "68"); got.Code != http.StatusSeeOther || value(a, "b/k040") != "200 newer" || strings.Contains(listed(a), "a/") {
		t.Errorf("the repetition: %d %s", got.Code, got.Body)
	}
}

package ui

import (
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages"
)

// keyPage is a page that saves a key. Its address has the key.
func keyPage(r *pageRequest) (any, error) {
	var value []byte
	err := r.read(&value, "/v1/kv/", r.Part("key"), "raw", "")
	if notFound(err) {
		err = nil
	}
	return r.Typed("value", string(value)), err
}

func saveKey(r *pageRequest) (string, error) {
	if err := r.write(http.MethodPut, nil, []byte(r.http.PostFormValue("value")), "/v1/kv/", r.Part("key")); err != nil {
		return "", err
	}
	r.done("Saved é")
	return r.Link("kv", r.Part("key")), nil
}

// TestChange sends a form: it is passed to the API, and shown again if the API refuses it.
func TestChange(t *testing.T) {
	const key = "a/../b?c#d%2F//é"
	api := cluster("web")
	api.answers["/v1/kv/"+key] = true
	var sent string
	recording := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			body, _ := io.ReadAll(r.Body)
			sent = r.URL.Path + " " + string(body)
		}
		api.ServeHTTP(w, r)
	})
	h := newUI(Config{API: recording, Datacenter: "dc1"}, []page{{path: "kv/{key...}", template: "login", view: keyPage, change: saveKey}})
	target := "/ui/dc1/kv/" + url.PathEscape(key)

	got := post(h, target, url.Values{"value": {"x y"}})
	if got.Code != http.StatusSeeOther || got.Header().Get("Location") != target || sent != "/v1/kv/"+key+" x y" {
		t.Fatalf("%d to %s, after %q: %s", got.Code, got.Header().Get("Location"), sent, got.Body)
	}
	c := got.Result().Cookies()[0]
	next := get(h, target, "Cookie", c.Name+"="+c.Value)
	if !strings.Contains(next.Body.String(), `data-stay>Saved é</p>`) || next.Result().Cookies()[0].MaxAge >= 0 {
		t.Errorf("the next page does not say once what was done:\n%s", next.Body)
	}
	if last := api.asked[len(api.asked)-2].URL; last.Query().Has("stale") {
		t.Errorf("after a change, %s may give an old answer", last)
	}

	api.answers["/v1/kv/"+key] = `403 Permission denied: anonymous token lacks permission 'key:write' on "a"`
	got = post(h, target, url.Values{"value": {"what I typed"}})
	text := got.Body.String()
	if got.Code != http.StatusForbidden || !strings.Contains(text, `key &#34;a&#34; { policy = &#34;write&#34; }`) || strings.Contains(text, "data-live") {
		t.Errorf("a refused change: %d %s", got.Code, text)
	}
	delete(api.answers, "/v1/kv/"+key)
	if text := post(h, target, url.Values{"value": {"what I typed"}}).Body.String(); !strings.Contains(text, `value="what I typed"`) {
		t.Errorf("what the user has typed is lost:\n%s", text)
	}
}

func TestFailedChangeSaysWhatIsKnown(t *testing.T) {
	for answer, want := range map[string]string{
		"500 Invalid key": "422 The key was not saved",
		"500 Invalid key: leadership lost while committing log":           "422 The key was not saved",
		"500 rpc error making call: leadership lost while committing log": "503 The change may or may not have been applied",
		"500 " + messages.ErrOutcomeUnknown.Error() + ": EOF":             "503 The change may or may not have been applied",
		"500 " + messages.ErrCrashed.Error():                              "503 The change may or may not have been applied",
		"500 " + messages.ErrUnavailable.Error():                          "500 The key was not saved",
	} {
		api := cluster("web")
		api.answers["/v1/kv/a"] = answer
		save := func(r *pageRequest) (string, error) {
			_, err := saveKey(r)
			return "", refused(err, "The key was not saved")
		}
		h := newUI(Config{API: api, Datacenter: "dc1"}, []page{{path: "kv/{key...}", template: "login", view: keyPage, change: save}})
		got := post(h, "/ui/dc1/kv/a", url.Values{"value": {"x"}})
		if status, title, _ := strings.Cut(want, " "); strconv.Itoa(got.Code) != status || !strings.Contains(got.Body.String(), title) {
			t.Errorf("after %q, the status is %d, want %q: %s", answer, got.Code, want, got.Body)
		}
	}
}

func TestNamesOfDotsHaveAnAddress(t *testing.T) {
	var got string
	view := func(r *pageRequest) (any, error) {
		got = r.Part("name")
		return nil, nil
	}
	h := newUI(Config{API: cluster("web"), Datacenter: "dc1"}, []page{{path: "nodes/{name}", template: "empty", view: view}})
	for _, name := range []string{".", "..", "~.", "~~..", "...", "~", "~a", "a.."} {
		link := h.link("dc1", "nodes", name)
		if get(h, path.Clean(link)); got != name {
			t.Errorf("%s leads to %q, want %q", link, got, name)
		}
	}
}

// A browser would restore old fields into a page with a newer version, or with other choices at their positions.
func TestBrowsersRestoreNoForm(t *testing.T) {
	names, _ := fs.Glob(templateFiles, "templates/*")
	forms := 0
	for _, name := range names {
		text, _ := templateFiles.ReadFile(name)
		for _, form := range postForm.FindAllString(string(text), -1) {
			tag, _, _ := strings.Cut(form, ">")
			if forms++; !strings.Contains(tag, " action=") && !strings.Contains(tag, `autocomplete="off"`) {
				t.Errorf(`%s: %s> lacks autocomplete="off"`, name, tag)
			}
		}
	}
	if forms == 0 {
		t.Error("found no form")
	}
}

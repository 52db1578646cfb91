//go:build browser

package browser

import (
	"strconv"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/hashicorp/consul/api"
)

// TestTools does what Consul's interface cannot, in one browser.
func TestTools(t *testing.T) {
	t.Parallel()
	a := start(t, "-hcl", accessControl, "-hcl", `limits { kv_history_prefixes = ["app/"] }`)
	client := a.Manager()
	register(t, a, "web", api.HealthPassing, "") // on a node without an agent
	b := open(t, a)
	b.logIn()
	click := func(text string) {
		t.Helper()
		b.gets(`[...document.querySelectorAll('main :is(a, button, summary)')]
			.filter((e) => e.checkVisibility() && e.textContent.trim() === ` + strconv.Quote(text) + `).some((e) => !e.click())`)
	}
	put := func(value string) {
		t.Helper()
		if _, err := client.KV().Put(&api.KVPair{Key: "app/limits", Value: []byte(value)}, nil); err != nil {
			t.Fatal(err)
		}
	}
	stored := func(want string) {
		t.Helper()
		if pair, _, err := client.KV().Get("app/limits", nil); err != nil || pair == nil || string(pair.Value) != want {
			t.Fatalf("the key is %+v, want %s: %v", pair, want, err)
		}
	}

	// Find a node with the keyboard, and take it out of service.
	put("{\n  \"a\": 1\n}")
	b.do(pressSlash())
	b.do(chromedp.KeyEvent("10.1.10"))
	b.shows("on oak")
	b.do(chromedp.KeyEvent(kb.ArrowDown + kb.ArrowUp + "\r"))
	click("Take out of service…")
	b.shows("No usable instance would be left of web")
	b.do(chromedp.SendKeys(chromedp.CSS("#reason"), "new disk\r"))
	b.shows("In maintenance: new disk")
	click("End the maintenance")
	b.shows("Ended the maintenance of oak")
	b.visit("dc1/services/web/history")
	eval[bool](b, `document.querySelector('.whole .hour a').dispatchEvent(new MouseEvent('click'))`)
	b.shows("of the chosen period")
	b.shows("Node Maintenance Mode new disk")

	// F15: the preview of JSON, minified JSON, the word about another change, and a merge.
	b.do(chromedp.KeyEvent("k", chromedp.KeyModifiers(kb.ModifierCtrl)))
	b.do(chromedp.KeyEvent("app/\r"))
	b.shows(`{ "a": 1 }`)
	put(`{"a":1,"b":1}`)
	b.visit("dc1/kv/app/limits/edit")
	if got := eval[string](b, `document.getElementById('value').value`); got != "{\n  \"a\": 1,\n  \"b\": 1\n}" {
		t.Errorf("minified JSON is edited as %q", got)
	}
	b.hides("changed while you were editing it")
	eval[string](b, "document.getElementById('value').value = "+strconv.Quote("{\n  \"a\": 2,\n  \"b\": 1\n}"))
	eval[bool](b, `document.getElementById('value').dispatchEvent(new Event('input', { bubbles: true }))`)
	put(`{"a":1,"b":3}`)
	b.shows("changed while you were editing it")
	b.offline.Store(true) // refused forms have an error status
	click("Save")
	click("Keep both changes")
	b.shows("Saved app/limits")
	stored(`{"a":2,"b":3}`)

	// Roll it back.
	click("History")
	click("Undo this change")
	b.shows("Restored app/limits")
	stored(`{"a":1,"b":3}`)

	// A token for the folder, and F7: another one with the same policy.
	b.visit("dc1/kv/app/")
	click("Folder")
	click("Create a token for it")
	b.shows("New permissions")
	b.do(chromedp.SendKeys(chromedp.CSS("#description"), "Team app\r"))
	b.shows("Copy its SecretID")
	b.shows(`key_prefix "app/" { policy = "write" }`)
	click("team-app")
	click("Create a token with it")
	b.shows("New permissions")
	b.do(chromedp.SendKeys(chromedp.CSS("#description"), "Second\r"))
	b.shows("Copy its SecretID")
	b.shows(`key_prefix "app/" { policy = "write" }`)
}

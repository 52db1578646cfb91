//go:build browser

package browser

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestLogKeepsItsLines changes the filter and the level after a line has left the agent's recent lines.
func TestLogKeepsItsLines(t *testing.T) {
	t.Parallel()
	a := start(t)
	b := open(t, a)
	request := func(key string) { // it logs a debug line while a stream has that level
		_, _, err := a.Manager().KV().Get(key, nil)
		agenttest.Check(t, err)
	}
	choose := func(level string) {
		eval[bool](b, `document.getElementById('log-form').level.value = '`+level+`', document.getElementById('log-form').dispatchEvent(new Event('input'))`)
	}
	b.visit("dc1/agent/log?level=debug")
	b.shows("Live.")
	request("first")
	for range 600 {
		request("other")
	}
	b.shows("kv/first")
	b.do(chromedp.SendKeys(chromedp.CSS("#log-form input"), "KV/first"))
	b.hides("kv/other")
	b.shows("kv/first")
	choose("info")
	b.hides("kv/first")
	choose("debug")
	a.Await("stream debug lines again", func() bool { request("first/again"); return strings.Contains(b.text(), "kv/first/again") })
	if text := b.text(); strings.Count(text, "kv/first")-strings.Count(text, "kv/first/again") != 1 {
		t.Errorf("want the first request once:\n%s", text)
	}
	if n := strings.Count(eval[string](b, `document.getElementById('log').textContent`), "cluster leadership acquired"); n != 1 {
		t.Errorf("a line that each stream repeats appears %d times", n)
	}
}

package http

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

func readKeyChanges(t *testing.T, a *api, query string) (page wire.KeyChanges) {
	got := call(a, "GET", "/v1/kv/app/?recurse&since="+query, "")
	if err := json.Unmarshal(got.Body.Bytes(), &page); err != nil || got.Code != http.StatusOK {
		t.Errorf("status %d, %.200q: %v", got.Code, got.Body, err)
	}
	return page
}

func TestKeyChangesWaitForThePrefix(t *testing.T) {
	s := newTestAgent(t)
	a := s.api(t)
	call(a, "PUT", "/v1/kv/app/a", "1")
	first := readKeyChanges(t, a, "0&wait=5m")
	call(a, "PUT", "/v1/kv/other", "1")
	idle := readKeyChanges(t, a, first.Cursor+"&wait=1ms")
	if !idle.Empty() || idle.Cursor == first.Cursor {
		t.Errorf("a timeout returns %+v, want no changes and a newer cursor than %s", idle, first.Cursor)
	}
	woken := make(chan wire.KeyChanges)
	go func() { woken <- readKeyChanges(t, a, first.Cursor+"&wait=5m") }()
	await(t, "the request waits", func() bool { return s.cfg.Invoker.Waiting() == 1 })
	call(a, "DELETE", "/v1/kv/app/a", "")
	if got := <-woken; got.Reset || fmt.Sprint(got.Deleted) != "[app/a]" {
		t.Errorf("a deletion returns %+v", got)
	}
}

func TestKeyChangesLimitTheBytesInAPage(t *testing.T) {
	a := newTestAgent(t).api(t)
	for i := range 10 {
		call(a, "PUT", fmt.Sprint("/v1/kv/app/", i), strings.Repeat("x", 512<<10))
	}
	first := readKeyChanges(t, a, "0")
	last := readKeyChanges(t, a, first.Cursor+"&wait=5m")
	if len(first.Entries) != 8 || !first.More || len(last.Entries) != 2 || last.More {
		t.Errorf("the pages have %d and %d keys, and More is %t and %t", len(first.Entries), len(last.Entries), first.More, last.More)
	}
}

func TestKeyChangesAfterDeletingHalfACharacter(t *testing.T) {
	a := newTestAgent(t).api(t)
	for prefix, reset := range map[string]bool{"%C3": true, "%C3%A9": false} {
		call(a, "PUT", "/v1/kv/app/%C3%A9", "1")
		before := readKeyChanges(t, a, "0")
		call(a, "DELETE", "/v1/kv/app/"+prefix+"?recurse", "")
		if got := readKeyChanges(t, a, before.Cursor); got.Reset != reset || got.Empty() {
			t.Errorf("deleting %s returns %+v", prefix, got)
		}
	}
}

func TestKeyChangesErrors(t *testing.T) {
	a := newTestAgent(t).api(t)
	for query, want := range map[string]string{
		"since=0":                 "needs ?recurse",
		"recurse&keys&since=0":    "cannot be used with ?keys",
		"recurse&since=42":        "the Cursor of the previous response",
		"recurse&since=4-4-0-9f":  "the Cursor of the previous response",
		"recurse&since=0&limit=0": "Invalid limit",
	} {
		if got := call(a, "GET", "/v1/kv/app/?"+query, ""); got.Code != http.StatusBadRequest || !strings.Contains(got.Body.String(), want) {
			t.Errorf("%s: status %d, %q", query, got.Code, got.Body)
		}
	}
}

package ui

import (
	"net/url"
	"strings"
	"testing"
)

func TestDestroySessionWithUnknownLocks(t *testing.T) {
	const page = "/ui/dc1/sessions/s1/destroy"
	api := agents("web")
	if question := get(handler(api), page).Body.String(); strings.Contains(question, "data-live") || strings.Contains(question, "cannot list") {
		t.Errorf("the confirmation is updated live, or lacks the known keys:\n%s", question)
	}
	api.answers["/v1/session/locks"] = "500 rpc error making call: rpc: can't find method Session.Locks"
	api.answers["/v1/session/destroy/s1"] = true
	inOrder(t, get(handler(api), page).Body.String(), `cannot list the keys|will be deleted|value="00000000"`)
	if got := post(handler(api), page, url.Values{"seen": {"00000000"}}); !api.has("PUT", "/v1/session/destroy/s1") {
		t.Errorf("the session is not destroyed: %d", got.Code)
	}
}

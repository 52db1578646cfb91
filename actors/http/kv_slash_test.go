package http

import (
	"strings"
	"testing"
)

// TestURLNamesOneKey checks that every method ignores unescaped leading slashes, whichever keys exist.
func TestURLNamesOneKey(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.BlockEndpoints = []string{"/v1/kv/secret"}
	a := s.api(t)
	for _, step := range []struct{ request, want string }{
		{"PUT /app/port plain", "200 true"},
		{"GET app/port?raw", "200 plain"},
		{"GET %2Fapp/port", "404 "},
		{"PUT %2Fapp/port slash", "200 true"},
		{"GET //app/port?raw", "200 plain"},
		{"GET %2fapp/port?raw", "200 slash"},
		{"GET /?keys", `200 ["/app/port","app/port"]`},
		{"GET %2F?keys", `200 ["/app/port"]`},
		{"PUT /secret/a v", "403 Endpoint is blocked"},
		{"GET /secret/a", "403 Endpoint is blocked"},
		{"DELETE /?recurse", "400 the prefix has only slashes"},
		{"DELETE /app/port", "200 true"},
		{"GET ?keys", `200 ["/app/port"]`},
		{"PUT app/port plain", "200 true"},
		{"DELETE %2F?recurse", "200 true"},
		{"GET ?keys", `200 ["app/port"]`},
		{"DELETE ?recurse", "200 true"},
		{"GET ?keys", "200 []"},
	} {
		words := append(strings.Fields(step.request), "")
		if got := statusAndBody(call(a, words[0], "/v1/kv/"+words[1], words[2])); !strings.HasPrefix(got, step.want) {
			t.Errorf("%s: got %q, want %q", step.request, got, step.want)
		}
	}
}

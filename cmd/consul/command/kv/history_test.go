package kv

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
)

func TestHistory(t *testing.T) {
	const versions = `[
		{"Index":9,"Time":"2026-01-02T03:04:05Z","Deleted":true,"Author":{"AccessorID":"a1","Description":"ci\u001b"}},
		{"Index":7,"Time":"2026-01-02T03:04:04Z","Size":3,"Value":"YQr/","Author":{"AccessorID":"a2"}},
		{"Index":5,"Size":0}]`
	for _, tt := range []struct{ line, response, request, stdout, stderr string }{
		{"/a&b", versions, "key=a%26b", `Time                  Change        Index  Size  Author
2026-01-02T03:04:05Z  deleted       9      -     ci\x1b (a1)
2026-01-02T03:04:04Z  changed       7      3     a2
-                     oldest known  5      0     -
`, ""},
		{"-values -literal /a", versions, "key=%2Fa&values=", `Time                  Change        Index  Size  Author       Value
2026-01-02T03:04:05Z  deleted       9      -     ci\x1b (a1)  -
2026-01-02T03:04:04Z  changed       7      3     a2           "a\n\xff"
-                     oldest known  5      0     -            ""
`, ""},
		{"-format=json -stale a", "[]", "key=a&stale=", "", "No key exists at: a"},
		{"a", "!404 ", "key=a", "", "keeps no key history"},
		{"a", "!rpc: can't find method KVS.History", "key=a", "", "keeps no key history"},
		{"a", "!403 Permission denied", "key=a", "", "Permission denied"},
	} {
		status, stdout, stderr, requests := clitest.Run(t, Commands, "kv history "+tt.line, map[string]string{"GET /v1/kv-history": tt.response})
		if (status == 0) != (tt.stderr == "") || stdout != tt.stdout || !strings.Contains(stderr, tt.stderr) || requests[0] != "GET /v1/kv-history?"+tt.request {
			t.Errorf("%s: exit status %d after %q\n%s%s", tt.line, status, requests, stdout, stderr)
		}
	}
}

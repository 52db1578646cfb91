package kv

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
)

// TestNoStore asks a web server for keys, which answers 404 for every path. That does not mean that there are no keys.
func TestNoStore(t *testing.T) {
	web := httptest.NewServer(http.NotFoundHandler())
	defer web.Close()
	for _, line := range []string{"kv export", "kv get a", "kv get -recurse a", "kv get -keys"} {
		var stdout, stderr bytes.Buffer
		status := Commands.Run(append(strings.Fields(line), "-http-addr="+web.URL), &stdout, &stderr)
		if status != 1 || stdout.String() != "" || !strings.Contains(stderr.String(), "there is no key-value store at "+web.URL) {
			t.Errorf("%s: exit status %d, stdout %q, stderr %q", line, status, &stdout, &stderr)
		}
	}
}

func TestGetPrintsEachKeyOnOneLine(t *testing.T) {
	const ordinary = "größe\u00a0a\u200cb\\n\tc"
	keys := []string{"tmp/a\nprod\x1b[31m", ordinary}
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Consul-Index", "1")
		if r.URL.Query().Has("keys") {
			_ = json.NewEncoder(w).Encode(keys)
			return
		}
		_ = json.NewEncoder(w).Encode(api.KVPairs{{Key: keys[0]}, {Key: keys[1]}})
	}))
	defer agent.Close()
	for flags, end := range map[string]string{"-keys": "\n", "-keys -recurse": "\n", "-recurse": ":\n"} {
		var stdout, stderr bytes.Buffer
		Commands.Run(strings.Fields("kv get -http-addr="+agent.URL+" "+flags), &stdout, &stderr)
		if want := `tmp/a\nprod\x1b[31m` + end + ordinary + end; stdout.String() != want {
			t.Errorf("%s: got %q, want %q; stderr: %s", flags, &stdout, want, &stderr)
		}
	}
}

// TestExportFromConsul exports without a token from an agent that has no /v1/acl/explain.
func TestExportFromConsul(t *testing.T) {
	for probe, want := range map[string]int{"!404 ": 0, "!403 Permission denied": 1} {
		status, stdout, stderr, _ := clitest.Run(t, Commands, "kv export app/", map[string]string{
			"GET /v1/kv/app/": `[{"Key": "app/a"}]`, "GET /v1/kv/app/-kv-export-probe": probe,
		})
		if status != want || (stdout == "") != (want == 1) {
			t.Errorf("%s: exit status %d, stdout %q, stderr %q", probe, status, stdout, stderr)
		}
	}
}

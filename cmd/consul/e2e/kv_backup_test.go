package e2e

import (
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages/wire"
)

func TestKeyBackupsWithACLs(t *testing.T) {
	t.Parallel()
	const root = "11111111-1111-1111-1111-111111111111"
	args := append(agenttest.ACLs(root), "-ui", "-hcl", `http_config { block_endpoints = ["/v1/kv/app/blocked"] }`)
	a := agenttest.StartServer(t, agenttest.Options{Token: root, Args: args})
	export := func(token, prefix string, want int, flags ...string) {
		t.Helper()
		stdout, stderr, status := a.Consul(append([]string{"kv", "export", "-token=" + token, prefix}, flags...)...)
		if status != want || want == 1 && (stdout != "" || !strings.Contains(stderr, "ACLs hide keys")) {
			t.Errorf("token %q, prefix %q: exit status %d, stdout %q, stderr %q", token, prefix, status, stdout, stderr)
		}
	}
	for token, want := range map[string]int{root: 0, "": 1} { // the store is empty
		_, err := a.Manager().Agent().UpdateDefaultACLToken(token, nil)
		agenttest.Check(t, err)
		export("", "", want)
	}
	_, err := a.Manager().Agent().UpdateDefaultACLToken("", nil)
	agenttest.Check(t, err)
	for _, key := range []string{"app/port", "app/blocked", "other/port"} {
		_, _, _, err := a.Manager().KV().Txn(api.KVTxnOps{{Verb: api.KVSet, Key: key}}, nil)
		agenttest.Check(t, err)
	}
	policy, _, err := a.Manager().ACL().PolicyCreate(&api.ACLPolicy{Name: "app", Rules: `key_prefix "app/" { policy = "read" }`}, nil)
	agenttest.Check(t, err)
	app, _, err := a.Manager().ACL().TokenCreate(&api.ACLToken{Policies: []*api.ACLLink{{ID: policy.ID}}}, nil)
	agenttest.Check(t, err)

	export("", "", 1)
	export("anonymous", "/", 1)
	export(app.SecretID, "other/", 1)
	export(app.SecretID, "", 1)
	export(app.SecretID, "", 0, "-allow-partial")
	export(app.SecretID, "other/", 1, "-allow-partial")
	export(app.SecretID, "app/", 0)
	export(app.SecretID, "unused/", 0)
	export("", "unused/", 1)
	_, err = a.Manager().Agent().UpdateDefaultACLToken(app.SecretID, nil)
	agenttest.Check(t, err)
	export("", "app", 0) // the rule does not cover this prefix, but the agent reports that no key is hidden
	export("", "", 1)
	_, err = a.Manager().Agent().UpdateDefaultACLToken("", nil)
	agenttest.Check(t, err)
	if _, stderr, status := a.Consul("kv", "export", "-token-file="+os.DevNull, "app/"); status != 1 || !strings.Contains(stderr, "ACLs hide") {
		t.Errorf("with an empty token file: exit status %d, stderr %q", status, stderr)
	}

	for _, tt := range []struct {
		token, prefix string
		downloads     bool
	}{{"", "", false}, {"", "app/", false}, {app.SecretID, "other/", false}, {app.SecretID, "", false}, {app.SecretID, "app/", true}, {root, "other/", true}} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+a.HTTPAddr+"/ui/dc1/kv/"+tt.prefix+"?do=export", nil)
		agenttest.Check(t, err)
		request.Header.Set("Cookie", a.WebLogin(tt.token))
		response, err := a.HTTPClient().Do(request)
		agenttest.Check(t, err)
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err != nil || (response.StatusCode == http.StatusOK) != tt.downloads || strings.Contains(string(body), "ACLs hide keys") == tt.downloads {
			t.Errorf("the Export link, %+v: status %d, body %q, error %v", tt, response.StatusCode, body, err)
		}
	}

	for key, want := range map[string]int{"/?recurse": 200, "/app/port": 200, "/other/?keys": 404, "/other/port": 403, "/app/blocked": 403} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+a.HTTPAddr+"/v1/kv/"+key, nil)
		agenttest.Check(t, err)
		request.Header.Set("X-Consul-Token", app.SecretID)
		response, err := a.HTTPClient().Do(request)
		agenttest.Check(t, err)
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err != nil || response.StatusCode != want || strings.Contains(string(body), `"app/port"`) != (want == http.StatusOK) {
			t.Errorf("%s: status %d, body %q, error %v", key, response.StatusCode, body, err)
		}
	}
}

// TestExportWithoutToken gives the anonymous token all keys but one prefix. The agent does not tell it that a list was filtered.
func TestExportWithoutToken(t *testing.T) {
	t.Parallel()
	const root = "11111111-1111-1111-1111-111111111111"
	a := agenttest.StartServer(t, agenttest.Options{Token: root, Args: agenttest.ACLs(root)})
	rules := `key_prefix "" { policy = "read" } key_prefix "app/secrets/" { policy = "deny" }`
	policy, _, err := a.Manager().ACL().PolicyCreate(&api.ACLPolicy{Name: "public", Rules: rules}, nil)
	agenttest.Check(t, err)
	_, _, err = a.Manager().ACL().TokenUpdate(&api.ACLToken{AccessorID: wire.ACLTokenAnonymousID, Policies: []*api.ACLLink{{ID: policy.ID}}}, nil)
	agenttest.Check(t, err)
	for _, key := range []string{"app/port", "app/secrets/password", "web/port", "latin1/\xff", "replaced/\ufffd"} {
		_, err := a.Manager().KV().Put(&api.KVPair{Key: key}, nil)
		agenttest.Check(t, err)
	}
	for prefix, want := range map[string]string{"app/": "ACLs hide keys", "web/": "", "latin1/": "not valid UTF-8", "replaced/": ""} {
		_, stderr, status := a.Consul("kv", "export", "-token=anonymous", prefix)
		if (status == 0) != (want == "") || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit status %d, stderr %q", prefix, status, stderr)
		}
	}
}

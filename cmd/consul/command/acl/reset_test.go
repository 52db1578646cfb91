package acl

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	hcli "github.com/hashicorp/cli"
)

const everything = `"Policies":[{"ID":"00000000-0000-0000-0000-000000000001","Name":"global-management"}]`

// TestACLBootstrap checks that a new token comes with a list of the old ones, which it can delete.
func TestACLBootstrap(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("s3cr3t\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	answers := map[string]string{
		"PUT /v1/acl/bootstrap": `{"AccessorID":"new","SecretID":"s3cr3t",` + everything + `}`,
		"GET /v1/acl/roles":     `[{"ID":"r1","Name":"admins",` + everything + `},{"ID":"r2","Name":"crew"}]`,
		"GET /v1/acl/tokens": `[{"AccessorID":"new",` + everything + `},{"AccessorID":"old","Description":"lost","CreateTime":"2026-01-02T03:04:05Z",` + everything + `},
			{"AccessorID":"by-role","CreateTime":"2026-01-02T03:04:05Z","Roles":[{"ID":"r1"}]},{"AccessorID":"app","Roles":[{"ID":"r2"}]}]`,
		"DELETE /v1/acl/token/old": "true", "DELETE /v1/acl/token/by-role": "!403 Permission denied",
	}
	for _, tt := range []struct {
		flags  string
		status int
		sent   string // the last request
		stderr string
	}{
		{"", 0, "GET /v1/acl/roles", `
Other tokens with the policy global-management:
  old      2026-01-02 03:04:05  lost
  by-role  2026-01-02 03:04:05
To delete a lost token: consul acl token delete -accessor-id=ID
`},
		{"-revoke-old ", 1, "DELETE /v1/acl/token/by-role", `
Other tokens with the policy global-management:
revoked      old      2026-01-02 03:04:05  lost
still valid  by-role  2026-01-02 03:04:05
Failed to revoke by-role: Unexpected response code: 403 (Permission denied)
`},
	} {
		status, stdout, stderr, requests := runACL(t, "acl bootstrap "+tt.flags+secret, answers)
		if status != tt.status || !strings.Contains(stdout, "s3cr3t") || stderr != tt.stderr {
			t.Errorf("%s: exit status %d, stdout %q, stderr\n%s\nwant\n%s", tt.flags, status, stdout, stderr, tt.stderr)
		}
		if requests[0] != `PUT /v1/acl/bootstrap {"BootstrapSecret":"s3cr3t"}` || !slices.Contains(requests, tt.sent) {
			t.Errorf("%s: requests %q, want %s", tt.flags, requests, tt.sent)
		}
	}
	answers["GET /v1/acl/tokens"] = "!500 down"
	if status, stdout, _, _ := runACL(t, "acl bootstrap", answers); status != 0 || !strings.Contains(stdout, "s3cr3t") {
		t.Errorf("without a list of tokens: exit status %d, stdout %q", status, stdout)
	}
	answers["GET /v1/operator/status"] = `{"Problems": [{"Cause": "awaiting-restore"}]}`
	if status, _, stderr, _ := runACL(t, "acl bootstrap", answers); status != 0 || stderr != "" {
		t.Errorf("before a restore: exit status %d, stderr %q", status, stderr)
	}
}

// TestResetSteps checks that the steps have what the token of the command may know of the leader.
func TestResetSteps(t *testing.T) {
	answers := map[string]string{"PUT /v1/acl/bootstrap": "!403 Permission denied: ACL bootstrap no longer allowed (reset index: 13)"}
	expect := func(want string) {
		t.Helper()
		if _, _, stderr, _ := runACL(t, "acl bootstrap", answers); !strings.Contains(stderr, want) {
			t.Errorf("stderr\n%s\nwant %s", stderr, want)
		}
	}
	expect("On the leader, run this, where DATA_DIR is its data_dir:\n       echo 13 > DATA_DIR/acl-bootstrap-reset\n")
	answers["GET /v1/status/leader"] = `"10.0.0.2:8300"`
	expect("On the leader at 10.0.0.2:8300, run this, where")
	answers["GET /v1/agent/members"] = `[{"Name":"s1","Addr":"10.0.0.1","Tags":{"role":"consul","port":"8300"}},{"Name":"s2","Addr":"10.0.0.2","Tags":{"role":"consul","port":"8300"}}]`
	expect("On the leader, s2 (10.0.0.2:8300), run this, where")
	answers["GET /v1/agent/self"] = `{"Config":{"NodeName":"s1"},"DebugConfig":{"DataDir":"/var/lib/s1"}}`
	expect("> DATA_DIR/")
	answers["GET /v1/agent/self"] = `{"Config":{"NodeName":"s2"},"DebugConfig":{"DataDir":"/var/lib/s2"}}`
	expect("s2 (10.0.0.2:8300), run this:\n       echo 13 > /var/lib/s2/acl-bootstrap-reset\n")
}

// TestNoWarningAfterRefusal checks that "acl bootstrap", which looks for the leader after a refusal, prints its steps alone.
func TestNoWarningAfterRefusal(t *testing.T) {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Consul-Default-ACL-Policy", "deny")
		if r.Method == http.MethodPut {
			http.Error(w, "ACL bootstrap no longer allowed (reset index: 45)", http.StatusForbidden)
			return
		}
		w.Write([]byte("[]")) //nolint:errcheck // the client reports a failure
	}))
	defer agent.Close()
	ui := hcli.NewMockUi()
	status := newACLBootstrapCommand(ui).Run([]string{"-http-addr=" + agent.URL})
	if got := ui.ErrorWriter.String(); status != 1 || strings.Contains(got, "The list is empty") || !strings.Contains(got, "echo 45") {
		t.Errorf("exit status %d, stderr %q", status, got)
	}
}

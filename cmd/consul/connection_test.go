package main

import (
	"bytes"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	hcli "github.com/hashicorp/cli"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
)

// TestRefusal checks that every command which uses HTTP gives the advice, and no control characters.
func TestRefusal(t *testing.T) {
	status, _, stderr, _ := clitest.Run(t, commands, "kv get a", map[string]string{"GET /v1/kv/a": "!403 lacks permission 'key:read' on \"a\x1b\""})
	want := "Error querying Consul agent: Unexpected response code: 403 (lacks permission 'key:read' on \"a\\x1b\")\n" +
		"The token needs a policy with this rule: key \"a\\x1b\" { policy = \"read\" }. Pass another token with -token, -token-file or CONSUL_HTTP_TOKEN.\n"
	if status != 1 || stderr != want {
		t.Errorf("exit status %d, stderr\n%s\nwant\n%s", status, stderr, want)
	}
}

func TestFilteredList(t *testing.T) {
	for _, tt := range []struct{ header, value, token, want string }{
		{"X-Consul-Results-Filtered-By-ACLs", "true", "some", "The list is incomplete: some results were filtered by ACLs.\n"},
		{"X-Consul-Default-ACL-Policy", "deny", "", "The list is empty, possibly because a token is required: pass one with -token, -token-file or CONSUL_HTTP_TOKEN.\n"},
		{"X-Consul-Default-ACL-Policy", "deny", "some", ""},
		{"X-Consul-Default-ACL-Policy", "allow", "", ""},
	} {
		agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(tt.header, tt.value)
			w.Write([]byte("[]")) //nolint:errcheck // the client reports a failure
		}))
		ui := hcli.NewMockUi()
		status := commands["members"](ui).Run([]string{"-http-addr=" + agent.URL, "-token=" + tt.token})
		agent.Close()
		if got := ui.ErrorWriter.String(); status != 2 || got != tt.want+"No members match\n" {
			t.Errorf("%s: %s, token %q: exit status %d, stderr %q", tt.header, tt.value, tt.token, status, got)
		}
	}
}

func TestKeyListThatMayBeIncomplete(t *testing.T) {
	for _, tt := range []struct {
		flag, policy, token string
		warns               bool
	}{
		{"-recurse", "deny", "", true},
		{"-recurse", "deny", "some", false},
		{"-recurse", "allow", "", false},
		{"-recurse=false", "deny", "", false},
	} {
		agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Consul-Default-ACL-Policy", tt.policy)
			w.Write([]byte(`[{"Key": "a", "Value": "YjE="}]`)) //nolint:errcheck // the client reports a failure
		}))
		ui := hcli.NewMockUi()
		status := commands["kv get"](ui).Run([]string{tt.flag, "-http-addr=" + agent.URL, "-token=" + tt.token, "a"})
		agent.Close()
		if got := ui.ErrorWriter.String(); status != 0 || (got != "") != tt.warns {
			t.Errorf("%+v: exit status %d, stderr %q", tt, status, got)
		}
	}
}

func TestHTTPOverUnixSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "http.sock")
	ln, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	agent := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Consul-Index", "1")
		w.Write([]byte(`[{"Key": "a", "Value": "YjE="}]`)) //nolint:errcheck // the client reports a failure
	}))
	agent.Listener.Close()
	agent.Listener = ln
	agent.Start()
	defer agent.Close()
	for _, addr := range []string{path, "unix://" + path} {
		t.Setenv("CONSUL_HTTP_ADDR", addr)
		var stdout, stderr bytes.Buffer
		if status := commands.Run([]string{"kv", "get", "a"}, &stdout, &stderr); status != 0 || stdout.String() != "b1\n" {
			t.Errorf("%s: exit status %d, stdout %q, stderr %q", addr, status, &stdout, &stderr)
		}
	}
}

func TestRPCFlag(t *testing.T) {
	ui := hcli.NewMockUi()
	if status := commands["snapshot save"](ui).Run([]string{"-rpc-addr=127.0.0.1:8400", "x"}); status != 1 {
		t.Errorf("Run() = %d, want 1", status)
	}
	want := "consul snapshot save: no flag -rpc-addr: it sets the agent's RPC address (CONSUL_RPC_ADDR), but this command uses HTTP;" +
		" set the address with -http-addr or CONSUL_HTTP_ADDR\n"
	if got := ui.ErrorWriter.String(); !strings.HasPrefix(got, want) {
		t.Errorf("error output\n%s\nwant\n%s", got, want)
	}
}

// TestTokenStaysOnTLS runs commands that build their client in different ways against an agent that redirects to plain HTTP.
func TestTokenStaysOnTLS(t *testing.T) {
	plain := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("%s was requested without TLS", r.URL.Path)
	}))
	defer plain.Close()
	secure := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, plain.URL+r.URL.Path, http.StatusTemporaryRedirect)
	}))
	defer secure.Close()
	t.Setenv("CONSUL_HTTP_ADDR", secure.URL)
	t.Setenv("CONSUL_HTTP_SSL_VERIFY", "false")
	t.Setenv("CONSUL_HTTP_TOKEN", "secret")
	for _, line := range []string{"kv get a", "acl policy list", "members", "intention check web db"} {
		var stdout, stderr bytes.Buffer
		if status := commands.Run(strings.Fields(line), &stdout, &stderr); status == 0 || !strings.Contains(stderr.String(), "from https to http") {
			t.Errorf("%s: exit status %d, stderr %q", line, status, &stderr)
		}
	}
}

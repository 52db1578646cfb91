package main

import (
	"bytes"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
)

// TestEncodings passes files to commands as the editors of several systems save them.
func TestEncodings(t *testing.T) {
	const mark8, mark16 = "\xef\xbb\xbf", "\xff\xfe"
	utf16 := func(text string) string { return mark16 + strings.Join(strings.Split(text, ""), "\x00") + "\x00" }
	const (
		keys, put  = `[{"key": "a", "value": "YjE="}]`, "PUT /v1/kv/a b1"
		entry, set = `{"Kind": "service-defaults", "Name": "web"}`, `PUT /v1/config {"Kind":"service-defaults","Name":"web"`
		policy     = "acl policy create -name=p -rules=@FILE"
	)
	for name, tt := range map[string]struct{ line, text, request, err string }{
		"kv_import_mark":     {"kv import @FILE", mark8 + keys, put, ""},
		"kv_import_utf16":    {"kv import @FILE", utf16(keys), put, ""},
		"kv_import_latin1":   {"kv import @FILE", "[{\"key\": \"\xfc\"}]", "", "line 1: invalid UTF-8"},
		"kv_import_tree":     {"kv import @FILE", "{\"a\": \"\xfc\"}", "", "line 1: invalid UTF-8"},
		"kv_import_yaml":     {"kv import @FILE", "a: Z\xfcrich", "", "save the file as UTF-8"},
		"kv_import_no_mark":  {"kv import @FILE", utf16("a: b1")[2:], "", "save the file as UTF-8"},
		"policy_mac":         {policy, "# ü\racl = \"read\"", `PUT /v1/acl/policy {"ID":"","Name":"p","Description":"","Rules":"# ü\nacl`, ""},
		"policy_latin1":      {policy, "key \"\xfc\" { policy = \"deny\" }", "", "save the file as UTF-8"},
		"policy_no_mark":     {policy, utf16(`acl = "read"`)[2:], "", "save the file as UTF-8"},
		"kv_put_base64":      {"kv put -base64 a @FILE", mark8 + "YjE=\r\n", put, ""},
		"kv_put_binary":      {"kv put a @FILE", mark16 + "\xfc", "PUT /v1/kv/a " + mark16 + "\xfc", ""},
		"config_write_mark":  {"config write FILE", mark8 + entry, set, ""},
		"config_write_utf16": {"config write FILE", utf16("Kind = \"service-defaults\"\r\nName = \"web\"\r\n"), set, ""},
		"config_write_other": {"config write FILE", "Kind = \"service-defaults\"\nName = \"\xfc\"", "", "file:2: invalid HCL: illegal UTF-8"},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "file")
			if err := os.WriteFile(path, []byte(tt.text), 0o600); err != nil {
				t.Fatal(err)
			}
			agent := &clitest.Agent{Answers: map[string]string{"PUT /v1/kv/a": "true", "PUT /v1/config": "true", "PUT /v1/acl/policy": "{}"}}
			server := httptest.NewServer(agent)
			defer server.Close()
			t.Setenv("CONSUL_HTTP_ADDR", server.URL)
			var stdout, stderr bytes.Buffer
			status := commands.Run(strings.Fields(strings.ReplaceAll(tt.line, "FILE", path)), &stdout, &stderr)
			if (status == 0) != (tt.err == "") || !strings.Contains(stderr.String(), tt.err) {
				t.Errorf("exit status %d, stderr %q, want %q", status, &stderr, tt.err)
			}
			if got := strings.Join(agent.Requests, "\n"); !strings.HasPrefix(got, tt.request) || tt.request == "" && got != "" {
				t.Errorf("requests %q, want %q", got, tt.request)
			}
		})
	}
}

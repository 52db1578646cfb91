package cli

import (
	"net/http"
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestACLAdvice(t *testing.T) {
	const another = " Pass another token with -token, -token-file or CONSUL_HTTP_TOKEN."
	for text, want := range map[string]string{
		"ACL system must be bootstrapped before making any requests that require authorization: ACL not found": "This cluster has no tokens yet. Run `consul acl bootstrap` once, and pass the token that it prints with -token.",
		"ACL not found":                     "No token has this secret ID." + another,
		"Cannot find policy: ACL not found": "",
		"token with AccessorID 'primary-dc-down' lacks permission 'key:read' on \"a\"": "The agent cannot reach a server to resolve the token. Run `consul status` for the reason.",
		"Permission denied": "",
		"Client sent an HTTP request to an HTTPS server.":        "The agent serves HTTPS on that port: start the address with https://.",
		"token with AccessorID 'a' lacks permission 'acl:write'": `The token needs a policy with this rule: acl = "write".` + another,
		`lacks permission 'key:read' on "a/b"`:                   `The token needs a policy with this rule: key "a/b" { policy = "read" }.` + another,
		`lacks permission 'intention:write' on "web"`:            `The token needs a policy with this rule: service "web" { policy = "read", intentions = "write" }.` + another,
	} {
		if got := refusalAdvice(api.StatusError{Code: http.StatusForbidden, Body: text}); got != want {
			t.Errorf("refusalAdvice(%s) = %q, want %q", text, got, want)
		}
	}
}

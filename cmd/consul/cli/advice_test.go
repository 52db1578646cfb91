package cli

import (
	"net/http"
	"regexp"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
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
		if got := refusalAdvice(api.StatusError{Code: http.StatusForbidden, Body: text}, false); got != want {
			t.Errorf("refusalAdvice(%s) = %q, want %q", text, got, want)
		}
	}
}

// TestAdvisedRulesWork gives a token only the rule that the advice prints.
func TestAdvisedRulesWork(t *testing.T) {
	printed := regexp.MustCompile(`: (.*)\. Pass another`)
	for _, right := range []acl.Right{
		acl.KeyRead("a"), acl.KeyWrite("a/"), acl.KeyList("a/"), acl.KeyList(""), acl.KeyWritePrefix("a"), acl.KeyWritePrefix(""),
		acl.NodeReadAll, acl.ServiceReadAll, acl.ServiceWriteAny, acl.IntentionWrite("web"), acl.IntentionWrite("*"), acl.IntentionRead("*"),
		acl.NodeWrite("a"), acl.SessionWrite("a"), acl.QueryRead("a"), acl.EventWrite("a"), acl.AgentRead("a"), acl.MeshWrite, acl.ACLRead,
	} {
		advice := refusalAdvice(api.StatusError{Body: "lacks permission " + right.Permission()}, right.Access == acl.WritePrefix)
		policy, err := acl.Parse(printed.FindStringSubmatch(advice)[1])
		if err != nil {
			t.Fatalf("%s: %v", advice, err)
		}
		granted := acl.Compile([]acl.NamedPolicy{{Policy: policy}}, acl.Options{KeyList: true})
		if !granted.Allows(right) || right.Access == acl.ListPrefix && !granted.Allows(acl.KeyRead(right.Name+"b")) {
			t.Errorf("%v is still denied after: %s", right, advice)
		}
		if right.Resource == acl.KeyResource && right.Access == acl.Write && granted.Allows(acl.KeyWrite(right.Name+"b")) {
			t.Errorf("%v needs less than: %s", right, advice)
		}
	}
}

//go:build browser

package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/hashicorp/consul/api"
)

// TestAccess opens a new cluster: the first token, a policy with a mistake, a token with the policy, and what the token
// may do.
func TestAccess(t *testing.T) {
	t.Parallel()
	a := launch(t, "-hcl", `acl { enabled = true default_policy = "deny" }`)
	a.AwaitOutput("marking health alive") // without a token, only the log shows that the leader has initialized the cluster
	b := open(t, a)
	click := func(text string) {
		t.Helper()
		b.do(chromedp.Click(chromedp.Search(`//main//*[self::a or self::button][normalize-space()="` + text + `"]`)))
	}
	b.offline.Store(true) // the console names answers with the status 403
	b.visit("dc1/acls/tokens")
	b.shows("Log in to view this page")
	click("Create the first token")
	b.shows("It has unrestricted access")
	click("Create it and log in")
	b.shows("Copy its SecretID")
	b.visit("dc1/acls/policies/create")
	b.do(chromedp.SendKeys(chromedp.CSS("#name"), "app"), chromedp.SendKeys(chromedp.CSS("#rules"), `ky "app/port" { policy = "read" }`))
	click("Create")
	b.shows("did you mean key?")
	b.do(chromedp.Clear(chromedp.CSS("#rules")), chromedp.SendKeys(chromedp.CSS("#rules"), `key "app/port" { policy = "read" }`))
	click("Create")
	b.shows("Saved the policy app")

	b.visit("dc1/acls/tokens/create")
	b.do(chromedp.SendKeys(chromedp.CSS("#description"), hostile), chromedp.Click(chromedp.Search(`//label[contains(., "app")]/input`)))
	click("Create")
	b.shows(hostile)
	click("Explain its permissions")
	b.gets(`!!document.getElementById('name')`)
	b.do(chromedp.SendKeys(chromedp.CSS("#name"), "app/port\r"))
	b.shows(`key:read on "app/port"`)
	b.shows(`By this rule of the policy app`)
	click("app")
	b.shows("1 token")
	click("Delete")
	b.shows("Delete the policy app?")
	b.shows(hostile)
	click("Delete")
	b.shows("Deleted the policy")
}

// TestReader logs in with a token that may read everything, and with one that may also write one service.
func TestReader(t *testing.T) {
	t.Parallel()
	a := start(t, "-hcl", accessControl)
	fill(t, a)
	client := a.Manager()
	b := open(t, a)
	for rules, offered := range map[string]bool{``: false, `service "web" { policy = "write" intentions = "write" }`: true} {
		policy, _, err := client.ACL().PolicyCreate(&api.ACLPolicy{Name: fmt.Sprint(offered), Rules: `service_prefix "" { policy = "read" } node_prefix "" { policy = "read" } ` + rules}, nil)
		if err != nil {
			t.Fatal(err)
		}
		token, _, err := client.ACL().TokenCreate(&api.ACLToken{Policies: []*api.ACLLink{{ID: policy.ID}}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		b.visit("dc1/overview") // it asks for the login
		b.do(chromedp.SendKeys(chromedp.CSS("#token"), token.SecretID+"\r"))
		b.shows("db is down")
		for _, page := range []string{"dc1/intentions", "dc1/config"} {
			b.visit(page)
			b.has("the button to create at "+page, `!!document.querySelector('.head a[href$="/create"]')`, fmt.Sprint(offered))
		}
		b.do(chromedp.Click(chromedp.CSS(".account button")))
		b.shows("Logged out")
	}
}

// TestAuthMethod creates an auth method with a binding rule, and deletes both.
func TestAuthMethod(t *testing.T) {
	t.Parallel()
	b := open(t, start(t, "-hcl", accessControl))
	b.logIn()
	b.offline.Store(true) // refused forms have an error status
	write := func(field, text string) {
		t.Helper()
		b.do(chromedp.Clear(chromedp.CSS(field)), chromedp.SendKeys(chromedp.CSS(field), text))
	}
	click := func(text string) {
		t.Helper()
		b.do(chromedp.Click(chromedp.Search(`//main//*[self::a or self::button][normalize-space()="` + text + `"]`)))
	}
	b.visit("dc1/acls/auth-methods")
	click("Create an auth method")
	b.shows("Configuration, as JSON")
	write("#name", "ci")
	write("#config", `{"JWKSURL": "https://ci.example", "ClaimMappings": {"team": "team"}`)
	click("Create")
	b.shows("Invalid JSON")
	write("#config", `{"JWKSURL": "https://ci.example", "ClaimMappings": {"team": "team"}}`)
	click("Create")
	b.shows("Saved the auth method ci")

	click("Add a binding rule")
	b.shows("Which logins")
	write("#selector", `value.tem == "web"`)
	write("#gives", "${value.team}")
	click("Add")
	b.shows("No login has value.tem")
	write("#selector", `value.team == "web"`)
	click("Add")
	b.shows("Saved the binding rule")

	b.do(chromedp.Click(chromedp.CSS(".head a.quiet")))
	b.shows("Delete the auth method ci?")
	b.shows("1 binding rule")
	click("Delete")
	b.shows("Deleted the auth method ci")
}

// TestMesh changes intentions and config entries.
func TestMesh(t *testing.T) {
	t.Parallel()
	b := open(t, start(t))
	b.visit("dc1/intentions/create?source=web&destination=db")
	b.do(chromedp.Click(chromedp.CSS("input[value=deny]")), chromedp.Click(chromedp.CSS(".form .do button")))
	b.shows("Saved the intention for web to db")
	b.visit("dc1/intentions?source=web&destination=db")
	b.shows("Matching intention: deny web → db")

	b.visit("dc1/config/service-intentions/db/edit")
	b.do(chromedp.Click(chromedp.CSS(".form button")))
	b.shows("Saved service-intentions db")
	b.do(chromedp.Click(chromedp.Search(`//main//a[.="Delete"]`)))
	b.shows("All intentions for the destination db are also deleted")
	b.offline.Store(true) // the question may see that its entry is gone before the browser leaves it
	b.do(chromedp.Click(chromedp.CSS("button.danger")))
	b.shows("No config entries yet")
}

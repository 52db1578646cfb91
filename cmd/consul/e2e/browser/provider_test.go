//go:build browser

package browser

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/go-jose/go-jose/v4"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

var providerModules = flag.String("oidc-provider", "../../../../bin/oidc-provider", "the directory into which `make browser` installs the OIDC provider")

const clientSecret = "the-client-secret-of-the-tests"

// oidcClient is a client's registration at the provider.
type oidcClient struct {
	ID           string              `json:"client_id"`
	Secret       string              `json:"client_secret,omitempty"`
	RedirectURIs []string            `json:"redirect_uris"`
	AuthMethod   string              `json:"token_endpoint_auth_method,omitempty"`
	Keys         *jose.JSONWebKeySet `json:"jwks,omitempty"`
}

// provider is a real OpenID provider: the npm package oidc-provider. The user alice is in the group operators.
type provider struct {
	url    string
	client oidcClient
	stop   func()
}

func startProvider(t *testing.T, a *agenttest.Agent, client oidcClient) *provider {
	t.Helper()
	script, err := os.ReadFile("testdata/provider/provider.mjs")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(*providerModules, "node_modules")); err != nil {
		t.Fatalf("%v; run `make browser`", err)
	}
	clients, err := json.Marshal([]oidcClient{client})
	if err != nil {
		t.Fatal(err)
	}
	port := strconv.Itoa(agenttest.FreePort(t))
	cmd := exec.Command("node", "--input-type=module", "--eval", string(script), port, string(clients))
	cmd.Dir, cmd.Stderr = *providerModules, t.Output()
	stdin, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	p := &provider{url: "http://localhost:" + port, client: client, stop: sync.OnceFunc(func() {
		stdin.Close()
		_ = cmd.Wait() // its errors are in the test's output
	})}
	t.Cleanup(p.stop)
	a.Await("the OIDC provider", func() bool {
		resp, err := http.Get(p.url + "/jwks")
		return err == nil && resp.Body.Close() == nil
	})
	return p
}

// addMethod creates the auth method staff, which makes the group operators managers. change may modify its configuration.
func (p *provider) addMethod(t *testing.T, a *agenttest.Agent, change func(*api.OIDCAuthMethodConfig)) {
	t.Helper()
	config := &api.OIDCAuthMethodConfig{
		OIDCDiscoveryURL: p.url, OIDCClientID: p.client.ID, OIDCClientSecret: p.client.Secret, OIDCScopes: []string{"email", "groups"},
		AllowedRedirectURIs: p.client.RedirectURIs, ClaimMappings: map[string]string{"email": "email"}, ListClaimMappings: map[string]string{"groups": "groups"},
	}
	if change != nil {
		change(config)
	}
	acl := a.Manager().ACL()
	method := &api.ACLAuthMethod{Name: "staff", Type: "oidc", DisplayName: "Example Staff", MaxTokenTTL: time.Hour, Config: config.RenderToConfig()}
	if _, _, err := acl.AuthMethodCreate(method, nil); err != nil {
		t.Fatal(err)
	}
	rule := &api.ACLBindingRule{AuthMethod: "staff", Selector: "operators in list.groups", BindType: api.BindingRuleBindTypePolicy, BindName: "global-management"}
	if _, _, err := acl.BindingRuleCreate(rule, nil); err != nil {
		t.Fatal(err)
	}
}

// openForSSO starts a browser that may visit the provider.
func openForSSO(t *testing.T, a *agenttest.Agent) *tab {
	b := open(t, a)
	b.others.Store(true)
	b.offline.Store(true) // the provider has no favicon
	return b
}

// click clicks the link or button with a text.
func (b *tab) click(text string) {
	b.t.Helper()
	b.shows(text)
	b.do(chromedp.Click(chromedp.Search(fmt.Sprintf(`//*[self::a or self::button][normalize-space()=%q]`, text))))
}

// signIn fills in the provider's login and consent pages.
func (b *tab) signIn(user string) {
	b.t.Helper()
	b.shows("Sign-in")
	b.do(chromedp.SendKeys(chromedp.CSS("[name=login]"), user), chromedp.SendKeys(chromedp.CSS("[name=password]"), "any\r"))
	b.click("Continue")
}

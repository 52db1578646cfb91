//go:build browser

package browser

import (
	"bufio"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/go-jose/go-jose/v4"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

const ssoButton = "Log in with Example Staff"

// ssoTokens returns how many tokens the auth method has.
func ssoTokens(t *testing.T, a *agenttest.Agent) int {
	t.Helper()
	tokens, _, err := a.Manager().ACL().TokenListFiltered(api.ACLTokenFilterOptions{AuthMethod: "staff"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return len(tokens)
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the error is %v, want %q in it", err, want)
	}
}

// TestSSOInBrowser logs in to the web interface and out again, and then fails to log in for several reasons.
func TestSSOInBrowser(t *testing.T) {
	t.Parallel()
	a := start(t, "-hcl", accessControl, "-log-level", "debug")
	p := startProvider(t, a, oidcClient{ID: "consul", Secret: clientSecret, RedirectURIs: []string{"http://" + a.HTTPAddr + "/ui/oidc/callback"}})
	p.addMethod(t, a, nil)
	b := openForSSO(t, a)

	b.visit("~/login?to=/ui/dc1/acls/policies")
	b.click(ssoButton)
	b.click("[ Cancel ]")
	b.shows("The provider reported access_denied")

	b.click(ssoButton)
	b.signIn("alice")
	b.shows("Logged in as")
	b.shows("global-management")
	if n := ssoTokens(t, a); n != 1 {
		t.Errorf("%d tokens after the login", n)
	}
	b.do(chromedp.Click(chromedp.CSS(".account button")))
	b.shows("Logged out")
	if n := ssoTokens(t, a); n != 0 {
		t.Errorf("%d tokens after the logout", n)
	}

	b = openForSSO(t, a) // the first browser is still logged in to the provider
	b.visit("dc1/overview")
	b.click(ssoButton)
	b.signIn("bob")
	b.shows("no binding rule of the auth method")

	p.addMethod(t, a, func(c *api.OIDCAuthMethodConfig) {
		c.AllowedRedirectURIs = []string{"https://consul.example/ui/oidc/callback"}
	})
	b.click(ssoButton)
	b.shows("is not allowed; add it to AllowedRedirectURIs")

	p.stop()
	p.addMethod(t, a, func(c *api.OIDCAuthMethodConfig) { c.OIDCDiscoveryURL += "/" }) // another URL bypasses the cached discovery document
	b.click(ssoButton)
	b.shows("OIDC provider unavailable")
	if log := a.Output(); strings.Contains(log, clientSecret) || strings.Contains(log, "code=") {
		t.Errorf("the log contains the client secret or a code:\n%s", log)
	}
}

// TestSSOFromCommandLine runs `consul login` and `consul logout`. The servers authenticate to the provider with a private key.
func TestSSOFromCommandLine(t *testing.T) {
	t.Parallel()
	a := start(t, "-hcl", accessControl)
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	listen := fmt.Sprint("127.0.0.1:", agenttest.FreePort(t))
	p := startProvider(t, a, oidcClient{
		ID: "cli", RedirectURIs: []string{"http://" + listen + "/oidc/callback"},
		AuthMethod: "private_key_jwt", Keys: &jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public()}}},
	})
	p.addMethod(t, a, func(c *api.OIDCAuthMethodConfig) {
		text := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
		c.OIDCClientAssertion = &api.OIDCClientAssertion{PrivateKey: &api.OIDCClientAssertionKey{PemKey: string(text)}}
	})

	sink := filepath.Join(t.TempDir(), "token")
	login := exec.CommandContext(t.Context(), "consul", "login", "-type=oidc", "-method=staff", "-token-sink-file", sink,
		"-http-addr", a.HTTPAddr, "-oidc-callback-listen-addr", listen, "-oidc-no-browser")
	stderr, err := login.StderrPipe()
	if err == nil {
		err = login.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	lines, authURL := bufio.NewScanner(stderr), ""
	for !strings.HasPrefix(authURL, p.url) {
		if !lines.Scan() {
			t.Fatalf("consul login printed no URL; its last line was %q", authURL)
		}
		authURL = strings.TrimSpace(lines.Text())
	}
	b := openForSSO(t, a)
	b.do(chromedp.Navigate("http://" + listen + "/oidc/callback?state=other&error=access_denied"))
	b.shows("does not belong to the running")
	b.do(chromedp.Navigate(authURL))
	b.signIn("alice")
	b.shows("You are logged in")
	if rest, _ := io.ReadAll(stderr); login.Wait() != nil {
		t.Fatalf("consul login failed: %s", rest)
	}
	for _, command := range [][]string{{"acl", "policy", "list"}, {"logout"}} {
		if _, stderr, status := a.Consul(append(command, "-token-file", sink)...); status != 0 {
			t.Errorf("consul %v: %s", command, stderr)
		}
	}
	if n := ssoTokens(t, a); n != 0 {
		t.Errorf("%d tokens after the logout", n)
	}
}

// TestSSOAcrossServers begins a login at the leader, kills it, and finishes the login at another server.
func TestSSOAcrossServers(t *testing.T) {
	t.Parallel()
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 3, Options: agenttest.Options{
		Token: management, Args: []string{"-hcl", accessControl, "-hcl", `autopilot { server_stabilization_time = "100ms" }`},
	}})
	agenttest.AwaitVoters(c.Servers...)
	leader := c.Leader()
	second, third := c.Others(leader)[0], c.Others(leader)[1]

	redirects := make(chan url.Values, 1)
	client := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("code") {
			redirects <- r.URL.Query()
		}
	}))
	defer client.Close()
	startProvider(t, leader, oidcClient{ID: "consul", Secret: clientSecret, RedirectURIs: []string{client.URL}}).addMethod(t, leader, nil)
	begin := func(a *agenttest.Agent) string {
		authURL, _, err := a.Client().ACL().OIDCAuthURL(&api.ACLOIDCAuthURLParams{AuthMethod: "staff", RedirectURI: client.URL, ClientNonce: "mine"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return authURL
	}
	finish := func(a *agenttest.Agent, state, code string) error {
		_, _, err := a.Client().ACL().OIDCCallback(&api.ACLOIDCCallbackParams{AuthMethod: "staff", State: state, Code: code, ClientNonce: "mine"}, nil)
		return err
	}

	b := openForSSO(t, second)
	b.do(chromedp.Navigate(begin(leader)))
	b.signIn("alice")
	second.Await("the provider's redirect", func() bool { return len(redirects) > 0 })
	redirect := <-redirects
	leader.Kill()
	for _, s := range []*agenttest.Agent{second, third} {
		s.Await("a new leader", func() bool { _, err := s.Manager().KV().Put(&api.KVPair{Key: "k"}, nil); return err == nil })
	}
	if err := finish(second, redirect.Get("state"), redirect.Get("code")); err != nil {
		t.Fatal(err)
	}
	wantError(t, finish(third, redirect.Get("state"), redirect.Get("code")), "400 (OIDC login rejected: this state and its code have already been used")
	fresh, err := url.Parse(begin(third))
	if err != nil {
		t.Fatal(err)
	}
	wantError(t, finish(third, fresh.Query().Get("state"), redirect.Get("code")), "the code has expired, has already been used")
}

//go:build browser

package browser

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// button presses the first button of a form with the keyboard. A click could miss, because a notice above the form may appear at any time.
func (b *tab) button() {
	b.t.Helper()
	b.do(chromedp.SendKeys(chromedp.CSS("main form[method=post] button"), "\r"))
}

// value returns what a field of the page has.
func (b *tab) value(id string) string {
	b.t.Helper()
	return eval[string](b, `document.getElementById('`+id+`').value`)
}

func put(t *testing.T, a *agenttest.Agent, key, value string) {
	t.Helper()
	if _, err := a.Manager().KV().Put(&api.KVPair{Key: key, Value: []byte(value)}, nil); err != nil {
		t.Fatal(err)
	}
}

// TestTypedDuringUpdate changes and deletes a key while a user edits it, below a line that an update removes.
func TestTypedDuringUpdate(t *testing.T) {
	t.Parallel()
	a := start(t, "-hcl", accessControl)
	put(t, a, "app/motd", "first")
	b := open(t, a)
	b.offline.Store(true) // refused forms have an error status
	b.visit("~/login?to=/ui/dc1/kv/app/motd/edit")
	b.do(chromedp.SendKeys(chromedp.CSS("#token"), management+"\r"))
	b.shows("Logged in as")
	eval[bool](b, `document.querySelector('main .note').removeAttribute('data-stay') === undefined`)
	b.do(chromedp.SendKeys(chromedp.CSS("#value"), "mine "))
	typed := b.value("value")
	put(t, a, "app/motd", "theirs")
	b.hides("Logged in as Initial")
	if got := b.value("value") + eval[string](b, `document.activeElement.id`); got != typed+"value" || !strings.Contains(typed, "mine") {
		t.Errorf("after the update, the field and the focus are %q, want %q", got, typed)
	}
	b.button()
	b.shows("Edit conflict")
	b.do(chromedp.Reload())
	b.shows("Your unsaved input was restored")
	b.do(chromedp.SendKeys(chromedp.CSS("main .note button"), "\r"))
	b.hides("Edit conflict")
	if got := b.value("value"); got != "theirs" {
		t.Errorf("after discarding the input, the field has %q", got)
	}

	b.do(chromedp.SendKeys(chromedp.CSS("#value"), "mine "))
	typed = b.value("value")
	if _, err := a.Manager().KV().Delete("app/motd", nil); err != nil {
		t.Fatal(err)
	}
	b.shows("There is no key app/motd")
	if got := b.value("value"); got != typed {
		t.Errorf("after the key was deleted, the field has %q, want %q", got, typed)
	}
	b.button()
	b.shows("Another client has deleted this key")
	b.button()
	b.shows("Saved app/motd")
}

// TestTypedWithoutAgent saves a key while the agent is away, and again when it is back.
func TestTypedWithoutAgent(t *testing.T) {
	t.Parallel()
	a := start(t)
	b := open(t, a)
	b.offline.Store(true)
	b.visit("dc1/kv/app/create")
	b.do(chromedp.SendKeys(chromedp.CSS("#name"), "motd"), chromedp.SendKeys(chromedp.CSS("#value"), "mine"))
	a.Kill()
	b.button()
	b.do(chromedp.WaitVisible(chromedp.CSS("main > .problem"))) // shows waits only while the agent runs
	b.shows("Your input is preserved")
	a.Restart()
	a.AwaitLeader()
	b.shows("The agent is back")
	eval[bool](b, `document.getElementById('value').value += 'x'.repeat(9 << 20), true`)
	b.button()
	b.shows("The form is too large")
	eval[bool](b, `document.getElementById('value').value = document.getElementById('value').value.slice(0, 4), true`)
	b.button()
	b.shows("Saved app/motd")
	if pair, _, err := a.Manager().KV().Get("app/motd", nil); err != nil || pair == nil || string(pair.Value) != "mine" {
		t.Errorf("the key is %v, %v", pair, err)
	}
}

// TestTypedWithoutLeader saves a policy and a key while there is no leader, and again when there is one.
func TestTypedWithoutLeader(t *testing.T) {
	t.Parallel()
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 2, Options: agenttest.Options{Token: management, Args: []string{"-ui", "-hcl", accessControl}}})
	a, other := c.Servers[0], c.Servers[1]
	a.AwaitRegistered(2)
	b := open(t, a)
	b.logIn()
	b.offline.Store(true)
	for _, page := range []struct{ path, field, saved string }{
		{"dc1/acls/policies/create", "rules", "Saved the policy motd"},
		{"dc1/kv/create", "value", "Saved motd"},
	} {
		b.visit(page.path)
		b.do(chromedp.SendKeys(chromedp.CSS("#name"), "motd"), chromedp.SendKeys(chromedp.CSS("#"+page.field), "# mine"))
		other.Kill()
		a.Await("lose the leader", func() bool { leader, err := a.Manager().Status().Leader(); return err == nil && leader == "" })
		b.button()
		b.shows("The datacenter has no leader")
		if got := b.value(page.field); got != "# mine" {
			t.Errorf("%s: without a leader, the field has %q", page.path, got)
		}
		other.Restart()
		a.AwaitLeader()
		b.shows("The datacenter has a leader again")
		b.button()
		b.shows(page.saved)
	}
}

// TestTwoClusters logs in to two clusters at one host, as through tunnels.
func TestTwoClusters(t *testing.T) {
	t.Parallel()
	first, second := start(t, "-hcl", accessControl), start(t, "-hcl", accessControl)
	b := open(t, first)
	b.others.Store(true)
	b.logIn()
	b.agent = second
	b.visit("dc1/nodes")
	if text := b.text(); !strings.Contains(text, "Log in") || strings.Contains(text, "unknown token") {
		t.Errorf("the login to the first cluster counts at the second one:\n%s", text)
	}
	b.logIn()
	for _, agent := range []*agenttest.Agent{first, second} {
		b.agent = agent
		b.visit("dc1/nodes")
		b.shows("alder")
		b.shows("Log out")
	}
}

// TestOutage takes an instance into maintenance while all instances of its service fail.
func TestOutage(t *testing.T) {
	t.Parallel()
	a := start(t)
	register(t, a, "fine", api.HealthPassing, "")
	for _, name := range []string{"db", "search"} {
		register(t, a, name, api.HealthCritical, "connection refused")
	}
	_, err := a.Manager().Catalog().Register(&api.CatalogRegistration{
		Node: "ash", Address: "10.1.10.2", Service: &api.AgentService{ID: "search", Service: "search"},
		Check: &api.AgentCheck{CheckID: "_service_maintenance:search", Status: api.HealthCritical, Notes: "new disks", ServiceID: "search"},
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	b := open(t, a)
	b.visit("dc1/overview")
	b.shows("search is down")
	if text := b.text(); strings.Contains(text, "in maintenance") || strings.Index(text, "search is down") > strings.Index(text, "db is down") {
		t.Errorf("the outage does not come first:\n%s", text)
	}
}

//go:build browser

package browser

import (
	"context"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

const hostile = `<script>alert(1)</script>"'><img src=x onerror=alert(1)>`

// launch starts a single server, and does not wait for its election.
func launch(t *testing.T, more ...string) *agenttest.Agent {
	t.Helper()
	return agenttest.Start(t, agenttest.Options{Name: "alder", Token: management, GRPC: true, Args: agenttest.Bootstrap(append([]string{"-ui"}, more...)...)})
}

// start starts a single server that is ready for use.
func start(t *testing.T, more ...string) *agenttest.Agent {
	t.Helper()
	a := launch(t, more...)
	a.AwaitRegistered(1)
	return a
}

// register registers a service of another node with a check.
func register(t *testing.T, a *agenttest.Agent, service, status, output string) {
	t.Helper()
	_, err := a.Manager().Catalog().Register(&api.CatalogRegistration{
		Node: "oak", Address: "10.1.10.1", SkipNodeUpdate: true,
		Service: &api.AgentService{ID: service, Service: service, Port: 80, Tags: []string{"v1"}},
		Check:   &api.AgentCheck{CheckID: service, Name: service, Status: status, Output: output, ServiceID: service},
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
}

// listsOnly waits until the page has searched for everything that was typed, and its list has no other service.
func (b *tab) listsOnly(service string) {
	b.t.Helper()
	b.gets(`new URLSearchParams(location.search).get('filter') === document.querySelector('main [name=filter]').value`)
	b.agent.Await("list only "+service+" in the browser", func() bool {
		return eval[string](b, `[...document.querySelectorAll('.services td.main a')].map((a) => a.textContent).join()`) == service
	})
}

// TestPages opens each page with a hostile text in it.
func TestPages(t *testing.T) {
	t.Parallel()
	a := start(t)
	register(t, a, hostile, api.HealthCritical, hostile+"\nmore")
	b := open(t, a)
	for _, path := range []string{"", "dc1/services", "dc1/nodes"} {
		b.visit(path)
		b.shows(hostile)
	}
	if _, _, err := a.Manager().Session().Create(&api.SessionEntry{Name: hostile}, nil); err != nil {
		t.Fatal(err)
	}
	b.visit("dc1/sessions")
	b.shows(hostile)
	b.visit("dc1/agent/top")
	b.shows(hostile)
	b.visit("dc1/agent/servers")
	b.shows("Autopilot")
	b.visit("dc1/agent/actors")
	b.shows("the DNS listener")
	b.shows("leave the LAN pool")
	b.visit("dc1/agent/log?level=debug&filter=leader")
	b.shows("cluster leadership acquired")
	b.shows("actor=leader")
	b.visit("dc1/nodes/oak")
	b.shows(hostile)
	b.visit("dc1/services")
	eval[bool](b, `document.querySelector('.services a').click(), true`) // the middle of so long a name is cut off
	b.shows("10.1.10.1:80")
	eval[bool](b, `document.querySelector('.instances a').click(), true`)
	b.shows(hostile + "\nmore")
}

// TestUpdates checks that a page changes by itself, and that the user is not disturbed.
func TestUpdates(t *testing.T) {
	t.Parallel()
	a := start(t)
	register(t, a, "web", api.HealthPassing, "fine")
	b := open(t, a)
	ofNode := func(output string) {
		t.Helper()
		_, err := a.Manager().Catalog().Register(&api.CatalogRegistration{
			Node: "oak", SkipNodeUpdate: true, Check: &api.AgentCheck{CheckID: "disk", Status: api.HealthPassing, Output: output},
		}, nil)
		if err != nil {
			t.Fatal(err)
		}
	}
	ofNode("41 % used")
	b.visit("dc1/nodes/oak")
	b.do(chromedp.Click(chromedp.CSS("main summary")))
	b.shows("41 % used")
	ofNode("42 % used")
	b.shows("42 % used")
	if !eval[bool](b, `document.querySelector('details').open`) {
		t.Error("the update has closed what the user has opened")
	}

	b.visit("dc1/services")
	b.do(chromedp.SendKeys(chromedp.CSS("input[name=filter]"), "we"))
	b.listsOnly("web")
	register(t, a, "wear", api.HealthPassing, "")
	b.shows("wear")
	if got := eval[string](b, `document.activeElement.value + location.search`); got != "we?filter=we" {
		t.Errorf("after the update, the user is at %q", got)
	}
}

// TestHistory goes back to a list that was searched, and forward again. Both pages go on with their updates.
func TestHistory(t *testing.T) {
	t.Parallel()
	a := start(t)
	register(t, a, "web", api.HealthPassing, "")
	b := open(t, a)
	b.visit("dc1/services")
	b.do(chromedp.SendKeys(chromedp.CSS("input[name=filter]"), "we"))
	b.listsOnly("web")
	b.do(chromedp.Click(chromedp.CSS(".services a")))
	b.shows("10.1.10.1:80")

	b.do(chromedp.NavigateBack())
	register(t, a, "wear", api.HealthPassing, "")
	b.shows("wear")
	if got := eval[string](b, `document.querySelector('input[name=filter]').value + location.search`); got != "we?filter=we" {
		t.Errorf("after going back, the search is %q", got)
	}
	b.do(chromedp.NavigateForward())
	register(t, a, "web", api.HealthCritical, "connection refused")
	b.shows("connection refused")
}

// TestKeyboard finds a service and its last output without a mouse.
func TestKeyboard(t *testing.T) {
	t.Parallel()
	a := start(t)
	register(t, a, "web", api.HealthPassing, "all is fine")
	b := open(t, a)
	b.visit("dc1/services")
	b.do(pressSlash(), pressSlash(), chromedp.KeyEvent("web")) // the first one opens the search over everything
	b.listsOnly("web")
	b.tabTo(`a[href*="/services/web/instances"]`)
	b.do(chromedp.KeyEvent("\r"))
	b.shows("10.1.10.1:80")
	b.tabTo(`.instances a`)
	b.do(chromedp.KeyEvent("\r"))
	b.shows("all is fine")
	b.visit("dc1/services")
	b.do(chromedp.KeyEvent(kb.Tab + "\r"))
	if got := eval[string](b, `document.activeElement.id`); got != "main" {
		t.Errorf("the first link leads to %q, not to the content", got)
	}
}

// pressSlash presses the search key. KeyEvent would also type it into a field that gets the focus by it.
func pressSlash() chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: input.DispatchKeyEventTypeKeyDown, Key: "/", Text: "/"})
		return err
	})
}

// paste pastes the clipboard into the field with the focus.
func paste() chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: input.DispatchKeyEventTypeKeyDown, Commands: []string{"paste"}})
		return err
	})
}

// point moves the pointer.
func point(x, y float64) chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, input.DispatchMouseEvent, input.DispatchMouseEventParams{Type: input.DispatchMouseEventTypeMouseMoved, X: x, Y: y})
		return err
	})
}

// tabTo presses the key Tab until an element has the focus.
func (b *tab) tabTo(selector string) {
	b.t.Helper()
	for range 100 {
		b.do(chromedp.KeyEvent(kb.Tab))
		if eval[bool](b, "document.activeElement.matches(`main "+selector+"`)") {
			return
		}
	}
	b.t.Fatalf("the key Tab does not reach %s", selector)
}

// TestLostConnection checks that a page says that its agent is away, and that it goes on when the agent is
// back.
func TestLostConnection(t *testing.T) {
	t.Parallel()
	a := start(t)
	b := open(t, a)
	b.visit("dc1/services")
	b.shows("consul")
	b.offline.Store(true)
	a.Kill()
	deadline, lost := agenttest.Patience, `!document.getElementById('lost').hidden`
	if _, err := chromedp.Run(b.ctx, chromedp.Poll[bool](lost, chromedp.WithPollingTimeout(deadline))); err != nil {
		t.Fatalf("the page does not say that the agent is away: %v", err)
	}
	// Pauses end at once, until the tenth. That one is as long as they get, and only the button ends it.
	const longestPause = `new Promise((done) => {
		const real = setTimeout;
		let n = 0;
		window.setTimeout = (f, ms) => { if (++n < 10) return real(f); window.setTimeout = real; done(ms); };
	})`
	if ms := eval[float64](b, longestPause); ms > 5000 {
		t.Errorf("the page waits %v ms before it tries again", ms)
	}
	a.Restart()
	a.AwaitLeader()
	register(t, a, "after", api.HealthPassing, "")
	b.do(chromedp.Click(chromedp.CSS("#lost button")))
	b.shows("after")
	if eval[bool](b, lost) {
		t.Error("the page still says that the agent is away")
	}
}

// TestLogin logs in and out.
func TestLogin(t *testing.T) {
	t.Parallel()
	a := start(t, "-hcl", accessControl)
	b := open(t, a)
	for _, page := range []string{"services", "kv", "sessions", "agent/members", "nodes"} {
		b.visit("dc1/" + page)
		b.shows("SecretID of a token")
	}
	b.do(chromedp.Click(chromedp.CSS(".account a")))
	b.hides("Log in to see nodes")
	b.do(chromedp.SendKeys(chromedp.CSS("#token"), management+"\r"))
	b.shows("Logged in as")
	b.shows("alder")
	if got := eval[string](b, `location.pathname + document.cookie`); got != "/ui/dc1/nodes" {
		t.Errorf("after the login, the page and the cookies of scripts are %q", got)
	}
	b.do(chromedp.Click(chromedp.CSS(".account button")))
	b.shows("Logged out")
}

// TestLeave lets the agent leave. The user reads the steps, although the agent stops.
func TestLeave(t *testing.T) {
	t.Parallel()
	a := start(t)
	b := open(t, a)
	b.visit("dc1/agent")
	b.do(chromedp.Click(chromedp.CSS("a.risky")))
	b.shows("It is the only server")
	b.offline.Store(true)
	b.do(chromedp.Click(chromedp.CSS("button.danger")))
	for _, text := range []string{"has left the cluster", "leave the LAN pool"} { // shows would fail when the agent ends
		b.do(chromedp.WaitVisible(chromedp.Search(`//*[text()[contains(., "` + text + `")]][not(self::title)]`)))
	}
}

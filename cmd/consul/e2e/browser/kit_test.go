//go:build browser

package browser

import (
	"context"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

func TestMain(m *testing.M) { agenttest.Main(m) }

// nowhere is an address without a page.
const nowhere = "/ui/dc1/nope"

// stepTimeout limits each command to the browser. The duration of a whole test depends too much on the machine.
const stepTimeout = 3 * agenttest.Patience

// loaded is an expression that is true once a page has its styles and has run its scripts. Its text appears earlier.
const loaded = `document.readyState === 'complete'`

// tab is a tab of a browser that shows the interface of an agent. The test fails if a page writes to the
// console, which is where errors of scripts and refused files appear, or if it asks another host.
type tab struct {
	t     testing.TB
	ctx   context.Context
	agent *agenttest.Agent

	offline atomic.Bool // failed requests are expected
	others  atomic.Bool // the test visits several agents
}

// open starts a browser.
func open(t testing.TB, agent *agenttest.Agent, flags ...chromedp.ExecAllocatorOption) *tab {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.StartTimeout(stepTimeout),
		chromedp.Flag("enable-blink-features", "ComputedAccessibilityInfo"), // for rules.js
		chromedp.Flag("allow-pre-commit-input", true),                       // accept input before a page's first paint
	)
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // Chromium has none for root
	}
	ctx, cancel := chromedp.NewExecAllocator(t.Context(), append(options, flags...)...)
	t.Cleanup(cancel)
	return openTab(ctx, t, agent)
}

// newTab opens another tab in the same browser.
func (b *tab) newTab() *tab {
	b.t.Helper()
	return openTab(b.ctx, b.t, b.agent)
}

func openTab(browser context.Context, t testing.TB, agent *agenttest.Agent) *tab {
	t.Helper()
	ctx, cancel := chromedp.NewContext(browser)
	t.Cleanup(cancel)
	if err := chromedp.Do(ctx); err != nil { // the tab lives as long as the context of its first command
		t.Fatal(err)
	}
	b := &tab{t: t, ctx: ctx, agent: agent}
	b.do(chromedp.Func(func(ctx context.Context, t *chromedp.Target) error { // as if the window was in front
		_, err := cdp.Call(ctx, t, emulation.SetFocusEmulationEnabled, emulation.SetFocusEmulationEnabledParams{Enabled: true})
		return err
	}))
	console, requests := chromedp.Console(ctx), chromedp.Events(ctx, network.RequestWillBeSent)
	ended := make(chan struct{}, 2)
	go func() {
		defer func() { ended <- struct{}{} }()
		for m, err := range console {
			if err != nil {
				return
			}
			if !b.offline.Load() && !strings.Contains(m.URL, nowhere) { // also its live updates
				t.Errorf("the console has: %s %s (%s)", m.Type, m.Text, m.URL)
			}
		}
	}()
	go func() {
		defer func() { ended <- struct{}{} }()
		for e, err := range requests {
			if err != nil {
				return
			}
			if u, err := url.Parse(e.Request.URL); err != nil || u.Host != agent.HTTPAddr && !b.others.Load() {
				t.Errorf("the page asks another host: %s", e.Request.URL)
			}
		}
	}()
	t.Cleanup(func() {
		cancel()
		<-ended
		<-ended
	})
	return b
}

// do carries out steps of a user.
func (b *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, stepTimeout)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		b.t.Fatalf("%v; the page has:\n%s", err, b.text())
	}
}

// run returns the result of one command.
func run[T any](b *tab, command chromedp.Action[T]) (T, error) {
	ctx, cancel := context.WithTimeout(b.ctx, stepTimeout)
	defer cancel()
	return chromedp.Run(ctx, command)
}

// visit opens a page, such as dc1/services.
func (b *tab) visit(path string) {
	b.t.Helper()
	b.do(chromedp.Navigate("http://" + b.agent.HTTPAddr + "/ui/" + path))
}

// text returns what the user can read: nothing while another page is loading.
func (b *tab) text() string {
	text, err := run(b, chromedp.Evaluate[string](loaded+` ? document.body.innerText : ''`))
	if err != nil {
		return ""
	}
	return text
}

// eval returns the value of an expression in the page.
func eval[T any](b *tab, expression string) T {
	b.t.Helper()
	value, err := run(b, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	if err != nil {
		b.t.Fatalf("%s: %v", expression, err)
	}
	return value
}

// shows waits until the page has a text.
func (b *tab) shows(text string) {
	b.t.Helper()
	b.agent.Await("show "+text+" in the browser", func() bool { return strings.Contains(b.text(), text) })
}

// hides waits until the page no longer has a text.
func (b *tab) hides(text string) {
	b.t.Helper()
	b.agent.Await("hide "+text+" in the browser", func() bool {
		now := b.text()
		return now != "" && !strings.Contains(now, text)
	})
}

// logIn logs in with the token management.
func (b *tab) logIn() {
	b.t.Helper()
	b.visit("~/login")
	b.do(chromedp.SendKeys(chromedp.CSS("#token"), management+"\r"))
	b.shows("Logged in as")
}

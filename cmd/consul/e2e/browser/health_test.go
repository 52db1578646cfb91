//go:build browser

package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestEverydayJobs does what people do daily, in a shop with an outage. Its parts share one browser, which is slow to start.
func TestEverydayJobs(t *testing.T) {
	t.Parallel()
	a := start(t)
	fillShop(t, a)
	b := open(t, a)
	b.do(chromedp.EmulateViewport(1280, 800))
	for _, job := range []func(*tab){
		outageFirst, manyTags, longNames, searchGoesOn, copyAddress, listHoldsStill, flapping, alarm, bookmarks, confirmationStays, searchInLog, phone, wrongWeights,
	} {
		job(b)
	}
}

// has checks the value of an expression in the page.
func (b *tab) has(what, expression, want string) {
	b.t.Helper()
	if got := eval[string](b, "String("+expression+")"); got != want {
		b.t.Errorf("%s: %q, want %q", what, got, want)
	}
}

// gets waits until the page has loaded, and an expression in it is true.
func (b *tab) gets(expression string) {
	b.t.Helper()
	b.agent.Await(expression+" in the browser", func() bool {
		done, err := run(b, chromedp.Evaluate[bool](loaded+" && ("+expression+")"))
		return err == nil && done // another page may be loading
	})
}

// names is an expression for the names of the first rows of a table.
func names(n int) string {
	return fmt.Sprintf(`[...document.querySelectorAll('.dense .main a')].slice(0, %d).map((a) => a.textContent).join(' ')`, n)
}

func outageFirst(b *tab) {
	b.visit("dc1/services")
	b.has("the first services", names(5), "search payments mail postgres api")
	b.shows("0 of 6")
	b.shows("6 × 503 Service Unavailable: index is red")
	b.has("21 services fit on the screen", `((row) => row.top + 21 * row.height <= innerHeight)(document.querySelector('tbody tr').getBoundingClientRect())`, "true")
	b.visit("dc1/services/payments/instances")
	b.shows("All are on nodes with zone=eu-a, but none of the 8 that pass")
	b.visit("dc1/overview")
	b.has("the findings in red", `[...document.querySelectorAll('.down a')].map((a) => a.textContent)`, "search is down")
	b.has("the number of services", `document.querySelector('.figures a').textContent`, "14")
}

func manyTags(b *tab) {
	var tags []string
	for i := range 40 {
		tags = append(tags, fmt.Sprintf("traefik.http.routers.r%d.rule=Host(`r%[1]d.example`)", i))
	}
	for _, s := range []*api.AgentService{
		{Service: "routed", Tags: tags},
		{Service: "routed-sidecar-proxy", Kind: api.ServiceKindConnectProxy, Port: 21000, Proxy: &api.AgentServiceConnectProxyConfig{DestinationServiceName: "routed"}},
	} {
		if _, err := b.agent.Client().Catalog().Register(&api.CatalogRegistration{Node: "oak", Address: "10.1.10.1", Service: s}, nil); err != nil {
			b.t.Fatal(err)
		}
	}
	b.visit("dc1/services")
	b.shows("… +39")
	b.has("all rows are one line", `[...document.querySelectorAll('tbody tr')].every((row) => row.offsetHeight < 40)`, "true")
	b.shows("all\n15") // proxies count neither here nor on the overview
	b.visit("dc1/overview")
	b.has("the number of services", `document.querySelector('.figures a').textContent`, "15")
}

func longNames(b *tab) {
	_, err := b.agent.Client().Catalog().Register(&api.CatalogRegistration{
		Node: long, Address: "fd00:1234:5678:9abc:def0:1234:5678:9abc",
		Service: &api.AgentService{ID: long, Service: "routed", Port: 28000, Meta: map[string]string{"version": long}},
	}, nil)
	if err != nil {
		b.t.Fatal(err)
	}
	for _, page := range []string{"dc1/services/routed/instances", "dc1/nodes"} {
		b.visit(page)
		for _, width := range []int64{740, 980, 1280} {
			b.do(chromedp.EmulateViewport(width, 800))
			b.has(fmt.Sprint(page, " fits into ", width, " px"), `document.documentElement.scrollWidth <= innerWidth`, "true")
		}
	}
}

func searchGoesOn(b *tab) {
	b.visit("dc1/nodes?filter=version=2.1+pci")
	b.has("the nodes with a version and a tag", names(9), "app-11 app-12")
	b.visit("dc1/services?filter=version=2.1+p")
	b.has("the services with a version", names(9), "payments api web")
	b.do(chromedp.Click(chromedp.CSS(".services a")))
	b.shows("10.1.10.21:8080")
	b.has("the instances with the version", names(9), "payments-11 payments-12")
	b.do(chromedp.Click(chromedp.CSS(".up a")))
	b.gets(`document.querySelector('.services') && document.querySelector('main [name=filter]').value === 'version=2.1 p'`)
}

// recordCopied keeps the confirmation of a copy button, which the page shows only for a second.
const recordCopied = `new MutationObserver(([{ target }]) => { window.confirmation ||= target.textContent; })
	.observe(document.getElementById('copied'), { childList: true }), true`

// copyAddress copies as at localhost, and as at other hosts without HTTPS, and pastes into the search.
func copyAddress(b *tab) {
	for i, prepare := range []string{`true`, `Object.defineProperty(navigator, 'clipboard', {}), true`} {
		b.visit("dc1/services/redis/instances")
		eval[bool](b, prepare)
		eval[bool](b, recordCopied)
		b.do(chromedp.Click(chromedp.CSS(fmt.Sprintf("tbody tr:nth-child(%d) .copy", i+1))))
		b.gets(`window.confirmation === 'Copied'`)
		b.do(chromedp.Click(chromedp.CSS("tbody code")))
		b.has("the selection after a click", `getSelection()`, "10.1.10.11:8080")
		b.do(chromedp.Click(chromedp.CSS("main [name=filter]")), paste())
		b.has("the clipboard", `document.activeElement.value`, fmt.Sprintf("10.1.10.%d:8080", 11+i))
	}
}

// report gives an instance of the shop a status.
func report(b *tab, service string, number int, status string) {
	b.t.Helper()
	id := fmt.Sprintf("%s-%d", service, number)
	_, err := b.agent.Client().Catalog().Register(&api.CatalogRegistration{
		Node: fmt.Sprintf("app-%02d", number), SkipNodeUpdate: true, Check: &api.AgentCheck{CheckID: id, Name: "HTTP", ServiceID: id, Status: status, Output: "out of memory"},
	}, nil)
	if err != nil {
		b.t.Fatal(err)
	}
}

// listHoldsStill points at an instance while others fail, which would come first, below a new box about them.
func listHoldsStill(b *tab) {
	b.visit("dc1/services/identity/instances")
	at := eval[[]float64](b, `((box) => [box.x + 5, box.y + 5])(document.querySelectorAll('.main a')[1].getBoundingClientRect())`)
	b.do(point(at[0], at[1]))
	report(b, "identity", 5, api.HealthCritical)
	report(b, "identity", 6, api.HealthCritical)
	b.shows("2 instances")
	b.has("under the pointer", fmt.Sprintf(`document.elementFromPoint(%v, %v).textContent`, at[0], at[1]), "identity-2")
	b.shows("It is sorted again when you leave it")
	b.do(point(5, 5))
	b.gets(names(3) + ` === 'identity-5 identity-6 identity-1'`)
}

func flapping(b *tab) {
	for i := range 10 {
		report(b, "cart", 1, []string{api.HealthCritical, api.HealthPassing}[i%2])
	}
	b.visit("dc1/overview")
	b.shows("changed 10 times in")
	b.has("the lines about the check", `document.querySelectorAll('.changes a[href*=cart]').length`, "1")
}

func alarm(b *tab) {
	const signs = `document.title + ' ' + document.querySelector('link[rel=icon]').href.includes('down')`
	b.visit("dc1/services")
	b.has("title and icon", signs, "✗ 1 down · Services · dc1 · actor-consul true")
	for i := range 6 {
		report(b, "search", i+1, api.HealthPassing)
	}
	b.gets(signs + ` === 'Services · dc1 · actor-consul false'`)
	report(b, "grafana", 1, api.HealthCritical)
	b.gets(`document.title.startsWith('✗ 1 down')`)
	eval[bool](b, `sessionStorage.clear(), true`)
	b.visit("dc1/kv") // it reads no health
	b.gets(signs + ` === '✗ 1 down · Key/Value · dc1 · actor-consul true'`)
}

func bookmarks(b *tab) {
	for from, text := range map[string]string{
		"dc1/services/web/tags": "zone=eu-a", "dc1/services/web/upstreams": "is not in the mesh", "dc1/overview/server-status": "can lose",
		"dc1/nodes/app-01/round-trip-time": "Round-trip times", "#/dc1/services/redis": "redis-2",
	} {
		b.visit(from)
		b.shows(text)
	}
}

func confirmationStays(b *tab) {
	b.visit("dc1/kv/app/create")
	b.do(chromedp.SendKeys(chromedp.CSS("#name"), "mine"))
	b.button()
	b.shows("Saved app/mine")
	if _, err := b.agent.Client().KV().Put(&api.KVPair{Key: "app/mine", Value: []byte("of a program")}, nil); err != nil {
		b.t.Fatal(err)
	}
	b.shows("of a program")
	b.has("the confirmation", `document.querySelector('.note.good').textContent`, "Saved app/mine")
}

func searchInLog(b *tab) {
	b.visit("dc1/agent/log")
	b.do(pressSlash(), pressSlash())
	b.has("the focus", `document.activeElement.type`, "search")
}

func wrongWeights(b *tab) {
	b.offline.Store(true) // refused forms have an error status
	b.visit("dc1/config/create?kind=service-splitter")
	eval[bool](b, `document.getElementById('text').value = '{"Kind": "service-splitter", "Name": "web", "Splits": [{"Weight": 90}]}', true`)
	b.button()
	b.shows("the sum of all split weights must be 100")
}

func phone(b *tab) {
	b.do(chromedp.EmulateViewport(390, 800))
	for _, page := range []string{"dc1/services", "dc1/sessions"} {
		b.visit(page)
		b.do(chromedp.Click(chromedp.CSS("button.menu")))
		b.has("the menu", `[...document.querySelectorAll('#pages a')].filter((a) => a.offsetHeight >= 40).map((a) => a.textContent)`,
			"Overview,Services,Nodes,Key/Value,Mesh,ACLs,Sessions,Agent")
	}
	b.visit("dc1/services")
	b.has("the rows are short", `[...document.querySelectorAll('tbody tr')].every((row) => row.offsetHeight < 120)`, "true")
}

// TestLostServers loses another datacenter, and then the leader, while a page is open.
func TestLostServers(t *testing.T) {
	t.Parallel()
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 2, ServerArgs: []string{"-ui"}})
	a, other := c.Servers[0], c.Servers[1]
	far := launch(t, "-datacenter", "dc2", "-retry-join-wan", a.WANAddr)
	a.AwaitLeader()
	a.Await("know dc2", func() bool { all, _ := a.Client().Catalog().Datacenters(); return strings.Join(all, " ") == "dc1 dc2" })
	b := open(t, a)
	b.offline.Store(true) // a page with a problem has an error status
	far.Kill()
	b.visit("dc2/kv")
	b.shows("The datacenter cannot be reached")
	b.visit("dc1/overview")
	b.shows("dc2: A datacenter cannot be reached")

	b.visit("dc1/kv") // no index of its reads changes below
	other.Kill()
	b.shows("No leader.")
	other.Restart()
	b.hides("No leader.")
}

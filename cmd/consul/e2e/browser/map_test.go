//go:build browser

package browser

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// TestMap draws meshes of 10, 50 and 500 services, whose traffic comes from simulated proxies.
func TestMap(t *testing.T) {
	t.Parallel()
	var browser *tab
	for _, example := range []struct {
		size int
		mesh string
		use  func(*tab, []meshCall)
	}{{10, smallMesh, useSmallMap}, {50, mediumMesh, drawsEveryCall}, {500, largeMesh(), useLargeMap}} {
		a := start(t)
		if browser == nil {
			browser = open(t, a)
			browser.others.Store(true)
		}
		t.Run(strconv.Itoa(example.size), func(t *testing.T) {
			b := &tab{t: t, ctx: browser.ctx, agent: a}
			services, calls := parseMesh(example.mesh)
			registerExample(t, a, services, calls)
			simulateProxies(t, a, services, calls)
			b.awaitTraffic(calls)
			b.visit("dc1/mesh")
			b.shows(fmt.Sprint(example.size, " in the mesh"))
			b.checkMap(example.size)
			example.use(b, calls)
			b.do(chromedp.Navigate("about:blank")) // an open page would keep polling
		})
	}
}

// awaitTraffic waits until the API has figures for every active connection.
func (b *tab) awaitTraffic(calls []meshCall) {
	b.t.Helper()
	active := slices.DeleteFunc(slices.Clone(calls), func(c meshCall) bool { return c.rate == 0 })
	b.agent.Await("figures for every connection", func() bool {
		var summary struct {
			Pairs []struct{ Requests, Connections uint64 }
		}
		_, err := b.agent.Client().Raw().Query("/v1/connect/traffic", &summary, nil)
		measured := 0
		for _, p := range summary.Pairs {
			measured += int(min(1, p.Requests+p.Connections))
		}
		return err == nil && measured == len(active)
	})
}

// checkMap checks the geometry and the accessibility rules. With -picture, it also takes three screenshots.
func (b *tab) checkMap(size int) {
	b.t.Helper()
	b.checkWith("the map", shortenTable+rules)
	for _, width := range []int64{740, 1440} { // in a narrow window, the boxes are not stretched
		b.do(chromedp.EmulateViewport(width, 1000))
		for _, fault := range eval[[]string](b, mapFaults) {
			b.t.Error(fault)
		}
	}
	if *picture == "" {
		return
	}
	for _, look := range []struct {
		name, colours string
		width, height int64
	}{{"phone", "light", 390, 1300}, {"dark", "dark", 1440, 940}, {"light", "light", 1440, 940}} {
		b.do(chromedp.EmulateViewport(look.width, look.height), prefer(look.colours))
		b.visit("dc1/mesh") // the script scrolls a wide map when it loads
		b.picture(fmt.Sprintf("map-%d-%s.png", size, look.name))
	}
}

// shortenTable keeps the first rows of the connections. The others have the same markup, and checking a link's name is slow.
const shortenTable = `document.querySelectorAll('.connections tbody tr:nth-child(n+9)').forEach((row) => row.remove());
`

// mapFaults returns the names that are cut, the boxes that overlap, and the lines that miss their boxes or pass through others.
const mapFaults = `(() => {
	const found = [], boxes = new Map([...document.querySelectorAll('.canvas foreignObject')].map((e) => [e.dataset.key, e.getBoundingClientRect()]));
	const frame = document.querySelector('.canvas > svg').getBoundingClientRect(), view = document.querySelector('.canvas [viewBox]').viewBox.baseVal;
	const within = (p, b, margin) => p.x > b.left - margin && p.x < b.right + margin && p.y > b.top - margin && p.y < b.bottom + margin;
	for (const [key, a] of boxes) for (const [other, b] of boxes) {
		if (key < other && a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom) found.push(key + ' overlaps ' + other);
	}
	for (const name of document.querySelectorAll('.canvas .node b')) if (name.scrollWidth > name.clientWidth) found.push(name.textContent + ' is cut');
	for (const line of document.querySelectorAll('.canvas g.wire')) {
		const path = line.querySelector('.stroke'), length = path.getTotalLength(), { key, from, to } = line.dataset;
		const at = (distance) => {
			const p = path.getPointAtLength(distance);
			return { x: frame.left + p.x * frame.width / view.width, y: frame.top + p.y * frame.height / view.height };
		};
		if (!within(at(0), boxes.get(from), 2) || !within(at(length), boxes.get(to), 12)) found.push(key + ' misses a box');
		for (let distance = 20; distance < length; distance += 60) {
			const p = at(distance);
			for (const [other, b] of boxes) if (within(p, b, -1)) found.push(key + ' passes through ' + other);
		}
	}
	return found;
})()`

// drawsEveryCall waits until each connection has one line, of the right kind.
func drawsEveryCall(b *tab, calls []meshCall) {
	b.t.Helper()
	var want []string
	for _, c := range calls {
		state := "flowing"
		switch {
		case c.denied:
			state = "denied"
		case c.errors >= 10 || c.to == downService:
			state = "failing"
		case c.errors > 0:
			state = "degraded"
		case c.from == "legacy-erp":
			state = "unmeasured"
		case c.rate == 0:
			state = "idle"
		}
		want = append(want, fmt.Sprintf("%s/ %s/ %s", c.from, c.to, state))
	}
	slices.Sort(want)
	b.gets(`[...document.querySelectorAll('.canvas g.wire')].map((e) => e.dataset.key + ' ' + e.classList[1]).sort().join() === ` + strconv.Quote(strings.Join(want, ",")))
}

// useSmallMap reads a failing service's figures with the keyboard, while the page updates.
func useSmallMap(b *tab, calls []meshCall) {
	drawsEveryCall(b, calls)
	const (
		tax       = `document.querySelector('[data-key="tax/"] .is-critical')`
		traced    = `[...document.querySelectorAll('.tracing foreignObject.near')].map((e) => e.dataset.key).join() === 'checkout/,tax/'`
		described = `/checkout → tax.*req\/s\s+100%/.test(document.querySelector('.readout').innerText)`
	)
	eval[bool](b, tax+`.focus(), document.addEventListener('updated', () => { window.updated = true; }), true`)
	b.gets(`window.updated === true && document.activeElement === ` + tax + ` && ` + traced + ` && ` + described)
	b.do(chromedp.KeyEvent(kb.Escape))
	b.gets(`document.querySelector('.readout').hidden && !document.querySelector('.tracing')`)
	b.do(chromedp.KeyEvent("\r"))
	b.shows("called by 1, calls 0")
}

// useLargeMap goes from the groups to a failing connection.
func useLargeMap(b *tab, _ []meshCall) {
	const boxes = `document.querySelectorAll('.canvas .node').length`
	b.gets(boxes + ` === 25`)
	b.do(chromedp.Click(chromedp.CSS(`[data-key="group/checkout-*"] a`)))
	b.gets(`document.querySelectorAll('.canvas foreignObject[data-key^="checkout-"]').length === 24`)
	b.visit("dc1/mesh?show=broken")
	b.gets(`!!document.querySelector('.failing[data-key="checkout-core/ payments-api/"]') && !document.querySelector('.canvas .flowing')`)
}

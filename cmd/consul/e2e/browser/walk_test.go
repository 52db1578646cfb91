//go:build browser

package browser

import (
	"context"
	_ "embed"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

// rules is a script that returns what is wrong with a page.
//
//go:embed rules.js
var rules string

// TestEveryPage follows the menu and all links, and checks each page with rules.js: in a wide window with light colours,
// and in a narrow one with dark colours.
func TestEveryPage(t *testing.T) {
	t.Parallel()
	a := start(t, "-hcl", accessControl)
	own := fill(t, a)
	b := open(t, a)
	b.logIn()
	b.walk(own, b.check)
}

// walk follows all links, and calls look while the browser shows the first page of each kind.
func (b *tab) walk(own []string, look func(address string)) {
	b.t.Helper()
	kinds := newKinds(b.t)
	queue := append(own, nowhere, "/ui/~/login", "/ui/dc1/acls/bootstrap", "/ui/dc1/acls/enrollment") // this cluster has no links to these
	for _, address := range queue {
		kinds.add(address)
	}
	for n := 0; n < len(queue); n++ {
		b.visit(strings.TrimPrefix(queue[n], "/ui/"))
		for _, link := range eval[[]string](b, links) {
			if kinds.add(link) && eval[bool](b, fmt.Sprintf(isPage, link)) {
				queue = append(queue, link)
			}
		}
		look(queue[n])
	}
	b.t.Logf("visited %d pages", len(queue))
	for _, path := range kinds.missing() {
		b.t.Errorf("no link leads to a page %s", path)
	}
}

// links are the addresses in the interface that a page links to. isPage reports whether one of them is a page: others are
// files, and streams.
const (
	links  = `[...new Set([...document.links].filter((a) => a.pathname.startsWith('/ui/') && a.host === location.host).map((a) => a.pathname + a.search))]`
	isPage = `(async () => {
		const stop = new AbortController();
		const response = await fetch(%q, { signal: stop.signal });
		stop.abort();
		return response.headers.get('Content-Type').startsWith('text/html');
	})()`
)

// check reports what is wrong with the page that the browser shows.
func (b *tab) check(address string) {
	b.t.Helper()
	b.checkWith(address, rules)
}

// checkWith reports the problems that a script finds, in a wide light window and in a narrow dark one.
func (b *tab) checkWith(address, script string) {
	b.t.Helper()
	for _, look := range []struct {
		colours string
		width   int64
	}{{"light", 1300}, {"dark", 360}} {
		b.do(chromedp.EmulateViewport(look.width, 800), prefer(look.colours))
		for _, problem := range eval[[]string](b, script) {
			b.t.Errorf("%s, %s, %d px: %s", address, look.colours, look.width, problem)
		}
	}
}

// prefer makes the browser prefer light or dark colours.
func prefer(scheme string) chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
		})
		return err
	})
}

// kinds tells apart addresses of different pages. Two services are one kind.
type kinds struct {
	mux    http.ServeMux
	wanted map[string]bool // the patterns of the pages that no link was found for
	seen   map[string]bool
}

// newKinds reads the list of pages from its source, because these tests see the agent from outside.
func newKinds(t testing.TB) *kinds {
	t.Helper()
	source, err := os.ReadFile("../../../../actors/http/ui/pages.go")
	if err != nil {
		t.Fatal(err)
	}
	k := &kinds{wanted: map[string]bool{}, seen: map[string]bool{}}
	for _, m := range regexp.MustCompile(`{path: "(.*?)".*template: "(.*?)"`).FindAllStringSubmatch(string(source), -1) {
		pattern := "/ui/{dc}/" + m[1]
		k.mux.Handle(pattern, http.NotFoundHandler())
		if m[2] != "empty" { // that only leads to another page
			k.wanted[pattern] = true
		}
	}
	return k
}

// add reports whether an address is the first of its kind.
func (k *kinds) add(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	_, kind := k.mux.Handler(&http.Request{Method: http.MethodGet, URL: u})
	delete(k.wanted, kind)
	if strings.Contains(kind, "...") { // the end of the path may say what the page does, as in kv/a/b/edit
		kind += " " + strings.Join(regexp.MustCompile(`/(create|edit)?$`).FindAllString(u.Path, 1), "")
	}
	query := u.Query()
	kind += " " + query.Get("do") + fmt.Sprint(slices.Sorted(maps.Keys(query)))
	first := !k.seen[kind]
	k.seen[kind] = true
	return first
}

// missing returns the patterns of the pages that no link leads to.
func (k *kinds) missing() []string { return slices.Sorted(maps.Keys(k.wanted)) }

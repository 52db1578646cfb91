//go:build browser

package browser

import (
	"bytes"
	_ "embed"
	"fmt"
	"io"
	"net/url"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/actor-consul/consul/actors/http/ui"
)

//go:embed forms.js
var formScript string

// form is a form of a page.
type form struct {
	*tab
	address  string
	position int
	other    *otherUser
}

// TestEveryForm tries each form of the page table with Back, a reload, a double click and a second Save, while another user changes
// every object.
func TestEveryForm(t *testing.T) {
	t.Parallel()
	a := start(t, "-hcl", accessControl, "-hcl", `limits { kv_history_prefixes = ["app/", "lock"] }`)
	own := fill(t, a)
	other := &otherUser{t: t, client: a.Manager()}
	other.changeAll()                                                  // keys get a history
	b := open(t, a, chromedp.Flag("disable-back-forward-cache", true)) // as after some minutes
	b.offline.Store(true)                                              // refused forms have an error status
	b.logIn()

	var forms []form
	b.walk(own, func(address string) {
		for i := range eval[int](b, `document.querySelectorAll('main form[method=post]').length`) {
			forms = append(forms, form{b, address, i, other})
		}
	})
	wantEveryForm(t, forms)

	saved, _, err := a.Manager().Snapshot().Save(nil)
	other.must(err)
	state, err := io.ReadAll(saved)
	other.must(err)
	for _, f := range forms {
		if strings.Contains(f.address, "&version=") { // no restored key has that version
			continue
		}
		if strings.HasSuffix(f.address, "/login") || strings.HasSuffix(f.address, ui.LeavePath) { // they would end the test's login or agent
			continue
		}
		t.Log(f.address)
		f.keepsItsVersion()
		f.survivesBack()
		f.savesOnce()
		other.must(a.Manager().Snapshot().Restore(nil, bytes.NewReader(state)))
	}
}

// wantEveryForm compares the forms that links lead to with the page table.
func wantEveryForm(t *testing.T, forms []form) {
	t.Helper()
	for _, entry := range ui.EntryPoints() {
		pattern, isForm := strings.CutPrefix(entry, "POST ")
		if !isForm || strings.HasPrefix(pattern, "~") || pattern == ui.LeavePath || pattern == "intentions/audit" { // they need a second server, and traffic
			continue
		}
		page := regexp.MustCompile("^/ui/dc1/" + regexp.MustCompile(`\\{.*?\\}`).ReplaceAllString(regexp.QuoteMeta(pattern), "[^/]+") + "$")
		found := false
		for _, f := range forms {
			found = found || page.MatchString(tablePath(f.address))
		}
		if !found {
			t.Errorf("found no form at %s", pattern)
		}
	}
}

// tablePath returns an address as the page table has it. The pages of keys differ in the parameter "do", or in their last part.
func tablePath(address string) string {
	u, _ := url.Parse(address) // the browser has visited it
	if !strings.HasPrefix(u.Path, "/ui/dc1/kv") {
		return u.EscapedPath()
	}
	do := u.Query().Get("do")
	if do == "" {
		if do = path.Base(u.Path); do != "create" && do != "edit" {
			do = "read"
		}
	}
	return "/ui/dc1/kv?do=" + do
}

// user calls a function of forms.js.
func user[T any](f form, call string) T {
	f.t.Helper()
	f.gets("true")
	return eval[T](f.tab, fmt.Sprintf("(%s)(%d).%s", formScript, f.position, call))
}

// begin opens the form from another page, so that it has its own entry in the history.
func (f form) begin() {
	f.t.Helper()
	f.visit("dc1/sessions?filter=none")
	f.visit(strings.TrimPrefix(f.address, "/ui/"))
}

func (f form) wantSent(when, want string) {
	f.t.Helper()
	if got := user[string](f, "sent()"); got != want {
		f.t.Errorf("%s, %s, the form has:\n%s\nwant:\n%s", f.address, when, got, want)
	}
}

// keepsItsVersion checks that a live update changes neither the target of a button, nor a form in which the user has typed.
func (f form) keepsItsVersion() {
	f.t.Helper()
	f.begin()
	if strings.Contains(f.address, "do=history") { // the restore has ended the keys' history
		f.other.changeAll()
		f.other.changeAll()
		f.begin()
	}
	user[bool](f, "hesitate()")
	seen := user[string](f, "sent()")
	f.other.changeAll()
	user[bool](f, "update()")
	f.wantSent("after a live update", seen)
	f.doubleClick()
	f.other.wantKept(f.address + ", after a live update")
}

// survivesBack checks that Back and a reload return to what the user had chosen, and that saving it loses no other write.
func (f form) survivesBack() {
	f.t.Helper()
	f.begin()
	if !user[bool](f, "edit('mine')") {
		return
	}
	chosen := user[string](f, "sent()")
	f.visit("dc1/nodes")
	f.other.changeAll()
	f.do(chromedp.NavigateBack())
	f.wantSent("after Back", chosen)
	f.do(chromedp.Reload())
	user[bool](f, "update()")
	f.wantSent("after a reload", chosen)
	f.doubleClick()
	f.other.wantKept(f.address + ", after Back")
}

// savesOnce checks that Back after a successful change shows the current form, so that a second Save stores no old choice.
func (f form) savesOnce() {
	f.t.Helper()
	f.begin()
	if !user[bool](f, "edit('again')") || f.submit() == nil {
		return
	}
	if eval[bool](f.tab, fmt.Sprintf(`location.pathname + location.search === %q`, f.address)) {
		return // a question, or the same page with the result
	}
	f.do(chromedp.NavigateBack())
	again := user[string](f, "sent()")
	f.begin()
	f.wantSent("when it is opened anew instead of with Back", again)
}

// submit clicks the form's button, waits for the response, and returns the position. That is nil if the browser finds the form incomplete.
func (f form) submit() []float64 {
	f.t.Helper()
	at := user[[]float64](f, "button()")
	if len(at) == 0 {
		return nil
	}
	f.do(chromedp.MouseClickXY(at[0], at[1]))
	f.gets(`!document.querySelector('[data-submitted]')`)
	return at
}

// doubleClick is so slow that its second half hits the response.
func (f form) doubleClick() {
	f.t.Helper()
	at := f.submit()
	if at == nil {
		return
	}
	f.do(chromedp.MouseClickXY(at[0], at[1], chromedp.ClickCount(2)))
	f.gets(`!document.querySelector('[aria-busy]')`)
	if n := eval[string](f.tab, "sessionStorage.submits"); n != "1" {
		f.t.Errorf("%s: a double click has submitted %s forms", f.address, n)
	}
}

// TestImpatientClicks submits a form that has only a button again, before the response has arrived.
func TestImpatientClicks(t *testing.T) {
	t.Parallel()
	a := start(t)
	put(t, a, "motd", "first")
	b := open(t, a)
	b.visit("dc1/kv/motd?do=delete")
	b.has("the browser sends", `[1, 2].map(() => document.querySelector('main form').dispatchEvent(new SubmitEvent('submit', { bubbles: true, cancelable: true })))`, "true,false")
}

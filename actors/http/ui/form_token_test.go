package ui

import (
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestFormsBehindProxy sends the login form as it arrives through a plain HTTP proxy, with an Origin that differs from Host.
func TestFormsBehindProxy(t *testing.T) {
	const page = "http://10.0.0.1:8500/ui/~/login"
	api := cluster("web")
	h := agentWith(api, "key")
	field := regexp.MustCompile(`<input type="hidden" name="form-token" value="(\w+)"></form>`)
	open := func(h http.Handler, cookie string) (token, newCookie string) {
		got := get(h, page, "Cookie", cookie)
		found := field.FindStringSubmatch(got.Body.String())
		if found == nil {
			t.Fatalf("the form has no token:\n%s", got.Body)
		}
		return found[1], cookies(got)
	}
	token, cookie := open(h, "")
	if again, replaced := open(h, cookie); again != token || replaced != "" {
		t.Errorf("a second tab gets the token %s and the cookie %q", again, replaced)
	}
	otherBrowser, _ := open(h, "")
	otherCluster, _ := open(agentWith(api, "other"), cookie)
	sameCluster, _ := open(agentWith(api, "key"), cookie)
	loggedIn := cookie + "; " + cookies(logIn(t, h, "http://10.0.0.1:8500"))
	afterLogin, _ := open(h, loggedIn)
	for name, tt := range map[string]struct {
		token, cookie, site string
		want                int
	}{
		"own token":               {token, cookie, "", http.StatusSeeOther},
		"another agent's token":   {sameCluster, cookie, "", http.StatusSeeOther},
		"logged in":               {afterLogin, loggedIn, "", http.StatusSeeOther},
		"no token":                {"", cookie, "", http.StatusForbidden},
		"no cookie":               {token, "", "", http.StatusForbidden},
		"neither":                 {"", "", "", http.StatusForbidden},
		"the cookie as the token": {strings.TrimPrefix(cookie, formCookie+"="), cookie, "", http.StatusForbidden},
		"another browser's token": {otherBrowser, cookie, "", http.StatusForbidden},
		"another cluster's token": {otherCluster, cookie, "", http.StatusForbidden},
		"token without the login": {token, loggedIn, "", http.StatusForbidden},
		"reported as cross-site":  {token, cookie, "cross-site", http.StatusForbidden},
		"reported as same-site":   {token, cookie, "same-site", http.StatusForbidden},
	} {
		got := post(h, page, url.Values{"token": {"s3cret"}, formTokenField: {tt.token}},
			"Origin", "http://consul.example", "Cookie", tt.cookie, "Sec-Fetch-Site", tt.site)
		if got.Code != tt.want || tt.want == http.StatusForbidden && cookies(got) != "" {
			t.Errorf("%s: status %d with the cookies %q, want %d", name, got.Code, cookies(got), tt.want)
		}
	}
	if got := get(h, page, "Sec-Fetch-Site", "none"); cookies(got) != "" || strings.Contains(got.Body.String(), formTokenField) {
		t.Error("a browser that reports the origin gets a token")
	}
}

// postForm matches a POST form in any spelling.
var postForm = regexp.MustCompile(`(?is)<form\b[^<]*method\s*=\s*\W?post.*?(</form>|$)`)

func TestEveryFormHasToken(t *testing.T) {
	names, err := fs.Glob(templateFiles, "templates/*.html")
	if err != nil {
		t.Fatal(err)
	}
	withToken := regexp.MustCompile(`\{\{\$f?\.TokenField\}\}</form>$`)
	forms := 0
	for _, name := range names {
		text, err := templateFiles.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, form := range postForm.FindAll(text, -1) {
			if forms++; !withToken.Match(form) {
				t.Errorf("%s: this form must end with {{$.TokenField}}</form>: %s", name, form)
			}
		}
	}
	if forms == 0 {
		t.Error("found no form")
	}
}

// TestFormTokensOfOnePage renders one template for several browsers, as a whole page and as a live update.
func TestFormTokensOfOnePage(t *testing.T) {
	const page = "/ui/dc1/agent"
	h := handler(agents("web"))
	field := regexp.MustCompile(`name="form-token" value="(\w+)"`)
	tokens := func(got *httptest.ResponseRecorder) (all []string) {
		for _, found := range field.FindAllStringSubmatch(got.Body.String(), -1) {
			all = append(all, found[1])
		}
		return all
	}
	login, seen := cookies(logIn(t, h, "")), map[string]bool{}
	for range 2 {
		first := get(h, page, "Cookie", login)
		own := tokens(first)
		if len(own) != 3 || len(slices.Compact(own)) != 1 || seen[own[0]] || strings.Count(cookies(first), formCookie) != 1 {
			t.Fatalf("a new browser gets the tokens %q and the cookies %q", own, cookies(first))
		}
		seen[own[0]] = true
		if live := tokens(get(h, page+"?live=old", "Cookie", login+"; "+cookies(first))); !slices.Equal(live, own[:1]) {
			t.Errorf("the live update has the tokens %q, want %q", live, own[0])
		}
	}
}

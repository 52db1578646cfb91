//go:build browser

package browser

import (
	"fmt"
	"html"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
)

var (
	anyLink  = regexp.MustCompile(`href="(/ui/[^"#]*)"`)
	anyForm  = regexp.MustCompile(`(?s)<form[^>]*method="post".*?</form>`)
	ofFrame  = regexp.MustCompile(`action="/ui/~/(login|logout)"`)
	ofChange = regexp.MustCompile(`/(create|edit|clone|delete|destroy|leave|bootstrap)$|do=(create|edit|delete|clear|import|move)`)
)

// TestReadOnly follows all links of a read-only interface: no page offers a change.
func TestReadOnly(t *testing.T) {
	t.Parallel()
	a := start(t, "-hcl", accessControl+` ui_config { read_only = true }`)
	fill(t, a)
	kinds, login := newKinds(t), a.WebLogin(management)
	queue := []string{"/ui/dc1/services"}
	for n := 0; n < len(queue); n++ {
		text := read(t, a.HTTPClient(), "http://"+a.HTTPAddr+queue[n], login)
		for _, form := range anyForm.FindAllString(text, -1) {
			if strings.Contains(form, "<button") && !ofFrame.MatchString(form) {
				t.Errorf("%s offers a change: %s", queue[n], form)
			}
		}
		for _, m := range anyLink.FindAllStringSubmatch(text, -1) {
			link := html.UnescapeString(m[1])
			if ofChange.MatchString(link) {
				t.Errorf("%s leads to a change: %s", queue[n], link)
			} else if !strings.HasPrefix(link, "/ui/~/") && kinds.add(link) {
				queue = append(queue, link)
			}
		}
	}
	t.Logf("checked %d pages", len(queue))
}

// read returns a page, or nothing if the address is that of a file or a stream.
func read(t *testing.T, client *http.Client, address, login string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Cookie", login)
	response, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if !strings.HasPrefix(response.Header.Get("Content-Type"), "text/html") {
		return ""
	}
	if response.StatusCode != http.StatusOK {
		t.Errorf("%s: %s", address, response.Status)
	}
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(fmt.Errorf("%s: %w", address, err))
	}
	return string(text)
}

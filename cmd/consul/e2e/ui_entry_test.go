package e2e

import (
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestEntryFormAcceptsHCL enters the config entries of the traffic guide in the web interface.
func TestEntryFormAcceptsHCL(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t, agenttest.Options{Args: agenttest.Bootstrap("-ui")})
	wantExit(t, a, 0, "healthy", "health", "-wait=1m", "consul")
	create := func(text string, status int, want string) {
		t.Helper()
		response, err := a.HTTPClient().PostForm("http://"+a.HTTPAddr+"/ui/dc1/config/create", url.Values{"text": {text}})
		check(t, err)
		defer response.Body.Close()
		page, err := io.ReadAll(response.Body)
		check(t, err)
		if response.StatusCode != status || !strings.Contains(string(page), want) {
			t.Errorf("%.500s\nhas status %d, want %d and %q:\n%.5000s", text, response.StatusCode, status, want, page)
		}
	}
	guide, err := os.ReadFile("../../../docs/guides/mesh/traffic.md")
	check(t, err)
	for _, kind := range []string{"service-defaults", "service-resolver", "service-splitter", "service-router"} {
		entry := regexp.MustCompile("```hcl\n(Kind += \"" + kind + "\"[^`]*)```").FindSubmatch(guide)
		if entry == nil {
			t.Fatalf("the guide has no %s", kind)
		}
		create(string(entry[1]), http.StatusOK, "<h1>"+kind+" api")
	}
	wantExit(t, a, 0, `"Exact": "true"`, "config", "read", "-kind=service-router", "-name=api")
	create("Kind = \"mesh\"\nMeta = {a = 'b'}", http.StatusBadRequest, "Line 2: invalid HCL")
	create("Kind = \"mesh\"\n#"+strings.Repeat("x", 512<<10), http.StatusRequestEntityTooLarge, "too large for HCL")
}

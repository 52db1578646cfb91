//go:build browser

package browser

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// uncut is true if no name in a table is cut off.
const uncut = `[...document.querySelectorAll('td.main')].every((cell) => cell.scrollWidth <= cell.clientWidth)`

func TestSecureCluster(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t, agenttest.Options{Name: "alder", Ports: agenttest.Ports{SerfWAN: agenttest.Default}, Args: agenttest.Bootstrap("-ui", "-secure")})
	file, err := os.ReadFile(filepath.Join(a.DataDir, "secure", "management.token"))
	agenttest.Check(t, err)
	token := strings.TrimSpace(string(file))
	a.SetManagementToken(token)
	a.AwaitRegistered(1)
	_, err = a.Manager().Raw().Write("/v1/join-tokens", map[string]string{"Description": hostile}, new(struct{}), nil)
	agenttest.Check(t, err)
	_, _, err = a.Manager().ACL().TokenCreate(&api.ACLToken{Description: "Nomad's servers and clients, for the registration of " + long}, nil)
	agenttest.Check(t, err)
	_, err = a.Manager().Catalog().Register(&api.CatalogRegistration{Node: "oak", Address: "10.1.10.1", Service: &api.AgentService{
		ID: "_nomad-task-0b0e4ad1-7f43-5c1e-9d0a-3c2f6a1b8e57-group-shop-shop-http", Service: "shop", Port: 80,
	}}, nil)
	agenttest.Check(t, err)

	b := open(t, a)
	b.visit("dc1/overview")
	b.shows("management.token")
	b.check("the login")
	b.do(chromedp.SendKeys(chromedp.CSS("#token"), token+"\r"))
	b.shows("Logged in as")
	for page, text := range map[string]string{
		"acls/enrollment": hostile, "acls/tokens": "Not listed: 2 tokens", "services/shop/instances": "_nomad-task", "nodes/oak": "_nomad-task",
	} {
		b.visit("dc1/" + page)
		b.shows(text)
		b.check(page)
		for _, width := range []int64{740, 970, 1280} {
			b.do(chromedp.EmulateViewport(width, 800))
			b.has(page+" shows whole names, and fits", uncut+` && document.documentElement.scrollWidth <= innerWidth`, "true")
		}
	}
}

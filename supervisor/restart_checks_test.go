package supervisor

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
)

// TestRestartWithHiddenServices restarts a client agent while its check's probe hangs.
func TestRestartWithHiddenServices(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	var hangs atomic.Bool
	web := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if hangs.Load() {
			<-r.Context().Done()
		}
	}))
	t.Cleanup(web.Close)
	c := newMatrixServer(t)
	client := newACLSite(t, "client", 2, c.server, false)
	start := func(rules string) {
		client.cfg.Settings.Tokens = map[messages.TokenUse]string{messages.TokenForAgent: c.newToken(t, rules).secret}
		c.startAgent(client)
	}
	webIs := func(status string) bool {
		return strings.Contains(c.must(t, c.server, "GET /v1/health/checks/web", ""), `"Status":"`+status+`"`)
	}
	const ownNode = `node "client" { policy = "write" } `
	start(ownNode)
	c.must(t, client, "PUT /v1/agent/service/register", `{"Name":"web","Check":{"HTTP":"`+web.URL+`","Interval":"1s","Timeout":"1h"}}`)
	client.await("a passing check", func() bool { return webIs("passing") })
	client.stop()
	hangs.Store(true)

	start(ownNode)
	c.must(t, client, "PUT /v1/agent/service/register", `{"Name":"written-last"}`)
	client.await("a sync", func() bool {
		return strings.Contains(c.must(t, c.server, "GET /v1/catalog/services", ""), "written-last")
	})
	if !webIs("passing") {
		t.Error("the restart has failed a check that the agent token cannot read")
	}
	client.stop()

	c.must(t, c.server, "PUT /v1/catalog/deregister", `{"Node":"client","ServiceID":"web"}`)
	start(ownNode + `service_prefix "" { policy = "read" }`)
	client.await("a service that is really missing", func() bool { return webIs("critical") })
}

package supervisor

import (
	"strings"
	"testing"
)

// TestCachedReadsWithoutServers reads every route that Consul's agents cache, before and after the only server stops.
func TestCachedReadsWithoutServers(t *testing.T) {
	t.Parallel()
	c := newMatrixServer(t)
	c.client = newACLSite(t, "client", 2, c.server, false)
	c.startAgent(c.client)
	c.must(t, c.server, "PUT /v1/catalog/register", `{"Node":"n","Address":"10.0.0.7","Service":{"Service":"shop","Port":80,"Connect":{"Native":true}}}`)
	c.must(t, c.server, "POST /v1/query", `{"Name":"find","Service":{"Service":"shop"}}`)
	c.must(t, c.server, "PUT /v1/config", `{"Kind":"service-intentions","Name":"shop","Sources":[{"Name":"web","Action":"allow"}]}`)
	stranger := c.newToken(t, `key "other" { policy = "read" }`).secret
	routes := map[string]string{
		"catalog/datacenters?": "dc1", "catalog/services?": "shop", "catalog/service/shop?": "10.0.0.7", "catalog/connect/shop?": "10.0.0.7",
		"health/service/shop?": "10.0.0.7", "health/connect/shop?": "10.0.0.7", "health/ingress/shop?": "[]", "query/find/execute?": "10.0.0.7",
		"discovery-chain/shop?": "StartNode", "connect/intentions/match?by=destination&name=shop&": "web", "agent/connect/ca/roots?": "BEGIN",
		"connect/ca/roots?": "BEGIN",
	}
	c.client.await("a current replica", func() bool {
		got := c.manage(t, c.client, "GET /v1/catalog/services?cached", "")
		return got.header.Get("X-Cache") == "HIT" && strings.Contains(got.text, "shop")
	})
	for route, want := range routes {
		got := c.manage(t, c.client, "GET /v1/"+route+"cached", "")
		if !strings.Contains(got.text, want) || got.header.Get("X-Cache") == "" || got.header.Get("X-Consul-KnownLeader") == "false" {
			t.Errorf("%s with a server: %s %v", route, got.text, got.header)
		}
		c.sendHTTP(t.Context(), c.client, "GET /v1/"+route+"cached", "", stranger)
	}
	c.server.stop()
	for route, want := range routes {
		got := c.manage(t, c.client, "GET /v1/"+route+"cached", "")
		if !strings.Contains(got.text, want) || got.header.Get("X-Cache") != "HIT" || got.header.Get("Age") == "" {
			t.Errorf("%s without a server: %s %v", route, got.text, got.header)
		}
	}
	if got := c.sendHTTP(t.Context(), c.client, "GET /v1/catalog/connect/shop?cached", "", stranger); got.text != "[]" {
		t.Errorf("a different token gets %s", got.text)
	}
}

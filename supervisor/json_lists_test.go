package supervisor

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
)

// TestForwardedListsEqualLeaders compares the lists that the leader encodes for a client agent with the leader's own responses.
func TestForwardedListsEqualLeaders(t *testing.T) {
	t.Parallel()
	c := &healthComparison{matrixCluster: newMatrixServer(t), t: t, random: rand.New(rand.NewPCG(3, 4))}
	c.client = newACLSite(t, "client", 2, c.server, false)
	c.startAgent(c.client)
	some := c.newToken(t, `service "web" { policy = "read" } node_prefix "n" { policy = "read" } node "n1" { policy = "deny" }
		key_prefix "a/" { policy = "read" } key "a/1" { policy = "deny" } session "n2" { policy = "read" } query_prefix "q1" { policy = "read" } acl = "read"`)
	for round := range 4 {
		for i := range 5 {
			c.changeCatalog()
			c.must(t, c.server, "PUT /v1/kv/"+c.pick("a/", "a/b/", "c/")+c.pick("", "1", "2"), c.pick("", "<v>", "\xff"))
			c.must(t, c.server, "POST /v1/query", fmt.Sprintf(`{"Name":"q%d-%d","Token":%q,"Service":{"Service":"web"}}`, i, round, c.pick("", matrixManager)))
			c.manage(t, c.server, "PUT /v1/session/create", fmt.Sprintf(`{"Node":%q,"NodeChecks":[]}`, c.pick("n1", "n2"))) // the node may not exist
		}
		for _, entry := range []string{
			`"service-defaults","Name":%q,"Meta":{}`, `"service-intentions","Name":%q,"Sources":[{"Name":"a","Action":"allow"}]`,
			`"proxy-defaults","Name":"global","Config":{"a":[1,2.5,null,{"b":%q}]}`,
		} {
			c.must(t, c.server, "PUT /v1/config", fmt.Sprintf(`{"Kind":`+entry+`}`, c.pick("web", "db")))
		}
		c.must(t, c.server, "PUT /v1/acl/role", fmt.Sprintf(`{"Name":"r%d"}`, round))
		for _, path := range []string{
			"catalog/nodes?", "catalog/services?", "catalog/service/web?", "catalog/connect/db?", "health/state/any?", "health/state/critical?",
			"health/node/n2?", "health/checks/web?", "health/service/web?near=n1&", "health/service/web?near=n1&passing&", "health/connect/db?not-critical&",
			"kv/?recurse&", "kv/a/?recurse&", "kv/none?recurse&", "kv/?keys&", "kv/a/?keys&separator=/&", "kv/none?keys&", "session/list?", "session/node/n2?",
			"query?", "coordinate/nodes?", "coordinate/nodes?segment=x&", "acl/tokens?", "acl/policies?", "acl/roles?", "acl/binding-rules?",
			"config/service-defaults?", "config/proxy-defaults?", "config/service-intentions?",
			"internal/ui/nodes?", "internal/ui/services?", "internal/ui/services?health&", "internal/ui/services?peer=*&",
			"internal/ui/services?brief&", "internal/ui/services?health&brief&",
		} {
			for _, token := range []string{matrixManager, some.secret, "anonymous"} {
				c.compareLists("GET /v1/"+path+c.pick("", "", "pretty", "consistent", "index=1&wait=1ms"), token)
			}
		}
	}
}

// TestForwardedValuesEqualLeaders reads large values, whose buffers the client agent reuses. Their sizes share a buffer.
func TestForwardedValuesEqualLeaders(t *testing.T) {
	t.Parallel()
	c := &healthComparison{matrixCluster: newMatrixServer(t), t: t}
	c.client = newACLSite(t, "client", 2, c.server, false)
	c.startAgent(c.client)
	for i, key := range []string{"a", "b", "c"} {
		c.must(t, c.client, "PUT /v1/kv/large/"+key+"?flags=7", strings.Repeat(key, 100_000-i))
	}
	for _, params := range []string{"raw", "", "pretty", "raw&index=1", "raw&cached", "recurse", "raw&stale"} {
		for _, key := range []string{"a", "b", "c", "none"} {
			for _, token := range []string{matrixManager, "anonymous"} {
				c.compareLists("GET /v1/kv/large/"+key+"?"+params, token)
			}
		}
	}
}

// compareLists reads from the leader before and after the client agent, because the agents also write to the catalog.
func (c *healthComparison) compareLists(request, token string) {
	read := func(s *site) matrixResponse {
		r := c.sendHTTP(c.t.Context(), s, request, "", token)
		r.header.Del("Date")
		if strings.Contains(request, "state/critical") { // the leader's cached result keeps its index while other checks change
			r.header.Del("X-Consul-Index")
		}
		return r
	}
	before, got, after := read(c.server), read(c.client), read(c.server)
	if reflect.DeepEqual(before, after) && !reflect.DeepEqual(got, after) {
		c.t.Fatalf("%s:\nclient agent: %+v\nleader: %+v", request, got, after)
	}
}

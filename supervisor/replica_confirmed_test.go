package supervisor

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/toprpc"
)

const readsCatalog = `service_prefix "" { policy = "read" } node_prefix "" { policy = "read" } `

// healthComparison generates writes and health reads, and compares a client agent's responses with the leader's.
type healthComparison struct {
	*matrixCluster
	t      *testing.T
	random *rand.Rand
	held   sync.Mutex // locked while the replica is held back
	reads  int64
}

// TestConfirmedHealthEqualsLeader reads immediately after each change. The client agent allows by default, unlike the server.
func TestConfirmedHealthEqualsLeader(t *testing.T) {
	t.Parallel()
	c := &healthComparison{matrixCluster: newMatrixServer(t), t: t, random: rand.New(rand.NewPCG(1, 2))}
	for range 20 { // deletions before the copy give the replica different indexes than the leader
		c.changeCatalog()
	}
	c.client = newACLSite(t, "client", 2, c.server, false)
	c.client.cfg.ACL.DefaultPolicy, c.client.cfg.ACL.DownPolicy = "allow", "allow"
	c.client.cfg.Settings.Tokens[messages.TokenForRequests] = matrixManager
	c.client.start(c.makeHoldable)
	c.client.await("a replica", func() bool { return strings.Contains(c.client.log.String(), "loaded the catalog") })
	archive := c.must(t, c.server, "GET /v1/snapshot", "")
	for range 6 {
		c.round()
		c.holding(c.round)
	}
	c.holding(func() {
		if r := c.sendHTTP(t.Context(), c.server, "PUT /v1/snapshot", archive, matrixManager); r.failed {
			t.Fatal(r.text)
		}
		c.round()
	})
	var top toprpc.Top
	if err := json.Unmarshal([]byte(readOperator(t, c.server, "top", matrixManager)), &top); err != nil {
		t.Fatal(err)
	}
	calls := map[string]int64{}
	for _, route := range top.Routes {
		calls[route.Name] = route.Requests
	}
	t.Logf("%d reads, %d forwarded", c.reads, calls["Health.ServiceNodes"])
	if calls["Health.ServiceDigests"] == 0 || calls["Health.ServiceNodes"] == 0 || calls["Health.ServiceNodes"] > c.reads*3/4 {
		t.Errorf("%d reads caused these calls: %v; want both confirmed and forwarded reads", c.reads, calls)
	}
}

func (c *healthComparison) makeHoldable(tree []child) {
	node := &tree[slices.IndexFunc(tree, func(c child) bool { return c.name == catalog.Name })]
	produce := node.produce
	node.produce = func() actor.Actor {
		inner := produce()
		return actor.ReceiveFunc(func(ctx actor.Context) { c.holding(func() { inner.Receive(ctx) }) })
	}
}

func (c *healthComparison) holding(do func()) {
	c.held.Lock()
	defer c.held.Unlock()
	do()
}

func (c *healthComparison) pick(options ...string) string {
	return options[c.random.IntN(len(options))]
}

// round uses a new token, which has no backoff from earlier misses.
func (c *healthComparison) round() {
	token := c.newToken(c.t, readsCatalog)
	for range 3 {
		c.compare(token.secret)
		c.changeCatalog()
	}
	c.compare(token.secret)
	c.setRules(c.t, token, c.pick(readsCatalog+`service "web" { policy = "deny" }`, readsCatalog+`node "n1" { policy = "deny" }`,
		`service "web" { policy = "read" } node_prefix "n" { policy = "read" }`, `operator = "read"`))
	c.compare(token.secret)
	c.must(c.t, c.server, c.pick("DELETE /v1/acl/token/"+token.accessor, "DELETE /v1/acl/policy/"+token.policyID), "")
	c.compare(token.secret)
	c.compare("anonymous")
}

func (c *healthComparison) changeCatalog() {
	node, id := c.pick("n1", "n2", "n3"), c.pick("a", "b", "c")
	if c.random.IntN(4) == 0 {
		part := c.pick("", `,"ServiceID":"`+id+`"`, `,"CheckID":"`+id+`"`)
		c.manage(c.t, c.server, "PUT /v1/catalog/deregister", fmt.Sprintf(`{"Node":%q%s}`, node, part)) // it may not exist
		return
	}
	c.must(c.t, c.server, "PUT /v1/catalog/register", fmt.Sprintf(
		`{"Node":%q,"Address":"127.0.0.9","NodeMeta":%s,"Service":{"ID":%q,"Service":%q,"Tags":%s,"Meta":%s%s},
		"Check":{"CheckID":%[3]q,"Name":"check","ServiceID":%[8]q,"Status":%[9]q}}`,
		node, c.pick("null", "{}", `{"rack":"1"}`), id, c.pick("web", "Web", "db", "api"), c.pick("null", "[]", `["x"]`, `["x","y"]`), c.pick("null", "{}"),
		c.pick("", "", `,"Kind":"connect-proxy","Port":1,"Proxy":{"DestinationServiceName":"db","Config":{"n":1}}`),
		c.pick("", id), c.pick("passing", "passing", "warning", "critical")))
}

func (c *healthComparison) compare(token string) {
	for _, service := range []string{c.pick("web", "WEB"), "db", "api", "missing"} {
		request := "GET /v1/health/service/" + service + "?" + c.pick("", "consistent&") + c.pick("", "passing&") +
			c.pick("", "", "", "pretty", "tag=x", "tag=X&tag=y", "tag=", "node-meta=rack:1", c.pick("merge-central-config", "filter=Service.ID==a", "peer=p"))
		got := c.sendHTTP(c.t.Context(), c.client, request, "", token)
		want := c.sendHTTP(c.t.Context(), c.server, request+"&near=nowhere", "", token) // bypasses the leader's cache, and does not sort
		for _, name := range []string{"Date", "X-Consul-Default-Acl-Policy"} {
			got.header.Del(name)
			want.header.Del(name)
		}
		if c.reads++; !reflect.DeepEqual(got, want) {
			c.t.Fatalf("read %d, %s:\nclient agent: %+v\nleader: %+v", c.reads, request, got, want)
		}
	}
}

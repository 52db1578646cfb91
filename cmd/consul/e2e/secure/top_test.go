package secure

import (
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages/toprpc"
)

// TestTopNamesClients is here because it needs an address for each agent. One of the two servers forwards its writes to the other.
func TestTopNamesClients(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, 1)
	token, _, err := c.servers[0].Manager().ACL().TokenCreate(&api.ACLToken{ServiceIdentities: []*api.ACLServiceIdentity{{ServiceName: "web"}}}, nil)
	agenttest.Check(t, err)
	read := func() (top toprpc.Top, requests map[string]int64) {
		_, err := c.servers[0].Manager().Raw().Query("/v1/operator/top", &top, nil)
		agenttest.Check(t, err)
		requests = map[string]int64{}
		for _, row := range top.Addresses {
			requests[row.Name] = row.Requests
		}
		return top, requests
	}
	_, before := read() // a server's address counts until it has joined
	for _, m := range c.all() {
		_, err := m.Manager().KV().Put(&api.KVPair{Key: "k"}, nil)
		agenttest.Check(t, err)
	}
	if _, after := read(); after[c.servers[0].Addr] > before[c.servers[0].Addr] || after[c.servers[1].Addr] > before[c.servers[1].Addr] || after[c.clients[0].Addr] == 0 {
		t.Errorf("the requests by address went from %v to %v", before, after)
	}
	c.servers[0].Await("name the token by its identity", func() bool {
		_, _, _ = c.servers[0].Manager().Catalog().Services(&api.QueryOptions{Token: token.SecretID}) // a failed request also counts
		top, _ := read()
		return slices.ContainsFunc(top.Tokens, func(row toprpc.RequestLoad) bool { return row.Description == "service web" })
	})
}

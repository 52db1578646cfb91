//go:build browser

package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// accessControl has a token that may do everything.
const (
	management    = "11111111-2222-3333-4444-555555555555"
	accessControl = `acl { enabled = true default_policy = "deny" tokens { initial_management = "` + management + `" agent = "` + management + `" } }`
)

// long is a name without a place to break it.
const long = "a-service-with-a-name-that-is-longer-than-any-screen-of-a-phone-is-wide"

// fill creates test data for every kind of page. It returns the page URLs of an editable token, an editable policy, an external node
// and a splitter.
func fill(t *testing.T, a *agenttest.Agent) []string {
	t.Helper()
	client := a.Manager()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for name, status := range map[string]string{"web": api.HealthPassing, "db": api.HealthCritical, long: api.HealthWarning} {
		_, err := client.Catalog().Register(&api.CatalogRegistration{
			Node: "oak", Address: "10.1.10.1", NodeMeta: map[string]string{"rack": "r1"},
			Service: &api.AgentService{ID: name + "-1", Service: name, Port: 80, Tags: []string{"v1", long}, Meta: map[string]string{"version": "1.2.3"}},
			Check:   &api.AgentCheck{CheckID: name, Name: "HTTP", Status: status, Output: "GET http://10.1.10.1/" + long + ": 200 OK\n" + long, ServiceID: name + "-1"},
		}, nil)
		must(err)
	}
	session, _, err := client.Session().CreateNoChecks(&api.SessionEntry{Name: "leader of web", TTL: "1h"}, nil)
	must(err)
	for key, value := range map[string]string{"app/config.json": `{"port": 80, "name": "` + long + `"}`, "app/db/password": "x\x00y"} {
		_, err := client.KV().Put(&api.KVPair{Key: key, Value: []byte(value)}, nil)
		must(err)
	}
	_, _, err = client.KV().Acquire(&api.KVPair{Key: "lock", Value: []byte("web-1"), Session: session}, nil)
	must(err)

	web, _, err := client.ACL().PolicyCreate(&api.ACLPolicy{Name: "web", Description: long, Rules: `key_prefix "app/" { policy = "read" }`}, nil)
	must(err)
	_, _, err = client.ACL().RoleCreate(&api.ACLRole{Name: "web", Policies: []*api.ACLLink{{Name: "web"}}}, nil)
	must(err)
	token, _, err := client.ACL().TokenCreate(&api.ACLToken{Description: "web", Roles: []*api.ACLLink{{Name: "web"}}}, nil)
	must(err)
	_, _, err = client.ACL().AuthMethodCreate(&api.ACLAuthMethod{Name: "ci", Type: "jwt", Config: map[string]any{
		"JWTValidationPubKeys": []string{publicKey}, "BoundIssuer": "https://ci.example", "ClaimMappings": map[string]string{"team": "team"},
	}}, nil)
	must(err)
	_, _, err = client.ACL().BindingRuleCreate(&api.ACLBindingRule{AuthMethod: "ci", BindType: api.BindingRuleBindTypeService, BindName: "web"}, nil)
	must(err)
	_, err = client.Connect().IntentionUpsert(&api.Intention{SourceName: "web", DestinationName: "db", Action: api.IntentionActionAllow}, nil)
	must(err)
	_, _, err = client.ConfigEntries().Set(&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "web", Protocol: "http"}, nil)
	must(err)
	fillMesh(t, client)
	fillPeer(t, client)
	return []string{"/ui/dc1/acls/tokens/" + token.AccessorID, "/ui/dc1/acls/policies/" + web.ID, "/ui/dc1/nodes/oak", "/ui/dc1/services/payments/routing"}
}

// publicKey is a key for tokens of the auth method. There are no such tokens.
const publicKey = `-----BEGIN PUBLIC KEY-----
MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEDT+ZrT4Dgr2jFTwqZPkZ9cnb8Nou
sqmT41JlB80KSqL21qOnvyO8Xypyys0irpg9PqWx1AuaMtduee6E5peGSg==
-----END PUBLIC KEY-----
`

// fillShop registers the services of a shop. One is down, and some instances of others fail.
func fillShop(t *testing.T, a *agenttest.Agent) {
	t.Helper()
	for _, s := range []struct {
		name, tags     string
		count, failing int
		status, output string // of the instances that fail
	}{
		{"search", "v31 elastic", 6, 6, api.HealthCritical, "HTTP GET http://10.1.10.13:8080/health: 503 Service Unavailable Output: index is red"},
		{"payments", "v42 pci", 12, 4, api.HealthCritical, `Get "http://10.1.10.13:8080/health": dial tcp 10.1.10.13:8080: connect: connection refused`},
		{"mail", "v9", 4, 1, api.HealthCritical, "TTL expired"},
		{"postgres", "primary replica", 3, 1, api.HealthWarning, "replication lag is 94 s, more than 60 s"},
		{name: "api", tags: "v118 public", count: 16}, {name: "cart", tags: "v56", count: 8}, {name: "catalog", tags: "v77", count: 10},
		{name: "checkout", tags: "v42", count: 8}, {name: "grafana", tags: "internal", count: 1}, {name: "identity", tags: "v12", count: 6},
		{name: "rabbitmq", tags: "quorum", count: 3}, {name: "redis", tags: "primary replica", count: 2}, {name: "web", tags: "v205 public", count: 20},
	} {
		var ops api.TxnOps
		for i := range s.count {
			node := api.Node{Node: fmt.Sprintf("app-%02d", i+1), Address: fmt.Sprintf("10.1.10.%d", 11+i), Meta: map[string]string{"zone": "eu-" + string("abc"[i%3])}}
			id := fmt.Sprintf("%s-%d", s.name, i+1)
			check := api.HealthCheck{Node: node.Node, CheckID: id, Name: "HTTP", Status: api.HealthPassing, ServiceID: id}
			if i%3*s.count/3+i/3 < s.failing { // zone by zone
				check.Status, check.Output = s.status, s.output
			}
			ops = append(ops,
				&api.TxnOp{Node: &api.NodeTxnOp{Verb: api.NodeSet, Node: node}},
				&api.TxnOp{Service: &api.ServiceTxnOp{Verb: api.ServiceSet, Node: node.Node, Service: api.AgentService{ID: id, Service: s.name, Port: 8080, Tags: strings.Fields(s.tags), Meta: map[string]string{"version": fmt.Sprint("2.", i/10)}}}},
				&api.TxnOp{Check: &api.CheckTxnOp{Verb: api.CheckSet, Check: check}})
		}
		if ok, answer, _, err := a.Manager().Txn().Txn(ops, nil); !ok {
			t.Fatal(answer, err)
		}
	}
}

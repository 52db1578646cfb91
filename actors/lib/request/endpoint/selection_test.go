package endpoint

import (
	"fmt"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// TestHiddenItemsDoNotDecide has the cases that TestPermissionMatrix cannot express with a marker.
func TestHiddenItemsDoNotDecide(t *testing.T) {
	const all = `service_prefix "" { policy = "read" } node_prefix "" { policy = "read" } key_prefix "" { policy = "read" } `
	s := testStore(t)
	write(t, s, func(tx *state.Tx) error {
		return tx.EnsureService("n1", &wire.NodeService{Kind: wire.ServiceKindConnectProxy, ID: "p", Service: "p", Proxy: wire.ConnectProxyConfig{DestinationServiceName: "db"}})
	})
	for _, tt := range []struct {
		name, rules string
		method      ReadMethod
		args        wire.Request
		want        string
		filtered    bool
	}{
		{"a status that a hidden check has", all + `node "n2" { policy = "deny" }`, &ChecksInState, &wire.ChecksInStateRequest{State: "critical"}, "", true},
		{"a status that no hidden check has", all + `node "n2" { policy = "deny" }`, &ChecksInState, &wire.ChecksInStateRequest{State: "warning"}, "n1/c1", true},
		{"a status when nothing is hidden", all + `node "n3" { policy = "deny" }`, &ChecksInState, &wire.ChecksInStateRequest{State: "warning"}, "n1/c1", false},
		{"passing instances", all + `node "n2" { policy = "deny" }`, &HealthServiceNodes, &wire.ServiceSpecificRequest{ServiceName: "web", HealthFilterType: wire.HealthFilterNotCritical}, "n1/w1", true},
		{"the proxies of a service", all, &ServiceNodes, &wire.ServiceSpecificRequest{ServiceName: "db", Connect: true}, "n1/p", false},
		{"the proxies of a hidden service", all + `service "db" { policy = "deny" }`, &ServiceNodes, &wire.ServiceSpecificRequest{ServiceName: "db", Connect: true}, "", true},
		{"a prefix with only hidden keys", all + `key "secret/x" { policy = "deny" }`, &KVListKeys, &wire.KeyListRequest{Seperator: "/"}, "a/", true},
		{"a prefix with one readable key", `key "a/b/2" { policy = "read" }`, &KVListKeys, &wire.KeyListRequest{Seperator: "/"}, "a/", true},
	} {
		reply := tt.method.NewReply()
		errorIs(t, tt.method.EvalAny(&Env{View: s.View(), Rights: tokenWith(tt.rules)}, tt.args, reply), "")
		equal(t, tt.name, summary(reply), tt.want)
		equal(t, tt.name+": ResultsFilteredByACLs", reply.(wire.Reply).Meta().ResultsFilteredByACLs, tt.filtered)
	}
}

// countedRights counts permission checks.
type countedRights struct {
	acl.Rights
	checks int
}

func (c *countedRights) Allows(r acl.Right) bool {
	c.checks++
	return c.Rights.Allows(r)
}

// TestHiddenCatalogIsNotScanned uses tokens that may read all nodes or all services, but not both.
func TestHiddenCatalogIsNotScanned(t *testing.T) {
	checksFor := func(rules string, register func(tx *state.Tx, name string) error, count int) int {
		s := testStore(t)
		for i := range count {
			write(t, s, func(tx *state.Tx) error { return register(tx, fmt.Sprint("more", i)) })
		}
		rights := &countedRights{Rights: tokenWith(`node_prefix "" { policy = "read" } service_prefix "" { policy = "read" } ` + rules)}
		var meta wire.QueryMeta
		(&Env{View: s.View(), Rights: rights}).noteHiddenCatalog(&meta)
		equal(t, "ResultsFilteredByACLs with "+rules, meta.ResultsFilteredByACLs, false)
		return rights.checks
	}
	for rules, register := range map[string]func(*state.Tx, string) error{
		`service "absent" { policy = "deny" }`: func(tx *state.Tx, name string) error { return tx.EnsureNode(&wire.Node{Node: name}) },
		`node "absent" { policy = "deny" }`: func(tx *state.Tx, name string) error {
			return tx.EnsureService("n1", &wire.NodeService{ID: name, Service: name})
		},
	} {
		equal(t, "permission checks with "+rules, checksFor(rules, register, 50), checksFor(rules, register, 0))
	}
}

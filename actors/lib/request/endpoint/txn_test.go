package endpoint

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// TestTxnAsksOwners has the owner of the node "own" and the service "mine" try to change what belongs to others, by
// their IDs or through a proxy. testStore has the others.
func TestTxnAsksOwners(t *testing.T) {
	s := testStore(t)
	write(t, s, func(tx *state.Tx) error { return tx.EnsureService("n1", &wire.NodeService{ID: "m", Service: "mine"}) })
	service := func(verb string, s wire.NodeService) *wire.TxnOp {
		return &wire.TxnOp{Service: &wire.TxnServiceOp{Verb: wire.CatalogOp(verb), Node: "n1", Service: s}}
	}
	check := func(verb string, c wire.HealthCheck) *wire.TxnOp {
		c.Node = "n1"
		return &wire.TxnOp{Check: &wire.TxnCheckOp{Verb: wire.CatalogOp(verb), Check: c}}
	}
	proxy := func(destination string) wire.NodeService {
		return wire.NodeService{Kind: wire.ServiceKindConnectProxy, Service: "mine", Port: 1, Proxy: wire.ConnectProxyConfig{DestinationServiceName: destination}}
	}
	for _, tt := range []struct {
		name string
		op   *wire.TxnOp
		ok   bool
	}{
		{"own service", service("set", wire.NodeService{ID: "m", Service: "mine"}), true},
		{"own service deleted", service("delete", wire.NodeService{ID: "m", Service: "mine"}), true},
		{"new service", service("set", wire.NodeService{ID: "m2", Service: "mine"}), true},
		{"service that is replaced", service("set", wire.NodeService{ID: "w1", Service: "mine"}), false},
		{"service that is deleted", service("delete", wire.NodeService{ID: "w1", Service: "mine"}), false},
		{"proxy of the own service", service("set", proxy("mine")), true},
		{"proxy of another service", service("set", proxy("web")), false},
		{"own check", check("set", wire.HealthCheck{CheckID: "new", ServiceID: "m", ServiceName: "mine"}), true},
		{"check of another service", check("set", wire.HealthCheck{CheckID: "new", ServiceID: "w1", ServiceName: "mine"}), false},
		{"check that is replaced", check("set", wire.HealthCheck{CheckID: "c1", ServiceID: "m", ServiceName: "mine"}), false},
		{"check of the node that is deleted", check("delete", wire.HealthCheck{CheckID: "serfHealth", ServiceID: "m", ServiceName: "mine"}), false},
		{"own node", &wire.TxnOp{Node: &wire.TxnNodeOp{Verb: wire.CatalogSet, Node: wire.Node{Node: "own"}}}, true},
		{"session of another node", &wire.TxnOp{Session: &wire.TxnSessionOp{Verb: wire.CatalogDelete, Session: wire.Session{ID: idSess}}}, false},
		{"node that is renamed", &wire.TxnOp{Node: &wire.TxnNodeOp{Verb: wire.CatalogSet, Node: wire.Node{ID: idA, Node: "own"}}}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			env := &Env{View: s.View(), Rights: allowOnly{"mine": true, "own": true}}
			if errs := prepareOps(env, wire.TxnOps{tt.op}); (len(errs) == 0) != tt.ok {
				t.Errorf("errors %v, want none: %t", errs, tt.ok)
			}
		})
	}
}

// TestRegisterAsksOwnerOfID: a node with the ID of another one would replace that.
func TestRegisterAsksOwnerOfID(t *testing.T) {
	env := &Env{View: testStore(t).View(), Rights: allowOnly{"own": true}}
	for id, ok := range map[string]bool{idA: false, "": true, "bbbbbbbb-0000-0000-0000-000000000000": true} {
		if err := mayRegister(env, &wire.RegisterRequest{ID: id, Node: "own", Address: "10.0.0.9"}); (err == nil) != ok {
			t.Errorf("register a node with the ID %q: %v", id, err)
		}
	}
}

func TestTreesOfATransaction(t *testing.T) {
	env := &Env{View: testStore(t).View()} // it has a/1, a/b/2 and secret/x
	for _, tt := range []struct {
		name, trees string
		refused     bool
	}{
		{name: "one", trees: "a/"},
		{name: "one_that_is_larger", trees: "a,x"},
		{name: "few_keys", trees: "secret/,none,a/b/"},
		{name: "two", trees: "a/,a/", refused: true},
		{name: "many", trees: strings.Repeat("secret/,", 9) + "a", refused: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var ops wire.TxnOps
			for prefix := range strings.SplitSeq(tt.trees, ",") {
				ops = append(ops, &wire.TxnOp{KV: &wire.TxnKVOp{Verb: wire.KVGetTree, DirEnt: wire.DirEntry{Key: prefix}}})
			}
			if errs := checkTrees(env, ops, 2, 1<<20); (len(errs) > 0) != tt.refused {
				t.Errorf("errors %v, want some: %t", errs, tt.refused)
			}
		})
	}
	all := &wire.TxnOp{KV: &wire.TxnKVOp{Verb: wire.KVGetTree}}
	if errs := checkTrees(env, wire.TxnOps{all}, 2, 2); len(errs) > 0 {
		t.Errorf("a single tree with more keys and bytes: %v", errs)
	}
	if errs := checkTrees(env, wire.TxnOps{all, all}, 100, 20); len(errs) == 0 {
		t.Error("two trees with more bytes are read")
	}
}

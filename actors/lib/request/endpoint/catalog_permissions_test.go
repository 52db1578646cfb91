package endpoint

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// prepareCatalogWrite returns why a write is rejected. For a transaction that is its first error.
func prepareCatalogWrite(env *Env, args wire.Request) (err error) {
	switch args := args.(type) {
	case *wire.RegisterRequest:
		_, err = prepareRegister(env, args, nil)
	case *wire.DeregisterRequest:
		_, err = prepareDeregister(env, args, nil)
	case *wire.TxnRequest:
		if errs := prepareOps(env, args.Ops); len(errs) > 0 {
			err = errors.New(errs[0].What)
		}
	}
	return err
}

func txnOf(op wire.TxnOp) *wire.TxnRequest { return &wire.TxnRequest{Ops: wire.TxnOps{&op}} }

// bothWays returns a registration and a transaction that write the same service or check on n1.
func bothWays(s *wire.NodeService, c *wire.HealthCheck) []wire.Request {
	register := &wire.RegisterRequest{Node: "n1", SkipNodeUpdate: true, Service: s, Check: c}
	if s != nil {
		return []wire.Request{register, txnOf(wire.TxnOp{Service: &wire.TxnServiceOp{Verb: wire.CatalogSet, Node: "n1", Service: *s}})}
	}
	c.Node = "n1"
	return []wire.Request{register, txnOf(wire.TxnOp{Check: &wire.TxnCheckOp{Verb: wire.CatalogSet, Check: *c}})}
}

func TestCatalogWritesNeedPermissionForExistingObjects(t *testing.T) {
	s := testStore(t)
	write(t, s, func(tx *state.Tx) error {
		return errors.Join(
			tx.EnsureNode(&wire.Node{ID: idSess, Node: "host"}),
			tx.EnsureService("n1", &wire.NodeService{ID: "m", Service: "mine"}),
			tx.EnsureService("n1", &wire.NodeService{ID: "p", Service: "mine", Kind: wire.ServiceKindConnectProxy, Proxy: wire.ConnectProxyConfig{DestinationServiceName: "web"}}),
			tx.EnsureService("n1", &wire.NodeService{ID: "renamed", Service: "mine"}),
			tx.EnsureCheck(&wire.HealthCheck{Node: "n1", CheckID: "stale", ServiceID: "renamed"}),
			tx.EnsureService("n1", &wire.NodeService{ID: "renamed", Service: "web"}))
	})
	check := func(id string) []wire.Request {
		return bothWays(nil, &wire.HealthCheck{CheckID: id, ServiceID: "m", ServiceName: "mine"})
	}
	node := func(id, name string) []wire.Request {
		return []wire.Request{
			&wire.RegisterRequest{ID: id, Node: name, Address: "a"},
			txnOf(wire.TxnOp{Node: &wire.TxnNodeOp{Verb: wire.CatalogSet, Node: wire.Node{ID: id, Node: name}}}),
		}
	}
	for name, tt := range map[string]struct {
		writes []wire.Request
		also   string // the permission that the caller lacks
	}{
		"new_check":            {check("new"), ""},
		"own_maintenance":      {check("_service_maintenance:m"), ""},
		"check_ID":             {check("c1"), "web"},
		"check_ID_case":        {check("C1"), "web"},
		"check_after_a_rename": {append(check("stale"), &wire.DeregisterRequest{Node: "n1", CheckID: "stale"}), "web"},
		"node_check_ID":        {check("SerfHealth"), "n1"},
		"node_maintenance_ID":  {check("_node_maintenance"), "n1"},
		"other_maintenance_ID": {check("_service_maintenance:w1"), "n1"},
		"service_ID_case":      {bothWays(&wire.NodeService{ID: "W1", Service: "mine"}, nil), "web"},
		"proxy_ID":             {bothWays(&wire.NodeService{ID: "p", Service: "mine"}, nil), "web"},
		"service_without_ID":   {[]wire.Request{txnOf(wire.TxnOp{Service: &wire.TxnServiceOp{Verb: wire.CatalogDelete, Node: "n1"}})}, "n1"},
		"node_name_case":       {append(node("", "N2"), &wire.DeregisterRequest{Node: "N2"}, &wire.DeregisterRequest{Node: "N2", CheckID: "c2"}), "n2"},
		"node_ID_folding":      {node(idSess, "ho\u017ft"), "host"},
		"node_locality":        {[]wire.Request{&wire.RegisterRequest{Datacenter: "dc1", Node: "n2", Address: "10.0.0.2", Locality: &wire.Locality{Zone: "z"}}}, "n2"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, args := range tt.writes {
				rights := allowOnly{"mine": true, "N2": true, "ho\u017ft": true, "": true}
				env := &Env{View: s.View(), Rights: rights}
				if err := prepareCatalogWrite(env, args); tt.also != "" && !strings.Contains(cmp.Or(err, errors.ErrUnsupported).Error(), "Permission denied") {
					t.Errorf("%T without %q: err = %v, want a denial", args, tt.also, err)
				}
				rights[tt.also] = true
				if err := prepareCatalogWrite(env, args); err != nil {
					t.Errorf("%T with %q: %v", args, tt.also, err)
				}
			}
		})
	}
}

func TestRegistrationsAndTransactionsAreValidatedAlike(t *testing.T) {
	env := &Env{View: testStore(t).View(), Rights: orEverything(nil)}
	for want, writes := range map[string][]wire.Request{
		"PeerName":          append(bothWays(&wire.NodeService{Service: "s", PeerName: "x"}, nil), bothWays(nil, &wire.HealthCheck{CheckID: "c", PeerName: "x"})...),
		"control character": append(bothWays(&wire.NodeService{ID: "w1", Service: "a\n"}, nil), bothWays(nil, &wire.HealthCheck{CheckID: "a\n"})...),
		"NUL":               append(bothWays(&wire.NodeService{Service: "\x00"}, nil), bothWays(nil, &wire.HealthCheck{CheckID: "\x00"})...),
		"only one of":       {txnOf(wire.TxnOp{KV: &wire.TxnKVOp{Verb: wire.KVSet, DirEnt: wire.DirEntry{Key: "k"}}, Service: &wire.TxnServiceOp{}})},
	} {
		for _, args := range writes {
			if err := prepareCatalogWrite(env, args); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%T: err = %v, want %q", args, err, want)
			}
		}
	}
}

func TestClaimedIDs(t *testing.T) {
	view := testStore(t).View()
	check := func(id string) []wire.Request {
		writes := bothWays(nil, &wire.HealthCheck{CheckID: id})
		register := writes[0].(*wire.RegisterRequest)
		register.Checks = wire.HealthChecks{register.Check} // as prepared
		return append(writes, &wire.DeregisterRequest{Node: "N1", CheckID: strings.ToUpper(id)})
	}
	groups := [][]wire.Request{
		check("a"), check("b"),
		append(bothWays(&wire.NodeService{ID: "a"}, nil), &wire.DeregisterRequest{Node: "n1", ServiceID: "A"}),
		{&wire.RegisterRequest{Node: "x", ID: idSess}, txnOf(wire.TxnOp{Node: &wire.TxnNodeOp{Node: wire.Node{Node: "y", ID: idSess}}})},
	}
	for i, group := range groups {
		for j, others := range groups {
			for _, other := range others {
				shared := slices.ContainsFunc(ClaimedIDs(view, group[0]), func(id string) bool { return slices.Contains(ClaimedIDs(view, other), id) })
				if shared != (i == j) {
					t.Errorf("%+v and %+v wait for each other: %t", group[0], other, shared)
				}
			}
		}
	}
}

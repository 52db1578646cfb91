package quota

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// A transaction never takes the shortcut for small instances, so it shows what the limits allow.
func TestRegistrationsAndTransactionsHaveTheSameSizeLimits(t *testing.T) {
	view, random := state.NewStore().View(), rand.New(rand.NewPCG(1, 2))
	text := func() string { return strings.Repeat("x", random.IntN(1<<random.IntN(19))) }
	shortcuts, rejections := 0, 0
	for i := range 500 {
		r := &wire.RegisterRequest{Node: "n", Address: text(), Service: &wire.NodeService{ID: "s", Service: "s", Address: text(), Tags: []string{text()}}}
		ops := wire.TxnOps{
			{Node: &wire.TxnNodeOp{Verb: wire.CatalogSet, Node: wire.Node{Node: r.Node, Address: r.Address}}},
			{Service: &wire.TxnServiceOp{Verb: wire.CatalogSet, Node: r.Node, Service: *r.Service}},
		}
		for id := range random.IntN(4) {
			c := wire.HealthCheck{Node: r.Node, CheckID: fmt.Sprint(id), ServiceID: r.Service.ID, Notes: text()}
			r.Checks, ops = append(r.Checks, &c), append(ops, &wire.TxnOp{Check: &wire.TxnCheckOp{Verb: wire.CatalogSet, Check: c}})
		}
		switch got, want := limitSizes(view, r), limitSizes(view, &wire.TxnRequest{Ops: ops}); {
		case fmt.Sprint(got) != fmt.Sprint(want):
			t.Fatalf("case %d: got %v, want %v", i, got, want)
		case got != nil:
			rejections++
		case isSmallAndNew(view, r):
			shortcuts++
		}
	}
	if shortcuts < 50 || rejections < 50 {
		t.Errorf("the cases have only %d shortcuts and %d rejections", shortcuts, rejections)
	}
}

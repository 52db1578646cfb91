package endpoint

import (
	"fmt"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// TestManyMeta registers a service with more pairs of metadata than Consul allows. The log entry must say that they are allowed, because
// each server that applies it has a limit of its own.
func TestManyMeta(t *testing.T) {
	meta := map[string]string{}
	for i := range 65 {
		meta[fmt.Sprint("k", i)] = "v"
	}
	store := state.NewStore()
	index := uint64(0)
	apply := func(do func(*state.Tx) error) error {
		index++
		return store.Update(index, noon, do)
	}
	for _, most := range []int{0, 65, 64} {
		env := &Env{View: store.View(), Rights: orEverything(nil), Now: noon, ServiceMaxMeta: most}
		svc := wire.NodeService{ID: "web", Service: "web", Meta: meta}
		register := &wire.RegisterRequest{Node: "n", Address: "a", Service: &svc}
		txn := &wire.TxnRequest{Ops: wire.TxnOps{{Service: &wire.TxnServiceOp{Verb: wire.CatalogSet, Node: "n", Service: svc}}}}
		_, err := prepareRegister(env, register, nil)
		var reply wire.TxnResponse
		if _, fatal := prepareTxn(env, txn, &reply); fatal != nil {
			t.Fatal(fatal)
		}
		if allowed := most == 65; (err == nil) != allowed || (len(reply.Errors) == 0) != allowed || allowed && (!register.ManyMeta || !txn.ManyMeta) {
			t.Errorf("limit %d: %v, %v, marked %t and %t", most, err, reply.Errors, register.ManyMeta, txn.ManyMeta)
		}
		if err != nil && !strings.Contains(err.Error(), "limits.service_max_meta") {
			t.Errorf("%v names no setting", err)
		}
	}
	for _, allowed := range []bool{false, true} {
		err := apply(func(tx *state.Tx) error {
			tx.AllowManyMeta(allowed)
			return tx.EnsureRegistration(&wire.RegisterRequest{Node: "n", Address: "a", Service: &wire.NodeService{ID: "web", Service: "web", Meta: meta}})
		})
		if (err == nil) != allowed {
			t.Errorf("a log entry that allows it: %t; %v", allowed, err)
		}
	}
}

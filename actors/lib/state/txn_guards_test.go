package state

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/wire"
)

// lockCase generates transactions on two locks and three sessions. Each session has its own node, service and check.
type lockCase struct{ *rand.Rand }

var lockSessions = []string{"a", "b", "c"}

func (c lockCase) key() string     { return []string{"l/1", "l/2"}[c.IntN(2)] }
func (c lockCase) session() string { return lockSessions[c.IntN(len(lockSessions))] }

func (c lockCase) keyOp(verb wire.KVOp) *wire.TxnOp {
	return &wire.TxnOp{KV: &wire.TxnKVOp{Verb: verb, DirEnt: wire.DirEntry{Key: c.key(), Session: c.session()}}}
}

// invalidation returns one of the operations that invalidate a session.
func (c lockCase) invalidation() *wire.TxnOp {
	s := c.session()
	return []*wire.TxnOp{
		{Session: &wire.TxnSessionOp{Verb: wire.CatalogDelete, Session: wire.Session{ID: s}}},
		{Node: &wire.TxnNodeOp{Verb: wire.CatalogDelete, Node: wire.Node{Node: s}}},
		{Node: &wire.TxnNodeOp{Verb: wire.CatalogSet, Node: wire.Node{Node: "renamed-" + s, ID: lockNodeID(s)}}},
		{Service: &wire.TxnServiceOp{Verb: wire.CatalogDelete, Node: s, Service: wire.NodeService{ID: "web"}}},
		{Check: &wire.TxnCheckOp{Verb: wire.CatalogDelete, Check: wire.HealthCheck{Node: s, CheckID: "alive"}}},
		{Check: &wire.TxnCheckOp{Verb: wire.CatalogSet, Check: wire.HealthCheck{Node: s, CheckID: "alive", Status: wire.HealthCritical}}},
	}[c.IntN(6)]
}

func lockNodeID(session string) string { return "00000000-0000-0000-0000-00000000000" + session }

func (c lockCase) ops() (ops wire.TxnOps) {
	for range c.IntN(4) {
		ops = append(ops, []*wire.TxnOp{
			c.invalidation(), c.invalidation(), c.keyOp(wire.KVLock), c.keyOp(wire.KVUnlock), c.keyOp(wire.KVDelete), c.keyOp(wire.KVDeleteCAS),
			{KV: &wire.TxnKVOp{Verb: wire.KVDeleteTree, DirEnt: wire.DirEntry{Key: "l/"}}},
		}[c.IntN(7)])
	}
	return append(ops, c.keyOp(wire.KVLock))
}

func (c lockCase) populate(tx *Tx) (err error) {
	for _, s := range lockSessions {
		err = errors.Join(err, tx.EnsureRegistration(&wire.RegisterRequest{
			Node: s, ID: lockNodeID(s), Service: &wire.NodeService{ID: "web", Service: "web"},
			Check: &wire.HealthCheck{Node: s, CheckID: "alive", ServiceID: "web", Status: wire.HealthPassing},
		}))
		session := &wire.Session{ID: s, Node: s, NodeChecks: []string{"alive"}, LockDelay: time.Duration(c.IntN(4)) * time.Second}
		if c.IntN(2) == 0 {
			session.Behavior = wire.SessionKeysDelete
		}
		err = errors.Join(err, tx.SessionCreate(session))
	}
	tx.Txn(wire.TxnOps{c.keyOp(wire.KVLock), c.keyOp(wire.KVLock)})
	return err
}

// TestGuardLocks compares guarded transactions with a model that checks the lock delay before each lock operation. Sessions are
// invalidated in the transaction, and between the leader's check and the entry.
func TestGuardLocks(t *testing.T) {
	tier.Long(t)
	outcomes := map[string]int{}
	for seed := range uint64(4000) {
		c, store := lockCase{rand.New(rand.NewPCG(seed, 0))}, NewStore()
		if err := store.Update(1, noon, c.populate); err != nil {
			t.Fatal(err)
		}
		ops := c.ops()
		guarded := store.View().GuardLocks(ops)
		if c.IntN(2) == 0 {
			_ = store.Update(2, noon, func(tx *Tx) error { tx.Txn(wire.TxnOps{c.invalidation()}); return nil })
		}
		try := func(ops wire.TxnOps) (results wire.TxnResults, errs wire.TxnErrors) {
			_ = store.Update(3, noon, func(tx *Tx) error { results, errs = tx.Txn(ops); return errors.New("discard") })
			return results, errs
		}
		delayed := false
		_ = store.Update(3, noon, func(tx *Tx) error {
			for _, op := range ops {
				delayed = delayed || op.KV != nil && op.KV.Verb == wire.KVLock && tx.LockDelay(op.KV.DirEnt.Key).After(noon)
				tx.Txn(wire.TxnOps{op})
			}
			return errors.New("discard")
		})

		want, wantErrs := try(ops)
		got, errs := try(guarded)
		switch {
		case len(wantErrs) == 0 && delayed:
			outcomes["delayed"]++
			if len(errs) == 0 || errs[0].OpIndex >= len(ops) || !slices.Contains([]string{LockDelayError("l/1").Error(), LockDelayError("l/2").Error()}, errs[0].What) {
				t.Fatalf("seed %d: errors %v, want a lock delay error", seed, errs)
			}
		case !reflect.DeepEqual(got, want) || !reflect.DeepEqual(errs, wantErrs):
			t.Fatalf("seed %d: results %v and errors %v, want %v and %v", seed, got, errs, want, wantErrs)
		default:
			outcomes[fmt.Sprint("guarded=", len(guarded) > len(ops), " succeeded=", len(errs) == 0)]++
		}

		var unmarked wire.TxnOps // what a server that does not know the Guard field applies
		for _, op := range guarded {
			if op.KV != nil {
				op = &wire.TxnOp{KV: &wire.TxnKVOp{Verb: op.KV.Verb, DirEnt: op.KV.DirEnt}}
			}
			unmarked = append(unmarked, op)
		}
		if _, old := try(unmarked); (len(old) == 0) != (len(errs) == 0) {
			t.Fatalf("seed %d: errors %v, but %v on a server of an earlier release", seed, errs, old)
		}
	}
	if len(outcomes) != 5 {
		t.Errorf("the cases do not cover all five outcomes: %v", outcomes)
	}
}

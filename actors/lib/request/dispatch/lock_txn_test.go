package dispatch_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func (s *server) applyTxn(body []byte) messages.Applied {
	var req wire.TxnRequest
	if err := wire.Decode(body, 1<<20, &req); err != nil {
		panic(err)
	}
	s.index++
	var reply wire.TxnResponse
	_ = s.store.Update(s.index, time.Now(), func(tx *state.Tx) error {
		if reply.Results, reply.Errors = tx.Txn(req.Ops); len(reply.Errors) > 0 {
			return errors.New("the reply contains the errors")
		}
		return nil
	})
	return messages.Applied{Index: s.index, Result: reply}
}

// TestLockInTransaction: session a holds the lock when the leader checks b's transaction, and loses it before the entry is applied.
func TestLockInTransaction(t *testing.T) {
	for name, tt := range map[string]struct {
		meanwhile      func(*state.Tx)
		errors, holder string
	}{
		"nothing":     {func(*state.Tx) {}, `[op 0: failed to lock key "k", lock is already held]`, "a"},
		"invalidated": {func(tx *state.Tx) { tx.SessionDestroy("a") }, `[op 0: failed to lock key "k" due to lock delay]`, ""},
		"released":    {func(tx *state.Tx) { _, _ = tx.KVSUnlock(&wire.DirEntry{Key: "k", Session: "a"}) }, `[]`, "b"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := lockServer(t)
				s.held = nil
				if !<-s.acquire(t.Context(), "a") {
					t.Fatal("a did not get the lock")
				}
				s.held = func(e *messages.ApplyEntry) {
					s.held = nil
					s.index++
					_ = s.store.Update(s.index, time.Now(), func(tx *state.Tx) error { tt.meanwhile(tx); return nil })
					e.Answer(s.apply(e.Entry))
				}
				args := &wire.TxnRequest{Ops: wire.TxnOps{{KV: &wire.TxnKVOp{Verb: wire.KVLock, DirEnt: wire.DirEntry{Key: "k", Session: "b"}}}}}
				var reply wire.TxnResponse
				err := dispatch.Write(t.Context(), s.inv.As(anonymous), endpoint.TxnApply, args, &reply)
				if holder := s.store.View().LockHolder("k"); err != nil || fmt.Sprint(reply.Errors) != tt.errors || holder != tt.holder {
					t.Errorf("error %v, errors %v, holder %q; want errors %s, holder %q", err, reply.Errors, holder, tt.errors, tt.holder)
				}
				if len(args.Ops) != 1 {
					t.Errorf("the request has %d operations afterwards", len(args.Ops))
				}
			})
		})
	}
}

// TestLockIsBoundToItsTerm: the entry carries the term in which the lock delay was checked.
func TestLockIsBoundToItsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, written := lockServer(t)
		s.status.Publish(&messages.RaftStatus{State: messages.Leader, LeaderID: "me", Ready: true, Term: 7})
		got := s.acquire(t.Context(), "a")
		entry := (*written)[0]
		entry.Answer(s.apply(entry.Entry))
		if !<-got || entry.Term != 7 {
			t.Errorf("the entry has term %d, want 7 and the lock", entry.Term)
		}
	})
}

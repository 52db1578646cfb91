package quota

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestConditions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t, messages.Quotas{StateMaxBytes: 10000}, txn(kv(wire.KVSet, "a", 9000)))
		want := func(when string, cfg *messages.Quotas, causes string) {
			t.Helper()
			if got := actortest.Causes(l.Conditions(cfg, l.store.View)); got != causes {
				t.Errorf("%s: got %q, want %q", when, got, causes)
			}
		}
		reject := func(size int, causes string) {
			t.Helper()
			if err := l.admit(t, txn(kv(wire.KVSet, "b", size))); !errors.Is(err, ErrExceeded) {
				t.Fatalf("got %v", err)
			}
			want("rejected", &l.quotas, causes)
		}
		reject(20000, "")
		reject(2000, "state-full")
		want("limit removed", new(messages.Quotas), "")
		reject(2000, "state-full")
		time.Sleep(rejectionShown + time.Second)
		want("no more writes", &l.quotas, "")
		reject(2000, "state-full")
		if err := l.apply(txn(kv(wire.KVDelete, "a", 0))); err != nil {
			t.Fatal(err)
		}
		want("data deleted", &l.quotas, "")
	})
}

func TestTruncatedOutputIsNoCondition(t *testing.T) {
	l := newLeader(t, messages.Quotas{StateMaxBytes: 1}, register(web("1"), check("c", wire.HealthPassing, "")))
	if err := l.admit(t, register(web("1"), check("c", wire.HealthPassing, text(4000)))); err != nil {
		t.Fatal(err)
	}
	if got := l.Conditions(&l.quotas, l.store.View); got != nil {
		t.Errorf("got %v", got)
	}
}

package dispatch_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestRestoreBetweenTwoReads restores a snapshot after a client has read a key and before it waits for
// a change. The indexes of the snapshot are smaller than the one that the client has.
func TestRestoreBetweenTwoReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		put := func(s *state.Store, index uint64, value string) {
			err := s.Update(index, time.Time{}, func(tx *state.Tx) error { tx.KVSSet(&wire.DirEntry{Key: "k", Value: []byte(value)}); return nil })
			if err != nil {
				t.Fatal(err)
			}
		}
		var store atomic.Pointer[state.Store]
		store.Store(state.NewStore())
		var status messages.Published[messages.RaftStatus]
		status.Publish(&messages.RaftStatus{State: messages.Leader, Ready: true})
		inv := dispatch.New(dispatch.Config{
			Datacenter: "dc1", Status: &status, View: func() *state.View { return store.Load().View() },
			Follow: func(q *querycache.Query) { go q.Follow(t.Context()) },
		})
		read := func(index uint64) (value string, next uint64, waited time.Duration) {
			t.Helper()
			start := time.Now()
			args := &wire.KeyRequest{Key: "k", QueryOptions: wire.QueryOptions{AllowStale: true, MinQueryIndex: index, MaxQueryTime: time.Minute}}
			var reply wire.IndexedDirEntries
			if err := dispatch.Read(t.Context(), inv.As(anonymous), endpoint.KVGet, args, &reply); err != nil || len(reply.Entries) != 1 {
				t.Fatal(reply, err)
			}
			return string(reply.Entries[0].Value), reply.Index, time.Since(start)
		}

		put(store.Load(), 12, "new")
		_, index, _ := read(0)
		archive := state.NewStore()
		put(archive, 5, "old")
		archive.TakeOverAt(14)
		store.Swap(archive).Abandon()
		value, index, waited := read(index)
		if value != "old" || waited > 0 {
			t.Errorf("after %s the client has the value %q", waited, value)
		}
		if _, _, waited := read(index); waited < time.Minute {
			t.Errorf("the next read with index %d waits %s for a change", index, waited)
		}
	})
}

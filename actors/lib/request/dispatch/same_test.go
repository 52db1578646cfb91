package dispatch_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-metrics"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestSame checks when the answer to a read is also that to the next one. A blocking query whose time is over has
// to wait again. Otherwise its client would ask without a pause.
func TestSame(t *testing.T) {
	for _, tt := range []struct {
		name string
		opts wire.QueryOptions
		want bool
	}{
		{"read", wire.QueryOptions{AllowStale: true}, true},
		{"blocking_query", wire.QueryOptions{AllowStale: true, MaxStaleDuration: time.Minute, MinQueryIndex: 1}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := state.NewStore()
				put := func(index uint64) {
					err := store.Update(index, time.Time{}, func(tx *state.Tx) error { tx.KVSSet(&wire.DirEntry{Key: "k", Flags: index}); return nil })
					if err != nil {
						t.Fatal(err)
					}
				}
				put(1)
				var status messages.Published[messages.RaftStatus]
				status.Publish(&messages.RaftStatus{State: messages.Leader, Ready: true})
				inv := dispatch.New(dispatch.Config{
					Datacenter: "dc1", Status: &status, View: store.View, Follow: func(q *querycache.Query) { go q.Follow(t.Context()) },
				})
				result, err := dispatch.ReadShared(t.Context(), inv.As(anonymous), endpoint.KVGet, &wire.KeyRequest{Key: "k", QueryOptions: tt.opts}, true)
				if err != nil {
					t.Fatal(err)
				}
				if got := result.Same(t.Context()); got != tt.want {
					t.Errorf("before a write: %v, want %v", got, tt.want)
				}
				put(2)
				if result.Same(t.Context()) {
					t.Error("the same after a write")
				}
			})
		})
	}
}

// TestCachedReadsAreCounted repeats a lookup until its answer keeps the counters, and then parks one.
func TestCachedReadsAreCounted(t *testing.T) {
	sink, cfg := metrics.NewInmemSink(time.Hour, time.Hour), metrics.DefaultConfig("")
	cfg.EnableHostname, cfg.EnableRuntimeMetrics = false, false
	if _, err := metrics.NewGlobal(cfg, sink); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = metrics.NewGlobal(cfg, &metrics.BlackholeSink{}) })
	var status messages.Published[messages.RaftStatus]
	status.Publish(&messages.RaftStatus{
		State: messages.Leader, Ready: true, LocalReadIndex: func() (messages.ReadIndex, bool) { return messages.ReadIndex{}, true },
	})
	a := dispatch.New(dispatch.Config{Datacenter: "dc1", Status: &status, View: state.NewStore().View, Follow: func(*querycache.Query) {}}).As(anonymous)
	args := &wire.ServiceSpecificRequest{ServiceName: "web"}
	for range 9 {
		if _, err := dispatch.ReadShared(t.Context(), a, endpoint.HealthServiceNodes, args, true); err != nil {
			t.Fatal(err)
		}
	}
	if args.MinQueryIndex = 1; dispatch.ReadLater(t.Context(), a, endpoint.HealthServiceNodes, args) == nil {
		t.Fatal("the blocking query does not wait")
	}
	for _, name := range []string{"rpc.query", "health.service.query;service=web", "health.service.not-found;service=web"} {
		n := 0
		for _, interval := range sink.Data() {
			if counter, ok := interval.Counters[name]; ok {
				n += counter.Count
			}
		}
		if n != 10 {
			t.Errorf("%s is %d, want 10", name, n)
		}
	}
}

package dispatch_test

import (
	"testing"
	"time"

	"github.com/hashicorp/go-metrics"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestCachedReadsAreCounted repeats a lookup until its answer keeps the counters, and then lets one block.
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
	args.MinQueryIndex, args.MaxQueryTime = 1, time.Millisecond
	if _, err := dispatch.ReadShared(t.Context(), a, endpoint.HealthServiceNodes, args, true); err != nil {
		t.Fatal(err)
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

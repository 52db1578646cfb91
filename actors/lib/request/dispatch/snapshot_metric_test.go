package dispatch_test

import (
	"testing"
	"time"

	"github.com/hashicorp/go-metrics"

	"github.com/actor-consul/consul/messages/wire"
)

// TestSnapshotIsCounted: an archive counts when it was read to its end, and not when the client gives up.
func TestSnapshotIsCounted(t *testing.T) {
	sink, cfg := metrics.NewInmemSink(time.Hour, time.Hour), metrics.DefaultConfig("")
	cfg.EnableHostname, cfg.EnableRuntimeMetrics = false, false
	if _, err := metrics.NewGlobal(cfg, sink); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = metrics.NewGlobal(cfg, &metrics.BlackholeSink{}) })
	k := newSnapshotAgent(t, false)
	k.lead()
	if _, _, err := k.save(t, wire.SnapshotRequest{}); err != nil {
		t.Fatal(err)
	}
	abandoned, err := k.inv.As(anonymous).Snapshot(t.Context(), &wire.SnapshotRequest{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = abandoned.Archive.Read(make([]byte, 1))
	_ = abandoned.Archive.Close()
	if n := sink.Data()[0].Counters["snapshot.saved"].Count; n != 1 {
		t.Errorf("%d archives are counted, want 1", n)
	}
}

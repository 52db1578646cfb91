package host

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

func TestDiskCondition(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	for name, tc := range map[string]struct {
		disk           disk
		previous, want statusrpc.Cause
	}{
		"crowded laptop":  {disk{size: 1000 * gib, available: 2 * gib}, "", ""},
		"small and empty": {disk{size: 8 * mib, available: 7 * mib, inodes: 50, inodesUsed: 10}, "", ""},
		"no limits":       {disk{}, "", ""},
		"low":             {disk{size: 20 * gib, available: 900 * mib}, "", condition.DiskLow},
		"barely better":   {disk{size: 20 * gib, available: 1100 * mib}, condition.DiskLow, condition.DiskLow},
		"full":            {disk{size: 20 * gib, available: 60 * mib}, condition.DiskLow, condition.DiskFull},
		"no inodes":       {disk{size: gib, available: gib, inodes: 1000, inodesUsed: 1000}, "", condition.DiskFull},
		"read-only":       {disk{size: gib, available: gib, readOnly: true}, "", condition.DataDirUnusable},
	} {
		if got := tc.disk.condition(tc.previous).Cause; got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestHungFileSystem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys, responds := actortest.System(t), make(chan struct{})
		supervisor := actortest.NewProbe(t, sys, "conditions")
		var calls, available atomic.Int64
		_, parent := actortest.Parent[any](t, sys, New(Config{
			Logger: zap.NewNop(), DataDir: "/data", Conditions: condition.Reporter{Supervisor: supervisor.Address[messages.Supervisor](sys)},
			readDisk: func(string) (*disk, error) {
				calls.Add(1)
				<-responds
				return &disk{size: 100, available: float64(available.Load())}, nil
			},
		}), Name)
		actortest.AwaitReady(t, parent)
		want := func(causes string) {
			t.Helper()
			time.Sleep(10 * time.Second)
			if got := actortest.Causes(supervisor.LastConditions()); got != causes {
				t.Errorf("got %q, want %q", got, causes)
			}
		}
		if want("data-dir-unusable"); calls.Load() != 1 {
			t.Errorf("%d goroutines wait for the disk", calls.Load())
		}
		close(responds)
		want("disk-full")
		available.Store(50)
		want("")
	})
}

package authority

import (
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/rotation"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages/wire"
)

func (d *datacenter) regenerate() error {
	return dispatch.Do(d.Context(), d.access(), dispatch.ConnectCARotate, &wire.CARequest{Datacenter: d.name}, new(struct{}))
}

func TestRegenerate(t *testing.T) {
	pair(t, func(w *world, dc1, dc2 *datacenter) {
		for range 2 {
			before, was := w.sidecars(nil, dc1, dc2), dc1.ca()
			w.must(dc1.regenerate())
			w.connected(2, time.Second, before, dc1, dc2)
			dc2.follows(dc1)
			if is := dc1.ca(); is.Active().ID == was.Active().ID || !reflect.DeepEqual(is.Config.Config, was.Config.Config) {
				w.Errorf("the root is unchanged, or the configuration has become %v", is.Config.Config)
			}
			for d, want := range map[*datacenter]string{dc1: "still in progress", dc2: "in the primary datacenter, dc1"} {
				if err := d.regenerate(); err == nil || !strings.Contains(err.Error(), want) {
					w.Errorf("%s: got %v, want %q", d.name, err, want)
				}
			}
			time.Sleep(rotation.Interval)
			synctest.Wait()
		}
		if err := rotation.Check(dc2.ca().Config, dc2.ca().Roots, time.Now()); err == nil || !strings.Contains(err.Error(), "primary datacenter's root") {
			w.Errorf("the public state of a secondary gives %v", err)
		}
	})
}

// TestRegenerateInterrupted loses the leader at each log entry of a rotation. The old and the new key have the same ID.
func TestRegenerateInterrupted(t *testing.T) {
	for entry := range 4 {
		pair(t, func(w *world, dc1, dc2 *datacenter) {
			before := w.sidecars(nil, dc1, dc2)
			dc1.crashIn.Store(int64(entry + 1))
			if dc1.regenerate() == nil {
				w.Errorf("the rotation has no entry %d", entry+1)
			}
			dc1 = w.start("dc1", "dc1", short)
			w.connected(2, maxBackoff, before, dc1, dc2)
			time.Sleep(rotation.Interval)
			synctest.Wait()
			before = w.sidecars(nil, dc1, dc2)
			w.must(dc1.regenerate())
			w.connected(2, time.Second, before, dc1, dc2)
		})
	}
}

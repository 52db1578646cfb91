package gossip

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// TestForceLeaveOfARestoredNode names a node that is only in the catalog, where it stays healthy for another minute.
func TestForceLeaveOfARestoredNode(t *testing.T) {
	for prune, accepted := range map[bool]bool{false: true, true: false} {
		inVirtualTime(t, 1, func(t *testing.T, at []*memTransport) {
			var removed atomic.Bool
			cfg, restored := configOn(at[0], "a", "consul"), time.Now()
			cfg.Deregister = func(context.Context, string, secret.Text) (string, error) {
				if time.Since(restored) < time.Minute {
					return wire.HealthPassing, nil
				}
				removed.Store(true)
				return wire.HealthCritical, nil
			}
			_, err := do(t, start(t, cfg), &messages.ForceLeave{Node: "old", Prune: prune})
			time.Sleep(3 * time.Minute)
			synctest.Wait()
			if (err == nil) != accepted || removed.Load() != accepted {
				t.Errorf("prune: %t, deregistered: %t, error: %v", prune, removed.Load(), err)
			}
		})
	}
}

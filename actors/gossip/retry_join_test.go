package gossip

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
)

func reloadRetryJoin(a *agent, to messages.RetryJoin) {
	a.actor.Tell(&messages.Reconfigure{RetryJoin: map[messages.Pool]messages.RetryJoin{messages.LAN: to}})
}

// failingSource counts the attempts, each of which takes the given time.
func failingSource(name string, takes time.Duration, attempts *atomic.Int32) messages.RetryJoin {
	find := func(ctx context.Context) ([]string, error) {
		attempts.Add(1)
		select {
		case <-time.After(takes):
		case <-ctx.Done():
		}
		return nil, errors.New("unavailable")
	}
	return messages.RetryJoin{Sources: []messages.AgentSource{{Name: name, Find: find}}}
}

func TestReloadsKeepTheRetryInterval(t *testing.T) {
	for name, takes := range map[string]time.Duration{"between attempts": 0, "during an attempt": 10 * time.Second} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, 1, func(t *testing.T, at []*memTransport) {
				cfg := configOn(at[0], "a", "node")
				cfg.RetryInterval = 5 * time.Second
				a := start(t, cfg)
				var attempts atomic.Int32
				for i := range 4 {
					reloadRetryJoin(a, failingSource(fmt.Sprint(i), takes, &attempts))
					time.Sleep(2100 * time.Millisecond)
				}
				time.Sleep(time.Minute)
				synctest.Wait()
				attempts.Store(0)
				time.Sleep(10 * (takes + cfg.RetryInterval))
				synctest.Wait()
				if got := attempts.Load(); got != 10 {
					t.Errorf("%d attempts, want 10", got)
				}
			})
		})
	}
}

func TestReloadDuringTheLastAttemptJoins(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, at []*memTransport) {
		cfg := configOn(at[0], "a", "node")
		cfg.RetryJoin, cfg.RetryMax = failingSource("slow", 5*time.Second, new(atomic.Int32)), 1
		a, b := start(t, cfg), start(t, serverOn(at[1], "b", "B"))
		reloadRetryJoin(a, messages.RetryJoin{Addresses: []string{b.address()}})
		time.Sleep(5500 * time.Millisecond)
		wantPool(t, a, "B", "a b")
	})
}

package local

import (
	"testing"
	"testing/synctest"
	"time"

	catalogstate "github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestSyncAfterRejoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		must(t, s, web("a"))
		s.want(t, "at the start", "node", "a")
		deregister := func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.store = catalogstate.NewStore()
		}
		deregister()
		s.local.Tell(&messages.PoolRejoined{})
		time.Sleep(rejoinSpread)
		s.want(t, "after the rejoin", "node", "a")

		deregister()
		time.Sleep(2 * time.Second)
		s.want(t, "after a late deregistration by the leader", "node", "a")

		s.registerOutside(t, &wire.RegisterRequest{
			Node: nodeName, SkipNodeUpdate: true, Check: &wire.HealthCheck{Node: nodeName, CheckID: wire.SerfCheckID, Status: wire.HealthPassing},
		})
		before := s.readCount()
		time.Sleep(syncInterval)
		if reads := s.readCount() - before; reads != 1 {
			t.Errorf("%d reads after the leader marked the node alive, want 1", reads)
		}
	})
}

func poolOfSize(members int) *messages.Published[messages.PoolView] {
	pool := new(messages.Published[messages.PoolView])
	pool.Publish(&messages.PoolView{Members: make([]messages.Member, members)})
	return pool
}

func TestRejoinSyncsAreSpread(t *testing.T) {
	const members = 5000
	a := &localActor{cfg: Config{Pool: poolOfSize(members)}}
	perSecond := map[time.Duration]int{}
	for range members {
		perSecond[a.rejoinDelay().Truncate(time.Second)]++
	}
	for second, syncs := range perSecond {
		if syncs > 1500 || second >= 5*time.Second {
			t.Errorf("%d syncs after %s", syncs, second)
		}
	}
}

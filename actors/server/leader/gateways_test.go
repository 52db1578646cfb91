package leader

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/go-memdb"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestKeepGateways repeats a write that has failed, and then waits for a change.
func TestKeepGateways(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys := actortest.System(t)
		writes := make(chan struct{}, 9)
		refused := false
		raft := actortest.NewProbeFunc(t, sys, "raft", func(ctx actor.Context) bool {
			msg, ok := ctx.Message().(*messages.ApplyEntry)
			if !ok {
				return false
			}
			if !refused {
				refused = true
				msg.Refuse(errors.New("not now"))
				return true
			}
			writes <- struct{}{}
			msg.Settle(messages.Applied{}, nil)
			return true
		})
		changed := make(chan struct{})
		looks := 0
		store := state.NewStore()
		var status messages.Published[messages.RaftStatus]
		status.Publish(&messages.RaftStatus{State: messages.Leader})
		terms := leading.Tracker{Raft: raft.Address[messages.Raft](sys), Status: &status, Begin: func(term *leading.Term) {
			lan := new(messages.Published[messages.PoolView])
			go reconcileGateways(term, Config{LAN: lan, Datacenter: "dc1", View: store.View, Gateways: func(_ *state.View, ws memdb.WatchSet, _ time.Time) ([]*wire.ConfigEntryRequest, error) {
				if looks++; len(writes) > 0 {
					ws.Add(changed)
					return nil, nil
				}
				return []*wire.ConfigEntryRequest{{Op: wire.ConfigEntryDelete, Entry: &wire.ServiceIntentions{Kind: wire.IntentionKind, Name: "x"}}}, nil
			}}, zap.NewNop())
		}}
		terms.Sync()
		defer terms.Stop()
		time.Sleep(time.Minute)
		synctest.Wait()
		if len(writes) != 1 || looks != 3 {
			t.Errorf("%d writes after %d looks, want 1 after 3", len(writes), looks)
		}
		close(changed)
		store.Advance(1)
		time.Sleep(time.Minute)
		synctest.Wait()
		if looks != 4 {
			t.Errorf("%d looks after a change, want 4", looks)
		}
	})
}

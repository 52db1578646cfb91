package session

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// backlog stands for many messages: the actor is busy until the channel is closed.
type backlog chan struct{}

func TestRenewalsDoNotDelayOtherExpiries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, sys := &fixture{t: t}, actortest.System(t)
		s.store.Store(state.NewStore())
		s.write(func(tx *state.Tx) error {
			return tx.EnsureRegistration(&wire.RegisterRequest{Node: "n", Address: "10.0.0.1"})
		})
		s.write(func(tx *state.Tx) error { return tx.SessionCreate(&wire.Session{ID: "renewed", Node: "n", TTL: "1h"}) })
		s.write(func(tx *state.Tx) error { return tx.SessionCreate(&wire.Session{ID: "dead", Node: "n", TTL: "10s"}) })
		s.status.Publish(&messages.RaftStatus{State: messages.Leader, Term: 2})
		raft := actortest.NewProbeFunc(t, sys, "raft", func(ctx actor.Context) bool {
			s.apply(ctx.Message().(*messages.ApplyEntry))
			return true
		})
		inner := New(Config{Logger: zap.NewNop(), Datacenter: "dc1", Raft: raft.Address[messages.Raft](sys), Status: &s.status, View: s.view})()
		busy := actor.ReceiveFunc(func(ctx actor.Context) {
			if b, ok := ctx.Message().(backlog); ok {
				<-b
				return
			}
			inner.Receive(ctx)
		})
		to := actortest.Spawn[any](t, sys, func() actor.Actor { return busy }, Name)
		synctest.Wait()

		before, after := make(backlog), make(backlog)
		defer close(after)
		to.Tell(before)
		to.Tell(&messages.RenewSession{ID: "renewed", TTL: time.Hour})
		time.Sleep(time.Minute)
		to.Tell(after)
		close(before)
		synctest.Wait()
		if _, all := s.view().Sessions(nil); len(all) != 1 || all[0].ID != "renewed" {
			t.Errorf("%d sessions remain, want only the renewed one", len(all))
		}
	})
}

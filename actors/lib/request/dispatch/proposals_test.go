package dispatch

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
)

func TestProposalsAreAwaitedUntilFinished(t *testing.T) {
	var finished atomic.Bool
	proposed, errPending := make(chan *messages.ApplyEntry, 1), errors.New("an entry is pending")
	sys := actortest.System(t)
	raft := actortest.NewProbeFunc(t, sys, "raft", func(ctx actor.Context) bool {
		switch msg := ctx.Message().(type) {
		case *messages.ApplyEntry:
			proposed <- msg
		case *messages.AwaitEntries:
			if finished.Swap(false) {
				msg.Answer(messages.Unit{})
			} else {
				msg.Refuse(errPending)
			}
		}
		return true
	}).Address[messages.Raft](sys)

	var p proposals
	ctx, giveUp := context.WithCancel(t.Context())
	returned := make(chan error, 1)
	propose := func() *messages.ApplyEntry {
		go func() {
			_, err := p.apply(ctx, raft, &messages.ApplyEntry{})
			returned <- err
		}()
		return <-proposed
	}
	expect := func(when string, want error) {
		t.Helper()
		if err := p.await(t.Context(), raft); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", when, err, want)
		}
	}

	propose().Answer(messages.Applied{})
	<-returned
	expect("after an applied entry", nil)
	propose()
	expect("with an entry in flight", errPending)
	giveUp()
	<-returned
	expect("after its client has given up", errPending)
	expect("after a failed wait", errPending)
	finished.Store(true)
	expect("when the entry is finished", nil)
	expect("after a successful wait", nil)
}

package dispatch

import (
	"context"
	"sync/atomic"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
)

// proposals counts the clients' log entries that may not be applied yet. While there are none, a write that changes nothing needs
// no message to the raft actor.
type proposals struct {
	inFlight atomic.Int64
	failed   atomic.Uint64 // since the start; Raft may still apply such an entry, for example if its client has given up
	awaited  atomic.Uint64 // how many of the failed entries are known to be finished
}

// apply proposes an entry, and waits for its result.
func (p *proposals) apply(ctx context.Context, raft ask.Address[messages.Raft], msg *messages.ApplyEntry) (messages.Applied, error) {
	p.inFlight.Add(1)
	defer p.inFlight.Add(-1)
	applied, err := ask.Do(ctx, raft, msg)
	if err != nil {
		p.failed.Add(1)
	}
	return applied, err
}

// await waits until all earlier entries are applied or have failed.
func (p *proposals) await(ctx context.Context, raft ask.Address[messages.Raft]) error {
	idle := p.inFlight.Load() == 0 // loaded first, because an entry counts as failed before it leaves inFlight
	failed := p.failed.Load()
	if idle && failed == p.awaited.Load() {
		return nil
	}
	_, err := ask.Do(ctx, raft, &messages.AwaitEntries{})
	if err == nil {
		p.awaited.Store(failed)
	}
	return err
}

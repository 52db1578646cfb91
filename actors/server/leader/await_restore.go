package leader

import (
	"context"
	"fmt"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// rejoinAfterRestore is how long the leader waits for the snapshot's client agents to find the new servers. It covers two attempts
// of retry_join. Marking a node as failed would invalidate its sessions.
const rejoinAfterRestore = time.Minute

// restoreGrace returns how much of rejoinAfterRestore remains.
func (a *leaderActor) restoreGrace() time.Duration {
	if a.cfg.WaitEnded == nil {
		return 0
	}
	return max(0, time.Until(a.cfg.WaitEnded().Add(rejoinAfterRestore)))
}

// prepareRestore makes the cluster wait for a restore, and creates the tokens that can authorize it. The marker must be the first
// entry: a state with any other entry counts as data, which is never hidden.
func prepareRestore(ctx context.Context, term *leading.Term, cfg Config) error {
	if !cfg.View().AwaitsRestore() {
		marker := &wire.SystemMetadataEntry{Key: state.MetadataAwaitRestore, Value: "true"}
		request := &wire.SystemMetadataRequest{Datacenter: cfg.Datacenter, Op: wire.SystemMetadataUpsert, Entry: marker}
		if err := propose(ctx, term, wire.SystemMetadataRequestType, request); err != nil {
			return fmt.Errorf("record the wait for a restore: %w", err)
		}
	}
	if err := cfg.Initialize(ctx, term); err != nil {
		return err
	}
	cfg.Raft.Tell(&messages.LeaderReady{Term: term.Number()}) // last, so that a held restore finds its token
	return nil
}

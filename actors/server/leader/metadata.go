package leader

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// writeMetadata writes the missing system metadata that determines how later log entries are applied. Without it, config entries
// are not checked for conflicts, services get no virtual IPs, and Consul servers ignore intentions. It must complete before the
// leader accepts writes, so it proposes its entries directly.
func writeMetadata(ctx context.Context, term *leading.Term, cfg Config) error {
	if err := migrateIntentions(ctx, term, cfg.View(), cfg.Datacenter); err != nil {
		return fmt.Errorf("migrate legacy intentions to config entries: %w", err)
	}
	missing := cfg.View().MissingMetadata(cfg.VirtualIPs)
	failed := make([]error, len(missing))
	var running sync.WaitGroup
	for i, entry := range missing { // concurrently, so that Raft can commit them in one batch
		request := &wire.SystemMetadataRequest{Datacenter: cfg.Datacenter, Op: wire.SystemMetadataUpsert, Entry: entry}
		running.Go(func() { failed[i] = propose(ctx, term, wire.SystemMetadataRequestType, request) })
	}
	running.Wait()
	if err := errors.Join(failed...); err != nil {
		return fmt.Errorf("write the system metadata: %w", err)
	}
	return nil
}

// migrateIntentions moves intentions from the table that Consul used before version 1.9 to config entries. Clearing the table
// also sets the intention format.
func migrateIntentions(ctx context.Context, term *leading.Term, view *state.View, datacenter string) error {
	if !view.IntentionsNeedMigration() {
		return nil
	}
	for _, entry := range configentry.IntentionEntries(view.TableIntentions()) {
		configentry.Normalize(entry)
		request := &wire.ConfigEntryRequest{Datacenter: datacenter, Op: wire.ConfigEntryUpsert, Entry: entry}
		if err := propose(ctx, term, wire.ConfigEntryRequestType, request); err != nil {
			return err
		}
	}
	return propose(ctx, term, wire.IntentionRequestType, &wire.IntentionRequest{Datacenter: datacenter, Op: wire.IntentionDeleteAll})
}

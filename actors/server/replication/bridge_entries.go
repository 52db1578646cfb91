package replication

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/state/entryplan"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

var errPartial = errors.New("the replication token cannot read all config entries, so none are deleted locally: the token needs service_prefix \"\" with policy and intentions = \"read\", and mesh = \"read\"")

// replicateEntries compares the config entries whenever the primary datacenter changes one, until ctx is canceled.
func (r *replicator) replicateEntries(ctx context.Context, b *backups) {
	loop := watch.Loop[*wire.IndexedGenericConfigEntries]{
		Pause: pause, Wait: compareInterval,
		Ask: func(ctx context.Context, opts wire.QueryOptions) (*wire.IndexedGenericConfigEntries, uint64, error) {
			if opts.MinQueryIndex == 0 {
				opts.AllowStale = false // the previous leader may have replicated more than a follower there has
			}
			reply := new(wire.IndexedGenericConfigEntries)
			args := &wire.ConfigEntryListAllRequest{Kinds: configentry.ReplicatedKinds, Datacenter: r.Primary, QueryOptions: opts}
			err := r.Read(ctx, &endpoint.ConfigEntryListAll, args, reply)
			return reply, reply.Index, err
		},
		Use: func(ctx context.Context, reply *wire.IndexedGenericConfigEntries, _ uint64) error {
			return r.syncEntries(ctx, reply, b)
		},
		Failed: func(_ context.Context, err error, inARow int) time.Duration {
			r.report(outcome{subject: configEntries, err: err})
			return retryAfter(inARow, err)
		},
	}
	loop.Run(ctx)
}

// syncEntries makes the local entries equal to the reply. Entries that cannot be replicated are reported, but are not an error: a
// backoff would delay all other entries.
func (r *replicator) syncEntries(ctx context.Context, reply *wire.IndexedGenericConfigEntries, b *backups) error {
	view := r.View()
	_, stored := view.AllConfigEntries(nil)
	consulVersions := r.LAN.Load().ConsulVersions()
	kinds, withheld := replicatedKinds(consulVersions)
	local, target := entryplan.SetOf(stored, kinds), entryplan.SetOf(reply.Entries, kinds)
	// The anonymous token is not told when something is hidden from it.
	complete := !reply.ResultsFilteredByACLs && (!r.ACL || r.DefaultAllow || r.Tokens.Load().Has(messages.TokenForReplication))
	var problems []error
	if !complete {
		target, problems = local.With(target), append(problems, errPartial)
	} else if unknown, err := r.unknownToPrimary(ctx, kinds, local, target); err != nil {
		return err
	} else if len(unknown) > 0 {
		target = target.With(entryplan.SetOf(stored, unknown))
	}
	if waiting := entryplan.SetOf(reply.Entries, withheld); len(waiting) > 0 {
		problems = append(problems, fmt.Errorf("%s must wait until every server of this datacenter supports that kind; upgrade or remove the older Consul servers",
			waiting.Ordered()[0]))
	}
	plan := entryplan.New(view, local, target, entryplan.Options{WithConsul: len(consulVersions) > 0})
	if complete && plan.Err != nil { // in an incomplete list, a chain may be invalid only because an entry is hidden
		problems = append(problems, inconsistency(reply.Entries))
	}
	if err := b.protect(ctx, configEntries, reply.Index, lostEntries(local, plan.Reached)); err != nil {
		return err
	}
	for _, request := range plan.Writes {
		if err := r.writeEntry(ctx, request); err != nil {
			return fmt.Errorf("write %s/%s: %w", request.Entry.GetKind(), request.Entry.GetName(), err)
		}
	}
	if complete && plan.Err == nil {
		b.synced(configEntries, reply.Index)
	}
	r.report(outcome{subject: configEntries, index: reply.Index, err: errors.Join(append(problems, plan.Err)...)})
	return nil
}

// unknownToPrimary returns the kinds that have local entries, and that the primary datacenter's version does not know. Its list then
// says nothing about these entries, so they stay.
func (r *replicator) unknownToPrimary(ctx context.Context, kinds []string, local, target entryplan.Set) (unknown []string, err error) {
	for _, kind := range slices.DeleteFunc(slices.Clone(kinds), func(kind string) bool { return target.Has(kind) || !local.Has(kind) }) {
		args := &wire.ConfigEntryQuery{Kind: kind, Datacenter: r.Primary, QueryOptions: wire.QueryOptions{AllowStale: true}}
		switch err := r.Read(ctx, &endpoint.ConfigEntryList, args, new(wire.IndexedConfigEntries)); {
		case err == nil:
		case errors.Is(err, wire.ErrUnknownKind):
			unknown = append(unknown, kind)
		default:
			return nil, err
		}
	}
	return unknown, nil
}

// writeEntry proposes one write. Only a check-and-set can write the status of a gateway or route.
func (r *replicator) writeEntry(ctx context.Context, request *wire.ConfigEntryRequest) error {
	request.Datacenter = r.Datacenter
	if request.Op == wire.ConfigEntryUpsert && configentry.Status(request.Entry) != nil {
		request.Op, request.Entry = wire.ConfigEntryUpsertWithStatusCAS, wire.EntryContent(request.Entry)
		if _, was := r.View().ConfigEntry(nil, request.Entry.GetKind(), request.Entry.GetName()); was != nil {
			wire.SetConfigEntryIndex(request.Entry, wire.RaftIndex{ModifyIndex: was.GetModifyIndex()})
		}
	}
	result, err := r.term.Propose(ctx, wire.ConfigEntryRequestType, request)
	if written, _ := result.(bool); err == nil && !written {
		return errors.New("the entry was changed concurrently")
	}
	return err
}

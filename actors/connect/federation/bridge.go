package federation

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// batchDelay is the delay after a write or a response, which batches further changes.
	batchDelay = 200 * time.Millisecond
	// The backoff after a failure doubles from minBackoff to maxBackoff.
	minBackoff, maxBackoff = time.Second, 8 * time.Second
	writeTimeout           = 30 * time.Second
	// compareInterval bounds each blocking query, which does not notice other content under the same index after a recovery.
	compareInterval = time.Minute
	// pruneInterval is how often the primary removes the states of datacenters that are gone, as in Consul.
	pruneInterval = time.Hour
)

// bridge does the blocking work. Its methods run on their own goroutines.
type bridge struct {
	*Config
	send func(*outcome)
}

// sendOutcome sends the actor an attempt's result, unless the work has been canceled.
func (b *bridge) sendOutcome(ctx context.Context, task string, err error) {
	if ctx.Err() != nil {
		return
	}
	if errors.Is(err, wire.ErrPermissionDenied) {
		err = fmt.Errorf("%w; the token in acl.tokens.replication needs operator = \"write\"", err)
	}
	_, gateways := b.View().MeshGateways(nil)
	harmless := !b.ThroughGateways && len(gateways) == 0
	b.send(&outcome{task: task, err: err, harmless: harmless})
	if harmless {
		err = nil
	}
	b.Conditions.Attempted(ctx, task, err)
}

// leaderBridge does the blocking work of one leadership term.
type leaderBridge struct {
	*bridge
	term *leading.Term
}

// reportGateways keeps this datacenter's federation state in sync with its catalog. A secondary compares with its replicated
// copy, so it also reports again if the primary has lost the state.
func (b *leaderBridge) reportGateways(ctx context.Context) {
	failures := 0
	watch.State(ctx, b.View, 0, func(view *state.View, ws memdb.WatchSet) watch.Rerun {
		_, states := view.FederationStates(ws)
		_, gateways := view.MeshGateways(ws)
		if view.AwaitsRestore() || !mustReport(states, gateways, b.Datacenter, b.Datacenter == b.Primary) {
			return watch.OnChange()
		}
		err := b.report(ctx, gateways)
		b.sendOutcome(ctx, "report the mesh gateways of this datacenter to the primary datacenter "+b.Primary, err)
		if err != nil {
			failures++
			return watch.After(backoff.Random(failures, minBackoff, maxBackoff))
		}
		failures = 0
		wallclock.Pause(ctx, batchDelay)
		return watch.OnChange()
	})
}

func (b *leaderBridge) report(ctx context.Context, gateways wire.CheckServiceNodes) error {
	r := &wire.FederationStateRequest{
		Datacenter: b.Primary, Op: wire.FederationStateUpsert,
		State: &wire.FederationState{Datacenter: b.Datacenter, MeshGateways: gateways, UpdatedAt: time.Now().UTC()},
	}
	if b.Datacenter == b.Primary {
		return b.write(ctx, r)
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	return b.Call(ctx, &endpoint.FederationStateApply, r, new(bool))
}

// replicateStates replicates the federation states from the primary datacenter.
func (b *leaderBridge) replicateStates(ctx context.Context) {
	task := "replicate the mesh gateways of all datacenters from the primary datacenter " + b.Primary
	loop := watch.Loop[[]*wire.FederationState]{
		Pause: batchDelay, Wait: compareInterval,
		Ask: func(ctx context.Context, opts wire.QueryOptions) ([]*wire.FederationState, uint64, error) {
			opts.AllowStale = opts.AllowStale && opts.MinQueryIndex > 0 // an earlier leader may have replicated more than a follower there has
			var reply wire.IndexedFederationStates
			err := b.Call(ctx, &endpoint.FederationStateList, &wire.DCSpecificRequest{Datacenter: b.Primary, QueryOptions: opts}, &reply)
			return reply.States, reply.Index, err
		},
		Use: func(ctx context.Context, original []*wire.FederationState, _ uint64) error {
			_, local := b.View().FederationStates(nil)
			if err := b.write(ctx, differences(local, original)...); err != nil {
				return err
			}
			b.sendOutcome(ctx, task, nil)
			return nil
		},
		Failed: func(ctx context.Context, err error, inARow int) time.Duration {
			b.sendOutcome(ctx, task, err)
			return backoff.Random(inARow, minBackoff, maxBackoff)
		},
	}
	for ctx.Err() == nil { // restart after each local snapshot restore
		untilRestored, cancel := context.WithCancel(ctx)
		restored := b.View().Abandoned()
		go func() {
			defer cancel()
			select {
			case <-restored:
			case <-untilRestored.Done():
			}
		}()
		loop.Run(untilRestored)
	}
}

// prune removes the states of datacenters that are gone.
func (b *leaderBridge) prune(ctx context.Context) {
	for wallclock.Pause(ctx, pruneInterval) {
		_, states := b.View().FederationStates(nil)
		b.sendOutcome(ctx, "remove the mesh gateways of datacenters that are gone", b.write(ctx, obsolete(states, b.Routes.Load(), b.Datacenter)...))
	}
}

// write commits requests to this datacenter's Raft log.
func (b *leaderBridge) write(ctx context.Context, requests ...*wire.FederationStateRequest) error {
	for _, r := range requests {
		r.Datacenter = b.Datacenter
		if _, err := b.term.Propose(ctx, wire.FederationStateRequestType, r); err != nil {
			return err
		}
	}
	return nil
}

package peering

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-memdb"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// retryDelay is the delay before a failed Raft write is retried.
	retryDelay = time.Second
	// maxWritesInFlight is how many log entries a job has in flight. Raft writes them to disk together.
	maxWritesInFlight = 64
)

// worker runs one job for a peering. Its methods block.
type worker struct {
	Config
	term    *leading.Term
	log     *zap.Logger
	peering *wire.Peering // as it was when the job began
	report  func(event)
	silent  string // the address whose stream last timed out
}

// awaitEntries waits until all entries already sent to Raft are applied or have failed, or until ctx is canceled.
func (w *worker) awaitEntries(ctx context.Context) {
	for {
		if _, err := ask.Do(ctx, w.Raft, &messages.AwaitEntries{}); err == nil || !wallclock.Pause(ctx, retryDelay) {
			return
		}
	}
}

// watchPeerings notifies the actor of each change to the peerings, and of a restored snapshot, until ctx is canceled.
func watchPeerings(ctx context.Context, current func() *state.View, of *leadership, tell func(any)) {
	store := current().Abandoned()
	watch.State(ctx, current, 0, func(view *state.View, ws memdb.WatchSet) watch.Rerun {
		view.Peerings(ws) // a change of its secrets comes with a write of the dialer's peering
		view.Isolation(ws)
		if view.Abandoned() == store {
			tell(&changed{of})
		} else {
			tell(&restored{of})
		}
		return watch.OnChange()
	})
}

// rejected is the error for a resource or log entry that would fail again if retried.
type rejected struct{ error }

// write commits an entry to the log. It has no timeout: the job must not compare the state again while an entry is in flight.
func (w *worker) write(ctx context.Context, t wire.MessageType, body any) error {
	_, err := w.term.Propose(ctx, t, body)
	if leading.IsRejected(err) {
		return rejected{err}
	}
	return err
}

// writeAll commits entries whose order does not matter.
func writeAll[E any](ctx context.Context, w *worker, t wire.MessageType, entries []E) error {
	for some := range slices.Chunk(entries, maxWritesInFlight) {
		var writes sync.WaitGroup
		errs := make([]error, len(some))
		for i, entry := range some {
			writes.Go(func() { errs[i] = w.write(ctx, t, entry) })
		}
		writes.Wait()
		if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
			return errs[i]
		}
	}
	return nil
}

func (w *worker) writePeering(ctx context.Context, p *wire.Peering, secrets *wire.SecretsWrite) error {
	return w.write(ctx, wire.PeeringWriteType, wire.PeeringWriteMessage.Entry(&wire.PeeringWrite{Peering: p, SecretsRequest: secrets}))
}

// writeName commits an entry that has only the name or the ID of a peering.
func (w *worker) writeName(ctx context.Context, t wire.MessageType, name string) error {
	return w.write(ctx, t, wire.PeeringNameMessage.Entry(&struct{ Name string }{name}))
}

// current returns the stored peering, for the caller to modify and write. Writing it leaves its state unchanged.
func (w *worker) current() (*wire.Peering, error) {
	p := w.View().Peering(w.peering.ID)
	if p == nil || p.Ended() {
		return nil, errEnded
	}
	p.State = 0
	return p, nil
}

// removeImports removes the data imported from an ended peering. If this cluster deleted the peering, it also removes the peering itself.
func (w *worker) removeImports(ctx context.Context) {
	for {
		err := w.tryToRemoveImports(ctx)
		w.Conditions.Attempted(ctx, "remove a terminated peering's data", err)
		if err == nil || ctx.Err() != nil {
			return
		}
		w.log.Warn("cannot remove the data imported from a terminated peering", zap.Error(err))
		if errors.As(err, new(rejected)) || !wallclock.Pause(ctx, retryDelay) {
			return
		}
	}
}

func (w *worker) tryToRemoveImports(ctx context.Context) error {
	peer := w.peering.Name
	_, nodes := w.View().Imported(peer).NodeDump(nil)
	entries := make([]*wire.DeregisterRequest, len(nodes))
	for i, n := range nodes {
		entries[i] = &wire.DeregisterRequest{PeerName: peer, Node: n.Node}
	}
	err := writeAll(ctx, w, wire.DeregisterRequestType, entries)
	if err == nil && w.View().TrustBundle(peer) != nil {
		err = w.writeName(ctx, wire.PeeringTrustBundleDeleteType, peer)
	}
	if err == nil && w.peering.State == wire.PeeringDeleting {
		err = w.writeName(ctx, wire.PeeringDeleteType, peer)
	}
	return err
}

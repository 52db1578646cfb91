package replica

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	retryMin = 250 * time.Millisecond
	retryMax = 15 * time.Second
	// retryRefused is the delay after a server has refused the method because it does not
	// know it, which it logs. The servers of Consul 1.8 and later are not asked at all.
	retryRefused = 5 * time.Minute
	// maxWait is how long a server may block a request for changes. Its answer says whether it still hears
	// from the leader.
	maxWait = 15 * time.Second
	// maxSilence is for how long that server may not have heard from the leader.
	maxSilence = 3 * time.Second
	// warnAfterDenials lets the backoff outlast the second for which the agent may still use a token's previous rules.
	warnAfterDenials = 5
)

// reader requests the catalog and its changes, and passes them to the actor. Only its own goroutine uses it.
type reader struct {
	Config
	log  *zap.Logger
	self ask.Own

	index  uint64 // up to which the copy has all changes
	digest uint64 // of the copy, as a server has confirmed it; 0: unconfirmed
	floor  uint64 // only the leader may supply a page with a lower index
	holder Holder // of the copy
	scope  uint64 // of the copy's pages

	loaded   bool // the actor has a copy to which changes can be applied
	hurry    bool // the next request does not wait for a change
	dropped  bool // there is no copy, because the servers keep no replicas or deny this agent one
	disputed bool // the log says that the servers disagree
}

// run starts after a delay, and ends with ctx.
func (r *reader) run(ctx context.Context, delay time.Duration) {
	for failures := 0; wallclock.Pause(ctx, delay); {
		step := r.follow
		if !r.loaded {
			step = r.load
		}
		err := step(ctx)
		r.report(ctx, err)
		// An outage can change what the tokens seem to allow, so only a server's response is a reason to switch.
		if (err == nil && r.holder.Reserved || err != nil && wire.IsDenied(err)) && r.Holder() != r.holder {
			r.loaded, failures = false, 0
		}
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			failures++
			delay = r.failed(ctx, err, failures)
		default:
			failures, delay = 0, 0
		}
	}
}

// report passes a result to the status. An agent may run without a replica, and the servers report a missing leader.
func (r *reader) report(ctx context.Context, err error) {
	if err != nil && (wire.IsDenied(err) || errors.Is(err, wire.ErrNoReplicas) || errors.Is(err, errCutOff)) {
		err = nil
	}
	r.Conditions.Attempted(ctx, "replicate the catalog", err)
}

func (r *reader) fallBehind(since time.Time) {
	r.hurry = true
	r.Contact.Lost(since)
}

// hearsLeader reports whether the server that sent a response is in contact with the leader.
func hearsLeader(meta *wire.QueryMeta) bool {
	return meta.LastContact <= maxSilence && (meta.KnownLeader || meta.LastContact > 0)
}

// load requests the catalog. Some pages may be newer than others, so the changes since the oldest follow. If the agent has had
// a copy, a server that lags or is cut off must not take it back in time: the leader then supplies the pages.
func (r *reader) load(ctx context.Context) error {
	r.fallBehind(time.Now())
	r.holder = r.Holder()
	all := &Update{from: r, holder: r.holder}
	for after, stale := "", true; ; {
		page, err := r.Snapshot(ctx, &wire.ReplicaSnapshotRequest{
			After: after, Partial: r.holder.Reserved, QueryOptions: wire.QueryOptions{AllowStale: stale, Token: r.holder.Token},
		})
		if err != nil {
			return err
		}
		if stale && r.floor > 0 && (page.Index < r.floor || !hearsLeader(&page.QueryMeta)) {
			stale = false
			continue
		}
		if after != "" && page.Scope != r.scope {
			return nil // the token's rules have changed, so the next step starts again
		}
		r.scope = page.Scope
		if all.pages = append(all.pages, page); len(all.pages) == 1 || page.Index < all.index {
			all.index = page.Index
		}
		if after = page.Next; after == "" {
			break
		}
	}
	if _, err := ask.Do(ctx, r.self, all); err != nil {
		return err
	}
	r.log.Debug("loaded the catalog", zap.Int("pages", len(all.pages)), zap.Uint64("index", all.index))
	r.loaded, r.dropped = true, false
	r.index, r.digest, r.floor = max(all.index, 1), 0, all.index // a request for more than 0 would not wait
	return nil
}

// follow requests the next changes, and passes them to the actor.
func (r *reader) follow(ctx context.Context) error {
	changes, err := r.requestChanges(ctx)
	if err != nil {
		return err
	}
	if changes.Scope != r.scope {
		r.log.Info("the DNS token's rules have changed; reloading the catalog")
		return r.drop(ctx)
	}
	if changes.TooOld || len(changes.Indexes) != len(changes.Entries) {
		r.Local.Tell(&messages.StateRestored{})
		r.loaded, r.floor = false, cmp.Or(changes.Latest, r.floor)
		if !changes.Differs {
			r.log.Info("the servers no longer have the missed changes, or were restored or rebuilt; reloading the catalog")
			return nil
		}
	}
	if n := len(changes.Indexes); n > 0 {
		r.floor = changes.Indexes[n-1]
		r.index = max(r.index, r.floor)
	}
	r.index = max(r.index, changes.UpTo)
	result, err := ask.Do(ctx, r.self, &Update{from: r, index: r.index, changes: changes})
	if err != nil {
		r.loaded = false
		return err
	}
	r.digest = result.digest
	if !hearsLeader(&changes.QueryMeta) {
		r.fallBehind(time.Now().Add(-changes.LastContact))
		return errCutOff
	}
	if !changes.More {
		if r.hurry = false; result.published {
			r.Contact.Current()
		}
	}
	return nil
}

var errCutOff = errors.New("the server has no contact with a leader")

// requestChanges queries any server. If that cannot continue the copy, the leader decides: the server may itself be left
// over from before a recovery, or have a shorter history of changes.
func (r *reader) requestChanges(ctx context.Context) (*wire.ReplicaChanges, error) {
	request := func(stale bool) (*wire.ReplicaChanges, error) {
		opts := wire.QueryOptions{AllowStale: stale, MinQueryIndex: r.index, MaxQueryTime: maxWait, Token: r.holder.Token}
		if r.hurry {
			opts.MaxQueryTime = 1 // 0 would be the default time
		}
		return r.Changes(ctx, &wire.ReplicaChangesRequest{Digest: r.digest, Partial: r.holder.Reserved, Scope: r.scope, QueryOptions: opts})
	}
	first, err := request(true)
	if err != nil || !first.TooOld {
		return first, err
	}
	leaders, err := request(false)
	switch {
	case err != nil || leaders.TooOld || !first.Differs || !hearsLeader(&first.QueryMeta):
	case !r.disputed:
		r.disputed = true
		metric.ReplicaMismatch.Add(1)
		r.log.Error("a follower's catalog differs from the leader's; this agent now replicates from the leader. Compare the servers with ?stale reads, and replace the one that differs",
			zap.Uint64("index", r.index))
	}
	return leaders, err
}

// failed returns when to try again.
func (r *reader) failed(ctx context.Context, err error, inARow int) time.Duration {
	r.fallBehind(time.Now().Add(-r.Hold))
	refused := wire.IsDenied(err)
	unknown := !refused && wire.IsUnknownMethod(err)
	if unknown || errors.Is(err, wire.ErrNoReplicas) {
		pause := retryMax
		if unknown {
			pause = retryRefused
		}
		if !r.dropped {
			r.log.Info("forwarding every DNS query to the servers: they run HashiCorp Consul, which does not support catalog replication")
		}
		if err = r.drop(ctx); err == nil {
			return pause
		}
	}
	if refused && inARow > 1 { // the copy gets no more changes, and the servers can be reached
		_ = r.drop(ctx) // the next failure tries again
	}
	switch {
	case refused && inARow == warnAfterDenials && r.holder.Reserved:
		r.log.Warn("forwarding every DNS query to the servers: a server runs an earlier release, which replicates the catalog "+
			"only to a token that can read all nodes and services; upgrade the servers", zap.Error(err))
	case refused && inARow == warnAfterDenials:
		r.log.Warn("forwarding every DNS query to the servers: none of this agent's tokens can read all nodes and services: "+
			"set acl.enabled and acl.default_policy as on the servers, and acl.tokens.dns to a token from `consul acl token create -templated-policy=builtin/dns`", zap.Error(err))
	case !refused && inARow == 1:
		r.log.Warn("cannot receive catalog updates; serving the last known state", zap.Error(err))
	}
	return backoff.Random(inARow, retryMin, retryMax)
}

// drop has the actor drop the copy of the catalog, because the servers do not update it.
func (r *reader) drop(ctx context.Context) error {
	if !r.dropped {
		if _, err := ask.Do(ctx, r.self, &Update{from: r}); err != nil {
			return err
		}
	}
	r.loaded, r.dropped = false, true
	return nil
}

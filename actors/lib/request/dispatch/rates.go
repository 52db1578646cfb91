package dispatch

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// serverBurst is how many seconds of its rate a server executes at once, as in Consul.
const serverBurst = 10

// rates has the state of the configured limits. It is replaced, not changed.
type rates struct {
	messages.RequestLimits
	client, reads, writes *fair.Rate // nil: no limit
}

// Limit puts new limits on requests in force.
func (inv *Invoker) Limit(l messages.RequestLimits) {
	old := cmp.Or(inv.rates.Load(), new(rates))
	inv.rates.Store(&rates{
		RequestLimits: l,
		client:        fair.NewRate(l.ClientRate, float64(l.ClientBurst), old.client),
		reads:         fair.NewRate(l.ReadRate, l.ReadRate*serverBurst, old.reads),
		writes:        fair.NewRate(l.WriteRate, l.WriteRate*serverBurst, old.writes),
	})
}

// limited returns an error if the request exceeds a limit of this agent. It counts the request.
// There is no limit for the actors of the agent itself, because the cluster depends on them.
func (r *invocation) limited(ctx context.Context) error {
	method := r.method.Name()
	if _, outside := r.caller.Secret(); !outside || r.is(endpoint.NoLimit) {
		return nil
	}
	now := r.rates.Load()
	if r.cfg.Client {
		if now.client == nil || r.staysLocal() || now.client.Allow(r.rateCaller(ctx)) {
			return nil
		}
		metric.ClientExceeded.Add(1)
		return r.cfg.Refusals.Explain("limits.rpc_rate", r.rateCaller(ctx), wire.ErrRPCRateExceeded)
	}
	if now.Mode == "" || now.Mode == "disabled" || r.is(endpoint.NoServerLimit) {
		return nil
	}
	write := r.is(endpoint.LimitedAsWrite) || !r.args.IsRead() && !r.is(endpoint.LimitedAsRead)
	limit, setting, bucket := "global/read", "limits.request_limits.read_rate", now.reads
	if write {
		limit, setting, bucket = "global/write", "limits.request_limits.write_rate", now.writes
	}
	if bucket == nil {
		return nil
	}
	caller := r.rateCaller(ctx)
	allowed := bucket.Allow(caller)
	if r.limitBatch(bucket, caller); allowed {
		return nil
	}
	metric.RPCLimitExceeded.With(limit, r.method.Name(), now.Mode).Add(1)
	switch {
	case now.Mode != "enforcing":
		r.cfg.Refusals.Log(setting, "requests exceed a limit that is not enforced", zap.Stringer("caller", caller), zap.String("method", method))
		return nil
	case write && r.cfg.Status.Load().Leads():
		return r.cfg.Refusals.Explain(setting, caller, wire.ErrRetryLater)
	}
	return r.cfg.Refusals.Explain(setting, caller, wire.ErrRetryElsewhere)
}

// staysLocal reports whether a client agent serves the request from its replica, without calling a server.
func (r *invocation) staysLocal() bool {
	return r.replicaMayAnswer() && (r.replicaIsCurrent() || len(r.servers(r.cfg.Datacenter)) == 0)
}

// explainOverload names the caller if a full queue, such as Raft's, has rejected the request.
func (r *invocation) explainOverload(err error) error {
	if r.share == nil || !errors.Is(err, messages.ErrOverloaded) || r.is(endpoint.Background) {
		return err
	}
	return r.cfg.Refusals.Explain("queue of "+r.method.Name(), r.share.Caller(), err)
}

// limitBatch counts a batch's reads after the first, and drops the reads that exceed the limit. The agent forwards them separately.
func (r *invocation) limitBatch(bucket *fair.Rate, caller fair.Caller) {
	batch, ok := r.args.(*wire.ServiceDigestsRequest)
	for i := 1; ok && i < min(len(batch.Reads), wire.MaxServiceDigests); i++ {
		if !bucket.Allow(caller) {
			batch.Reads = batch.Reads[:i]
		}
	}
}

// longestQuery returns how long another server may let a blocking query wait.
func (inv *Invoker) longestQuery(asked time.Duration) time.Duration {
	least := inv.leastQueryTime(asked)
	return least + least/jitterFraction
}

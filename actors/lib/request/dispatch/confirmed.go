package dispatch

import (
	"context"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxBatchDelay limits how long a batch waits for the previous one, so that a distant or hung server delays a read only once.
	maxBatchDelay = 2 * time.Millisecond
	// quickFailure is the time within which a batch must fail for its reads to be forwarded. After that, they get its error.
	quickFailure = 100 * time.Millisecond

	// After a miss, a token's reads of that service are forwarded for a backoff between these bounds.
	minMissBackoff = 100 * time.Millisecond
	maxMissBackoff = time.Minute
	// maxMisses limits the backoffs that an agent remembers.
	maxMisses = 16 << 10

	// maxSelectionBytes keeps a full batch far below a server's request size limit. Each string counts with selectionOverhead.
	maxSelectionBytes = 1 << 10
	selectionOverhead = 32
)

// readConfirmed serves a linearizable health read from a client agent's replica, if the leader's result for the caller's token has
// the same digest. The response is then the leader's, so neither the replica's age nor this agent's ACL settings matter. If done is
// false, the read must be forwarded.
func (r *invocation) readConfirmed(ctx context.Context) (done bool, err error) {
	read, ok := r.confirmable()
	if !ok {
		return false, nil
	}
	t := r.confirmations.join(r.Access, read)
	if t.batch == nil {
		return false, nil
	}
	want, err := r.confirmations.await(ctx, t)
	if err != nil {
		return true, err
	}
	var answer *querycache.Answer
	if err := r.share.Run(ctx, func() { answer = r.replicaAnswer(ctx, want.SHA256) }); err != nil {
		return true, err
	}
	if r.confirmations.record(t, answer != nil); answer == nil {
		metric.ReplicaUnconfirmed.Add(1)
		return false, nil
	}
	metric.ReplicaConfirmed.Add(1)
	r.confirmed = answer
	*r.reply.(wire.Reply).Meta() = wire.QueryMeta{Index: want.Index, KnownLeader: true, ConsistencyLevel: optionsOf(r.args).ConsistencyLevel()}
	return true, nil
}

// confirmable returns the read as a selection, if that describes it completely and a confirmation is likely. A filter is excluded
// because it could delay its batch for seconds.
func (r *invocation) confirmable() (read wire.ServiceSelection, ok bool) {
	args, ok := r.args.(*wire.ServiceSpecificRequest)
	switch {
	case !ok, !r.shares, r.method.Name() != endpoint.HealthServiceNodes.Name(), args.ServiceName == "",
		args.AllowStale, args.UseCache, args.MinQueryIndex > 0, args.Filter != "", args.HealthFilterType != wire.HealthFilterNone,
		args.Connect, args.Ingress, args.MergeCentralConfig, args.PeerName != "", args.Source.Node != "",
		r.cfg.View().LastIndex() == 0, r.replicaAge() > 0,
		slices.ContainsFunc(r.servers(r.cfg.Datacenter), func(s messages.Server) bool { return s.Consul }): // they log unknown methods
		return read, false
	}
	read = wire.ServiceSelection{Service: args.ServiceName, Tags: args.Tags(), NodeMeta: args.NodeMetaFilters}
	size := len(read.Service)
	for _, tag := range read.Tags {
		size += len(tag) + selectionOverhead
	}
	for key, value := range read.NodeMeta {
		size += len(key) + len(value) + 2*selectionOverhead
	}
	return read, size <= maxSelectionBytes
}

// replicaAnswer returns the replica's answer to the read, without ACL filtering, if it has the given digest. Otherwise it returns nil.
func (r *invocation) replicaAnswer(ctx context.Context, digest string) *querycache.Answer {
	if digest == "" {
		return nil
	}
	unfiltered, _ := acl.ClassOf(acl.Everything)
	q := r.answers.Query(querycache.Reader{Class: unfiltered}, &endpoint.HealthServiceNodes, r.args)
	if q == nil {
		return nil
	}
	if answer := q.Answer(ctx, 0); answer.Err == nil && digestOf(answer) == digest {
		return answer
	}
	return nil
}

// confirmations collects each caller's concurrent reads into calls of serviceDigests.
type confirmations struct {
	seed maphash.Seed

	mu          sync.Mutex
	latest      map[acl.Caller]*digestBatch // until its call returns
	misses      map[uint64]miss             // by ticket.key
	pausedUntil time.Time                   // because a server lacks the method
}

func newConfirmations() *confirmations {
	return &confirmations{seed: maphash.MakeSeed(), latest: map[acl.Caller]*digestBatch{}, misses: map[uint64]miss{}}
}

// digestBatch is one call of serviceDigests.
type digestBatch struct {
	// confirmations.mu protects these fields.
	reads     []wire.ServiceSelection
	sealed    bool // set before the call is sent: a later read could otherwise miss a write that preceded it
	abandoned int  // reads whose clients have given up

	cancel context.CancelFunc
	done   chan struct{} // closed once results and err are set

	results []wire.ServiceDigest
	err     error
}

// miss is the backoff of one caller's reads of one service.
type miss struct {
	count int
	until time.Time
}

// ticket is a read's place in a batch.
type ticket struct {
	batch    *digestBatch // nil during a backoff
	position int
	key      uint64 // a hash of the caller and the service
	misses   int    // consecutive misses before this read
}

// join adds a read to its caller's next batch.
func (c *confirmations) join(a Access, read wire.ServiceSelection) ticket {
	secret, _ := a.caller.Secret()
	key, now := maphash.Comparable(c.seed, [2]string{secret, read.Service}), time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	missed := c.misses[key]
	if now.Before(missed.until) || now.Before(c.pausedUntil) {
		return ticket{}
	}
	b := c.latest[a.caller]
	if previous := b; b == nil || b.sealed || len(b.reads) == wire.MaxServiceDigests {
		ctx, cancel := context.WithCancel(context.Background())
		b = &digestBatch{cancel: cancel, done: make(chan struct{})}
		c.latest[a.caller] = b
		go c.send(ctx, a.Sharing(nil), b, previous)
	}
	b.reads = append(b.reads, read)
	return ticket{batch: b, position: len(b.reads) - 1, key: key, misses: missed.count}
}

// send forwards a batch like any other read, with the same retries and timeouts.
func (c *confirmations) send(ctx context.Context, a Access, b, previous *digestBatch) {
	defer close(b.done)
	defer b.cancel()
	if previous != nil {
		select {
		case <-previous.done:
		case <-time.After(maxBatchDelay):
		}
	}
	c.mu.Lock()
	b.sealed = true
	c.mu.Unlock()

	began, reply := time.Now(), new(wire.ServiceDigests)
	r := &invocation{Access: a, method: serviceDigests, args: &wire.ServiceDigestsRequest{Datacenter: a.cfg.Datacenter, Reads: b.reads}, reply: reply}
	err := r.identify()
	if err == nil {
		err = r.forwardToServer(ctx)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err == nil:
		b.results = reply.Results
	case wire.IsUnknownMethod(err):
		c.pausedUntil = time.Now().Add(maxMissBackoff)
	case wire.IsDenied(err), time.Since(began) > quickFailure:
		b.err = err
	}
	if c.latest[a.caller] == b {
		delete(c.latest, a.caller)
	}
}

// await returns the leader's result for a read, or the zero value if there is none. The last read to give up cancels the call.
func (c *confirmations) await(ctx context.Context, t ticket) (wire.ServiceDigest, error) {
	b := t.batch
	select {
	case <-b.done:
		if t.position < len(b.results) {
			return b.results[t.position], nil
		}
		return wire.ServiceDigest{}, b.err
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if b.abandoned++; b.abandoned == len(b.reads) {
		b.sealed = true
		b.cancel()
	}
	return wire.ServiceDigest{}, context.Cause(ctx)
}

// record updates a read's backoff. Concurrent misses count as one.
func (c *confirmations) record(t ticket, confirmed bool) {
	if confirmed && t.misses == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if confirmed {
		delete(c.misses, t.key)
		return
	}
	if len(c.misses) >= maxMisses {
		clear(c.misses)
	}
	c.misses[t.key] = miss{count: t.misses + 1, until: time.Now().Add(backoff.Delay(t.misses+1, minMissBackoff, maxMissBackoff))}
}

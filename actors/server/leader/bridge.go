package leader

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// establish waits until every entry that earlier leaders committed is applied on this
// server, writes the system metadata, reports to raft that the leader is ready, and
// initializes the datacenter. Client writes are held until that report. It runs on its own goroutine.
func establish(term *leading.Term, cfg Config) (awaitsRestore bool, err error) {
	ctx, begun := term.Context(), time.Now()
	if _, err := ask.Do(ctx, cfg.Raft, &messages.Barrier{}); err != nil {
		return false, err
	}
	metric.LeaderBarrier.Since(begun)
	if cfg.AwaitsRestore != nil && cfg.AwaitsRestore() {
		return true, prepareRestore(ctx, term, cfg)
	}
	if cfg.View != nil {
		if err := writeMetadata(ctx, term, cfg); err != nil {
			return false, err
		}
	}
	cfg.Raft.Tell(&messages.LeaderReady{Term: term.Number()})
	if cfg.Initialize == nil {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	return false, cfg.Initialize(ctx, term)
}

// writer writes changes to the catalog. It blocks, so it runs on its own goroutine.
type writer struct {
	log        *zap.Logger
	lan        *messages.Published[messages.PoolView]
	register   func(context.Context, *wire.RegisterRequest) error
	deregister func(context.Context, *wire.DeregisterRequest) error
	setCheck   func(context.Context, *wire.HealthCheck) error
}

// write applies the changes in order. It continues after a failed change and returns all
// errors.
func (w writer) write(ctx context.Context, changes []*change) error {
	var failed error
	for _, c := range changes {
		if c.failed != "" && w.isAlive(c.failed) { // it has returned during the confirmation or the earlier writes
			continue
		}
		w.log.Info(c.logLine, logFields(c)...)
		if err := w.writeOne(ctx, c); err != nil {
			failed = errors.Join(failed, err)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return failed
}

func (w writer) isAlive(name string) bool {
	pool := w.lan.Load()
	if pool == nil {
		return false
	}
	m, known := pool.Member(name)
	return known && m.Status == messages.MemberAlive
}

// logFields returns the node, service and check that a change is about.
func logFields(c *change) []zap.Field {
	switch {
	case c.check != nil:
		return []zap.Field{logfield.Node(c.check.Node)}
	case c.register != nil:
		return []zap.Field{logfield.Node(c.register.Node), logfield.Address(c.register.Address)}
	default:
		return []zap.Field{logfield.Node(c.deregister.Node), logfield.Service(c.deregister.ServiceID), logfield.Check(c.deregister.CheckID)}
	}
}

func (w writer) writeOne(ctx context.Context, c *change) error {
	defer metric.LeaderReconcileMember.Since(time.Now())
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if c.check != nil {
		return w.setCheck(ctx, c.check)
	}
	if c.register != nil {
		return w.register(ctx, c.register)
	}
	return w.deregister(ctx, c.deregister)
}

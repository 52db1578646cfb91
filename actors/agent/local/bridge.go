package local

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// callTimeout limits each call to the catalog.
const callTimeout = 30 * time.Second

// A semaphore is held by one goroutine at a time. Unlike with a mutex, a goroutine stops
// waiting for it when a context ends.
type semaphore chan struct{}

func newSemaphore() semaphore { return make(semaphore, 1) }

// acquire waits until the semaphore is free or ctx ends. After success, the caller must
// release it.
func (s semaphore) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s semaphore) release() { <-s }

// fetch reads what the catalog has of the node. It is called on a goroutine.
func fetch(ctx context.Context, name string, read func(context.Context) (*wire.NodeServices, wire.HealthChecks, error)) (remoteState, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	node, checks, err := read(ctx)
	if err != nil {
		return remoteState{}, err
	}
	return newRemoteState(name, node, checks), nil
}

// catalogWriter makes all writes to the catalog. It is shared by the instances of the
// actor: a write of the previous instance ends before the next one begins, and a
// withdrawn node is never written again.
type catalogWriter struct {
	register   func(context.Context, *wire.RegisterRequest) error
	deregister func(context.Context, *wire.DeregisterRequest) error
	report     func(context.Context, *wire.RegisterRequest) error
	tokens     *messages.Published[messages.AgentTokens]

	sem       semaphore
	withdrawn atomic.Bool // no further writes are allowed
	ctx       context.Context
	cancel    context.CancelFunc
}

func newCatalogWriter(cfg *Config) *catalogWriter {
	c := &catalogWriter{register: cfg.Register, deregister: cfg.Deregister, report: cfg.Report, tokens: cfg.Tokens, sem: newSemaphore()}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// execute makes the writes of a plan and returns their outcomes. It goes on after a
// write that is refused. It stops when no server can be reached, when ctx ends and when
// the node is withdrawn.
func (c *catalogWriter) execute(ctx context.Context, plan syncPlan) (done []outcome) {
	if plan.node != nil {
		err := c.write(ctx, plan.node)
		done = append(done, outcome{plan.node, err})
		switch {
		case err == nil:
		case wire.IsDenied(err) || overQuota(err):
			plan.others = plan.withoutNode()
		default:
			return done
		}
	}
	return c.reportUnwritten(ctx, plan.reports, c.writeAll(ctx, plan.others, done))
}

// reportUnwritten sends the reports for the checks that no write has delivered. The health tag covers failed reports.
func (c *catalogWriter) reportUnwritten(ctx context.Context, reports []*write, done []outcome) []outcome {
	written, rejected := map[string]bool{}, false
	for _, o := range done {
		rejected = rejected || o.err != nil && (wire.IsDenied(o.err) || overQuota(o.err))
		for _, check := range o.write.checks {
			written[check.def.CheckID] = written[check.def.CheckID] || o.err == nil
		}
	}
	for _, w := range reports {
		if c.report == nil || !rejected || written[w.checks[0].def.CheckID] {
			continue
		}
		err := c.write(ctx, w)
		if done = append(done, outcome{w, err}); err != nil && !overQuota(err) && !errors.Is(err, endpoint.ErrIDTaken) {
			break // the others would fail too
		}
	}
	return done
}

func (c *catalogWriter) writeAll(ctx context.Context, writes []*write, done []outcome) []outcome {
	for _, w := range writes {
		err := c.write(ctx, w)
		done = append(done, outcome{w, err})
		switch {
		case err == nil:
			done = c.writeAll(ctx, w.followUps, done)
		case overQuota(err) || needsMeshWrite(err):
			done = c.writeAll(ctx, w.fallbacks, done)
		case failsAllWrites(err) || ctx.Err() != nil:
			return done
		}
	}
	return done
}

func (c *catalogWriter) write(ctx context.Context, w *write) error {
	if err := c.sem.acquire(ctx); err != nil {
		return err
	}
	defer c.sem.release()
	if c.withdrawn.Load() {
		return messages.ErrLeaving
	}
	if err := ctx.Err(); err != nil { // acquire may succeed after a restart, when the new instance has already written newer data
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	if w.byAgent {
		return c.report(ctx, w.register)
	}
	if r := w.register; r != nil {
		r.Token = c.tokenOf(r.Token, w.fromConfig)
		return c.registerAsOwner(ctx, r)
	}
	w.deregister.Token = c.tokenOf(w.deregister.Token, w.fromConfig)
	err := c.deregister(ctx, w.deregister)
	if errors.Is(err, endpoint.ErrUnknownService) || errors.Is(err, endpoint.ErrUnknownCheck) {
		return nil // the response to a token without node:write if the catalog does not have the ID
	}
	return err
}

// tokenOf returns the token of a registration. It is empty for the agent's default token.
func (c *catalogWriter) tokenOf(own string, fromConfig bool) string {
	if own == "" && fromConfig {
		return c.tokens.Load().Secret(messages.TokenForDefinitions)
	}
	return own
}

// registerAsOwner writes a registration. The agent owns the IDs on its node, so it removes any entry that a different service has
// written to the catalog under one of them. That takes only node:write: the agent's token need not be able to read the entry.
func (c *catalogWriter) registerAsOwner(ctx context.Context, r *wire.RegisterRequest) error {
	err := c.register(ctx, r)
	evict := func(k kind, id string, entry wire.DeregisterRequest) {
		entry.Datacenter, entry.Node = r.Datacenter, r.Node
		if endpoint.IsIDTaken(err, string(k), id) && c.deregister(ctx, &entry) == nil {
			err = c.register(ctx, r)
		}
	}
	if r.Service != nil {
		evict(kindService, r.Service.ID, wire.DeregisterRequest{ServiceID: r.Service.ID})
	}
	for _, check := range r.Checks { // in the order in which servers authorize them
		evict(kindCheck, check.CheckID, wire.DeregisterRequest{CheckID: check.CheckID})
	}
	return err
}

// withdraw deregisters the node within budget. The caller has set withdrawn, so no
// other write begins. A write that is already running could register the node again. It
// may take half of the budget, and is then cancelled.
func (c *catalogWriter) withdraw(r *wire.DeregisterRequest, budget time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), budget)
	defer cancel()
	cancelRunning := time.AfterFunc(budget/2, c.cancel)
	defer cancelRunning.Stop()
	if err := c.sem.acquire(ctx); err != nil {
		return errors.New("timed out waiting for an in-flight catalog write")
	}
	defer c.sem.release()
	cancelRunning.Stop()
	return c.deregister(ctx, r)
}

// failsAllWrites reports whether all further writes would fail for the same reason.
func failsAllWrites(err error) bool {
	for _, cause := range []error{messages.ErrNoLeader, wire.ErrNoLeader, wire.ErrNoServers, messages.ErrUnavailable, messages.ErrLeaving} {
		if errors.Is(err, cause) {
			return true
		}
	}
	return false
}

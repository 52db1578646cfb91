package grpc

import (
	"errors"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/actors/connect/grpc/delta"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/lib/util/threads"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	minWatchBackoff, maxWatchBackoff = time.Second, 15 * time.Second
	// spareCores is how many cores are never used to build xDS resources, so that a mesh-wide change does not stall Raft.
	spareCores = 1
)

// buildSlots is a semaphore that limits how many configurations are built concurrently.
type buildSlots chan struct{}

func newBuildSlots() buildSlots { return make(buildSlots, max(threads.Max()-spareCores, 1)) }

// update applies an update from the mesh actor.
func (p *envoyStream) update(u proxy.Update) error {
	if p.changes(u) {
		select {
		case p.builds <- struct{}{}:
			defer func() { <-p.builds }()
		case <-p.stream.Context().Done():
			return nil
		}
		select {
		case u = <-p.updates: // a newer one arrived while waiting
		default:
		}
	}
	switch {
	case errors.Is(u.Err, wire.ErrACLNotFound):
		return status.Error(codes.Aborted, "xDS stream terminated due to an irrecoverable error, please try again")
	case errors.Is(u.Err, messages.ErrTooManyProxies):
		return status.Error(codes.ResourceExhausted, u.Err.Error()) // tells clients to use another server
	case errors.Is(u.Err, messages.ErrNoProxy):
		return status.Error(codes.Internal, "failed to watch proxy service: "+u.Err.Error())
	case u.Err != nil: // the mesh actor is restarting; the proxy keeps its configuration
		p.failures++
		p.retry = time.After(backoff.Random(p.failures, minWatchBackoff, maxWatchBackoff))
		return nil
	case !p.changes(u):
		if err := p.stillAuthorized(u); err != nil {
			return err
		}
	}
	p.failures = 0
	if p.changes(u) {
		if err := p.build(u.Snapshot); err != nil {
			return err
		}
	}
	p.updateStatus(func(s *messages.ProxyStream) { s.Unknown = u.Unknown })
	if p.resources != nil {
		p.partial = u.Partial
		p.state.Offer(p.resources, !p.partial && !p.resources.Partial)
	}
	return nil
}

// failClosed replaces rejected resources with their fallbacks. Envoy would otherwise keep serving the previous versions, which may
// lack a protection or other services' changes.
func (p *envoyStream) failClosed(r *delta.NACK) error {
	replace := false
	for _, name := range r.Names {
		replace = p.builder.Rejected(r.Kind, name, p.state.Sent(r.Kind, name), r.Text) || replace
	}
	if !replace {
		return nil
	}
	return p.rebuild()
}

// rebuild offers the latest snapshot with the builder's current fallbacks.
func (p *envoyStream) rebuild() error {
	if err := p.build(p.latest); err != nil {
		return err
	}
	p.state.Offer(p.resources, !p.partial && !p.resources.Partial)
	return nil
}

// changes reports whether an update has a new snapshot.
func (p *envoyStream) changes(u proxy.Update) bool {
	return u.Err == nil && u.Snapshot != nil && u.Snapshot != p.latest
}

// build builds the xDS resources for a snapshot.
func (p *envoyStream) build(snap *proxy.Snapshot) error {
	changed := snap != p.latest
	p.latest = snap
	if err := p.checkAccess(); err != nil {
		return err
	}
	if p.needsSlot() { // watch again, this time with a slot
		p.takeSlot(snap.Node, snap.Service)
		p.latest = nil
		p.watchProxy()
		return nil
	}
	callOf(p.stream.Context()).authorize()
	resources, err := p.builder.Build(snap.At(time.Now()))
	if p.resources == nil {
		p.warnIfOld()
		metric.XDSStreamStart.Since(p.status.Load().Connected)
	}
	p.resources, p.problem = resources, err
	if changed {
		p.updateStatus(func(s *messages.ProxyStream) { s.Service, s.Described = servedBy(snap.Service), time.Now() })
	}
	return nil
}

// reportProblem publishes the last build's problem. A published problem stays until Envoy has responded to all updates: a build that
// retries a rejected resource has no problem yet, but Envoy still runs the fallback.
func (p *envoyStream) reportProblem() {
	published, problem := p.status.Load().Problem, ""
	if p.problem != nil {
		problem = p.problem.Error()
	}
	if problem == published || published != "" && !p.state.Idle() {
		return
	}
	if p.problem != nil {
		p.log.Warn("part of a proxy's configuration cannot be applied", zap.Error(p.problem))
	}
	p.updateStatus(func(s *messages.ProxyStream) { s.Problem, s.Disabled = problem, proxy.Refusals(p.problem) })
}

package dataplane

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
)

const (
	// stopGrace is how long an idle HTTP connection stays open after its listener has closed, because a request may be in transit.
	stopGrace = 200 * time.Millisecond
	// minLastPhase is the time that upstream connections get to finish if inbound connections have used up the drain time.
	minLastPhase = time.Second
)

// Lifecycle winds down the proxies of a process. The process calls Stop or Retire before it stops the actors, which keep applying
// new intentions and certificates in the meantime. It is safe for concurrent use.
type Lifecycle struct {
	accessOutputs accessOutputs

	open      context.Context // the parent of every direction's open
	closeAll  context.CancelFunc
	idleGrace atomic.Int64 // a time.Duration

	sidecars sync.Map // the running *sidecar, as keys
	yielded  sync.Map // deregistered proxies' *boundListener, by network and address; any proxy may close one to bind its address

	reporters listener.InFlight // the goroutines that report traffic

	http2Requests atomic.Int64

	configured     chan struct{}
	markConfigured func()
}

// NewLifecycle returns the Lifecycle for one process.
func NewLifecycle() *Lifecycle {
	l := &Lifecycle{configured: make(chan struct{})}
	l.open, l.closeAll = context.WithCancel(context.Background())
	l.markConfigured = sync.OnceFunc(func() { close(l.configured) })
	l.idleGrace.Store(int64(stopGrace))
	return l
}

// direction groups a proxy's inbound or upstream listeners and their connections.
type direction struct {
	connections listener.InFlight // also counts each listener until it has stopped accepting

	open  context.Context // once canceled, the listeners close and HTTP clients are told to reconnect
	close context.CancelFunc

	keepIdle  context.Context // once canceled, idle TCP connections are closed
	closeIdle context.CancelFunc
}

func (l *Lifecycle) newDirection() *direction {
	d := &direction{}
	d.open, d.close = context.WithCancel(l.open)
	d.keepIdle, d.closeIdle = context.WithCancel(context.Background())
	return d
}

// Configured returns a channel that is closed once there are proxies and all of them have applied a configuration.
func (l *Lifecycle) Configured() <-chan struct{} { return l.configured }

// HTTP2Requests returns how many HTTP/2 requests the proxies have received.
func (l *Lifecycle) HTTP2Requests() int64 { return l.http2Requests.Load() }

// Stop drains the proxies in order, so that requests in flight can still reach their upstreams. It first closes the inbound
// listeners and waits for their connections, and then does the same for the upstream listeners. A proxy whose service is an upstream
// of another proxy in this process stops after that one.
func (l *Lifecycle) Stop(drain time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), drain)
	defer cancel()
	for waiting := l.running(); len(waiting) > 0; {
		var next []*sidecar
		next, waiting = callersFirst(waiting)
		local := map[string]bool{}
		for _, p := range waiting {
			local[p.service()] = true
		}
		var inbound, toLocal []*direction
		for _, p := range next {
			inbound = append(inbound, p.in)
			if slices.ContainsFunc(p.callees(), func(service string) bool { return local[service] }) {
				toLocal = append(toLocal, p.out)
			}
		}
		stopAll(ctx, inbound)
		stopAll(ctx, toLocal)
	}
	deadline, _ := ctx.Deadline()
	last, cancelLast := context.WithTimeout(context.Background(), max(time.Until(deadline), min(drain, minLastPhase)))
	defer cancelLast()
	l.closeAll()
	stopAll(last, l.directions())
}

// Retire closes all listeners, because another process has taken over their sockets. HTTP clients are told to reconnect, and an
// idle HTTP connection gets idleGrace for one more request. Retire returns when all connections have closed, or ctx is done.
func (l *Lifecycle) Retire(ctx context.Context, idleGrace time.Duration) {
	l.idleGrace.Store(int64(max(idleGrace, stopGrace)))
	l.closeAll()
	awaitAll(ctx, l.directions())
}

// FlushAccessLogs waits, for a limited time, until the buffered access log lines are written.
func (l *Lifecycle) FlushAccessLogs() { l.accessOutputs.flush() }

// AwaitReports waits until the stopped proxies have delivered their last traffic reports. That takes at most flushTimeout.
func (l *Lifecycle) AwaitReports() {
	_, idle := l.reporters.Idle()
	select {
	case <-idle:
	case <-time.After(flushTimeout):
	}
}

// grace returns how long an idle HTTP connection stays open after its listener has closed.
func (l *Lifecycle) grace() time.Duration { return time.Duration(l.idleGrace.Load()) }

func (l *Lifecycle) running() (all []*sidecar) {
	for p := range l.sidecars.Range {
		all = append(all, p.(*sidecar))
	}
	return all
}

func (l *Lifecycle) directions() (all []*direction) {
	for _, p := range l.running() {
		all = append(all, p.in, p.out)
	}
	return all
}

// stopAll closes listeners and idle connections, and waits for the other connections.
func stopAll(ctx context.Context, all []*direction) {
	for _, d := range all {
		d.close()
		d.closeIdle()
	}
	awaitAll(ctx, all)
}

func awaitAll(ctx context.Context, all []*direction) {
	for _, d := range all {
		_, idle := d.connections.Idle()
		select {
		case <-idle:
		case <-ctx.Done():
		}
	}
}

// callersFirst splits proxies into those that can stop now, and those whose service is an upstream of another one. If every service
// is, because they call each other, all stop together.
func callersFirst(all []*sidecar) (now, later []*sidecar) {
	called := map[string]bool{}
	for _, p := range all {
		for _, service := range p.callees() {
			called[service] = true
		}
	}
	for _, p := range all {
		if called[p.service()] {
			later = append(later, p)
		} else {
			now = append(now, p)
		}
	}
	if len(now) == 0 {
		return later, nil
	}
	return now, later
}

// service returns the name of the proxy's service, or "" if it has no configuration.
func (p *sidecar) service() string {
	if now := p.active.Load(); now != nil {
		return now.Name()
	}
	return ""
}

// callees returns the other services that the proxy's upstreams lead to.
func (p *sidecar) callees() (services []string) {
	now := p.active.Load()
	if now == nil {
		return nil
	}
	for _, u := range now.Upstreams {
		for _, t := range u.Targets() {
			if t.Service != now.Name() {
				services = append(services, t.Service)
			}
		}
	}
	return services
}

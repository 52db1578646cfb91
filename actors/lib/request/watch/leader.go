package watch

import (
	"context"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// leaderInterval is how often a datacenter's leader is polled. Losing it does not wake a stale blocking query.
	leaderInterval = 5 * time.Second
	// maxElection covers three rounds of an election at the default raft_multiplier.
	maxElection = 30 * time.Second
)

// leaderPoll is shared by all watchers of a datacenter's leader. The manager's lock guards it.
type leaderPoll struct {
	watchers           map[*func(bool)]struct{}
	cancel             context.CancelFunc
	polled, leaderless bool
}

// Leaderless reports whether a datacenter has had no leader for longer than an election takes, and then every change until ctx is
// canceled. A failed request changes nothing. deliver must neither block nor call the Manager.
func (m *Manager) Leaderless(ctx context.Context, datacenter string, deliver func(bool)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.leaders[datacenter]
	if p == nil {
		p = &leaderPoll{watchers: map[*func(bool)]struct{}{}}
		m.leaders[datacenter] = p
		var until context.Context
		until, p.cancel = context.WithCancel(context.WithoutCancel(ctx))
		go m.pollLeader(until, datacenter, p)
	}
	p.watchers[&deliver] = struct{}{}
	if p.polled {
		deliver(p.leaderless)
	}
	context.AfterFunc(ctx, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if delete(p.watchers, &deliver); len(p.watchers) == 0 {
			p.cancel()
			delete(m.leaders, datacenter)
		}
	})
}

func (m *Manager) pollLeader(ctx context.Context, datacenter string, p *leaderPoll) {
	access := m.invoker.As(acl.Token(wire.ACLTokenAnonymousSecret)) // the agent's token may be local to its datacenter
	var since time.Time                                             // of the consecutive responses without a leader
	var responded, leaderless bool
	for ctx.Err() == nil {
		var leader string
		// With a deadline, a remote datacenter that hangs would mark the local servers as failed.
		request, cancel := context.WithCancel(ctx)
		timeout := time.AfterFunc(maxElection, cancel)
		err := dispatch.Do(request, access, dispatch.StatusLeader, &wire.DCSpecificRequest{Datacenter: datacenter}, &leader)
		switch {
		case err != nil || leader != "":
			since = time.Time{}
		case !responded: // an agent that restarts during an outage must not take it for a new election
			since = time.Now().Add(-timeWithoutLeader(request, access, datacenter))
		case since.IsZero():
			since = time.Now()
		}
		timeout.Stop()
		cancel()
		if err == nil {
			responded, leaderless = true, leader == "" && (leaderless || time.Since(since) >= maxElection)
		}
		m.publishLeader(p, leaderless)
		wallclock.Pause(ctx, leaderInterval)
	}
}

// timeWithoutLeader returns how long ago one of a datacenter's servers lost its leader, or 0 if that is unknown.
func timeWithoutLeader(ctx context.Context, access dispatch.Access, datacenter string) time.Duration {
	args := &wire.ServiceSpecificRequest{Datacenter: datacenter, ServiceName: wire.ConsulServiceName, QueryOptions: wire.QueryOptions{AllowStale: true}}
	var reply wire.IndexedCheckServiceNodes
	err := dispatch.Read(ctx, access, endpoint.HealthServiceNodes, args, &reply)
	if err != nil || reply.KnownLeader || reply.LastContact == time.Since(time.Time{}) { // Consul's value if it has never had a leader
		return 0
	}
	return reply.LastContact
}

func (m *Manager) publishLeader(p *leaderPoll, leaderless bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p.polled && p.leaderless == leaderless {
		return
	}
	p.polled, p.leaderless = true, leaderless
	for deliver := range p.watchers {
		(*deliver)(leaderless)
	}
}

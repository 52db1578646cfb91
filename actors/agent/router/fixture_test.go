package router

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	store "github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/state/omitted"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// The ways in which a server fails its probes.
var (
	errSilent     = errors.New("silent") // after a second
	errRefused    = errors.New("refused")
	errLarge      = errors.New("large packets are lost") // only padded probes
	errLagging    = fmt.Errorf("%w: lagging", messages.ErrImpaired)
	errLeaderless = fmt.Errorf("%w: no leader", messages.ErrImpaired)
)

// healthy completes a configuration with servers that pass every probe.
func healthy(cfg Config) Config {
	cfg.Logger, cfg.Datacenter = zap.NewNop(), "dc1"
	cfg.Omitted, cfg.Raft = new(messages.Published[omitted.Set]), new(messages.Published[messages.RaftStatus])
	cfg.Catalog, cfg.Age = func() *store.View { return nil }, func() time.Duration { return 0 }
	cfg.Check = func(context.Context, messages.Server, bool) error { return nil }
	cfg.Diagnose = func(context.Context, string, error, bool) (none statusrpc.Condition) { return none }
	cfg.InUse = func(messages.Server) bool { return false }
	cfg.Certificates = func() *tls.Config { return nil }
	return cfg
}

// agent is a router with three servers in dc1. A server agent also knows three in dc2.
type agent struct {
	router  ask.Address[messages.Router]
	routes  messages.Published[messages.Routes]
	lan     *messages.Published[messages.PoolView]
	servers []messages.Server // of the datacenter that requests are forwarded to, in their first order

	mu     sync.Mutex
	faults map[string]error // by name
	inUse  bool
	probes map[string]int // by datacenter

	leaderless atomic.Bool // a copy of the actor's field
}

func startAgent(t *testing.T, client bool, members int) *agent {
	var lan, wan messages.Published[messages.PoolView]
	view, dc := pool("a.dc1", "b.dc1", "c.dc1"), "dc1"
	for i := 3; i < members; i++ {
		view.Members = append(view.Members, messages.Member{Name: fmt.Sprint("node", i)})
	}
	view.PingAll = func(addrs []netip.AddrPort) []bool { return make([]bool, len(addrs)) }
	lan.Publish(view)
	if !client {
		remote := pool("x.dc2", "y.dc2", "z.dc2")
		for i := range remote.Members {
			remote.Members[i].Addr = netip.AddrFrom4([4]byte{127, 0, 2, byte(i + 1)})
		}
		wan.Publish(remote)
		dc = "dc2"
	}
	a := &agent{probes: map[string]int{}, lan: &lan}
	cfg := healthy(Config{LAN: &lan, WAN: &wan, Routes: &a.routes, Client: client})
	cfg.Check = func(_ context.Context, s messages.Server, padded bool) error {
		a.mu.Lock()
		a.probes[s.Datacenter]++
		a.mu.Unlock()
		err := a.fault(s)
		if errors.Is(err, errLarge) && !padded {
			return nil
		}
		if errors.Is(err, errSilent) {
			time.Sleep(time.Second)
		}
		return err
	}
	cfg.KnowsLeader = func(_ context.Context, s messages.Server) bool { return !errors.Is(a.fault(s), errLeaderless) }
	cfg.InUse = func(s messages.Server) bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return a.inUse && s == a.servers[0]
	}
	t.Cleanup(func() { time.Sleep(time.Second) }) // for silent probes
	inner := New(cfg)().(*routerActor)
	observed := actor.ReceiveFunc(func(ctx actor.Context) {
		inner.Receive(ctx)
		a.leaderless.Store(inner.persistent.outage.leaderless)
	})
	a.router = actortest.Spawn[messages.Router](t, actortest.System(t), func() actor.Actor { return observed }, Name)
	synctest.Wait()
	a.servers = a.routes.Load().Servers[dc]
	pass(1500 * time.Millisecond) // the first survey
	return a
}

func (a *agent) fault(s messages.Server) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.faults[s.Name]
}

// set gives the servers their faults, in their first order.
func (a *agent) set(inUse bool, faults ...error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.inUse, a.faults = inUse, map[string]error{}
	for i, err := range faults {
		a.faults[a.servers[i].Name] = err
	}
}

// takeProbes returns and resets the number of probes by datacenter.
func (a *agent) takeProbes() map[string]int {
	a.mu.Lock()
	defer a.mu.Unlock()
	defer clear(a.probes)
	return maps.Clone(a.probes)
}

// first returns the position that the server in use had at the start.
func (a *agent) first() int {
	return indexOf(a.servers, a.routes.Load().Servers[a.servers[0].Datacenter][0].Addr)
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

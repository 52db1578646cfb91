package mesh

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/work"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// Unconfirmed proxies are probed in rounds. A round picks its proxies at random if there are more than maxProbes.
	probeInterval, probeTimeout = 10 * time.Second, 4 * time.Second
	maxProbes                   = 256
)

type (
	// confirmDue tells the actor to check the age of each proxy's configuration.
	confirmDue struct{}
	// confirm asks a child whether its proxy has the current configuration. It responds with proxySeen if the proxy has any.
	confirm   struct{}
	proxySeen struct {
		name  proxyName
		proxy knownProxy
	}
	// proxyProbed carries the result of a probe. gone means that the proxy has stopped, moved to a server or been deregistered.
	proxyProbed struct {
		name          proxyName
		serving, gone bool
	}
	// leaderMissed reports that a round of probes has found no leader.
	leaderMissed struct{}
)

// ageTracker holds the age of each proxy's configuration.
type ageTracker struct {
	known          knownProxies
	timer          mailbox.Timer // not pending while there is no proxy
	probed, outage time.Time
	reported       []statusrpc.Condition
	unsaved        bool
	saves          *work.Group // nil until proxiesFile has been read
}

func (a *meshActor) scheduleConfirm(ctx actor.Context) {
	if t := &a.ages; !t.timer.Pending() && len(a.children)+len(t.known) > 0 {
		t.timer.Set(ctx, confirmInterval, &confirmDue{})
	}
}

func (a *meshActor) checkAges(ctx actor.Context) {
	t, now := &a.ages, time.Now()
	for _, c := range a.children {
		ctx.Request(c.pid, &confirm{})
	}
	unconfirmed, bound := map[proxyName]knownProxy{}, t.known.boundAddresses(now)
	for name, p := range t.known {
		switch {
		case !a.mayBeRegistered(name):
			a.forget(name)
		case !p.connected(now) && slices.ContainsFunc(p.Addresses, func(address string) bool { return bound[address] }):
			p.serving = false
		case now.Sub(p.confirmed) > 2*confirmInterval && len(unconfirmed) < maxProbes:
			unconfirmed[name] = *p
		}
	}
	if len(unconfirmed) > 0 && now.Sub(t.probed) >= probeInterval {
		t.probed = now
		self, until, cfg := mailbox.Self(ctx), a.until, &a.cfg
		go probeProxies(until, cfg, unconfirmed, self.Tell)
	}
	if found := append(t.known.conditions(now, t.outage), refusalConditions(a.list())...); !slices.Equal(found, t.reported) {
		t.reported = found
		a.cfg.Conditions.Set("proxies", found...)
	}
	a.saveKnown()
	a.scheduleConfirm(ctx)
}

// mayBeRegistered is true for every proxy in the catalog, which only a probe looks up.
func (a *meshActor) mayBeRegistered(name proxyName) bool {
	view := a.cfg.Local.Load()
	return name.Node != "" || view == nil || view.Services.Get(name.ID) != nil
}

func (a *meshActor) forget(name proxyName) {
	delete(a.ages.known, name)
	a.ages.unsaved = a.ages.unsaved || name.Node == ""
}

func (a *meshActor) recordSeen(msg *proxySeen) {
	if !a.mayBeRegistered(msg.name) {
		return
	}
	t, now := &a.ages, time.Now()
	p := cmp.Or(t.known[msg.name], &knownProxy{confirmed: now})
	t.unsaved = t.unsaved || msg.name.Node == "" && (p.Service != msg.proxy.Service || !slices.Equal(p.Addresses, msg.proxy.Addresses))
	p.Service, p.Addresses, p.reason, p.seen = msg.proxy.Service, msg.proxy.Addresses, msg.proxy.reason, now
	if p.reason == "" {
		p.confirmed, p.serving = now, false
	}
	t.known[msg.name] = p
	a.saveKnown()
}

func (a *meshActor) recordProbe(msg *proxyProbed) {
	if msg.gone {
		a.forget(msg.name)
	} else if p := a.ages.known[msg.name]; p != nil {
		p.serving = msg.serving
	}
}

// confirm tells the parent whether the proxy has the current configuration. One stream that has it is enough, because a replaced
// process may still be draining.
func (a *proxyActor) confirm(ctx actor.Context) {
	configured, accepted := false, false
	for f := range a.subscribers {
		if stream := cmp.Or(f.Stream, f.BuiltIn); stream != nil && !stream.Load().Described.IsZero() {
			configured, accepted = true, accepted || !stream.Load().Refusing
		}
	}
	snap := a.latest.Snapshot
	if !configured || snap == nil || a.key.unregistered != nil {
		return
	}
	p := knownProxy{Service: cmp.Or(snap.Service.Proxy.DestinationServiceName, snap.Service.Service), reason: a.results.outdated()}
	switch {
	case a.unbuilt:
		p.reason = "the agent cannot build its configuration: " + strings.Join(a.latest.Unknown, "; ")
	case !accepted:
		p.reason = "Envoy rejects part of its configuration"
	}
	for _, b := range inboundBindings(snap) {
		p.Addresses = append(p.Addresses, net.JoinHostPort(b.Address, strconv.Itoa(b.Port)))
	}
	ctx.Request(ctx.Parent(), &proxySeen{proxyName{a.key.node, a.key.service}, p})
}

// probeProxies finds out which of the proxies still serve.
func probeProxies(until context.Context, cfg *Config, proxies map[proxyName]knownProxy, tell func(any)) {
	ctx, cancel := context.WithTimeout(until, probeTimeout)
	defer cancel()
	access, now, leader := cfg.Invoker.As(agent), time.Now(), ""
	err := dispatch.Do(ctx, access, dispatch.StatusLeader, &wire.DCSpecificRequest{Datacenter: cfg.Datacenter}, &leader)
	if err != nil || leader == "" {
		tell(&leaderMissed{})
		return
	}
	var moved map[string][]string
	if slices.ContainsFunc(slices.Collect(maps.Keys(proxies)), func(name proxyName) bool { return name.Node != "" }) {
		moved, err = operations.ProxiesOfOtherServers(ctx, access)
	}
	for name, p := range proxies {
		inCatalog := name.Node != ""
		switch {
		case inCatalog && (!p.connected(now) && slices.Contains(moved[name.Node], name.ID) || isDeregistered(ctx, cfg, name)):
			tell(&proxyProbed{name: name, gone: true})
		case p.connected(now):
			tell(&proxyProbed{name: name, serving: true})
		case inCatalog && err != nil: // it may have moved to the server that has not responded
		default:
			go func() { tell(dialProxy(until, cfg, name, p.Addresses)) }()
		}
	}
}

func isDeregistered(ctx context.Context, cfg *Config, name proxyName) bool {
	args := &wire.ProxyRequest{Datacenter: cfg.Datacenter, Node: name.Node, ServiceID: name.ID, QueryOptions: wire.QueryOptions{AllowStale: true}}
	err := dispatch.Read(ctx, cfg.Invoker.As(agent), endpoint.Proxy, args, new(wire.ProxyResponse))
	return errors.Is(err, endpoint.ErrNodeNotFound) || errors.Is(err, endpoint.ErrServiceNotFound)
}

// dialProxy connects to a proxy as a TCP check does. Only refused connections prove that it has stopped.
func dialProxy(ctx context.Context, cfg *Config, name proxyName, addresses []string) *proxyProbed {
	result := &proxyProbed{name: name, gone: true}
	for _, address := range addresses {
		attempt, cancel := context.WithTimeout(ctx, probeTimeout/time.Duration(len(addresses)))
		conn, err := cfg.dial(attempt, "tcp", address)
		cancel()
		if err == nil {
			_ = conn.Close() // nothing has been written
			return &proxyProbed{name: name, serving: true}
		}
		result.gone = result.gone && errors.Is(err, platform.ErrConnRefused)
	}
	return result
}

package traffic

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/catalog/connectca"
	"github.com/actor-consul/consul/messages/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// Upstream is a service to which a proxy connects, prepared for connections.
type Upstream struct {
	ID       string
	Settings *wire.Upstream
	Protocol string // of the requests; "tcp": only connections are known

	chain   *chain
	targets map[string]*Target
	// Changes of the headers of all requests and answers, after those that the chain makes.
	requests, answers *api.HTTPHeaderModifiers
}

// Target is where connections go, and who must be there.
type Target struct {
	Key  string // targets with the same key share their connections
	Pool *Pool
	SNI  string
	// Identities are those that an instance may have in the mesh.
	Identities     []string
	ConnectTimeout time.Duration

	Gate    *Gate
	Outside *Outside // nil: the instances are in the mesh

	turn *atomic.Uint64 // the same one as long as there is the target
}

func newTurn() *atomic.Uint64 { return new(atomic.Uint64) }

// Turn counts the connections and requests to a target, for Choice.Turn.
func (t *Target) Turn() uint64 { return t.turn.Add(1) - 1 }

// defaultConnectTimeout applies where no chain says one.
const defaultConnectTimeout = 5 * time.Second

// newUpstream prepares an upstream. last is what it was before, or nil. known has the instances by address.
func newUpstream(d *proxy.Description, u *proxy.Upstream, last *Upstream, known func(string) *Instance) *Upstream {
	own, _ := proxy.ToUpstreamOf(u.Settings.Config)
	up := &Upstream{ID: u.ID, Settings: u.Settings, Protocol: cmp.Or(own.Protocol, "tcp"), targets: map[string]*Target{}}
	if u.Chain != nil {
		up.chain = newChain(u.Chain.DiscoveryChain)
		up.Protocol = cmp.Or(own.Protocol, u.Chain.Protocol, "tcp")
	}
	for id, t := range u.Targets {
		target, before := newTarget(d, u, id, t, own.PassiveHealthCheck, known), &Target{turn: newTurn()}
		if last != nil && last.targets[id] != nil {
			before = last.targets[id]
		}
		target.turn, target.Gate = before.turn, newGate(own.Limits, up.Protocol, before.Gate)
		up.targets[id] = target
	}
	return up
}

func newTarget(d *proxy.Description, u *proxy.Upstream, id string, t *proxy.Target, checks proxy.PassiveHealthCheck, known func(string) *Instance) *Target {
	target := &Target{ConnectTimeout: defaultConnectTimeout}
	onlyPassing := false
	if u.Chain != nil {
		to := u.Chain.Targets[id]
		target.SNI, target.ConnectTimeout = to.SNI, cmp.Or(to.ConnectTimeout, defaultConnectTimeout)
		target.Identities = []string{identityOf(d.Roots.TrustDomain, cmp.Or(to.Datacenter, d.Datacenter), to.Service)}
		onlyPassing = to.Subset.OnlyPassing
	}
	var nodes wire.CheckServiceNodes
	if t.Instances != nil {
		nodes = t.Instances.Nodes
	}
	if u.Chain == nil { // a prepared query: any service that it returns
		for i := range nodes {
			target.Identities = append(target.Identities, identityOf(d.Roots.TrustDomain, cmp.Or(nodes[i].Node.Datacenter, d.Datacenter), serviceOf(nodes[i].Service)))
		}
	}
	if t.Gateways != nil { // they pass on by the name of the server; the health is that of the instances
		if newPool(nodes, d.Datacenter, onlyPassing, checks, known).Empty() {
			nodes = nil
		} else {
			nodes, onlyPassing = t.Gateways.Nodes, false
		}
	}
	target.Pool = newPool(nodes, d.Datacenter, onlyPassing, checks, known)
	target.Identities = d.Roots.InAllDomains(target.Identities...)
	target.Key = fmt.Sprint(target.SNI, target.ConnectTimeout, target.Identities)
	return target
}

// identityOf returns the SPIFFE ID of a service.
func identityOf(trustDomain, datacenter, service string) string {
	return connectca.Identity{TrustDomain: trustDomain, Datacenter: datacenter, Service: service}.URI().String()
}

// serviceOf returns the service for which an instance stands.
func serviceOf(s *wire.NodeService) string { return cmp.Or(s.Proxy.DestinationServiceName, s.Service) }

// Way returns where a request goes. ok is false if the chain leads nowhere, for example because no route fits.
func (u *Upstream) Way(r *Request, chance func(n int) int) (way Way, ok bool) {
	if u.chain == nil {
		return Way{}, true
	}
	way, ok = u.chain.way(r, chance)
	way.addChanges(u.requests, u.answers)
	return way, ok
}

// Target returns the target of a way: the first one with an instance that is healthy and not ejected, else the first one with a healthy
// instance.
func (u *Upstream) Target(w Way, now time.Time) *Target {
	first := u.targets[w.Target]
	if len(w.Failover) == 0 || first != nil && first.Pool.Works(now) {
		return first
	}
	all := []*Target{first}
	for _, id := range w.Failover {
		all = append(all, u.targets[id])
	}
	for _, usable := range []func(*Target) bool{func(t *Target) bool { return t.Pool.Works(now) }, func(t *Target) bool { return !t.Pool.Empty() }} {
		if i := slices.IndexFunc(all, func(t *Target) bool { return t != nil && usable(t) }); i >= 0 {
			return all[i]
		}
	}
	return first
}

package mesh

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// confirmInterval is how often the agent confirms that each connected proxy has the current configuration.
	confirmInterval = 2 * time.Second
	// staleAfter is how long a proxy may serve without a confirmation. It exceeds Envoy's longest reconnect delay of 30 seconds.
	staleAfter = 40 * time.Second

	notConnected = "it accepts connections, but has no authorized connection to the agent"
)

// proxyName identifies a registered proxy. Node is "" if it is registered with this agent.
type proxyName struct{ Node, ID string }

// knownProxy is a proxy that this agent has configured. The exported fields are saved.
type knownProxy struct {
	Service   string   // the service that it represents
	Addresses []string // where it accepts inbound traffic

	confirmed time.Time // when its configuration was last known to be current
	seen      time.Time // when it was last connected
	reason    string    // why its configuration was not current then
	serving   bool      // according to the last probe
	stale     bool
}

// connected allows for one late confirmation.
func (p *knownProxy) connected(now time.Time) bool { return now.Sub(p.seen) <= 2*confirmInterval }

// knownProxies holds the proxies that this agent has configured, until they stop, move to a server or are deregistered.
type knownProxies map[proxyName]*knownProxy

// boundAddresses returns the addresses of the proxies whose configuration is current. A disconnected proxy with one of these addresses
// has probably been replaced there, as in a blue-green deployment.
func (all knownProxies) boundAddresses(now time.Time) map[string]bool {
	bound := map[string]bool{}
	for _, p := range all {
		for _, address := range p.Addresses {
			bound[address] = bound[address] || p.connected(now) && p.reason == ""
		}
	}
	return bound
}

// conditions returns the stale proxies. outage is when this agent last found no leader. That is reported once for the agent, so a
// proxy does not become stale until it has had time to catch up.
func (all knownProxies) conditions(now, outage time.Time) (found []statusrpc.Condition) {
	for name, p := range all {
		p.stale = p.serving && now.Sub(p.confirmed) >= staleAfter && (p.stale || now.Sub(outage) >= staleAfter)
		if !p.stale {
			continue
		}
		c := statusrpc.Condition{Cause: condition.ProxyStale, Service: p.Service, Subject: name.ID, Detail: notConnected, Since: p.confirmed}
		if name.Node != "" {
			c.Subject = name.Node + "/" + name.ID
		}
		if p.connected(now) {
			c.Detail = p.reason
		}
		found = append(found, c)
	}
	slices.SortFunc(found, condition.Compare)
	return found
}

// outdated returns why some results are older than the servers' state, or "". It ignores results that depend on other datacenters or
// on the CA, which fail without holding back intentions or config entries, and have their own conditions.
func (res *watchResults) outdated() string {
	var failed []string
	for dep := range res.needed {
		switch dep.(type) {
		case instancesOf, plainInstancesOf, gatewaysOf, gatewayHealthOf, leaderOf, queryOf, leafOf:
			continue
		}
		if known := res.results[dep]; known.value != nil && known.err != nil {
			failed = append(failed, dependencyName(dep)+": "+known.err.Error())
		}
	}
	slices.Sort(failed)
	return strings.Join(failed, "; ")
}

// inboundBindings returns the addresses at which callers reach a sidecar or gateway.
func inboundBindings(snap *proxy.Snapshot) (all []proxy.Binding) {
	var settings proxy.Gateway
	if snap.Service.Kind != wire.ServiceKindConnectProxy {
		settings, _ = proxy.GatewayOf(snap.Service.Proxy.Config) // invalid settings have no effect
	}
	for _, b := range snap.Bindings(settings) {
		if b.Address == "0.0.0.0" || b.Address == "::" {
			b.Address = cmp.Or(snap.Service.Address, snap.Node.Address)
		}
		switch {
		case snap.Ingress != nil && snap.Ingress.Entry != nil:
			for _, l := range snap.Ingress.Entry.Listeners {
				all = append(all, proxy.Binding{Address: b.Address, Port: l.Port})
			}
		case snap.API != nil:
			for _, l := range snap.API.Listeners {
				all = append(all, proxy.Binding{Address: b.Address, Port: l.Port})
			}
		case snap.Ingress == nil:
			all = append(all, b)
		}
	}
	return all
}

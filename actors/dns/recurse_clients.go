package dns

import (
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/metric"
)

// networksRefresh is how long the list of this machine's networks is used before it is
// read again.
const networksRefresh = time.Minute

// localNetworks are the networks that this machine is in. The list is read only for
// clients with a public address. Safe for concurrent use.
type localNetworks struct {
	interfaceAddrs func() ([]net.Addr, error)
	cached         atomic.Pointer[networkList]
}

type networkList struct {
	prefixes []netip.Prefix
	readAt   time.Time
}

func (n *localNetworks) contain(addr netip.Addr, now time.Time) bool {
	list := n.cached.Load()
	if list == nil || now.Sub(list.readAt) > networksRefresh {
		list = &networkList{readAt: now}
		addrs, _ := n.interfaceAddrs() // on an error the list is empty
		for _, a := range addrs {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				list.prefixes = append(list.prefixes, p.Masked())
			}
		}
		n.cached.Store(list)
	}
	return slices.ContainsFunc(list.prefixes, func(p netip.Prefix) bool { return p.Contains(addr) })
}

// isLocal reports whether a client is on a private network, or on one that this machine is
// in. The addresses of such networks cannot be forged from everywhere.
func (s *server) isLocal(client netip.Addr, now time.Time) bool {
	return client.IsValid() && (!isPublic(client) || s.localNetworks.contain(client, now))
}

// udpRoute returns the route of answers over UDP to a client.
func (s *server) udpRoute(client netip.Addr, now time.Time) route {
	if s.isLocal(client, now) {
		return routeLocal
	}
	return routePublic
}

// mayRecurse reports whether queries of a client are forwarded to recursors. An agent
// that is reachable from everywhere must not be an open resolver, unless recurse_for_all
// is set.
func (s *server) mayRecurse(client netip.Addr, set *settings) bool {
	if set.RecurseForAll || s.isLocal(client, time.Now()) {
		return true
	}
	metric.DNSRecursion.Add(1)
	if !s.refusalLogged.Swap(true) {
		s.log.Warn("refused recursion for a client outside private networks; further refusals are not logged (set dns_config.recurse_for_all to allow it)",
			zap.Stringer("client", client))
	}
	return false
}

// warnIfOpenResolver logs a warning if any client that reaches this agent can use its
// recursors.
func (a *dnsActor) warnIfOpenResolver() {
	set := a.persistent.settings.Load()
	reachable := slices.ContainsFunc(a.persistent.bound, func(at netip.AddrPort) bool { return !at.Addr().IsLoopback() })
	if reachable && set.RecurseForAll && len(set.Recursors) > 0 {
		a.log.Warn("this agent is an open resolver: every client that reaches its DNS port can use the recursors (dns_config.recurse_for_all)",
			zap.Strings("recursors", set.Recursors))
	}
}

package grpc

import (
	"slices"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/portclaim"
	"github.com/actor-consul/consul/messages/wire"
)

// Host is what built-in proxies need to know about the agent's machine; see proxy.Machine.
type Host struct {
	Local     *messages.Published[messages.LocalView] // nil: proxies get no proxy.Machine
	Listeners []messages.Listener                     // all of the agent's
	DataDir   string                                  // absolute
	Defaults  *defaults.Current                       // nil: no guard is on
}

// keysOf returns the keys of the ports and sockets that a proxy uses.
func keysOf(snap *proxy.Snapshot) map[string]bool {
	var exposed []*wire.CheckType
	for _, in := range snap.Inbound {
		exposed = append(exposed, in.Checks...)
	}
	keys := map[string]bool{}
	for _, use := range proxy.Uses(snap.Node, snap.Service, exposed) {
		keys[use.Key()] = true
	}
	return keys
}

// describe returns the proxy.Machine of a proxy that uses the ports with these keys.
func (h *Host) describe(view *messages.LocalView, s *wire.NodeService, keys map[string]bool, readable func(service string) bool) *proxy.Machine {
	host := &proxy.Machine{Claims: map[string][]portclaim.Claim{}, DataDir: h.DataDir, ExclusiveTargets: h.Defaults.Load().GuardSharedRouting}
	if config := view.Central.Get(s.ID); config != nil {
		var defaults wire.ConnectProxyConfig
		wire.CompleteProxy(&defaults, config)
		host.AccessLogs = defaults.AccessLogs
	}
	for _, l := range h.Listeners {
		if use := portclaim.UseOf(portclaim.Listens, l.Network, l.Address); keys[use.Key()] {
			host.Claims[use.Key()] = append(host.Claims[use.Key()], portclaim.Claim{Use: use})
		}
	}
	foreign := func(c portclaim.Claim) bool { return c.Service != servedBy(s) }
	for key := range keys {
		if !slices.ContainsFunc(view.Claims.Get(key), foreign) {
			continue
		}
		own := slices.DeleteFunc(slices.Clone(view.Claims.Get(key)), func(c portclaim.Claim) bool { return c.ID != s.ID })
		for _, c := range view.Claims.Get(key) {
			c.SameToken = slices.ContainsFunc(own, c.SharesToken)
			c.Token, c.EarlierToken = "", ""
			if foreign(c) && !readable(c.Service) {
				c.ID, c.Service = portclaim.HiddenOwner, portclaim.HiddenOwner
			}
			host.Claims[key] = append(host.Claims[key], c)
		}
	}
	return host
}

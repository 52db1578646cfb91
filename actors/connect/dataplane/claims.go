package dataplane

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/portclaim"
)

// A proxy does not use an address that a different service in its process claimed first; see proxy.Machine. Between processes, the
// address belongs to the one that has bound it. In both cases the other proxy keeps trying.

// mayListen returns an error if a listener's address belongs to the agent or to a different service.
func (p *sidecar) mayListen(o listenerSpec) error {
	now, use := p.active.Load(), portclaim.UseOf(portclaim.Listens, o.network, o.address)
	switch {
	case o.network == "unix" && now.inDataDir(o.address):
		return errDataDir
	case o.network != "unix" && use.Port == 0 && p.cfg.Shared: // a port name would evade the claims
		return errors.New("the address needs a port number")
	}
	for _, c := range now.olderClaims(use, use.Host) {
		if p.sharesNetwork(c) {
			return claimedBy(c)
		}
	}
	return nil
}

// dialControl returns the net.Dialer.Control that keeps a connection away from other services' addresses. It runs after a host name
// has been resolved.
func (p *sidecar) dialControl(role portclaim.Role, address string) func(network, resolved string, _ syscall.RawConn) error {
	return func(network, resolved string, _ syscall.RawConn) error {
		return p.mayDial(p.active.Load(), portclaim.UseOf(role, network, address), portclaim.UseOf(role, network, resolved).Host)
	}
}

func (p *sidecar) mayDial(now *activePlan, use portclaim.Use, resolved string) error {
	if !p.cfg.Shared {
		return nil
	}
	for _, c := range now.olderClaims(use, resolved) {
		if p.sharesNetwork(c) {
			return claimedBy(c)
		}
	}
	return nil
}

// targetProblems lists the local addresses in a plan that the proxy will not connect to.
func (p *sidecar) targetProblems(now *activePlan) (problems []error) {
	for _, use := range proxy.Uses(now.Node, now.Service, nil) {
		if use.Role != portclaim.Forwards && use.Role != portclaim.Calls {
			continue
		}
		if err := p.mayDial(now, use, use.Host); err != nil {
			problems = append(problems, fmt.Errorf("cannot connect to %s (%s): %w", use.Host, use.Key(), err))
		}
	}
	return problems
}

// sharesNetwork reports whether a claim is known to be for this process's network namespace.
func (p *sidecar) sharesNetwork(c portclaim.Claim) bool {
	_, running := (*p.cfg.running.Load())[c.ID]
	return p.cfg.Shared && (running || c.ID == "" || c.Role == portclaim.Advertises)
}

func claimedBy(c portclaim.Claim) error {
	if c.ID == "" {
		return errors.New("the address belongs to the agent; choose a different one")
	}
	return fmt.Errorf("the address belongs to the service %q, which registered it first; choose a different one, or register related services with one token", c.Service)
}

// hasHiddenClaims reports whether ACLs hide the owner of a claim to one of the proxy's addresses.
func (a *activePlan) hasHiddenClaims() bool {
	if a.Host == nil {
		return false
	}
	all := slices.Concat(slices.Collect(maps.Values(a.Host.Claims))...)
	return slices.ContainsFunc(all, func(c portclaim.Claim) bool { return c.ID == portclaim.HiddenOwner })
}

// olderClaims returns the other services' claims that precede and exclude a use. resolved replaces its host name, if that is known.
func (a *activePlan) olderClaims(use portclaim.Use, resolved string) (older []portclaim.Claim) {
	if a.Host == nil {
		return nil
	}
	order, own := a.Host.Claims[use.Key()], portclaim.Claim{Use: use, FromEntry: true} // a use that is not yet recorded has no privilege
	if at := slices.IndexFunc(order, func(c portclaim.Claim) bool { return c.ID == a.Service.ID && c.Use == use }); at >= 0 {
		if own = order[at]; use.Port == 0 || use.Addresses() != nil { // a target's host name may lead anywhere, so it reserves nothing
			order = order[:at]
		}
	}
	use.Host = resolved
	for _, c := range order {
		if c.Service != a.Name() && excludes(c, own, a.Host.ExclusiveTargets) && overlap(c.Use, use) {
			older = append(older, c)
		}
	}
	return older
}

// excludes reports whether a claim rules out a different service's later claim to the same address.
func excludes(first, later portclaim.Claim, exclusiveTargets bool) bool {
	switch {
	case first.Role == portclaim.Listens && later.Role == portclaim.Listens:
		return true
	case first.ID == "", later.FromConfig, first.SameToken && !later.FromEntry: // the agent authorizes its clients; one owner may connect its services
		return false
	case first.Role == portclaim.Advertises && later.Port != 0 && !exclusiveTargets: // a proxy's metrics port is often registered as a service
		return false
	case first.Role == portclaim.Listens || later.Role == portclaim.Listens:
		return true
	}
	return later.Port == 0 || exclusiveTargets && first.Role == portclaim.Forwards && later.Role == portclaim.Forwards
}

// overlap reports whether two uses with the same key can be the same socket.
func overlap(a, b portclaim.Use) bool {
	if a.Port == 0 {
		return realPath(a.Host) == realPath(b.Host)
	}
	return a.Overlaps(b, isLocal)
}

// isLocal reports whether an address may be one of this machine's.
func isLocal(ip netip.Addr) bool {
	if ip.IsLoopback() || ip.IsUnspecified() {
		return true
	}
	own, err := net.InterfaceAddrs()
	return err != nil || slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(ip.AsSlice())
	})
}

package dispatch

import (
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/util/versions"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// olderServer implements endpoint.Env.OlderServer. A failed server counts, because it may return and apply the log.
func (inv *Invoker) olderServer(since endpoint.ConsulRelease) string {
	if inv.cfg.LAN == nil {
		return ""
	}
	return olderServerIn(inv.cfg.LAN.Load(), "", since)
}

// AdmitForwarded returns an error if a server of a write's datacenter would drop one of its fields. A client agent knows only the
// servers of its own datacenter.
func (a Access) AdmitForwarded(args wire.Request) error {
	pool, dc := a.cfg.LAN, a.OtherDatacenter(args.RequestDatacenter())
	if dc != "" {
		pool = a.cfg.WAN
	}
	if _, isRead := args.(wire.Read); isRead || pool == nil {
		return nil
	}
	return endpoint.AdmitForwarded(args, a.Rights, func(since endpoint.ConsulRelease) string { return olderServerIn(pool.Load(), dc, since) })
}

// omittedSince is the first release whose servers check wire.Precondition.Omitted.
var omittedSince = versions.Minor{Major: 0, Minor: 10}

// LeaderChecksOmitted reports whether the server that executes an ACL write is known to check wire.Precondition.Omitted.
func (a Access) LeaderChecksOmitted(args wire.Request) bool {
	if a.cfg.LAN == nil || a.OtherDatacenter(args.RequestDatacenter()) != "" || a.PrimaryDatacenter() != a.cfg.Datacenter {
		return false
	}
	known := false
	for _, m := range a.cfg.LAN.Load().ServerCandidates() {
		if _, ok := m.Server(); ok {
			if versions.Of(m.Tags[messages.VersionTag]).Before(omittedSince) {
				return false
			}
			known = true
		}
	}
	return known
}

// olderServerIn returns the name of an older server in a pool, or "". datacenter is empty for the LAN pool.
func olderServerIn(pool *messages.PoolView, datacenter string, since endpoint.ConsulRelease) string {
	for _, m := range pool.ServerCandidates() {
		s, ok := m.Server()
		if !ok || m.Name == pool.Local || m.Status == messages.MemberLeft || m.Tags[messages.VersionTag] != "" {
			continue
		}
		if datacenter != "" && s.Datacenter != datacenter {
			continue
		}
		if versions.Of(s.Version).Before(versions.Minor(since)) {
			return s.Name
		}
	}
	return ""
}

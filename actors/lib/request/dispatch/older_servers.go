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

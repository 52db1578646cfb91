package endpoint

import (
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/trafficrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// VerifyTraffic checks that an agent may report a service's traffic. That is so if the catalog has one of the reported proxies for
// that service on a node that the agent may write, which a node identity permits. An agent with service:write, such as a server, may
// also report for proxies that are not in the catalog.
func VerifyTraffic(view *state.View, rights acl.Rights, report trafficrpc.ServiceReport) (trafficrpc.Verified, bool) {
	verified := trafficrpc.Verified{ServiceReport: trafficrpc.ServiceReport{Service: report.Service, Samples: report.Samples, Seen: report.Seen}}
	terminating := false
	for _, p := range report.Proxies {
		if !rights.Allows(acl.NodeWrite(p.Node)) {
			continue
		}
		if _, s := view.NodeService(nil, p.Node, p.ID); s != nil && s.Kind != wire.ServiceKindTypical && identity.Equal(s.RepresentedService(), report.Service) {
			verified.Service = s.RepresentedService()
			verified.Proxies = append(verified.Proxies, proxyKey(p.Node, s))
			terminating = terminating || s.Kind == wire.ServiceKindTerminatingGateway
		}
	}
	if terminating {
		verified.Linked = map[string]bool{}
		_, links := view.GatewayServices(nil, report.Service)
		for _, link := range links {
			if link.GatewayKind == wire.ServiceKindTerminatingGateway {
				verified.Linked[identity.Fold(link.Service.Name)] = true
			}
		}
	}
	return verified, len(verified.Proxies) > 0 || rights.Allows(acl.ServiceWrite(report.Service))
}

// proxyKey identifies a registered proxy regardless of how a request spells its node.
func proxyKey(node string, s *wire.NodeService) trafficrpc.Proxy {
	return trafficrpc.Proxy{Node: identity.Fold(node), ID: s.ID}
}

// SeesTraffic reports whether a reader may see one end of a pair.
func SeesTraffic(rights acl.Rights, s telemetry.Service) bool {
	if s.Peer != "" {
		return seesImports(rights)
	}
	return s.Name == "" || rights.Allows(acl.ServiceRead(s.Name))
}

// SummarizeTraffic fills in the reply with the pairs that the caller may read. A pair needs service:read on both ends, whatever
// their datacenter. A peer's service needs the same permission as in the catalog, and a caller without a name needs none.
func (c *ProxyCache) SummarizeTraffic(env *Env, figures trafficrpc.Snapshot, args *trafficrpc.Query, reserve func(int64) error, reply *trafficrpc.Response) (err error) {
	hidden := 0
	sees := func(s telemetry.Service) bool {
		ok := SeesTraffic(env.rights(), s)
		if !ok {
			hidden++
		}
		return ok
	}
	// A caller that may not read the service must not learn from the header whether it has traffic.
	if args.Service != "" {
		sees(telemetry.Service{Name: args.Service})
	}
	reply.Hidden = trafficrpc.Hidden{}
	reader := trafficrpc.Reader{Sees: sees, Reserve: reserve, AllReport: c.allReport(env.View, figures), Hide: reply.Hidden.Recorder(args.Service, args.Failing, sees)}
	if reply.Summary, err = figures.Summarize(args, reader); err != nil {
		return err
	}
	env.noteFiltered(&reply.QueryMeta, hidden)
	return nil
}

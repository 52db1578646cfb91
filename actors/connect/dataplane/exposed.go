package dataplane

import (
	"cmp"
	"net"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
)

// exposedHandler forwards requests for one exposed path to the service. They are exempt from local_limits, because health checks
// must get through.
func (p *sidecar) exposedHandler(e traffic.Exposed) func(*exchange) {
	return func(x *exchange) {
		switch {
		case e.AgentOnly && !p.fromAgent(x.r.RemoteAddr):
			x.fail(errDenied)
		case match.RawPath(x.r.URL) != e.Path && (x.r.URL.RawPath != "" || x.r.URL.Path != e.Path): // %2F is not a slash
			x.fail(errNoRoute)
		default:
			delete(x.r.Header, traffic.CertHeader)
			address := hostPort(cmp.Or(x.plan.Service.Proxy.LocalServiceAddress, "127.0.0.1"), e.LocalPathPort)
			p.forwardToService(x, timeouts{response: localTimeout}, nil, address, e.Protocol)
		}
	}
}

// fromAgent reports whether a client could be the proxy's agent, that is, whether it is on the same host.
func (p *sidecar) fromAgent(client string) bool {
	host, _, err := net.SplitHostPort(client)
	ip := net.ParseIP(host)
	return err == nil && (ip.IsLoopback() || ip.Equal(net.ParseIP(p.active.Load().Node.Address)))
}

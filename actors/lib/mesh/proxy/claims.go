package proxy

import (
	"cmp"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/messages/portclaim"
	"github.com/actor-consul/consul/messages/wire"
)

// Machine describes the host of a built-in proxy that is registered with an agent.
type Machine struct {
	// Claims holds the claims to each port that this proxy and a different service both use, oldest first, by Use.Key.
	Claims map[string][]portclaim.Claim
	// ExclusiveTargets forbids forwarding to the TCP port of a different service's application, and listening on its registered port.
	ExclusiveTargets bool

	DataDir    string                // the agent's, as an absolute path; empty if it has none
	AccessLogs wire.AccessLogsConfig // from proxy-defaults alone
}

// Uses returns the addresses that an instance uses on a node. exposed lists the checks that it exposes.
func Uses(node *wire.Node, s *wire.NodeService, exposed []*wire.CheckType) []portclaim.Use {
	var all uses
	all.port(portclaim.Advertises, cmp.Or(s.Address, node.Address), s.Port)
	for _, named := range s.Ports {
		all.port(portclaim.Advertises, cmp.Or(s.Address, node.Address), named.Port)
	}
	all.socket(portclaim.Advertises, s.SocketPath)
	if s.Kind == wire.ServiceKindConnectProxy {
		snap := &Snapshot{Node: node, Service: s}
		all.inbound(s, exposed)
		all.outbound(snap)
		all.extensions(snap)
	}
	return all
}

type uses []portclaim.Use

func (all *uses) port(role portclaim.Role, host string, port int) {
	if port != 0 {
		*all = append(*all, portclaim.Use{Role: role, Host: host, Port: port})
	}
}

func (all *uses) socket(role portclaim.Role, path string) {
	if path != "" {
		*all = append(*all, portclaim.Use{Role: role, Host: path})
	}
}

func (all *uses) inbound(s *wire.NodeService, exposed []*wire.CheckType) {
	p := &s.Proxy
	own, _ := SidecarOf(p.Config) // invalid settings have no effect
	public, local := cmp.Or(own.BindAddress, s.Address, "0.0.0.0"), cmp.Or(p.LocalServiceAddress, "127.0.0.1")
	all.port(portclaim.Listens, public, cmp.Or(own.BindPort, s.Port))
	metrics := portclaim.UseOf(portclaim.Listens, "tcp", own.PrometheusBindAddr)
	all.port(portclaim.Listens, metrics.Host, metrics.Port)
	all.port(portclaim.Forwards, local, p.LocalServicePort)
	all.socket(portclaim.Forwards, p.LocalServiceSocketPath)
	for _, named := range p.LocalServicePorts {
		all.port(portclaim.Forwards, local, named.Port)
	}
	expose := func(path wire.ExposePath) {
		all.port(portclaim.Listens, public, path.ListenerPort)
		all.port(portclaim.Forwards, local, path.LocalPathPort)
	}
	for _, path := range p.Expose.Paths {
		expose(path)
	}
	for _, check := range exposed {
		if path, err := PathOf(check); err == nil {
			expose(path)
		}
	}
}

func (all *uses) upstream(u *wire.Upstream) {
	all.port(portclaim.Listens, cmp.Or(u.LocalBindAddress, "127.0.0.1"), u.LocalBindPort)
	all.socket(portclaim.Listens, u.LocalBindSocketPath)
}

func (all *uses) outbound(snap *Snapshot) {
	for _, u := range snap.Service.Proxy.Upstreams {
		all.upstream(&u)
	}
	if snap.Service.Proxy.Mode == string(api.ProxyModeTransparent) {
		for _, host := range snap.OutboundHosts() {
			all.port(portclaim.Listens, host, snap.OutboundPort())
		}
	}
}

func (all *uses) extensions(snap *Snapshot) {
	call := func(target *extension.Target) {
		if host, port, ok := target.Address(); ok {
			all.port(portclaim.Calls, host, port)
		}
	}
	for _, e := range snap.Extensions("") {
		if e.Err != nil {
			continue
		}
		switch args := e.Args.(type) {
		case *extension.ExtAuthz:
			call(args.Config.Target())
		case *extension.OTelAccessLog:
			call(args.Config.GrpcService.Target)
		}
	}
}

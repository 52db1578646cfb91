package wire

import (
	"maps"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/identity"
)

// GatewayKey is the key of the mesh gateway in the settings of upstreams.
const GatewayKey = "mesh_gateway"

// UpstreamServices returns a proxy's upstreams that are services rather than prepared queries.
func UpstreamServices(p *ConnectProxyConfig) (names []PeeredServiceName) {
	for _, u := range p.Upstreams {
		if isServiceUpstream(u) {
			names = append(names, upstreamName(u))
		}
	}
	return names
}

// SettingsRequest returns the request for the settings that config entries add to a proxy or gateway. See CompleteProxy.
func SettingsRequest(s *NodeService) *ServiceConfigRequest {
	p := &s.Proxy
	args := &ServiceConfigRequest{Name: s.Service, Mode: api.ProxyMode(p.Mode), MeshGateway: api.MeshGatewayConfig{Mode: api.MeshGatewayMode(p.MeshGateway.Mode)}}
	if s.Kind == ServiceKindConnectProxy {
		args.Name, args.UpstreamServiceNames = p.DestinationServiceName, UpstreamServices(p)
	}
	return args
}

func isServiceUpstream(u Upstream) bool {
	return u.DestinationType == "" || u.DestinationType == string(api.UpstreamDestTypeService)
}

func upstreamName(u Upstream) PeeredServiceName {
	return PeeredServiceName{ServiceName: ServiceName{Name: u.DestinationName}, Peer: u.DestinationPeer}
}

// CompleteProxy merges central configuration into a proxy's registration, whose own values take precedence. config holds the settings
// of its service and upstreams.
func CompleteProxy(p *ConnectProxyConfig, config *ServiceConfigResponse) {
	p.Config = merged(p.Config, config.ProxyConfig)
	p.Expose.Checks = p.Expose.Checks || config.Expose.Checks
	if len(p.Expose.Paths) == 0 {
		for _, path := range config.Expose.Paths {
			p.Expose.Paths = append(p.Expose.Paths, ExposePath(path))
		}
	}
	logs := config.AccessLogs
	p.AccessLogs.Enabled = p.AccessLogs.Enabled || logs.Enabled
	p.AccessLogs.DisableListenerLogs = p.AccessLogs.DisableListenerLogs || logs.DisableListenerLogs
	orElse(&p.AccessLogs.Type, string(logs.Type))
	orElse(&p.AccessLogs.Path, logs.Path)
	orElse(&p.AccessLogs.JSONFormat, logs.JSONFormat)
	orElse(&p.AccessLogs.TextFormat, logs.TextFormat)
	p.EnvoyExtensions = nil
	for _, e := range config.EnvoyExtensions {
		p.EnvoyExtensions = append(p.EnvoyExtensions, EnvoyExtension(e))
	}
	orElse(&p.MeshGateway.Mode, string(config.MeshGateway.Mode))
	orElse(&p.Mode, string(config.Mode))
	orElse(&p.MutualTLSMode, string(config.MutualTLSMode))
	orElse(&p.TransparentProxy.OutboundListenerPort, config.TransparentProxy.OutboundListenerPort)
	orElse(&p.TransparentProxy.DialedDirectly, config.TransparentProxy.DialedDirectly)
	mergeUpstreams(p, config.UpstreamConfigs)
}

// mergeUpstreams merges the settings of upstreams. A transparent proxy also gets the upstreams that only config
// entries name.
func mergeUpstreams(p *ConnectProxyConfig, settings []UpstreamSettings) {
	p.Upstreams = slices.Clone(p.Upstreams)
	registered := map[PeeredServiceName]bool{}
	for i := range p.Upstreams {
		u := &p.Upstreams[i]
		if !isServiceUpstream(*u) {
			continue
		}
		if u.DestinationPort == "" { // otherwise the default port is still an implicit upstream
			registered[upstreamName(*u)] = true
		}
		at := slices.IndexFunc(settings, func(s UpstreamSettings) bool { return s.Upstream == upstreamName(*u) })
		if at < 0 {
			continue
		}
		orElse(&u.MeshGateway.Mode, gatewayMode(settings[at].Config))
		protocol, own := u.Config["protocol"]
		u.Config = merged(u.Config, settings[at].Config)
		delete(u.Config, GatewayKey)
		if u.DestinationPeer != "" { // the peer knows its protocol
			delete(u.Config, "protocol")
			if own {
				u.Config["protocol"] = protocol
			}
		}
	}
	for _, s := range settings {
		if p.Mode == string(api.ProxyModeTransparent) && !registered[s.Upstream] {
			p.Upstreams = append(p.Upstreams, Upstream{
				DestinationNamespace: identity.Default, DestinationPartition: identity.Default, DestinationName: s.Upstream.ServiceName.Name, DestinationPeer: s.Upstream.Peer,
				Config: s.Config, MeshGateway: MeshGatewayConfig{Mode: gatewayMode(s.Config)}, CentrallyConfigured: true,
			})
		}
	}
}

// gatewayMode returns the mode of the mesh gateway in the settings of an upstream.
func gatewayMode(config map[string]any) string {
	switch gateway := config[GatewayKey].(type) {
	case api.MeshGatewayConfig:
		return string(gateway.Mode)
	case map[string]any:
		mode, _ := gateway["Mode"].(string)
		return mode
	default:
		return ""
	}
}

// merged returns a copy of own, plus the keys that only defaults has.
func merged(own, defaults map[string]any) map[string]any {
	all := maps.Clone(defaults)
	if all == nil {
		return maps.Clone(own)
	}
	maps.Copy(all, own)
	return all
}

// orElse sets a value if it is zero.
func orElse[T comparable](value *T, otherwise T) {
	if *value == *new(T) {
		*value = otherwise
	}
}

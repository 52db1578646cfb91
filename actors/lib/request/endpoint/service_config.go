package endpoint

import (
	"maps"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// ResolveServiceConfig returns the settings of a service and its proxy that come from the config
// entries proxy-defaults and service-defaults.
var ResolveServiceConfig = Read[wire.ServiceConfigRequest, wire.ServiceConfigResponse]{"ConfigEntry.ResolveServiceConfig", AnyDC, resolveServiceConfig}

func resolveServiceConfig(env *Env, args *wire.ServiceConfigRequest, reply *wire.ServiceConfigResponse) error {
	if err := env.may(acl.ServiceRead(args.Name)); err != nil {
		return err
	}
	resolveFor(env, args, reply)
	return nil
}

// resolveFor resolves the settings, whatever the rights of the caller are.
func resolveFor(env *Env, args *wire.ServiceConfigRequest, reply *wire.ServiceConfigResponse) {
	r := serviceResolver{env: env, args: args, reply: reply, all: map[string]any{}}
	r.proxy, _ = wire.PlainEntry(r.entry(api.ProxyDefaults, api.ProxyConfigGlobal)).(*api.ProxyConfigEntry)
	r.service = r.serviceDefaults(args.Name)
	r.useProxyDefaults()
	r.useServiceDefaults()
	r.resolveUpstreams()
}

// serviceResolver makes the reply to one request.
type serviceResolver struct {
	env   *Env
	args  *wire.ServiceConfigRequest
	reply *wire.ServiceConfigResponse

	proxy   *api.ProxyConfigEntry   // nil: there is none
	service *api.ServiceConfigEntry // nil: there is none
	all     map[string]any          // the settings for all upstreams
}

// entry returns a config entry, or nil. The index of the reply grows when the entry changes.
func (r *serviceResolver) entry(kind, name string) wire.ConfigEntry {
	index, e := r.env.View.ConfigEntry(r.env.Watch, kind, name)
	changed := r.env.View.LastChange(state.DeletedEntry, kind+"/"+name)
	if e != nil {
		changed = e.GetModifyIndex()
	}
	r.reply.Index = max(r.reply.Index, index)
	r.env.LastChange = max(r.env.LastChange, changed, 1)
	return e
}

func (r *serviceResolver) serviceDefaults(name string) *api.ServiceConfigEntry {
	e, _ := wire.PlainEntry(r.entry(api.ServiceDefaults, name)).(*api.ServiceConfigEntry)
	return e
}

// useProxyDefaults takes over what applies to all proxies.
func (r *serviceResolver) useProxyDefaults() {
	p, reply := r.proxy, r.reply
	if p == nil {
		return
	}
	reply.ProxyConfig = maps.Clone(p.Config)
	reply.Mode, reply.MutualTLSMode, reply.MeshGateway, reply.Expose = p.Mode, p.MutualTLSMode, p.MeshGateway, p.Expose
	reply.EnvoyExtensions = slices.Clone(p.EnvoyExtensions)
	if p.TransparentProxy != nil {
		reply.TransparentProxy = *p.TransparentProxy
	}
	if p.AccessLogs != nil {
		reply.AccessLogs = *p.AccessLogs
	}
	if gateway, ok := p.Config[wire.GatewayKey]; ok {
		r.all[wire.GatewayKey] = gateway
	}
	setGateway(r.all, p.MeshGateway)
}

// useServiceDefaults takes over what applies to the service. It has priority.
func (r *serviceResolver) useServiceDefaults() {
	s, reply := r.service, r.reply
	if s == nil {
		return
	}
	reply.RateLimits = s.RateLimits
	reply.Expose.Checks = reply.Expose.Checks || s.Expose.Checks
	if len(s.Expose.Paths) > 0 {
		reply.Expose.Paths = s.Expose.Paths
	}
	override(&reply.MeshGateway, s.MeshGateway)
	override(&reply.Mode, s.Mode)
	override(&reply.MutualTLSMode, s.MutualTLSMode)
	setGateway(r.all, s.MeshGateway)
	if t := s.TransparentProxy; t != nil {
		override(&reply.TransparentProxy.OutboundListenerPort, t.OutboundListenerPort)
		override(&reply.TransparentProxy.DialedDirectly, t.DialedDirectly)
	}
	if s.Destination != nil {
		reply.Destination = *s.Destination
	}
	own := map[string]any{}
	set(own, "protocol", s.Protocol)
	set(own, "balance_inbound_connections", s.BalanceInboundConnections)
	set(own, "max_inbound_connections", s.MaxInboundConnections)
	if s.MaxRequestHeadersKB != nil {
		set(own, "max_request_headers_kb", int(*s.MaxRequestHeadersKB))
	}
	set(own, "local_connect_timeout_ms", s.LocalConnectTimeoutMs)
	set(own, "local_request_timeout_ms", s.LocalRequestTimeoutMs)
	if reply.ProxyConfig == nil && len(own) > 0 {
		reply.ProxyConfig = map[string]any{}
	}
	maps.Copy(reply.ProxyConfig, own)
	reply.ServiceMeta = s.Meta
	reply.EnvoyExtensions = append(reply.EnvoyExtensions, s.EnvoyExtensions...)
}

// resolveUpstreams adds the settings of each upstream, of the request and of the service's entry. A
// proxy without upstreams gets none, unless it is transparent: its upstreams come from intentions.
func (r *serviceResolver) resolveUpstreams() {
	transparent := r.args.Mode == api.ProxyModeTransparent || r.reply.Mode == api.ProxyModeTransparent
	if len(r.args.UpstreamServiceNames) == 0 && !transparent {
		return
	}
	var defaults *api.UpstreamConfig
	overrides, names := map[wire.PeeredServiceName]*api.UpstreamConfig{}, slices.Clone(r.args.UpstreamServiceNames)
	if r.service != nil && r.service.UpstreamConfig != nil {
		for _, o := range r.service.UpstreamConfig.Overrides {
			if o == nil || o.Name == "" {
				continue
			}
			name := wire.PeeredServiceName{ServiceName: wire.ServiceName{Name: o.Name}, Peer: o.Peer}
			overrides[name], names = o, append(names, name)
		}
		if d := r.service.UpstreamConfig.Defaults; d != nil {
			own := *d
			if own.MeshGateway.Mode == "" {
				own.MeshGateway = r.reply.MeshGateway
			}
			defaults = &own
		}
	}
	upstreamSettings(r.all, defaults)
	setGateway(r.all, r.args.MeshGateway)
	if len(r.all) > 0 || defaults != nil {
		r.add(wire.PeeredServiceName{ServiceName: wire.ServiceName{Name: wire.WildcardName}}, r.all)
	}
	added := map[wire.PeeredServiceName]bool{}
	for _, name := range names {
		if !added[name] {
			added[name] = true
			if config := r.upstream(name, defaults, overrides[name]); len(config) > 0 {
				r.add(name, config)
			}
		}
	}
}

func (r *serviceResolver) add(name wire.PeeredServiceName, config map[string]any) {
	r.reply.UpstreamConfigs = append(r.reply.UpstreamConfigs, wire.UpstreamSettings{Upstream: name, Config: config})
}

// upstream returns the settings of one upstream. Later ones have priority: those for all upstreams,
// the protocol that the upstream itself declares, and those of the proxy and for this upstream.
func (r *serviceResolver) upstream(name wire.PeeredServiceName, defaults, own *api.UpstreamConfig) map[string]any {
	config := map[string]any{}
	if r.proxy != nil {
		if protocol, ok := r.proxy.Config["protocol"].(string); ok {
			set(config, "protocol", protocol)
		}
	}
	maps.Copy(config, r.all)
	if name.Peer == "" {
		if s := r.serviceDefaults(name.ServiceName.Name); s != nil {
			set(config, "protocol", s.Protocol)
		}
	}
	setGateway(config, r.reply.MeshGateway)
	upstreamSettings(config, defaults)
	setGateway(config, r.args.MeshGateway)
	upstreamSettings(config, own)
	return config
}

// upstreamSettings copies the settings that a config entry has for an upstream. from may be nil.
func upstreamSettings(into map[string]any, from *api.UpstreamConfig) {
	if from == nil {
		return
	}
	set(into, "envoy_listener_json", from.EnvoyListenerJSON)
	set(into, "envoy_cluster_json", from.EnvoyClusterJSON)
	set(into, "protocol", from.Protocol)
	set(into, "connect_timeout_ms", from.ConnectTimeoutMs)
	set(into, "limits", from.Limits)
	set(into, "passive_health_check", from.PassiveHealthCheck)
	set(into, "balance_outbound_connections", from.BalanceOutboundConnections)
	setGateway(into, from.MeshGateway)
}

func setGateway(into map[string]any, gateway api.MeshGatewayConfig) {
	set(into, wire.GatewayKey, gateway)
}

// set sets a key unless the value is zero, which means that it is not configured.
func set[T comparable](into map[string]any, key string, value T) {
	if value != *new(T) {
		into[key] = value
	}
}

// override replaces a value unless the new one is zero.
func override[T comparable](value *T, by T) {
	if by != *new(T) {
		*value = by
	}
}

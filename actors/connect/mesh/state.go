package mesh

import (
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/curves"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// watchResults holds the latest result for each of a snapshot's dependencies.
type watchResults struct {
	results map[dependency]watchResult
	// needed collects the dependencies that the current build looks up. The actor watches exactly these.
	needed map[dependency]struct{}

	// cache and previous hold values derived from the results, for the current and the previous build.
	cache, previous map[any]any

	lastLeaf     *wire.IssuedCert // see gatewayLeaf
	lastSettings resolvedSettings // see centralSettings
}

func newWatchResults() *watchResults { return &watchResults{results: map[dependency]watchResult{}} }

// watchResult is a dependency's latest result. It has a value, an error or both; in the last case the value is older.
type watchResult struct {
	value any
	err   error
	lost  bool // the watch has timed out, or its datacenter has been unreachable for watchTimeout. Only a new value clears it
}

// need records a dependency and returns its result, or nil if there is none yet.
func need[A any](res *watchResults, dep dependency) *A {
	res.needed[dep] = struct{}{}
	value, _ := res.results[dep].value.(*A)
	return value
}

// cached returns the result of produce, reusing the previous build's value if the inputs are equal. Unchanged data thus keeps its
// pointer from one snapshot to the next.
func cached[K comparable, T any](res *watchResults, inputs K, produce func() T) T {
	if have, ok := res.previous[inputs]; ok {
		res.cache[inputs] = have
		return have.(T)
	}
	value := produce()
	res.cache[inputs] = value
	return value
}

// settings holds the agent settings that apply to all proxies.
type settings struct {
	datacenter  string
	defaultDeny bool
	domains     string // the DNS domains, separated by spaces

	inheritsDefault bool // defaultIntentionPolicy replaces defaultDeny
}

// buildSnapshot builds a proxy's config snapshot. It returns nil while data that the proxy needs to start is missing.
func (res *watchResults) buildSnapshot(s settings, key proxyKey) *proxy.Snapshot {
	res.needed, res.cache = map[dependency]struct{}{}, map[any]any{}
	defer func() { res.previous = res.cache }()
	snap := &proxy.Snapshot{Datacenter: s.datacenter, DefaultDeny: s.defaultDeny}
	limits, ok := res.register(snap, key)
	if !ok {
		return nil
	}
	snap.Roots = need[wire.IndexedCARoots](res, rootsOf{})
	entry := need[wire.ConfigEntryResponse](res, entryOf{api.MeshConfig, api.MeshConfigMesh})
	able := snap.Roots != nil && entry != nil
	if s.inheritsDefault { // a guess would either admit connections or cut a running proxy's
		deny := need[bool](res, defaultIntentionPolicy{})
		snap.DefaultDeny, able = deny == nil || *deny, able && deny != nil
	}
	if entry != nil {
		snap.Mesh, _ = wire.PlainEntry(entry.Entry).(*api.MeshConfigEntry)
		snap.Curves = cached(res, entry, func() curves.Mesh { return curves.Of(entry.Entry).Usable() })
	}
	switch snap.Service.Kind {
	case wire.ServiceKindConnectProxy:
		able = res.buildSidecar(snap, key, limits) && able
	case wire.ServiceKindTerminatingGateway:
		able = res.buildTerminating(snap) && able
	case wire.ServiceKindIngressGateway:
		able = res.buildIngress(snap, s.domains) && able
	case wire.ServiceKindAPIGateway:
		able = res.buildAPIGateway(snap) && able
	case wire.ServiceKindMeshGateway:
		able = res.buildMeshGateway(snap, s.domains) && able
	}
	able = res.addServiceExtensions(snap) && able
	if !res.addGatewayExtensions(snap) || !able {
		return nil
	}
	return snap
}

// register fills in the proxy's registration, merged with the settings from config entries. It returns the service's rate limits.
func (res *watchResults) register(snap *proxy.Snapshot, key proxyKey) (limits *api.RateLimits, ok bool) {
	if key.node != "" {
		found := need[wire.ProxyResponse](res, registrationOf{key.node, key.service})
		if found == nil {
			return nil, false
		}
		snap.Node, snap.Service = found.Node, found.Service
		return found.RateLimits, true
	}
	own := need[localProxy](res, localProxyOf{key.service})
	if own == nil {
		return nil, false
	}
	config := res.centralSettings(own)
	if config == nil {
		return nil, false
	}
	type inputs struct {
		own    *localProxy
		config *wire.ServiceConfigResponse
	}
	snap.Node = own.node
	snap.Service = cached(res, inputs{own, config}, func() *wire.NodeService {
		service := *own.service
		wire.CompleteProxy(&service.Proxy, config)
		return &service
	})
	return config.RateLimits, true
}

// buildSidecar fills in a sidecar's part of the snapshot.
func (res *watchResults) buildSidecar(snap *proxy.Snapshot, key proxyKey, limits *api.RateLimits) bool {
	own := snap.Service.Proxy.DestinationServiceName
	in := &proxy.Inbound{
		Service: own, Leaf: need[wire.IssuedCert](res, leafOf{service: own}), Intentions: need[proxy.Intentions](res, intentionsTo{own}),
		Peers: res.peers(own), RateLimits: limits,
	}
	if key.node == "" {
		in.Checks = need[localProxy](res, localProxyOf{key.service}).checks
	}
	snap.Inbound = []*proxy.Inbound{in}
	snap.Tokens = need[proxy.JWTProviders](res, jwtProviders{})
	snap.Upstreams = res.registeredUpstreams(snap)
	if snap.Service.Proxy.Mode == string(api.ProxyModeTransparent) {
		snap.Upstreams = slices.Concat(snap.Upstreams, res.implicitUpstreams(snap), res.implicitImports(snap))
	}
	slices.SortFunc(snap.Upstreams, func(a, b *proxy.Upstream) int { return compareID(a, b) })
	return in.Leaf != nil && in.Intentions != nil && snap.Tokens != nil
}

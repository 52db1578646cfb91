package envoy

import (
	"cmp"
	"encoding/json"
	"errors"
	"strconv"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// upstream is an upstream while its resources are being built.
type upstream struct {
	*proxy.Upstream
	own     *upstreamSettings
	cluster string // the destination if there are no routes
	offered string // the protocol that a peer reports for its service
}

// protocol returns the protocol of the upstream.
func (u *upstream) protocol() string {
	return cmp.Or(u.own.Protocol, u.offered, u.own.protocolOf(u.Chain))
}

// outbound adds a sidecar's resources for its upstreams.
func (c *draft) outbound() {
	var redirected []*upstream
	for _, given := range c.Upstreams {
		u := &upstream{Upstream: given, own: c.settingsOf(given)}
		switch {
		case u.Chain != nil:
			c.chainUpstream(u)
		case u.Settings.DestinationType == preparedQuery:
			c.queryUpstream(u)
		case u.Settings.DestinationPeer != "":
			c.peerUpstream(u)
			c.takeCluster(u.cluster, rankImported)
		default:
			continue
		}
		if u.Implicit {
			redirected = append(redirected, u)
		} else {
			c.upstreamListener(u)
		}
	}
	c.transparent(redirected)
}

// chainUpstream adds the clusters and the routes of a chain.
func (c *draft) chainUpstream(u *upstream) {
	if u.Port != nil { // envoy_cluster_json does not apply: its TLS context would not select the port
		if u.cluster = startCluster(u.Upstream); u.Port.Problem != "" {
			c.warn("upstream "+u.ID, errors.New(u.Port.Problem))
		}
	} else if start := u.Chain.Nodes[u.Chain.StartNode]; start != nil && start.Resolver != nil {
		id := start.Resolver.Target
		u.cluster = startCluster(u.Upstream)
		if to := u.Chain.Targets[id]; to != nil && c.rawCluster(u, u.Targets[id], to.SNI, spiffeID(c.Roots.TrustDomain, to.Datacenter, to.Service)) {
			return
		}
	}
	c.chainClusters(u.Upstream, u.own)
	c.chainRoute(u.Upstream)
}

// startCluster returns the cluster of a chain that starts with a resolver.
func startCluster(u *proxy.Upstream) string {
	if start := u.Chain.Nodes[u.Chain.StartNode]; start != nil && start.Resolver != nil {
		return clusterOf(u)(start.Resolver.Target)
	}
	return ""
}

// upstreamSettings is an upstream's parsed Config. text is the same for equal settings, and serves as a cache key.
type upstreamSettings struct {
	proxy.ToUpstream
	text string
	err  error
}

var noSettings = &upstreamSettings{}

func (c *draft) settingsOf(u *proxy.Upstream) *upstreamSettings {
	if len(u.Settings.Config) == 0 {
		return noSettings
	}
	s := cached(c, u.Settings, func() *upstreamSettings {
		s := &upstreamSettings{}
		s.ToUpstream, s.err = proxy.ToUpstreamOf(u.Settings.Config)
		text, err := json.Marshal(s.ToUpstream)
		s.text, s.err = string(text), cmp.Or(s.err, err)
		return s
	})
	c.warn("upstream "+u.ID, s.err)
	return s
}

// protocolOf returns an upstream's protocol. chain may be nil.
func (s *upstreamSettings) protocolOf(chain *proxy.Chain) string {
	if chain == nil {
		return cmp.Or(s.Protocol, "tcp")
	}
	return cmp.Or(s.Protocol, chain.Protocol, "tcp")
}

// hasRoutes reports whether a chain needs a route configuration. Otherwise all traffic goes to one cluster.
func hasRoutes(chain *proxy.Chain) bool { return proxy.IsHTTP(chain.Protocol) && !chain.Default }

// chainRoute adds the routes of an upstream, if it has any.
func (c *draft) chainRoute(u *proxy.Upstream) {
	if !hasRoutes(u.Chain) {
		return
	}
	c.addShared(&u.Chain.Derived, Route, u.ID, peerDomains(u), func() proto.Message {
		return &routev3.RouteConfiguration{Name: u.ID, ValidateClusters: boolean(true), VirtualHosts: []*routev3.VirtualHost{
			{Name: u.ID, Domains: []string{"*"}, Routes: chainRoutes(u.Chain.DiscoveryChain, byTarget(clusterOf(u)))},
		}}
	})
}

// upstreamListener adds an upstream's local listener.
func (c *draft) upstreamListener(u *upstream) {
	name, address := upstreamAddress(u.Upstream)
	if c.rawListener(u, name) {
		return
	}
	if u.own.Listener != "" && (u.Chain == nil || u.Chain.Default) { // the standard listener would lack the custom one's filters
		c.addClosed(name, address(), corev3.TrafficDirection_OUTBOUND, errors.New("envoy_listener_json is invalid"))
		return
	}
	var needs []string
	if u.Chain != nil && hasRoutes(u.Chain) {
		needs = []string{u.ID}
	}
	balance := c.balance("balance_outbound_connections", u.own.BalanceOutboundConnections)
	produce := func() proto.Message {
		l := c.listener(name, address(), corev3.TrafficDirection_OUTBOUND)
		l.FilterChains = []*listenerv3.FilterChain{{Filters: []*listenerv3.Filter{c.upstreamFilter(u)}}}
		l.ConnectionBalanceConfig = balance
		return l
	}
	if u.Chain == nil || c.logs.filters != nil || c.tracing != nil {
		c.addCached(Listener, name, c.inputsOf(u), produce, needs...)
		return
	}
	type inputs struct {
		settings, mode, cluster string
		variant
	}
	c.addShared(&u.Chain.Derived, Listener, name, inputs{u.own.text, u.Settings.LocalBindSocketMode, u.cluster, c.variant}, produce, needs...)
}

// exactBalance distributes connections evenly across Envoy's worker threads.
func exactBalance() *listenerv3.Listener_ConnectionBalanceConfig {
	return &listenerv3.Listener_ConnectionBalanceConfig{BalanceType: &listenerv3.Listener_ConnectionBalanceConfig_ExactBalance_{
		ExactBalance: &listenerv3.Listener_ConnectionBalanceConfig_ExactBalance{},
	}}
}

// filterInputs is the cache key of an upstream's filter.
type filterInputs struct {
	of               *wire.NodeService
	settings         *wire.Upstream
	chain            *proxy.Chain
	cluster, offered string
	variant
}

func (c *draft) inputsOf(u *upstream) filterInputs {
	return filterInputs{c.Service, u.Settings, u.Chain, u.cluster, u.offered, c.variant}
}

// upstreamAddress returns the name and the address of the listener of an upstream.
func upstreamAddress(u *proxy.Upstream) (name string, address func() *corev3.Address) {
	s := u.Settings
	if s.LocalBindPort == 0 && s.LocalBindSocketPath != "" {
		return u.ID + ":" + s.LocalBindSocketPath, func() *corev3.Address {
			mode, err := strconv.ParseUint(s.LocalBindSocketMode, 0, 32)
			if err != nil {
				mode = 0 // Envoy's default
			}
			return unixAddress(s.LocalBindSocketPath, uint32(mode)&0o777) // Envoy NACKs the other bits
		}
	}
	host := cmp.Or(s.LocalBindAddress, "127.0.0.1")
	return listenerName(u.ID, host, s.LocalBindPort), func() *corev3.Address { return tcpAddress(host, s.LocalBindPort) }
}

// upstreamFilter returns the network filter that forwards an upstream's traffic.
func (c *draft) upstreamFilter(u *upstream) *listenerv3.Filter {
	protocol := u.protocol()
	if peer := u.Settings.DestinationPeer; peer != "" {
		return c.filterFor(nil, "upstream_peered.", protocol, identity.Service{Peer: peer, Name: u.Settings.DestinationName}.StatName(""), u.ID, u.cluster)
	}
	if u.Chain == nil {
		return c.outboundFilter(protocol, u.ID, u.ID, u.cluster)
	}
	label := identity.Local(u.Chain.ServiceName).StatName(u.Chain.Datacenter)
	if hasRoutes(u.Chain) {
		return c.outboundFilter(protocol, label, u.ID, "")
	}
	return c.filterFor(u.Chain, "upstream.", protocol, label, u.ID, u.cluster)
}

// outboundFilter returns a network filter for outbound connections. label is its name in metrics. Without a cluster, it uses the
// named route configuration.
func (c *draft) outboundFilter(protocol, label, route, cluster string) *listenerv3.Filter {
	return c.filterFor(nil, "upstream.", protocol, label, route, cluster)
}

// filterFor is outboundFilter with a custom stat prefix, and the chain that balances TCP connections, or nil.
func (c *draft) filterFor(chain *proxy.Chain, kind, protocol, label, route, cluster string) *listenerv3.Filter {
	prefix := kind + strings.ReplaceAll(label, ":", "_") // as Envoy does for cluster names in metrics
	if !proxy.IsHTTP(protocol) {
		return c.toChain(chain, cluster, prefix)
	}
	m := c.manager(protocol, prefix)
	if cluster != "" {
		m.RouteSpecifier = builtInRoute(route, label, cluster)
	} else {
		m.RouteSpecifier = &httpv3.HttpConnectionManager_Rds{Rds: &httpv3.Rds{RouteConfigName: route, ConfigSource: c.adsSource()}}
	}
	return networkFilter(httpManager, m)
}

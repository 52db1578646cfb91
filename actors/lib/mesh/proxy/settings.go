package proxy

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-viper/mapstructure/v2"

	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/wire"
)

// Sidecar holds the Proxy.Config keys that sidecars use.
type Sidecar struct {
	Protocol    string // lower case
	BindAddress string
	BindPort    int

	LocalConnectTimeoutMs int
	LocalRequestTimeoutMs *int
	LocalIdleTimeoutMs    *int
	LocalLimits           Limits // for connections to the local service, like an upstream's limits

	MaxInboundConnections     int
	BalanceInboundConnections string
	MaxRequestHeadersKB       int // for all HTTP listeners; 0: the default

	MeshGatewayConnectionAgeMs int // see ConnectionAgeOf

	PublicListener  string `mapstructure:"envoy_public_listener_json"`
	LocalCluster    string `mapstructure:"envoy_local_cluster_json"`
	ListenerTracing string `mapstructure:"envoy_listener_tracing_json"`
	FetchTimeoutMs  *int   `mapstructure:"xds_fetch_timeout_ms"`

	PrometheusBindAddr string `mapstructure:"envoy_prometheus_bind_addr"`
}

// Gateway holds the Proxy.Config keys that gateways use.
type Gateway struct {
	NoDefaultBind       bool                   `mapstructure:"envoy_gateway_no_default_bind"`
	BindTaggedAddresses bool                   `mapstructure:"envoy_gateway_bind_tagged_addresses"`
	BindAddresses       map[string]BindAddress `mapstructure:"envoy_gateway_bind_addresses"`
	DNSDiscoveryType    string                 `mapstructure:"envoy_dns_discovery_type"` // lower case

	ConnectTimeoutMs    int
	MaxRequestHeadersKB int // for all HTTP listeners; 0: the default

	MeshGatewayConnectionAgeMs int // see ConnectionAgeOf

	ForwardedHeaders string // see Forwarding
	TrustedProxies   []string

	KeepAlive         bool `mapstructure:"envoy_gateway_remote_tcp_enable_keepalive"`
	KeepAliveTime     int  `mapstructure:"envoy_gateway_remote_tcp_keepalive_time"`
	KeepAliveInterval int  `mapstructure:"envoy_gateway_remote_tcp_keepalive_interval"`
	KeepAliveProbes   int  `mapstructure:"envoy_gateway_remote_tcp_keepalive_probes"`

	ListenerTracing string `mapstructure:"envoy_listener_tracing_json"`
	FetchTimeoutMs  *int   `mapstructure:"xds_fetch_timeout_ms"`
}

// BindAddress is an additional bind address of a gateway.
type BindAddress struct {
	Address string
	Port    int
}

// ToUpstream holds the keys of Upstream.Config.
type ToUpstream struct {
	Protocol                   string // lower case; empty: the chain's protocol
	ConnectTimeoutMs           int
	Limits                     Limits
	PassiveHealthCheck         PassiveHealthCheck
	BalanceOutboundConnections string

	Listener string `mapstructure:"envoy_listener_json"`
	Cluster  string `mapstructure:"envoy_cluster_json"`
}

// Limits holds an upstream's circuit breaker limits. nil means the proxy's default.
type Limits struct{ MaxConnections, MaxPendingRequests, MaxConcurrentRequests *int }

// PassiveHealthCheck configures outlier detection, which ejects instances that return errors.
type PassiveHealthCheck struct {
	Interval                time.Duration
	MaxFailures             uint32
	EnforcingConsecutive5xx *uint32
	MaxEjectionPercent      *uint32
	BaseEjectionTime        *time.Duration

	Consecutive5xx uint32 // a newer name for MaxFailures, which ToUpstreamOf sets to it
	// These count only 502, 503 and 504 responses.
	ConsecutiveGatewayFailure          uint32
	EnforcingConsecutiveGatewayFailure *uint32
}

// defaultConnectTimeoutMs applies if no connect timeout is set.
const defaultConnectTimeoutMs = 5000

// SidecarOf parses a sidecar's settings. On an error, it still returns the valid ones.
func SidecarOf(config map[string]any) (Sidecar, error) {
	s, err := settingsOf[Sidecar](config)
	s.Protocol = strings.ToLower(cmp.Or(s.Protocol, "tcp"))
	if s.LocalConnectTimeoutMs < 1 {
		s.LocalConnectTimeoutMs = defaultConnectTimeoutMs
	}
	s.MaxInboundConnections = max(s.MaxInboundConnections, 0)
	var outOfRange error
	s.MaxRequestHeadersKB, outOfRange = headerLimit(s.MaxRequestHeadersKB)
	_, badAge := ConnectionAgeOf(s.MeshGatewayConnectionAgeMs)
	return s, errors.Join(err, outOfRange, badAge)
}

// GatewayOf parses a gateway's settings. On an error, it still returns the valid ones.
func GatewayOf(config map[string]any) (Gateway, error) {
	g, err := settingsOf[Gateway](config)
	g.DNSDiscoveryType = strings.ToLower(g.DNSDiscoveryType)
	if g.ConnectTimeoutMs < 1 {
		g.ConnectTimeoutMs = defaultConnectTimeoutMs
	}
	var outOfRange error
	g.MaxRequestHeadersKB, outOfRange = headerLimit(g.MaxRequestHeadersKB)
	_, badAge := ConnectionAgeOf(g.MeshGatewayConnectionAgeMs)
	return g, errors.Join(err, outOfRange, badAge)
}

// maxRequestHeadersKB is the largest header limit that Envoy accepts.
const maxRequestHeadersKB = 8192

// headerLimit returns the nearest usable limit for request headers, and an error if that differs from the given one.
func headerLimit(kb int) (int, error) {
	if usable := min(max(kb, 0), maxRequestHeadersKB); usable != kb {
		return usable, fmt.Errorf("the request header limit of %d KiB is out of range: use 1 to %d", kb, maxRequestHeadersKB)
	}
	return kb, nil
}

// ToUpstreamOf parses an upstream's settings. On an error, it still returns the valid ones.
func ToUpstreamOf(config map[string]any) (ToUpstream, error) {
	u, err := settingsOf[ToUpstream](config)
	u.Protocol = strings.ToLower(u.Protocol)
	u.ConnectTimeoutMs = max(u.ConnectTimeoutMs, 0)
	u.PassiveHealthCheck.MaxFailures = cmp.Or(u.PassiveHealthCheck.Consecutive5xx, u.PassiveHealthCheck.MaxFailures)
	return u, err
}

// oldPrefix is the prefix that gateway keys had before Consul 1.8, when there were only mesh gateways.
const oldPrefix = "envoy_mesh_gateway_"

func matchKey(key, field string) bool {
	if rest, ok := strings.CutPrefix(key, oldPrefix); ok {
		key = "envoy_gateway_" + rest
	}
	return keyname.Equal(key, field)
}

func settingsOf[S any](config map[string]any) (S, error) {
	var s S
	if len(config) == 0 {
		return s, nil
	}
	decoder, err := mapstructure.NewDecoder(&mapstructure.DecoderConfig{
		Result: &s, WeaklyTypedInput: true, MatchName: matchKey,
		DecodeHook: mapstructure.ComposeDecodeHookFunc(keyname.Resolve(matchKey), mapstructure.StringToTimeDurationHookFunc(), wire.LimitInt),
	})
	if err != nil {
		return s, err
	}
	return s, decoder.Decode(config)
}

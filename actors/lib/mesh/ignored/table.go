package ignored

import (
	"strings"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
)

// proxies lists the subjects that contain proxy settings.
const proxies = "service-defaults proxy-defaults service catalog"

// Table lists the fields that have no effect. When you implement a field, remove it here. The first row that covers a field applies.
// Callers must not change the table.
var Table = []Row{
	{Informational, "api-gateway http-route tcp-route", "Status", "the leader maintains it"},
	{Informational, "", "**.CreateIndex **.ModifyIndex", "the servers set them"},
	{Informational, "service-intentions", "Sources.Precedence Sources.LegacyCreateTime Sources.LegacyUpdateTime", "the servers set them"},
	{Informational, "", "**.ParsedFromCheck **.CentrallyConfigured", "the agent sets them"},
	{Informational, "http-route tcp-route", "Name", "it only identifies the entry"},
	{Informational, entries + " check catalog", "Meta Sources.Description **.Notes **.Output", "they are for people and other tools"},
	{Informational, "catalog", "Check.ServiceName Checks.ServiceName Checks.ServiceTags Service.ContentHash Service.Datacenter", "the servers derive them"},
	{
		Informational, "catalog", `**.HTTP **.Header **.Method **.Body **.TLSServerName
		**.TLSSkipVerify **.TCP **.TCPUseTLS **.UDP **.GRPC **.GRPCUseTLS **.OSService
		**.Interval **.Timeout **.DeregisterCriticalServiceAfter **.ExposedPort Service.EnableTagOverride Service.SocketPath`,
		"they are for the agent or external monitor, such as consul-esm, that manages the node",
	},

	{Everywhere, "", "**.Namespace **.Partition **.DestinationNamespace **.DestinationPartition", "namespaces and admin partitions are not supported"},
	{Everywhere, "service catalog", "**.AI", "AI gateways are not supported"},
	{Everywhere, "service catalog", "**.Proxy.EnvoyExtensions", "extensions come only from service-defaults and proxy-defaults, as in Consul"},
	{Everywhere, "service-defaults", "**.Limits.PassiveHealthCheck", "set PassiveHealthCheck next to Limits, not inside it"},
	{Everywhere, "service-defaults", "UpstreamConfig.Defaults.Peer", "the defaults apply to all upstreams; use Overrides for a peer's service"},
	{Everywhere, proxies, "**.Config.handshake_timeout_ms", "proxies use a fixed timeout for TLS handshakes"},
	{Everywhere, proxies, "**.Config.local_service_address", "set LocalServiceAddress and LocalServicePort in the proxy's registration"},
	{Everywhere, proxies, "**.Config.envoy_hcp_metrics_bind_socket_dir", "it has been renamed to envoy_telemetry_collector_bind_socket_dir"},
	{Everywhere, "service check", "**.Shell", "a Docker check runs its Args without a shell"},
	{Everywhere, "catalog", "Service.Connect.SidecarService", "only agents create sidecars; register the proxy as a separate service"},
	{Everywhere, "api-gateway", "Listeners.TLS.Certificates.SectionName", "a certificate has no sections"},
	{Everywhere, "http-route", "Rules.Services.Filters.RetryFilter Rules.Services.Filters.TimeoutFilter", "set it in the rule's Filters, where it applies to all of the rule's services"},
	{Everywhere, "http-route", "**.ExtProc.StatPrefix **.ExtProc.Overrides", "external processing is not supported, and a rule that enables it rejects all requests"},
	{Everywhere, "jwt-provider", "JSONWebKeySet.Remote.UseSNI", "SNI is always sent"},
	{Everywhere, "jwt-provider", "JSONWebKeySet.Remote.FetchAsynchronously", "a listener never waits for a JWKS"},
	{Everywhere, "mesh", "ValidateClusters", "Envoy always validates the clusters of routes"},

	{
		BuiltIn, proxies, `**.envoy_bootstrap_json_tpl **.envoy_extra_static_clusters_json **.envoy_extra_static_listeners_json **.envoy_local_cluster_json
		**.envoy_cluster_json **.envoy_tracing_json **.envoy_listener_tracing_json`, "it is raw Envoy configuration",
	},
	{
		BuiltIn, proxies, `**.envoy_statsd_url **.envoy_dogstatsd_url **.envoy_stats_tags **.envoy_stats_bind_addr **.envoy_stats_flush_interval
		**.envoy_stats_config_json **.envoy_extra_stats_sinks_json **.envoy_telemetry_collector_bind_socket_dir`,
		"its metrics are available only through envoy_prometheus_bind_addr and the admin port",
	},
	{BuiltIn, proxies, "**.EnvoyExtensions.EnvoyVersion", "it has no Envoy version, and meets every constraint"},
	{BuiltIn, proxies, "**.envoy_disable_traffic_reports", "it applies only to Envoy's bootstrap"},
	{BuiltIn, proxies, "**.xds_fetch_timeout_ms", "it does not use xDS"},
	{BuiltIn, proxies, "**.BalanceInboundConnections **.BalanceOutboundConnections", "it has no worker threads to balance connections across"},
	{BuiltIn, proxies, "**.AccessLogs.DisableListenerLogs", "it never logs connections that match no listener"},
	{BuiltIn, proxies, "**.envoy_dns_discovery_type", "it resolves a host name for each connection"},
	{BuiltIn, "jwt-provider", "**.JWKSCluster.DiscoveryType", "it resolves a host name for each connection"},
	{BuiltIn, "jwt-provider", "**.RequestTimeoutMs **.JWKSCluster.ConnectTimeout **.Remote.RetryPolicy", "it fetches keys on demand, with a fixed timeout and retry delay"},
	{BuiltIn, "jwt-provider", "**.CaCertificateProviderInstance", "it has no certificate provider plugins; use TrustedCA"},
	{BuiltIn, "jwt-provider", "CacheConfig", "it does not cache verified JWTs"},
	{BuiltIn, "", "**.ConsecutiveGatewayFailure **.EnforcingConsecutiveGatewayFailure", "it counts all errors alike, towards MaxFailures"},
	{BuiltIn, "tcp-route", "Services.Limits.MaxPendingRequests Services.Limits.MaxConcurrentRequests", "it limits TCP traffic only by MaxConnections"},
	{BuiltIn, "service-resolver", "LoadBalancer.RingHashConfig", "it uses rendezvous hashing, which has no ring"},
	{BuiltIn, "", "**.SDS.ClusterName", "it has no SDS client, and reads the certificate from the directory given with -certificates"},
}

// entries lists the kinds of config entries.
var entries = strings.Join(configentry.WritableKinds, " ")

// Enumerations lists the fields whose unknown values are not rejected. Callers must not change the list.
var Enumerations = []Enumeration{
	{
		proxies, "Protocol UpstreamConfig.Defaults.Protocol UpstreamConfig.Overrides.Protocol **.Config.protocol",
		[]string{"tcp", "http", "http2", "grpc"}, true, "the traffic is proxied as tcp",
	},
	{
		"service catalog", "Kind Service.Kind **.SidecarService.Kind",
		[]string{"connect-proxy", "mesh-gateway", "terminating-gateway", "ingress-gateway", "api-gateway"}, false, "the service is not a proxy or gateway",
	},
	{"catalog", "Check.Status Checks.Status", []string{"passing", "warning", "critical"}, true, "DNS treats the check as critical"},
	{proxies, "**.Expose.Paths.Protocol", []string{"http", "http2"}, false, "the path is served as http"},
	{proxies, "Mode **.Proxy.Mode", []string{"direct", "transparent"}, false, "the proxy is not transparent"},
	{proxies, "**.MeshGateway.Mode", []string{"none", "local", "remote"}, false, "no mesh gateway is used"},
	{proxies, "**.Config.balance_inbound_connections **.Config.balance_outbound_connections", []string{"exact_balance"}, false, "connections are not balanced"},
	{proxies, "**.Config.forwarded_headers", []string{"keep", "replace"}, false, "the headers are replaced"},
	{proxies, "**.envoy_dns_discovery_type", []string{"LOGICAL_DNS", "STRICT_DNS"}, true, "LOGICAL_DNS is used"},
	{"service catalog", "**.AccessLogs.Type", []string{"stdout", "stderr", "file"}, false, "Envoy writes no access log"},
	{"api-gateway", "TLS.TLSMinVersion TLS.TLSMaxVersion", configentry.TLSVersions(), false, "the proxy's default is used"},
	{"api-gateway", "TLS.CipherSuites", configentry.CipherSuites(), false, "it is omitted"},
	{"http-route", "Rules.Filters.RetryFilter.RetryOn", configentry.RetryConditions(), false, "it may never cause a retry"},
}

package configentry

import (
	"errors"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// kinds is the table of config entry kinds. The permissions are Consul's. A kind that is missing here can be neither read nor written.
// The web interface lists kinds in this order, with intentions last because there may be many.
var kinds = []Kind{
	{
		Name: api.ServiceDefaults, About: "protocol, limits and upstreams of a service",
		Since: 5, Support: Writable, Scope: Replicated, Read: Service, Write: Service, ForService: true, VirtualIP: true,
		rules: rules[*api.ServiceConfigEntry]{
			Normalize: normalizeServiceDefaults, Check: checkServiceDefaults, Conflicts: serviceDefaultsConflicts, Render: renderServiceDefaults,
		},
	},
	{
		Name: api.ProxyDefaults, About: "defaults for all proxies; a single entry named global",
		Since: 5, Support: Writable, Scope: Replicated, Read: Public, Write: Mesh, OnlyName: api.ProxyConfigGlobal,
		rules: rules[*api.ProxyConfigEntry]{
			Normalize: normalizeProxyDefaults, Check: checkProxyDefaults, Conflicts: proxyDefaultsConflicts, Render: renderProxyDefaults,
		},
	},
	{
		Name: api.ServiceResolver, About: "which instances of a service get its requests: subsets, redirects, failover",
		Since: 6, Support: Writable, Scope: Replicated, Read: Service, Write: Service, ForService: true, Routing: true, VirtualIP: true,
		rules: rules[*api.ServiceResolverConfigEntry]{Check: checkServiceResolver, Related: relatedToResolver, Targets: resolverTargets},
	},
	{
		Name: api.ServiceRouter, About: "where a service's requests go, by path, header or method",
		Since: 6, Support: Writable, Scope: Replicated, Read: Service, Write: Service, ForService: true, Routing: true, VirtualIP: true,
		rules: rules[*api.ServiceRouterConfigEntry]{
			Normalize: normalizeServiceRouter, Check: checkServiceRouter, Related: relatedToRouter, Targets: routerTargets,
		},
	},
	{
		Name: api.ServiceSplitter, About: "traffic weights for a service, such as 10 % to a canary",
		Since: 6, Support: Writable, Scope: Replicated, Read: Service, Write: Service, ForService: true, Routing: true, VirtualIP: true,
		rules: rules[*api.ServiceSplitterConfigEntry]{
			Normalize: normalizeServiceSplitter, Check: checkServiceSplitter, Related: relatedToSplitter, Targets: splitterTargets,
		},
	},
	{
		Name: api.IngressGateway, About: "ingress: services exposed to clients outside the mesh",
		Since: 8, Support: Writable, Scope: Replicated, Read: Service, Write: Mesh, ForService: true,
		rules: rules[*api.IngressGatewayConfigEntry]{
			Normalize: normalizeIngressGateway, Check: checkIngressGateway, Conflicts: ingressGatewayConflicts, Related: relatedToIngressGateway,
		},
	},
	{
		Name: api.TerminatingGateway, About: "external services that mesh services can reach",
		Since: 8, Support: Writable, Scope: Replicated, Read: Service, Write: Mesh, ForService: true,
		rules: rules[*api.TerminatingGatewayConfigEntry]{Check: checkTerminatingGateway, Conflicts: terminatingGatewayConflicts},
	},
	{
		Name: api.APIGateway, About: "the listeners of an API gateway",
		Since: 15, Support: Writable, Scope: Replicated, Read: Service, Write: Mesh, ForService: true,
		rules: rules[*api.APIGatewayConfigEntry]{
			Normalize: normalizeAPIGateway, Check: checkAPIGateway, Status: apiGatewayStatus, Render: renderAPIGateway,
		},
	},
	{
		Name: wire.BoundAPIGateway, About: "the routes that an API gateway serves",
		Since: 15, Support: LeaderOnly, Scope: Replicated, Read: Service, Write: Mesh, ForService: true,
		rules: rejected[*wire.OpaqueConfigEntry](ErrLeaderOnly),
	},
	{
		Name: api.HTTPRoute, About: "where a gateway sends HTTP requests",
		Since: 15, Support: Writable, Scope: Replicated, Read: Mesh, Write: Mesh,
		rules: rules[*api.HTTPRouteConfigEntry]{Normalize: normalizeHTTPRoute, Check: checkHTTPRoute, Status: httpRouteStatus, Render: renderHTTPRoute},
	},
	{
		Name: api.TCPRoute, About: "where a gateway sends TCP connections",
		Since: 15, Support: Writable, Scope: Replicated, Read: Mesh, Write: Mesh,
		rules: rules[*api.TCPRouteConfigEntry]{Normalize: normalizeTCPRoute, Check: checkTCPRoute, Status: tcpRouteStatus},
	},
	{
		Name: api.InlineCertificate, About: "a gateway certificate with its private key",
		Since: 15, Support: Writable, Scope: Replicated, Read: Mesh, Write: Mesh,
		rules: rules[*api.InlineCertificateConfigEntry]{Check: checkInlineCertificate},
	},
	{
		Name: api.FileSystemCertificate, About: "a gateway certificate stored in files",
		Since: 19, Support: Writable, Scope: Replicated, Read: Mesh, Write: Mesh,
		rules: rules[*api.FileSystemCertificateConfigEntry]{Check: func(*api.FileSystemCertificateConfigEntry) error { return nil }},
	},
	{
		Name: api.JWTProvider, About: "a JWT issuer that intentions can require",
		Since: 16, Support: Writable, Scope: Replicated, Read: Mesh, Write: Mesh, ProxiesRead: true,
		rules: rules[*api.JWTProviderConfigEntry]{
			Normalize: normalizeJWTProvider, Check: checkJWTProvider, Conflicts: jwtProviderConflicts, Render: renderJWTProvider,
		},
	},
	{
		Name: api.MeshConfig, About: "mesh-wide settings; a single entry named mesh",
		Since: 10, Support: Writable, Scope: Replicated, Read: Public, Write: Mesh, OnlyName: api.MeshConfigMesh,
		rules: rules[*api.MeshConfigEntry]{Check: checkMesh, Render: renderMesh},
	},
	{
		Name: api.ExportedServices, About: "services exported to other partitions and peers",
		Since: 11, Support: Writable, Scope: Local, Read: Mesh, Write: Mesh,
		rules: rules[*api.ExportedServicesConfigEntry]{Check: checkExportedServices},
	},
	{
		Name: api.ServiceIntentions, About: "which services may connect to a service",
		Since: 9, Support: Writable, Scope: Replicated, Read: Intention, Write: Intention, ForService: true, VirtualIP: true,
		rules: rules[*api.ServiceIntentionsConfigEntry]{
			Normalize: normalizeServiceIntentions, Check: checkServiceIntentions, Conflicts: serviceIntentionsConflicts,
		},
	},
	{ // Consul's servers fail to restore a snapshot that has one.
		Name: api.SamenessGroup, About: "partitions and peers whose services are interchangeable",
		Since: 16, Support: EnterpriseOnly, Scope: Local, Read: Mesh, Write: Mesh,
		rules: rejected[*api.SamenessGroupConfigEntry](errors.New("sameness-groups are an enterprise-only feature")),
	},
	{
		Name: api.RateLimitIPConfig, About: "rate limits for each client address",
		Support: Unsupported, Scope: Local, Read: Operator, Write: Operator,
		rules: rejected[*wire.OpaqueConfigEntry](errInvalidKind(api.RateLimitIPConfig)),
	},
	{
		Name: api.RateLimit, About: "rate limits for the servers",
		Support: Unsupported, Scope: Local, Read: Operator, Write: Operator,
		rules: rejected[*wire.OpaqueConfigEntry](errInvalidKind(api.RateLimit)),
	},
	{
		Name: api.InferenceGateway, About: "a gateway to providers of language models",
		Support: Unsupported, Scope: Local, Read: Operator, Write: Operator,
		rules: rejected[*wire.OpaqueConfigEntry](errInvalidKind(api.InferenceGateway)),
	},
}

// rejected returns the rules of a kind that clients cannot write.
func rejected[E wire.ConfigEntry](err error) rules[E] {
	return rules[E]{Check: func(E) error { return err }}
}

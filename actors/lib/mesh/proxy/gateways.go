package proxy

import (
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// Ingress is an ingress gateway's part of a snapshot. Its upstreams are the listeners' services.
type Ingress struct {
	Entry    *api.IngressGatewayConfigEntry // nil if the entry does not exist
	Services []IngressService               // with wildcards expanded, in catalog order
	Leaf     *wire.IssuedCert
}

// IngressService is a service at an ingress listener, with its settings from the gateway's config entry.
type IngressService struct {
	Name     string
	Listener int // an index into the entry's listeners
	*api.IngressService
}

// API is an API gateway's part of a snapshot. Its upstreams are the routes' services.
type API struct {
	Entry     *api.APIGatewayConfigEntry // nil if the entry does not exist
	Listeners []*APIListener             // the listeners that have a route, bound or not, or lack a certificate, in the order of the entry
	Leaf      *wire.IssuedCert
	// Callers maps each of Snapshot.SharedTargets to the services that its intentions allow by name.
	Callers map[string][]string

	now int64 // Unix time; see Snapshot.At
}

// APIListener is a listener with the routes and certificates that the leader has bound to it.
type APIListener struct {
	*api.APIGatewayListener
	HTTPRoutes   []*api.HTTPRouteConfigEntry
	TCPRoutes    []*api.TCPRouteConfigEntry
	Certificates []*api.InlineCertificateConfigEntry
	Files        []*api.FileSystemCertificateConfigEntry
	// Unbound lists the routes that attach to the listener but are not served. Their rules refuse the requests that they match.
	Unbound []*api.HTTPRouteConfigEntry
}

// LinkedService is a service behind a terminating gateway.
type LinkedService struct {
	Link     *wire.GatewayService
	Settings *wire.ServiceConfigResponse
	Backend       // empty for a destination; see Settings.Destination
	KeepHost bool // DisableAutoHostRewrite in the gateway's config entry
}

// RewritesHost reports whether a request's Host header is set to the instance's host name, if it has one.
func (s *LinkedService) RewritesHost() bool {
	return !s.KeepHost && s.Link.ServiceKind != wire.GatewayServiceDestination
}

// MeshGateway is a mesh gateway's part of a snapshot.
type MeshGateway struct {
	Services    []*MeshService    // this datacenter's mesh services, sorted by name
	Datacenters []*MeshDatacenter // the other datacenters that have mesh gateways, sorted by name

	Servers *Instances // this datacenter's servers; nil unless other servers reach them through this gateway
	Domain  string     // the DNS domain in server names

	Exports     []*Export        // sorted by name; they are the gateway's upstreams
	Leaf        *wire.IssuedCert // nil unless an HTTP service is exported
	Imports     []*Target        // peers' services, for proxies in local gateway mode
	PeerServers []PeerServers
}

// MeshDatacenter is another datacenter, which can be reached through its mesh gateways.
type MeshDatacenter struct {
	Name     string
	Gateways *Instances
}

// MeshService is a service behind a mesh gateway.
type MeshService struct {
	Name string
	Backend
}

// Backend is a service that a gateway routes to without a discovery chain.
type Backend struct {
	Resolver  *api.ServiceResolverConfigEntry // nil if the entry does not exist
	Instances *Instances
	Subsets   map[string]*Instances // of the resolver
}

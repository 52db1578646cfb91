// Package proxy defines the config snapshot of a service mesh proxy, and the logic that Envoy's xDS builder and the built-in proxy share.
//
//	actors/connect/mesh ──Snapshot──▶ actors/connect/grpc/envoy: xDS resources
//	                    ──Snapshot──▶ actors/connect/dataplane: the built-in proxy
//
// A snapshot contains only data: registrations, config entries, compiled discovery chains, instances and certificates. It is
// independent of the proxy implementation, so both behave the same.
//
// Snapshots are immutable. Data that several proxies or successive snapshots share is the same value in memory, so consumers
// detect changes by comparing pointers.
package proxy

import (
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/curves"
	"github.com/actor-consul/consul/messages/wire"
)

// Snapshot is a proxy's complete configuration at one moment. It is sent to built-in proxies as msgpack, so its field names, and
// those of the types within it, must not change.
type Snapshot struct {
	Node *wire.Node
	// Service is the proxy's registration, merged with the settings from config entries.
	Service    *wire.NodeService
	Datacenter string
	// DefaultDeny is true if connections are denied unless an intention allows them.
	DefaultDeny bool

	Roots  *wire.IndexedCARoots // the mesh's CA roots
	Mesh   *api.MeshConfigEntry // nil if the entry does not exist
	Curves curves.Mesh          // the ECDHCurves of that entry
	Tokens *JWTProviders        // the JWT providers

	Inbound   []*Inbound  // the services that the proxy accepts connections for
	Upstreams []*Upstream // sorted by ID
	// Pending lists the upstreams that are omitted because their chain or peer is unknown, each with only its ID, Settings and
	// Addressed. A proxy that already has one keeps it.
	Pending []*Upstream

	// At most one of these is set, depending on the kind of gateway.
	Ingress *Ingress
	API     *API
	Mesher  *MeshGateway

	// GatewayExtensions lists the extensions in a gateway's own service-defaults. Service mixes them with the ones in proxy-defaults.
	GatewayExtensions []wire.EnvoyExtension
	// ServiceExtensions does the same for each inbound service to which builtin/ext-authz applies.
	ServiceExtensions map[string][]wire.EnvoyExtension

	// Host is set only for a built-in proxy that is registered with its agent. Earlier releases do not send it.
	Host *Machine
}

// Inbound is a service that a proxy accepts connections for: a sidecar's own service, or one linked to a terminating gateway.
type Inbound struct {
	Service    string
	Leaf       *wire.IssuedCert
	Intentions *Intentions // with this service as their destination
	Peers      []*Peer     // the cluster peers to which the service is exported
	// Checks lists the service's HTTP and gRPC checks that the proxy exposes to the agent.
	Checks []*wire.CheckType
	// RateLimits is nil if the service has none. See Snapshot.RateLimits.
	RateLimits *api.RateLimits

	// Behind is set at a terminating gateway.
	Behind *LinkedService
}

// Upstream is a service that a proxy connects to.
type Upstream struct {
	// ID is SERVICE, SERVICE?dc=DC, SERVICE?peer=PEER or prepared_query:NAME. A named port adds the parameter port.
	ID string
	// Settings comes from the registration, merged with config entries. An unregistered upstream has the defaults.
	Settings *wire.Upstream
	// Implicit is true if the upstream was inferred from intentions or imports, rather than registered.
	Implicit bool
	// Addressed holds the instances whose virtual IPs identify an implicit upstream. If it is nil, only the chain's virtual IPs do.
	Addressed *Instances

	// Chain is the discovery chain. It is nil for an imported service, a prepared query or a destination.
	Chain *Chain
	// Targets maps the chain's target IDs to their instances. Without a chain, the only ID is "".
	Targets map[string]*Target
	// Destination is set if the service represents hosts outside the mesh. Its target then holds the terminating gateways.
	Destination *Destination
	// Port is set if the upstream leads to a named port that is not every sidecar's default port.
	Port *NamedPort
	// Unanswered is set if a prepared query's instances are unknown only because these datacenters have not responded. See MayKeep.
	Unanswered []string
}

// Target is a set of instances that can receive traffic.
type Target struct {
	// Instances is nil while they or their gateways are unknown, for example because their datacenter is unreachable. A proxy
	// then keeps the ones that it has.
	Instances *Instances
	// Gateways holds the mesh gateways to connect through. If it is nil, the proxy connects directly.
	Gateways *Instances
	Peer     *Peer // nil for instances in this cluster
	// Near is the proxy's locality if it prefers the closest instances, and otherwise zero. It does not apply to Gateways.
	Near wire.Locality
	// LastResort moves the target behind all others in a failover order, because its instances' health may not reflect reality.
	LastResort bool
	// Renewals counts how often the connections through Gateways have been replaced since the instances changed. See Generation.
	Renewals int
}

// Destination is a service that represents hosts outside the mesh.
type Destination struct {
	Protocol    string
	ModifyIndex uint64 // of its service-defaults
	*api.DestinationConfig
}

// Peer is a cluster peer.
type Peer struct {
	Name        string
	TrustDomain string
	Roots       []string // PEM
}

// Chain is a compiled discovery chain. Proxies that may read the same one share the value.
type Chain struct {
	*wire.DiscoveryChain
	Problems []string // why NewChain has disabled routes or omitted headers
	Refusals []int    // the indexes of the Problems that are a Refusal
	closed   bool     // see WithoutRoutes
	Derived
}

// Instances holds a service's instances. Proxies that may read the same ones share the value.
type Instances struct {
	Nodes wire.CheckServiceNodes
	Derived
}

// Intentions holds the intentions for one destination, highest precedence first. Proxies of the same service share the value.
type Intentions struct {
	List []*wire.Intention
	Derived
}

// JWTProviders holds the JWT providers, by the names that intentions and routes use.
type JWTProviders struct {
	Providers map[string]*api.JWTProviderConfigEntry
	Derived
}

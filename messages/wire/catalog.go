package wire

// The tagged addresses that agents register by themselves.
const (
	TaggedAddressLAN     = "lan"
	TaggedAddressLANIPv4 = "lan_ipv4"
	TaggedAddressLANIPv6 = "lan_ipv6"
	TaggedAddressWAN     = "wan"
	TaggedAddressWANIPv4 = "wan_ipv4"
	TaggedAddressWANIPv6 = "wan_ipv6"
	// TaggedAddressVirtualIP has the virtual address of a service in the mesh.
	TaggedAddressVirtualIP = "consul-virtual"
	// TaggedAddressClusterIP holds a virtual IP that the registration chooses, such as a Kubernetes cluster IP.
	TaggedAddressClusterIP = "virtual"
)

// The service that servers register for themselves.
const (
	ConsulServiceID   = "consul"
	ConsulServiceName = "consul"
)

// Metadata keys that the agent itself sets on its node.
const (
	// MetaKeyReservedPrefix starts the keys that users may not set.
	MetaKeyReservedPrefix = "consul-"
	// MetaSegmentKey holds the network segment of the node.
	MetaSegmentKey = "consul-network-segment"
	// MetaConsulVersion holds the version of the agent.
	MetaConsulVersion = "consul-version"
	// MetaWANFederationKey marks mesh gateways that federate datacenters.
	MetaWANFederationKey = "consul-wan-federation"
)

// MetaDeregister is in the metadata of an instance in the catalog, with any value, while the
// agent that has registered the instance is asked to deregister it. Servers refuse keys of
// users that begin with MetaKeyReservedPrefix, so this one does not.
const MetaDeregister = "agent-must-deregister"

// Node is a machine in the catalog.
type Node struct {
	ID              string // a UUID; empty if the node registered without one
	Node            string // its name; unique, ignoring case
	Address         string // an IP address, or a host name
	Datacenter      string
	Partition       string `json:",omitempty"`
	PeerName        string `json:",omitempty"`
	TaggedAddresses map[string]string
	Meta            map[string]string
	Locality        *Locality `json:",omitempty" bexpr:"-"`

	RaftIndex `bexpr:"-"`
}

// Nodes is a list of nodes.
type Nodes []*Node

// Locality is the region and zone in which a node or service runs.
type Locality struct {
	Region string `json:",omitempty"`
	Zone   string `json:",omitempty"`
}

// BestAddress returns the WAN address if wan is true and the node has one; otherwise
// its normal address.
func (n *Node) BestAddress(wan bool) string {
	if addr, ok := n.TaggedAddresses[TaggedAddressWAN]; wan && ok {
		return addr
	}
	return n.Address
}

// Services maps the name of a service to the tags of all its instances, sorted.
type Services map[string][]string

// Weights are the DNS SRV weights of an instance, for each status of its checks.
type Weights struct {
	Passing int
	Warning int
}

// ServiceKind distinguishes proxies and gateways from normal services.
type ServiceKind string

// The kinds of service.
const (
	ServiceKindTypical            ServiceKind = ""
	ServiceKindConnectProxy       ServiceKind = "connect-proxy"
	ServiceKindMeshGateway        ServiceKind = "mesh-gateway"
	ServiceKindTerminatingGateway ServiceKind = "terminating-gateway"
	ServiceKindIngressGateway     ServiceKind = "ingress-gateway"
	ServiceKindAPIGateway         ServiceKind = "api-gateway"
)

// ServiceAddress is one address of a service under a tag such as "lan" or "wan".
type ServiceAddress struct {
	Address string
	Port    int
}

// NodeService is an instance of a service, without its node.
type NodeService struct {
	Kind              ServiceKind `json:",omitempty"`
	ID                string      // unique on the node
	Service           string      // the name of the service
	Tags              []string
	Address           string                    // empty: the address of the node
	TaggedAddresses   map[string]ServiceAddress `json:",omitempty"`
	Meta              map[string]string
	Port              int          `json:",omitempty"`
	Ports             ServicePorts `json:",omitempty" bexpr:"-"`
	SocketPath        string       `json:",omitempty"`
	Weights           *Weights
	EnableTagOverride bool
	Locality          *Locality `json:",omitempty" bexpr:"-"`

	Proxy   ConnectProxyConfig
	Connect ServiceConnect

	// LocallyRegisteredAsSidecar is set by an agent that created this service from
	// the sidecar definition of another.
	LocallyRegisteredAsSidecar bool `json:"-" bexpr:"-"`

	PeerName string

	RaftIndex `bexpr:"-"`
}

// BestAddress returns the address and port of the service: those for the WAN if wan
// is true and the service has them. An empty address stands for that of the node.
func (s *NodeService) BestAddress(wan bool) (string, int) {
	addr, port := s.Address, s.Port
	if tagged, ok := s.TaggedAddresses[TaggedAddressWAN]; wan && ok {
		addr = tagged.Address
		if tagged.Port != 0 {
			port = tagged.Port
		}
	}
	return addr, port
}

// RepresentedService returns a sidecar's destination, or any other instance's own service name.
func (s *NodeService) RepresentedService() string {
	if s.Kind == ServiceKindConnectProxy {
		return s.Proxy.DestinationServiceName
	}
	return s.Service
}

// ServiceNode is an instance of a service together with its node. The catalog stores
// it without the fields of the node, except its name (Node), and sets them in each
// answer.
type ServiceNode struct {
	ID                       string // of the node
	Node                     string
	Address                  string
	Datacenter               string
	TaggedAddresses          map[string]string
	NodeMeta                 map[string]string
	ServiceKind              ServiceKind
	ServiceID                string
	ServiceName              string
	ServiceTags              []string
	ServiceAddress           string
	ServiceTaggedAddresses   map[string]ServiceAddress `json:",omitempty"`
	ServiceWeights           Weights
	ServiceMeta              map[string]string
	ServicePort              int
	ServiceSocketPath        string
	ServiceEnableTagOverride bool
	ServiceProxy             ConnectProxyConfig
	ServiceConnect           ServiceConnect
	ServiceLocality          *Locality `bexpr:"-"`
	PeerName                 string    `json:",omitempty"`

	RaftIndex `bexpr:"-"`
}

// ServiceNodes is a list of service instances.
type ServiceNodes []*ServiceNode

// NodeServices is a node with its services, by ID.
type NodeServices struct {
	Node     *Node
	Services map[string]*NodeService
}

// NodeServiceList is a node with its services in a list.
type NodeServiceList struct {
	Node     *Node
	Services []*NodeService
}

// RegisterRequest writes a node, and optionally a service and checks on it, to the
// catalog. Either all of it is written or nothing. It is a log entry of type
// RegisterRequestType.
type RegisterRequest struct {
	Datacenter      string
	ID              string
	Node            string
	Address         string
	TaggedAddresses map[string]string
	NodeMeta        map[string]string
	Service         *NodeService
	Check           *HealthCheck // one check, added to Checks
	Checks          HealthChecks
	Locality        *Locality

	// SkipNodeUpdate leaves an existing node unchanged.
	SkipNodeUpdate bool

	// ManyMeta says that the leader allows more pairs of metadata than usual. Each server that applies the log entry follows it,
	// whatever its own limit is.
	ManyMeta bool `json:"-" codec:",omitempty"`
	// ComparePorts makes a change of Service.Ports alone count as a change. Older servers ignore such a change, so the leader
	// sets this only if the datacenter has none.
	ComparePorts bool `json:"-" codec:",omitempty"`

	PeerName string

	WriteRequest
	RaftIndex `bexpr:"-"`
}

// RequestDatacenter implements Request.
func (r *RegisterRequest) RequestDatacenter() string { return r.Datacenter }

// DeregisterRequest removes a service (ServiceID), a check (CheckID) or, if neither
// is set, a whole node from the catalog. It is a log entry of type
// DeregisterRequestType.
type DeregisterRequest struct {
	Datacenter string
	Node       string
	ServiceID  string
	CheckID    string
	PeerName   string
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *DeregisterRequest) RequestDatacenter() string { return r.Datacenter }

// ServiceSpecificRequest asks for the instances of a service.
type ServiceSpecificRequest struct {
	Datacenter      string
	PeerName        string
	NodeMetaFilters map[string]string
	ServiceName     string
	ServiceKind     ServiceKind
	// ServiceTag is the only tag that clients before Consul 1.3 can send.
	ServiceTag     string
	ServiceTags    []string
	ServiceAddress string
	// TagFilter makes the server filter by tags. Without it, tags are ignored.
	TagFilter bool
	Source    QuerySource
	// Connect asks for the proxies of the service instead of its instances.
	Connect bool
	// Ingress asks for the ingress gateways of the service instead of its instances, or for its API gateways if
	// ServiceKind names that kind.
	Ingress            bool
	MergeCentralConfig bool
	// HealthFilterType leaves out instances because of their checks. Agents of Consul 1.17
	// and later send it for DNS and for the parameter "passing".
	HealthFilterType HealthFilterType
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ServiceSpecificRequest) RequestDatacenter() string { return r.Datacenter }

// QuerySource returns the node from which distances are measured.
func (r *ServiceSpecificRequest) QuerySource() *QuerySource { return &r.Source }

// Peer returns the peer whose imported instances are requested; empty means our own
// catalog.
func (r *ServiceSpecificRequest) Peer() string { return r.PeerName }

// Tags returns the tags that instances must have, or nil if TagFilter is not set.
func (r *ServiceSpecificRequest) Tags() []string {
	switch {
	case !r.TagFilter:
		return nil
	case len(r.ServiceTags) == 0 && r.ServiceTag != "":
		return []string{r.ServiceTag}
	default:
		return r.ServiceTags
	}
}

// NodeSpecificRequest asks for data of one node.
type NodeSpecificRequest struct {
	Datacenter         string
	Node               string
	PeerName           string
	MergeCentralConfig bool
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *NodeSpecificRequest) RequestDatacenter() string { return r.Datacenter }

// Peer returns the peer whose imported data is requested; empty means our own
// catalog.
func (r *NodeSpecificRequest) Peer() string { return r.PeerName }

// IndexedNodes answers Catalog.ListNodes.
type IndexedNodes struct {
	Nodes Nodes
	QueryMeta
}

// IndexedServices answers Catalog.ListServices.
type IndexedServices struct {
	Services Services
	QueryMeta
}

// IndexedServiceNodes answers Catalog.ServiceNodes.
type IndexedServiceNodes struct {
	ServiceNodes ServiceNodes
	QueryMeta
}

// IndexedNodeServices answers Catalog.NodeServices. NodeServices is nil if the node
// does not exist.
type IndexedNodeServices struct {
	NodeServices *NodeServices
	QueryMeta
}

// IndexedNodeServiceList answers Catalog.NodeServiceList.
type IndexedNodeServiceList struct {
	NodeServices NodeServiceList
	QueryMeta
}

// ServiceName is the name of a service.
type ServiceName struct {
	Name string
}

// IndexedServiceList answers Catalog.ServiceList.
type IndexedServiceList struct {
	Services []ServiceName
	QueryMeta
}

// IndexedPeeredServiceList answers Internal.PeeredUpstreams.
type IndexedPeeredServiceList struct {
	Services []PeeredServiceName
	QueryMeta
}

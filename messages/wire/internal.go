package wire

// NodeInfo is a node with its services and checks.
type NodeInfo struct {
	ID              string
	Node            string
	Partition       string `json:",omitempty"`
	PeerName        string `json:",omitempty"`
	Address         string
	TaggedAddresses map[string]string
	Meta            map[string]string
	Services        []*NodeService
	Checks          HealthChecks
}

// NodeDump is a list of nodes with their services and checks.
type NodeDump []*NodeInfo

// IndexedNodeDump answers Internal.NodeInfo and Internal.NodeDump.
type IndexedNodeDump struct {
	ImportedDump NodeDump // from all peers, unless the request names one
	Dump         NodeDump
	QueryMeta
}

// ServiceDumpRequest asks for all instances of all services, or of all services of
// one kind if UseServiceKind is set.
type ServiceDumpRequest struct {
	Datacenter     string
	ServiceKind    ServiceKind
	UseServiceKind bool
	Source         QuerySource
	PeerName       string
	Form           DumpForm `codec:",omitempty"`
	Brief          bool     `codec:",omitempty"` // Briefs replaces Summaries in the reply
	QueryOptions
}

// DumpForm selects a smaller reply to Internal.ServiceDump. Consul's servers and earlier releases ignore it, and send all instances.
type DumpForm string

// The forms of the reply.
const (
	DumpSummaries DumpForm = "summaries" // only Summaries
	DumpHealth    DumpForm = "health"    // only Summaries, with the failing checks and without imported services
	DumpImports   DumpForm = "imports"   // only ImportedNodes
)

// RequestDatacenter implements Request.
func (r *ServiceDumpRequest) RequestDatacenter() string { return r.Datacenter }

// QuerySource returns the node from which distances are measured.
func (r *ServiceDumpRequest) QuerySource() *QuerySource { return &r.Source }

// Peer returns the peer whose imported services are requested; empty means our own
// catalog.
func (r *ServiceDumpRequest) Peer() string { return r.PeerName }

// IndexedNodesWithGateways answers Internal.ServiceDump.
type IndexedNodesWithGateways struct {
	ImportedNodes CheckServiceNodes // from all peers, unless the request names one
	Nodes         CheckServiceNodes
	Gateways      []*GatewayService // the services behind all gateways
	Summaries     []ListedHealth    `codec:",omitempty"` // see DumpForm
	Briefs        []BriefService    `codec:",omitempty"`
	QueryMeta
}

// OperatorUsageRequest asks for the number of nodes and services in the catalog.
type OperatorUsageRequest struct {
	DCSpecificRequest
	Global bool
}

// Usage answers Operator.Usage, by datacenter.
type Usage struct {
	Usage map[string]*ServiceUsage // pointers: the decoder would use one map for all values
	QueryMeta
}

// ServiceUsage holds the numbers of nodes and services in a catalog.
type ServiceUsage struct {
	Services                 int
	ServiceInstances         int
	ConnectServiceInstances  map[string]int
	BillableServiceInstances int
	Nodes                    int
}

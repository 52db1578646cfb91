package wire

// MeshMap holds the mesh's services and the calls between them.
type MeshMap struct {
	Services     []*MeshService // including gateways, sorted by name
	Outside      int            // the number of services that are not in the mesh
	DefaultAllow bool           // the default intention policy is allow
}

// MeshService is a mesh service or gateway. An instance's health is the worst status among its own, its proxy's and its node's checks.
type MeshService struct {
	Name        string
	Kind        ServiceKind `json:",omitempty"`
	Instances   int
	Warning     int         `json:",omitempty"` // instances
	Critical    int         `json:",omitempty"` // instances
	Proxied     bool        `json:",omitempty"` // it has a proxy or is Connect-native
	Transparent bool        `json:",omitempty"` // it can connect to whatever intentions allow
	Calls       []*MeshCall `json:",omitempty"` // sorted by name
	// How many of its upstreams and downstreams the token may not read.
	HiddenCalls   int `json:",omitempty"`
	HiddenCallers int `json:",omitempty"`
}

// MeshCall is a connection from one service to another.
type MeshCall struct {
	To         string
	Datacenter string `json:",omitempty"` // To's datacenter, if it is remote
	Peer       string `json:",omitempty"` // To's cluster peer; empty: this cluster
	Query      bool   `json:",omitempty"` // To is a prepared query
	Via        string `json:",omitempty"` // the service that the caller connects to, and whose config entries lead to To
	Port       int    `json:",omitempty"` // the upstream's local bind port
	Source     string `json:",omitempty"` // one of the constants below; empty: a registered upstream
	NamedPort  bool   `json:",omitempty"` // an upstream names a port; all but the default port bypass the config entries

	Decision   string `json:",omitempty"` // by intentions: "allow", "deny" or "permissions"; empty: not decided here
	Precedence int    `json:",omitempty"` // of the intention that decides; 0: the default policy does
}

// The sources of a MeshCall, other than a proxy's registration.
const (
	MeshCallDefaults  = "service-defaults" // the caller's service-defaults name the upstream
	MeshCallIntention = TopologySpecific   // the caller's proxy is transparent, and an intention names both services
	MeshCallGateway   = "gateway"          // the caller is a gateway
)

// IndexedMeshMap is the response to Internal.MeshMap, which Consul does not have.
type IndexedMeshMap struct {
	MeshMap *MeshMap
	QueryMeta
}

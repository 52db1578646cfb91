package wire

import (
	"slices"
	"strings"
	"time"
)

// The states of a check.
const (
	HealthAny      = "any" // only in queries: any status
	HealthPassing  = "passing"
	HealthWarning  = "warning"
	HealthCritical = "critical"
	HealthMaint    = "maintenance" // only in summaries
)

// The check that the leader registers for every node in the gossip pool.
const (
	SerfCheckID           = "serfHealth"
	SerfCheckName         = "Serf Health Status"
	SerfCheckAliveOutput  = "Agent alive and reachable"
	SerfCheckFailedOutput = "Agent not live or unreachable"
)

// The checks that maintenance mode registers.
const (
	NodeMaint          = "_node_maintenance"
	ServiceMaintPrefix = "_service_maintenance:"
)

// HealthCheck is a check of a node, or of a service on it, in the catalog.
type HealthCheck struct {
	Node        string
	CheckID     string // unique on the node
	Name        string
	Status      string
	Notes       string   // written by the user
	Output      string   // of the last run
	ServiceID   string   // empty for a check of the node
	ServiceName string   // set by the catalog
	ServiceTags []string // set by the catalog
	Type        string   // "http", "ttl", ...
	Interval    string   // as text: "10s"
	Timeout     string   // as text
	ExposedPort int
	PeerName    string `json:",omitempty"`

	Definition HealthCheckDefinition `bexpr:"-"`

	RaftIndex `bexpr:"-"`
}

// IsCritical reports whether the check keeps its instance out of discovery. The catalog can hold any status, and an unknown one counts
// as critical.
func (c *HealthCheck) IsCritical() bool {
	return c.Status != HealthPassing && c.Status != "" && !strings.EqualFold(c.Status, HealthWarning) && !strings.EqualFold(c.Status, HealthPassing)
}

// HealthChecks is a list of checks.
type HealthChecks []*HealthCheck

// HealthCheckDefinition says how a check is run. In JSON, all durations but TTL are
// text.
type HealthCheckDefinition struct {
	HTTP                           string              `json:",omitempty" secret:"url"`
	TLSServerName                  string              `json:",omitempty"`
	TLSSkipVerify                  bool                `json:",omitempty"`
	Header                         map[string][]string `json:",omitempty" secret:"text"`
	Method                         string              `json:",omitempty"`
	Body                           string              `json:",omitempty" secret:"text"`
	DisableRedirects               bool                `json:",omitempty"`
	TCP                            string              `json:",omitempty"`
	TCPUseTLS                      bool                `json:",omitempty"`
	UDP                            string              `json:",omitempty"`
	H2PING                         string              `json:",omitempty"`
	OSService                      string              `json:",omitempty"`
	H2PingUseTLS                   bool                `json:",omitempty"`
	Interval                       time.Duration       `json:",omitempty"`
	OutputMaxSize                  uint                `json:",omitempty"`
	Timeout                        time.Duration       `json:",omitempty"`
	DeregisterCriticalServiceAfter time.Duration       `json:",omitempty"`
	ScriptArgs                     []string            `json:",omitempty" secret:"args"`
	DockerContainerID              string              `json:",omitempty"`
	Shell                          string              `json:",omitempty"`
	GRPC                           string              `json:",omitempty"`
	GRPCUseTLS                     bool                `json:",omitempty"`
	AliasNode                      string              `json:",omitempty"`
	AliasService                   string              `json:",omitempty"`
	TTL                            time.Duration       `json:",omitempty"`
	SessionName                    string              `json:",omitempty" codec:",omitempty"` // see HealthCheck.TracksSession
}

// CheckTypeSession is the type of a check whose status the servers derive from sessions.
const CheckTypeSession = "session"

// TracksSession reports whether the check passes while its node has a session with this name, and is critical afterwards.
func (c *HealthCheck) TracksSession(name string) bool {
	return c.Type == CheckTypeSession && name != "" && c.Definition.SessionName == name
}

// Type returns the name of the check's type, as CheckType.Type does; empty: it has none.
// In the catalog, gRPC is what is recognised without an interval.
func (d *HealthCheckDefinition) Type() string {
	if d.SessionName != "" {
		return CheckTypeSession
	}
	if d.isZero() { // saves allocating c
		return ""
	}
	c := CheckType{
		GRPC: d.GRPC, HTTP: d.HTTP, TTL: d.TTL, TCP: d.TCP, UDP: d.UDP, AliasNode: d.AliasNode, AliasService: d.AliasService,
		DockerContainerID: d.DockerContainerID, ScriptArgs: d.ScriptArgs, H2PING: d.H2PING, OSService: d.OSService, Interval: d.Interval,
	}
	return c.typeName("grpc")
}

// CheckServiceNode is an instance of a service with its node and the checks of both.
type CheckServiceNode struct {
	Node    *Node
	Service *NodeService
	Checks  HealthChecks
}

// BestAddress returns the address and port at which clients reach the instance.
func (n *CheckServiceNode) BestAddress(wan bool) (string, int) {
	addr, port := n.Service.BestAddress(wan)
	if addr == "" {
		addr = n.Node.BestAddress(wan)
	}
	return addr, port
}

// CheckServiceNodes is a list of service instances with their checks.
type CheckServiceNodes []CheckServiceNode

// HealthFilterType selects instances by the status of their checks.
type HealthFilterType int

// The selections of instances. A number that is not listed here selects all.
const (
	HealthFilterNone        HealthFilterType = 0 // all instances
	HealthFilterNotCritical HealthFilterType = 1 // those without a critical check
	HealthFilterPassing     HealthFilterType = 2 // those whose checks all pass
)

// Allows reports whether an instance with these checks is selected.
func (f HealthFilterType) Allows(checks HealthChecks) bool {
	return !slices.ContainsFunc(checks, func(c *HealthCheck) bool {
		return f == HealthFilterNotCritical && c.IsCritical() || f == HealthFilterPassing && c.Status != HealthPassing
	})
}

// ChecksInStateRequest asks for the checks with the status State.
type ChecksInStateRequest struct {
	Datacenter      string
	NodeMetaFilters map[string]string
	State           string
	Source          QuerySource
	PeerName        string
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ChecksInStateRequest) RequestDatacenter() string { return r.Datacenter }

// QuerySource returns the node from which distances are measured.
func (r *ChecksInStateRequest) QuerySource() *QuerySource { return &r.Source }

// Peer returns the peer whose imported checks are requested; empty means our own
// catalog.
func (r *ChecksInStateRequest) Peer() string { return r.PeerName }

// IndexedHealthChecks answers Health.ChecksInState, NodeChecks and ServiceChecks.
type IndexedHealthChecks struct {
	HealthChecks HealthChecks
	QueryMeta
}

// IndexedCheckServiceNodes answers Health.ServiceNodes.
type IndexedCheckServiceNodes struct {
	Nodes CheckServiceNodes
	QueryMeta
}

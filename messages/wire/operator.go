package wire

import "time"

// AutopilotState is the health of the servers in a datacenter, as the leader sees it.
// Autopilot publishes it, and it is the reply of Operator.AutopilotState. The names
// are those of hashicorp/raft-autopilot.
type AutopilotState struct {
	// Healthy is true if every server of the peer set is healthy.
	Healthy bool
	// FailureTolerance is the number of healthy voters that can fail without an
	// outage.
	FailureTolerance int
	// Leader is the ID of the leader. Voters are the IDs of all voters, beginning
	// with the leader.
	Leader string
	Voters []string
	// Servers are the servers of the peer set, by ID.
	Servers map[string]*AutopilotServerState
	// OptimisticFailureTolerance is the number of healthy servers that can fail one after
	// the other, if servers that stand by take over in between.
	OptimisticFailureTolerance int                       `codec:",omitempty"`
	ReadReplicas               []string                  `codec:",omitempty"` // IDs
	RedundancyZones            map[string]*AutopilotZone `codec:",omitempty"` // by name
	Upgrade                    *AutopilotUpgrade         `codec:",omitempty"` // nil without upgrade_version_tag
	// Outnumbered is true if another server in the pool belongs to a larger peer set
	// that has none of these servers. The field is not sent.
	Outnumbered bool `codec:"-" json:"-"`
}

// AutopilotZone is a redundancy zone: the IDs of its servers, and how many of them may fail
// before it has none.
type AutopilotZone struct {
	Servers          []string
	Voters           []string
	FailureTolerance int
}

// AutopilotUpgrade says how far the replacement of servers by those of a new version is. The
// servers are given by their IDs.
type AutopilotUpgrade struct {
	Status                    AutopilotUpgradeStatus
	TargetVersion             string   `json:",omitempty" codec:",omitempty"`
	TargetVersionVoters       []string `json:",omitempty" codec:",omitempty"`
	TargetVersionNonVoters    []string `json:",omitempty" codec:",omitempty"`
	TargetVersionReadReplicas []string `json:",omitempty" codec:",omitempty"`
	OtherVersionVoters        []string `json:",omitempty" codec:",omitempty"`
	OtherVersionNonVoters     []string `json:",omitempty" codec:",omitempty"`
	OtherVersionReadReplicas  []string `json:",omitempty" codec:",omitempty"`
}

// AutopilotUpgradeStatus is a step of an upgrade.
type AutopilotUpgradeStatus string

// The steps of an upgrade.
const (
	UpgradeDisabled       AutopilotUpgradeStatus = "disabled"             // by disable_upgrade_migration
	UpgradeIdle           AutopilotUpgradeStatus = "idle"                 // all servers have the same version
	UpgradeAwaitVoters    AutopilotUpgradeStatus = "await-new-voters"     // there are too few new servers
	UpgradePromoting      AutopilotUpgradeStatus = "promoting"            // the new ones get votes
	UpgradeDemoting       AutopilotUpgradeStatus = "demoting"             // the others lose theirs
	UpgradeLeaderTransfer AutopilotUpgradeStatus = "leader-transfer"      // a new one gets the leadership
	UpgradeAwaitRemoval   AutopilotUpgradeStatus = "await-server-removal" // the others can be stopped
)

// The types of servers.
const (
	NodeVoter       = "voter" // or it will become one
	NodeReadReplica = "read-replica"
	NodeZoneVoter   = "zone-voter"
	NodeZoneExtra   = "zone-extra-voter" // votes although another server of its zone does
	NodeZoneStandby = "zone-standby"
)

// AutopilotServerState is one server of the peer set.
type AutopilotServerState struct {
	Server AutopilotServer
	State  RaftSuffrage
	Stats  AutopilotServerStats
	Health AutopilotServerHealth
}

// RaftSuffrage is the role of a server in the peer set.
type RaftSuffrage string

// The roles of a server in the peer set.
const (
	RaftLeader   RaftSuffrage = "leader"
	RaftVoter    RaftSuffrage = "voter"
	RaftNonVoter RaftSuffrage = "non-voter"
)

// AutopilotServer identifies a server.
type AutopilotServer struct {
	ID          string
	Name        string // of the node; empty if the server is not in the LAN pool
	Address     string // host:port, from the peer set
	NodeStatus  string // in Serf's words; "none" if the server is not in the LAN pool
	Version     string
	Meta        map[string]string // of the node
	RaftVersion int
	IsLeader    bool
	NodeType    string // see NodeVoter

	RedundancyZone string `codec:",omitempty"`
	UpgradeVersion string `codec:",omitempty"`
}

// AutopilotServerStats is the latest report of a server about its raft log.
type AutopilotServerStats struct {
	LastContact time.Duration // time since it heard from the leader; negative: never
	LastTerm    uint64        // of its last entry
	LastIndex   uint64        // of its last entry
}

// AutopilotServerHealth is what the leader concludes from that report.
type AutopilotServerHealth struct {
	Healthy bool
	// Reason is why the server is not healthy. Consul's servers do not know this field.
	Reason string `codec:",omitempty"`
	// Silent means that the server does not respond to the leader's Raft messages. Consul and 0.9.0 do not set it.
	Silent bool `codec:",omitempty"`
	// StableSince is the time at which this leader saw Healthy change to its current
	// value.
	StableSince time.Time
}

// AutopilotHealthReply is the reply of Operator.ServerHealth. It contains the same
// data as AutopilotState in another structure.
type AutopilotHealthReply struct {
	Healthy          bool
	FailureTolerance int
	Servers          []AutopilotHealth
}

// AutopilotHealth is one server in an AutopilotHealthReply.
type AutopilotHealth struct {
	ID          string
	Name        string
	Address     string
	SerfStatus  int // Serf's number
	Version     string
	Leader      bool
	LastContact time.Duration
	LastTerm    uint64
	LastIndex   uint64
	Healthy     bool
	Voter       bool
	StableSince time.Time
}

// RaftConfigurationResponse is the reply of Operator.RaftGetConfiguration: the peer
// set.
type RaftConfigurationResponse struct {
	Servers []*RaftServer
	Index   uint64

	// NoLeaderBecause is a field of ours: it explains why the servers have no leader.
	// It is empty if there is one, or if no reason is known.
	NoLeaderBecause string `json:",omitempty" codec:",omitempty"`
}

// RaftServer is one server of the peer set.
type RaftServer struct {
	ID              string
	Node            string // name of its node, or "(unknown)"
	Address         string // host:port
	Leader          bool
	ProtocolVersion string
	Voter           bool
	LastIndex       uint64 // of its log, if the answering server knows it
}

// RaftRemovePeerRequest removes a server from the peer set. Which of the two fields
// identifies the server depends on the method.
type RaftRemovePeerRequest struct {
	Datacenter string
	Address    string // host:port, with Operator.RaftRemovePeerByAddress
	ID         string // with Operator.RaftRemovePeerByID
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *RaftRemovePeerRequest) RequestDatacenter() string { return r.Datacenter }

// TransferLeaderRequest makes the leader transfer leadership to the server with the
// given ID, or to the one with the most complete log if ID is empty.
type TransferLeaderRequest struct {
	Datacenter string
	ID         string
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *TransferLeaderRequest) RequestDatacenter() string { return r.Datacenter }

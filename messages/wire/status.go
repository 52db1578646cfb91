package wire

import (
	"strings"
	"time"
)

// EmptyReadRequest is the argument of a method that needs none, such as Coordinate.ListDatacenters.
type EmptyReadRequest struct{}

// RequestDatacenter implements Request.
func (*EmptyReadRequest) RequestDatacenter() string { return "" }

// IsRead implements Request.
func (*EmptyReadRequest) IsRead() bool { return true }

// AllowStaleRead implements Request.
func (*EmptyReadRequest) AllowStaleRead() bool { return true }

// TokenSecret implements Request.
func (*EmptyReadRequest) TokenSecret() string { return "" }

// SetTokenSecret implements Request. It has no effect: the request has no token.
func (*EmptyReadRequest) SetTokenSecret(string) {}

// ProbeRequest is the argument of Status.Ping and Status.RaftStats.
type ProbeRequest struct {
	EmptyReadRequest
	// Padding fills a packet, and asks for a padded response. Consul's servers ignore it.
	Padding string `codec:",omitempty"`
	// WithPeers asks for RaftStats.Peers.
	WithPeers bool `codec:",omitempty"`
	// RelayTo asks the server to ping the servers of that datacenter. Consul's servers ignore it.
	RelayTo string `codec:",omitempty"`
}

// probePadding is as long as an Ethernet packet.
var probePadding = strings.Repeat(" ", 1500)

// NewProbeRequest returns a request with or without padding.
func NewProbeRequest(padded bool) *ProbeRequest {
	if padded {
		return &ProbeRequest{Padding: probePadding}
	}
	return &ProbeRequest{}
}

// ResponsePadding returns the padding for the response.
func (r *ProbeRequest) ResponsePadding() string {
	return probePadding[:min(len(r.Padding), len(probePadding))]
}

// PingResponse is the reply of Status.Ping. Consul's servers leave it empty.
type PingResponse struct {
	Problem             string `codec:",omitempty"` // why agents should prefer another server
	Datacenter, Cluster string `codec:",omitempty"` // empty without a cluster ID
	Padding             string `codec:",omitempty"`

	DiskLatency time.Duration `codec:",omitempty"` // rounded down to 100 ms
	Relayed     bool          `codec:",omitempty"` // at least half of the servers in ProbeRequest.RelayTo have responded
}

// RaftStats is the reply of Status.RaftStats: the state of a server's raft log.
type RaftStats struct {
	LastContact string // time since it heard from the leader, as a duration; "never", or "0" on the leader
	LastTerm    uint64 // of its last entry
	LastIndex   uint64 // of its last entry

	// Unwritable is why the server cannot write its log, or "". Consul's servers do not know this field.
	Unwritable string `codec:",omitempty"`

	// See messages.RaftProgress. Consul's servers do not know these fields either.
	Problem     string        `codec:",omitempty"`
	DiskLatency time.Duration `codec:",omitempty"`
	Restoring   bool          `codec:",omitempty"`
	Opposes     uint64        `codec:",omitempty"`
	Hung        bool          `codec:",omitempty"`
	Leaving     bool          `codec:",omitempty"`
	Stopping    bool          `codec:",omitempty"`
	KeepsVote   bool          `codec:",omitempty"`
	CatchingUp  bool          `codec:",omitempty"`
	PeersFile   bool          `codec:",omitempty"`
	ChoosingID  bool          `codec:",omitempty"`
	Padding     string        `codec:",omitempty"`

	// Self identifies the server that responds. Consul and releases up to 0.5.0 omit it.
	Self *ServerSelf `codec:",omitempty"`

	// Peers is the server's own copy of the peer set, if requested. Consul and releases up to 0.4.0 omit it.
	Peers *RaftConfigurationResponse `codec:",omitempty"`
}

// ServerSelf is a server's own description. Gossip has the same facts, but they may be outdated or forged there.
type ServerSelf struct {
	ID, Name    string
	Address     string // host:port of its port 8300
	Cluster     string // "" if it has no cluster ID yet
	ReadReplica bool
}

// RemovePeerRequest is the argument of Peer.Remove, a method of ours: the leader
// removes the server with that ID from the peer set.
type RemovePeerRequest struct {
	Datacenter string
	ID         string
	ReadsReply bool `codec:",omitempty"` // 0.9.0 does not, so it must get every rejection as an error
	WriteRequest
}

// RemovePeerReply is the reply of Peer.Remove.
type RemovePeerReply struct {
	NoQuorum bool `codec:",omitempty"` // the server was not removed, because too few other voters respond
}

// RequestDatacenter implements Request.
func (r *RemovePeerRequest) RequestDatacenter() string { return r.Datacenter }

// AliveMembersRequest is the argument of Peer.AliveMembers, a method of ours.
type AliveMembersRequest struct {
	EmptyReadRequest
	Names []string
}

// AliveMembers is the reply of Peer.AliveMembers: a server's view of some members of the LAN pool.
type AliveMembers struct {
	Names    []string // the requested members that are alive
	Isolated bool     // the server sees no other member alive

	// Reached lists the requested members that have just responded to its ping. Releases up to 0.5.0 do not ping.
	Reached []string `codec:",omitempty"`
	Pinged  bool     `codec:",omitempty"`
}

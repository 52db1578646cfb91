package agentrpc

import (
	"net"
	"time"
)

// RequestHeader precedes each request.
type RequestHeader struct {
	Command Command
	Seq     uint64 // repeated in the answer; unique on the connection
	Token   string `secret:"text"` // the ACL token of a keyring command; since 0.6
}

// ResponseHeader precedes each answer.
type ResponseHeader struct {
	Seq   uint64
	Error string // empty: success
}

// HandshakeRequest states the protocol version of the client.
type HandshakeRequest struct {
	Version int32
	// HTTPAddr, if set, is the ip:port of the HTTP API of the agent that the client wants to reach. Any other agent responds with
	// OtherAgent. Consul and earlier versions ignore it.
	HTTPAddr string `codec:",omitempty"`
}

// ForceLeaveRequest changes the status of a failed member to left.
type ForceLeaveRequest struct {
	Node  string
	Prune bool // ours: remove the member at once
}

// JoinRequest names the agents to contact.
type JoinRequest struct {
	Existing []string // host or host:port
	WAN      bool     // join the WAN pool instead of the LAN
}

// JoinResponse contains the number of agents that were reached.
type JoinResponse struct {
	Num int32
}

// MembersResponse lists the members of a pool.
type MembersResponse struct {
	Members []Member
}

// Member is one agent as its pool lists it.
type Member struct {
	Name   string
	Addr   net.IP // 4 or 16 bytes
	Tags   map[string]string
	Status string // alive, leaving, left, failed or none
	Port   uint16

	// The protocol versions of memberlist and Serf.
	ProtocolMin, ProtocolMax, ProtocolCur uint8
	DelegateMin, DelegateMax, DelegateCur uint8
}

// MonitorRequest asks for the recent log lines and all that follow.
type MonitorRequest struct {
	LogLevel string // the lowest level to send, in upper or lower case
	JSON     bool   // ours: send lines as JSON objects instead of text

	ReportStop bool `codec:",omitempty"` // ours: end the stream with StopNotice if the agent stops gracefully

	// Filter is ours: send only the lines whose fields match this expression. Put FilteredLevel before the LogLevel.
	Filter string `codec:",omitempty"`
}

// FailureNotice precedes the error that closes an HTTP log stream, if the client has asked for StopNotice.
const FailureNotice = "The agent has closed the log stream: "

// These let a client detect an agent that would ignore its log filter.
const (
	FilteredLevel  = "filtered-"             // over RPC, such an agent rejects a LogLevel with this prefix
	FilteredHeader = "X-Consul-Log-Filtered" // over HTTP, its response lacks this header
)

// StopNotice is the last line of a log stream, also over HTTP, if the client has asked for it. No log line equals it.
const StopNotice = "The agent is stopping gracefully, so the log ends here."

// LogRecord is a log line, without a line break.
type LogRecord struct {
	Log string
}

// StopRequest ends the monitor whose request had the given Seq. It always succeeds.
type StopRequest struct {
	Stop uint64
}

// KeyringRequest contains a key, or none for ListKeys.
type KeyringRequest struct {
	Key         string // base64
	RelayFactor uint8  // number of other members that relay each answer; since 0.7.4
}

// KeyringResponse sums up the answers of the members of the pools.
type KeyringResponse struct {
	Keys     []KeyringEntry // for ListKeys
	Messages []KeyringMessage
	Info     []KeyringInfo // one for each pool
}

// KeyringEntry is an installed key.
type KeyringEntry struct {
	Datacenter string
	Pool       string // LAN or WAN
	Key        string
	Count      int // number of members that have it
}

// KeyringMessage is the error of a member.
type KeyringMessage struct {
	Datacenter string
	Pool       string
	Node       string
	Message    string
}

// KeyringInfo describes a pool.
type KeyringInfo struct {
	Datacenter string
	Pool       string
	NumNodes   int
	Error      string // empty: success
}

// ActorsResponse lists the actors of the agent in start order. It is ours.
type ActorsResponse struct {
	Actors []Actor
}

// Actor is the state of one actor.
type Actor struct {
	Name          string
	State         string // starting, running, hung, restarting, stopping or stopped
	MailboxDepth  int64  // messages that wait in the mailbox
	Handled       int64  // messages taken from the mailbox since the agent started
	Restarts      int    // since the agent started
	Since         int64  // of the last start, in Unix nanoseconds
	LastFailure   string // text of the last panic or hang; empty: none
	LastFailureAt int64  // in Unix nanoseconds; 0: never
	Purpose       string `codec:",omitempty"`
	Served        int64  `codec:",omitempty"` // see messages.ActorInfo

	// These are only in the response to ActorTree; see messages.ActorInfo.
	Parent  string  `codec:",omitempty"`
	Busy    float64 `codec:",omitempty"`
	Message string  `codec:",omitempty"`
}

// Up returns how long the actor has been running at the time now, or 0 if it has not
// started yet.
func (a *Actor) Up(now time.Time) time.Duration {
	if a.Since == 0 {
		return 0
	}
	return now.Sub(time.Unix(0, a.Since))
}

// TraceRequest asks for a line about each message that an actor handles. It is ours.
type TraceRequest struct {
	Actors []string // only the messages from or to these actors; empty: all
	All    bool     // also the internal and periodic messages
	JSON   bool
}

// RestartRequest names an actor to restart. It is ours.
type RestartRequest struct {
	Name string
}

// LeaveRequest asks the agent to leave and to report each step. It is ours.
type LeaveRequest struct {
	Force bool // leave even if the cluster loses its quorum
}

// LeaveRecord reports that a step of the leave has begun or ended. The last one has
// only End set.
type LeaveRecord struct {
	Step   string // such as "say goodbye to the LAN"
	Owner  string // the actor that carries it out
	Done   bool   // the step has ended
	Note   string // what was done, or why nothing had to be done
	Err    string // why the step failed; the leave continues
	Took   time.Duration
	Budget time.Duration // time limit of the step
	End    bool
}

// ReloadResponse lists the configuration keys that have changed, by what the reload
// did with them, and the changed certificates. It is ours.
type ReloadResponse struct {
	Applied      []string // keys whose new value is in force
	NeedsRestart []string // keys whose new value takes effect at the next start
	Unchanged    int      // number of keys that have not changed
	NoEffect     []string `codec:",omitempty"` // keys that the agent does not support, or that are for new clusters only
	Certificates []string `codec:",omitempty"` // files with new certificates, which are in force
	LeftOut      []string `codec:",omitempty"` // files of service definitions that have a mistake, with the reason
}

package agentrpc

// DefaultAddr is the default address of the listener.
const DefaultAddr = "127.0.0.1:8400"

// AddrEnv names the environment variable that overrides DefaultAddr in clients.
const AddrEnv = "CONSUL_RPC_ADDR"

// Version is the only version of the protocol.
const Version = 1

// A Command is the name of an operation.
type Command string

// The commands of Consul 0.1 to 0.7, with the bodies of request and answer. If an
// answer has a body, it is also sent after an error: Consul's clients wait for it.
const (
	Handshake  Command = "handshake"   // HandshakeRequest; no body
	ForceLeave Command = "force-leave" // ForceLeaveRequest; no body
	Join       Command = "join"        // JoinRequest; JoinResponse
	MembersLAN Command = "members-lan" // no body; MembersResponse
	MembersWAN Command = "members-wan" // no body; MembersResponse
	Monitor    Command = "monitor"     // MonitorRequest; no body, then LogRecords
	Stop       Command = "stop"        // StopRequest; no body
	Leave      Command = "leave"       // no body; no body, once the agent has left
	Stats      Command = "stats"       // no body; map[string]map[string]string
	Reload     Command = "reload"      // no body; no body
	InstallKey Command = "install-key" // KeyringRequest; KeyringResponse
	UseKey     Command = "use-key"     // as InstallKey
	RemoveKey  Command = "remove-key"  // as InstallKey
	ListKeys   Command = "list-keys"   // as InstallKey, but clients before 0.7.4 send no body
)

// The commands of our own.
const (
	// Actors lists the actors of the agent: no body; ActorsResponse.
	Actors Command = "actors"

	// ActorTree is Actors with the supervisor and child actors: no body; ActorsResponse.
	ActorTree Command = "actor-tree"

	// ActorTrace is a Monitor of messages: TraceRequest; no body, then LogRecords, of which the last can be StopNotice.
	ActorTrace Command = "actor-trace"

	// ActorRestart restarts an actor: RestartRequest; no body, once it is ready.
	ActorRestart Command = "actor-restart"

	// LeaveProgress is Leave with a report: LeaveRequest; no body, then LeaveRecords
	// until one with End.
	LeaveProgress Command = "leave-progress"

	// ReloadReport is Reload with a report: no body; ReloadResponse.
	ReloadReport Command = "reload-report"
)

// Commands lists all of them.
var Commands = []Command{
	Handshake, ForceLeave, Join, MembersLAN, MembersWAN, Monitor, Stop, Leave, Stats, Reload,
	InstallKey, UseKey, RemoveKey, ListKeys, Actors, LeaveProgress, ReloadReport, ActorTree, ActorTrace, ActorRestart,
}

// The errors of the protocol itself. Clients match the texts.
const (
	UnsupportedCommand = "Unsupported command"         // the server then closes the connection
	UnsupportedVersion = "Unsupported RPC version"     // answer to a handshake
	OtherAgent         = "Not the requested agent"     // response to a handshake with an HTTPAddr
	DuplicateHandshake = "Handshake already performed" // answer to a second handshake
	HandshakeRequired  = "Handshake required"          // the server then closes the connection
	MonitorExists      = "Monitor already exists"      // a connection has one monitor
	UnknownLogLevel    = "Unknown log level: "         // followed by the level in capitals
)

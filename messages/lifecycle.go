package messages

import (
	"errors"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// Ready reports that an actor has started and accepts messages. The supervisor then
// starts the next actor.
//
// From:  every actor, to its parent, once after each (re)start
// Reply: none
type Ready struct{ ToSupervisor }

// StartFailed reports that an actor cannot start, for a reason that a restart does
// not remove, such as a port that is in use. The agent then does not start or, if it
// was running, ends.
//
// From:  every actor, to its parent
// Reply: none
type StartFailed struct {
	ToSupervisor
	Err error // what failed, where, and what to do about it
}

// StartAdvanced reports that an actor is still starting and has advanced since its last
// report. The supervisor then waits longer for it.
//
// From:  raft, to its parent, while it reads its log and its state
// Reply: none
type StartAdvanced struct {
	ToSupervisor
	Doing string // what the actor does, and how far it is
}

// ListActors asks for the state of every actor.
//
// From:  http, rpc
// Reply: []ActorInfo, in start order
type ListActors struct {
	ToSupervisor
	Asked[[]ActorInfo]
	Tree       bool // also list the supervisor and child actors, each after its parent
	ChildNames bool // the caller may read all check and service IDs, after which child actors are named
}

// ActorState is the state of an actor in its life cycle.
type ActorState string

// The states of an actor.
const (
	ActorStarting   ActorState = "starting"
	ActorRunning    ActorState = "running"
	ActorHung       ActorState = "hung"       // stuck in one message; LastFailure says in which, and since when
	ActorRestarting ActorState = "restarting" // failed; waits for its next start
	ActorStopping   ActorState = "stopping"
	ActorStopped    ActorState = "stopped"
)

// ActorInfo describes one actor, as `consul actors` prints it.
type ActorInfo struct {
	Name          string
	State         ActorState
	MailboxDepth  int64     // messages that wait in the mailbox
	Handled       int64     // messages taken from the mailbox since the agent started
	Restarts      int       // since the agent started
	Since         time.Time // of the last start
	LastFailure   string    `json:",omitempty"` // text of the last panic or hang
	LastFailureAt time.Time `json:",omitzero"`
	Purpose       string    `json:",omitempty"` // empty for a child actor
	Served        int64     `json:",omitempty"` // a listener's requests since the agent started, or the catalog's last applied log index

	// These are set only in a tree, which does not count the messages of the supervisor and of child actors.
	Parent  string  `json:",omitempty"` // the name of its supervisor
	Busy    float64 `json:",omitempty"` // the share of the last minute's samples in which it was handling a message, from 0 to 1
	Message string  `json:",omitempty"` // the type of the message that it is handling
}

// RestartActor asks the supervisor to restart an actor as if it had failed.
//
// From:  http, rpc
// Reply: Unit, once the actor is ready; the error can wrap ErrUnknownActor or ErrNotRestarted
type RestartActor struct {
	ToSupervisor
	Asked[Unit]
	Name string
	By   string // the client, for the log
}

// The errors of RestartActor.
var (
	ErrUnknownActor = errors.New("unknown actor")
	ErrNotRestarted = errors.New("the actor was not restarted")
)

// Reload asks the agent to read its configuration again.
//
// From:  http, rpc, files, cmd (SIGHUP)
// Reply: ReloadReport
type Reload struct {
	ToSupervisor
	Asked[ReloadReport]
}

// ReloadReport lists the configuration keys that have changed, by what a reload did
// with them. Certificate files can change although no key does, and are listed too.
type ReloadReport struct {
	Applied      []string // keys whose new value is in force
	NeedsRestart []string // keys whose new value takes effect at the next start
	Unchanged    int      // number of keys that have not changed
	NoEffect     []string `json:",omitempty"` // keys that the agent does not support, or that are for new clusters only
	Certificates []string `json:",omitempty"` // files with new certificates, which are in force
	LeftOut      []string `json:",omitempty"` // files of -service-dir that have a mistake, with the reason
}

// Reconfigure carries the settings that can change while the agent runs. Each actor
// uses those that it needs. The agent starts with such settings, too.
//
// From:  supervisor
// Reply: none
type Reconfigure struct {
	ToDNS
	ToFiles
	ToGossip
	ToHandler
	ToHTTP
	ToLocal
	ToLogs
	ToRaft
	ToRouter
	ToRPC
	ToTokens

	LogLevel  string
	RetryJoin map[Pool]RetryJoin
	DNS       DNSConfig
	HTTP      HTTPConfig
	TLS       TLSConfig     // already in force when this message is sent
	Requests  RequestLimits // already in force when this message is sent
	NodeMeta  map[string]string
	Tokens    map[TokenUse]string `secret:"text"` // of the configuration; must not be logged

	// Services and Checks are the definitions of the configuration files. They are
	// already registered when this message is sent.
	Services []*RegisterService
	Checks   []*RegisterCheck
	// SkippedFiles lists the invalid files in service_dirs.
	SkippedFiles []string

	Watches []*Watch

	// Overrides is ignored at the start. If it is nil in a reload, these settings keep their values.
	Overrides *Overrides
}

// Overrides holds the reloadable settings whose initial values are in other fields of supervisor.Config, or in the metrics registry.
type Overrides struct {
	Raft                 RaftConfig // only SnapshotThreshold, SnapshotInterval and TrailingLogs apply
	RPCMaxConnsPerClient int        // 0 means the default
	DiscardCheckOutput   bool
	ConfigEntries        []wire.ConfigEntry // the leader creates the missing ones

	AllowedMetrics, BlockedMetrics []string // name prefixes
}

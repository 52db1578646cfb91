package autopilot

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Name is the name the actor is spawned under.
const Name = "autopilot"

// Purpose describes the actor to operators.
const Purpose = "the peer set and server health"

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger     *zap.Logger                              // required
	NodeID     string                                   // required: ID of this server
	Datacenter string                                   // required: only its servers count
	Raft       ask.Address[messages.Raft]               // required
	Status     *messages.Published[messages.RaftStatus] // required
	LAN        *messages.Published[messages.PoolView]   // required

	// Expect is bootstrap_expect. With fewer voters the datacenter is still forming.
	Expect int

	// View returns the latest state, with the configuration and the nodes' metadata. Required.
	View func() *state.View

	// Stats asks the server at an address about itself and its log (Status.RaftStats on port 8300). It is called on goroutines
	// and may block until ctx ends. Required.
	Stats func(ctx context.Context, address string) (*wire.RaftStats, error)

	// PeersOf asks another server for its own peer set. A new server has none. It may
	// block until ctx ends. Optional: without it, every server that joins the pool is
	// added.
	PeersOf func(ctx context.Context, s messages.Server) ([]messages.RaftServer, error)

	// AwaitsRestore reports whether the cluster waits for a snapshot restore. It is called on goroutines. Optional.
	AwaitsRestore func() bool

	// Credentials is empty unless the cluster is secure. Only enrolled servers then count. Optional.
	Credentials *messages.Published[enroll.Credentials]

	// State is where the state is published. It is nil while this server does not lead.
	// Required.
	State *messages.Published[wire.AutopilotState]

	// Conditions receives the live servers that stay outside the peer set. Optional.
	Conditions condition.Reporter
}

const (
	// checkInterval is the time between two checks if nothing happens. It is Consul's.
	checkInterval = 2 * time.Second
	// fastCheckInterval is the time between two checks while a server will become a
	// voter as soon as it is healthy.
	fastCheckInterval = 200 * time.Millisecond
	// retryInterval is the time until a failed change is tried again.
	retryInterval = time.Second
	// statsTimeout bounds how long the servers may take to answer a poll.
	statsTimeout = time.Second
	// changeTimeout bounds one change of the peer set. If it takes longer, the next
	// check shows whether the change was made.
	changeTimeout = 30 * time.Second

	// silenceGrace is how long a server of the peer set may be silent before it counts as failed, if gossip does not say so. It is
	// also how long a failed voter stays in an odd number of voters.
	silenceGrace = 30 * time.Second
	// readdDelay is how long a server stays out of the peer set after an operator has
	// removed it, or after it has removed itself in order to leave.
	readdDelay = time.Minute
	// formerVoterTTL is how long a former voter is remembered. The pool remembers
	// failed members for as long.
	formerVoterTTL = 72 * time.Hour
)

// defaults are the settings that apply until the replicated state has some.
var defaults = wire.AutopilotConfig{
	CleanupDeadServers:      true,
	LastContactThreshold:    200 * time.Millisecond,
	MaxTrailingLogs:         250,
	ServerStabilizationTime: 10 * time.Second,
}

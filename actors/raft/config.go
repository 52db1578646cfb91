package raft

import (
	"context"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Name is the name the actor is spawned under.
const Name = "raft"

// Purpose describes the actor to operators.
const Purpose = "the Raft node, its log and snapshots"

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger  *zap.Logger  // required
	Library hclog.Logger // required: where hashicorp/raft and raft-wal log

	FSM       raft.FSM // required: the log is applied to it; a raft.BatchingFSM gets batches
	NodeID    string   // required: identifies this server in the peer set and never changes
	Advertise string   // required: host:port at which the other servers reach port 8300 of this one
	DataDir   string   // the log is stored below its folder raft; empty: in memory only

	Datacenter string // only its servers count for BootstrapExpect; empty: all do
	messages.RaftConfig
	SegmentSize int // bytes of a log segment; default 64 MiB

	AwaitRestore bool // this server replaces Consul's servers, so it never joins their cluster

	Status *messages.Published[messages.RaftStatus] // required: the status is published here
	Pool   *messages.Published[messages.PoolView]   // the LAN pool; nil: the addresses in the peer set are used
	Gossip ask.Address[messages.Gossip]             // gets SetTags with the cluster ID, and JoinPool; optional

	Subscribers ask.Subscribers[messages.RaftEvent] // optional

	Conditions condition.Reporter // optional

	// Dial connects to port 8300 of another server and sends the first byte, which
	// selects raft there (see serverrpc). Default: over plain TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)

	// AskPeers asks another server for its peer set (Status.Peers). The result is empty
	// if the server has none. Required if BootstrapExpect is above 1. It may block.
	AskPeers func(ctx context.Context, address string) ([]string, error)

	// Probe requests another server's stats over the connection that carries forwarded requests. It returns nil and an error
	// if the server does not respond. Required. It may block.
	Probe func(ctx context.Context, address string) (*wire.RaftStats, error)

	// AliveMembers asks another server which of the named members it reaches. It may block. If it is nil, a leader is never
	// replaced for its gossip.
	AliveMembers func(ctx context.Context, address string, names []string) (*wire.AliveMembers, error)

	// IsEmpty reports whether the state has no users' data. Any goroutine may call it. nil: it always has some.
	IsEmpty func() bool

	// Stopping is empty until the agent begins to leave or stop. Optional.
	Stopping *messages.Published[messages.LeaveStarted]

	// RemoveSelf asks the leader to remove this server from the peer set. It may block.
	// If it is nil, a leaving server stays in the peer set.
	RemoveSelf func(ctx context.Context) error

	forcedPeers []messages.RaftServer // the peer set to start with, in a recovery

	files  types.VFS // the file system of the log; tests inject faults here
	memory store     // the log if there is no DataDir; likewise

	loading        *loading
	reportInterval time.Duration // how often the actor reports how far its start is
}

// Defaults of Config. The first three are Consul's.
const (
	defaultSnapshotThreshold = 16384
	defaultSnapshotInterval  = 30 * time.Second
	defaultTrailingLogs      = 10240
	defaultSegmentSize       = 64 << 20
	defaultReportInterval    = 10 * time.Second
)

func (c Config) withDefaults() Config {
	if c.SnapshotThreshold == 0 {
		c.SnapshotThreshold = defaultSnapshotThreshold
	}
	if c.SnapshotInterval == 0 {
		c.SnapshotInterval = defaultSnapshotInterval
	}
	if c.TrailingLogs == 0 {
		c.TrailingLogs = defaultTrailingLogs
	}
	if c.SegmentSize == 0 {
		c.SegmentSize = defaultSegmentSize
	}
	if c.VerifyInterval == 0 {
		c.VerifyInterval = defaultVerifyInterval
	}
	if c.reportInterval == 0 {
		c.reportInterval = defaultReportInterval
	}
	c.loading = &loading{}
	if c.BootstrapExpect == 1 {
		c.Bootstrap, c.BootstrapExpect = true, 0
	}
	if c.Dial == nil {
		c.Dial = dialTCP
	}
	return c
}

// maxBatch is the maximum number of entries in one write to the log, and in one message
// to a follower. Each write costs an fsync, so batches are what makes many concurrent
// writes fast. BenchmarkApply has the figures.
const maxBatch = 256

// maxAppend returns how many entries a message to a follower may contain. It must be
// less than TrailingLogs, the number of entries that a follower keeps after a snapshot.
// Otherwise this can happen: a follower takes the entries and then a snapshot, and the
// leader misses the answer. The leader continues from before these entries, but the
// follower has already dropped the entry at that position. The library (v1.8.0) never
// recovers from that: it tries older entries, down to the first one, and then requests
// that one forever.
func (c Config) maxAppend() int { return int(max(1, min(maxBatch, c.TrailingLogs-1))) }

// raftConfig returns the configuration of hashicorp/raft.
func (c Config) raftConfig() *raft.Config {
	lib := raft.DefaultConfig()
	lib.LocalID = raft.ServerID(c.NodeID)
	lib.Logger = c.Library
	lib.HeartbeatTimeout, lib.ElectionTimeout = noTimeout, noTimeout // see setLibraryTimers
	lib.LeaderLeaseTimeout = timingFor(c.RaftMultiplier).lease
	lib.SnapshotThreshold = c.SnapshotThreshold
	lib.SnapshotInterval = c.SnapshotInterval
	lib.TrailingLogs = c.TrailingLogs
	lib.MaxAppendEntries = c.maxAppend()
	lib.BatchApplyCh = true
	lib.PreVoteDisabled = c.PreVoteDisabled
	// A server that was removed from the peer set keeps running and can be added again.
	lib.ShutdownOnRemove = false
	lib.NoLegacyTelemetry = true
	return lib
}

package messages

import (
	"context"
	"errors"
	"io"
	"net"
	"strconv"
	"time"
)

// ErrLogUnwritable is returned when the raft log cannot be written, usually because
// its disk is full. Reads still work; the agent's log says which file and what to do.
// Whether an entry in flight took effect is unknown.
var ErrLogUnwritable = errors.New("the raft log cannot be written")

// ErrImpaired wraps the RaftProgress.Problem of a server.
var ErrImpaired = errors.New("the server is impaired")

// RaftState is the role of a server in its peer set.
type RaftState string

// The roles, as raft names them.
const (
	Follower  RaftState = "Follower"
	Candidate RaftState = "Candidate"
	Leader    RaftState = "Leader"
	Shutdown  RaftState = "Shutdown"
)

// RaftStatus is what this server knows about its peer set. A new one is published
// whenever a value changes. Its functions read the newest state of the raft library.
// Any goroutine may call them, and only AwaitApplied and PollVoters block.
type RaftStatus struct {
	State      RaftState
	LeaderID   string // node ID; empty when no leader is known
	LeaderAddr string // host:port of its port 8300; empty when no leader is known
	Term       uint64

	// Ready is true on a leader that has applied everything that earlier leaders had
	// committed. Only then may it answer consistent reads.
	Ready bool

	// LastContact returns when this server last heard from the leader; the zero time
	// means never. On the leader it returns the current time. Heartbeats do not count
	// while the state is not keeping up with the leader's log.
	LastContact func() time.Time

	// AppliedIndex returns the index of the last log entry that is applied to the
	// state.
	AppliedIndex func() uint64

	// Replaying reports whether this server has not yet applied all entries of its own log after a restart, or all entries that the
	// leader had when this server joined. Until then, its state may lack things that exist.
	Replaying func() bool

	// AwaitApplied waits until AppliedIndex has reached index, or ctx has ended.
	AwaitApplied func(ctx context.Context, index uint64) error

	// LocalReadIndex returns what ConfirmLeader would answer, and true, if this
	// server can know it without other servers: it is a ready leader and the only
	// voter. This avoids the raft actor's mailbox.
	LocalReadIndex func() (ReadIndex, bool)

	// Obstacle explains why no leader is known and what to do about it, for example
	// that too many servers have failed. It is empty if a leader is known or nothing
	// prevents an election.
	Obstacle func() string

	// Peers returns the newest peer set that this server knows.
	Peers func() []RaftServer

	// Stats returns the figures of the raft library, as `consul info` prints them.
	Stats func() map[string]string

	// Unwritable returns why this server cannot write its log, such as a full disk. nil: it can.
	Unwritable func() error

	// Progress returns whether this server keeps up with its work.
	Progress func() RaftProgress

	// Lagging reports whether the state has been behind the leader's for seconds, although the leader is reachable.
	Lagging func() bool

	// Cluster returns the ID of this server's cluster, or "" if it has none yet.
	Cluster func() string

	// Silence returns how long the server with a node ID has not responded to this leader's Raft messages. It returns 0 while the
	// server responds within the heartbeat timeout.
	Silence func(id string) time.Duration

	// PollVoters probes the other voters, and returns the quorum that would remain if this server stopped. It omits voters that are
	// leaving. It works while the raft actor is hung.
	PollVoters func(context.Context) Quorum

	Replaced chan struct{} // the raft actor closes it when it has published a newer status
}

// LastEntry returns how much data a server has: the end of its log, or of its latest snapshot if that is later. stats is the result of
// RaftStatus.Stats.
func LastEntry(stats map[string]string) (term, index uint64) {
	number := func(name string) uint64 {
		value, _ := strconv.ParseUint(stats[name], 10, 64) // the library has formatted it
		return value
	}
	if number("last_snapshot_index") > number("last_log_index") {
		return number("last_snapshot_term"), number("last_snapshot_index")
	}
	return number("last_log_term"), number("last_log_index")
}

// RaftProgress describes what heartbeats do not show about a server.
type RaftProgress struct {
	Problem     string        // why the server is impaired, or ""; any agent may read it
	DiskLatency time.Duration // of its last write, or of a pending one
	Restoring   bool          // it is restoring a snapshot for an operator
	Opposes     uint64        // the term whose leader it is ready to replace, or 0
	Hung        bool          // its raft actor has stopped handling messages
	Leaving     bool          // it is about to leave the peer set
	CatchingUp  bool          // it started with an empty log, and may still lack entries that it had acknowledged
	PeersFile   bool          // it is waiting to apply peers.json
	ChoosingID  bool          // it may be about to create a cluster ID; read this before the ID
	Stopping    bool          // its agent is about to exit
	KeepsVote   bool          // it is stopping without a leave, so the quorum will not shrink
}

// ProblemStarting is the RaftProgress.Problem of a server that has not opened its log yet.
const ProblemStarting = "it is still starting"

// CurrentProgress calls Progress. A nil status belongs to a server that has not opened its log yet.
func (s *RaftStatus) CurrentProgress() RaftProgress {
	switch {
	case s == nil:
		return RaftProgress{Problem: ProblemStarting}
	case s.Progress == nil:
		return RaftProgress{}
	}
	return s.Progress()
}

// SilenceOf calls Silence. It returns 0 for a nil status.
func (s *RaftStatus) SilenceOf(id string) time.Duration {
	if s == nil || s.Silence == nil {
		return 0
	}
	return s.Silence(id)
}

// ClusterID calls Cluster. It returns "" for a nil status.
func (s *RaftStatus) ClusterID() string {
	if s == nil || s.Cluster == nil {
		return ""
	}
	return s.Cluster()
}

// IsLagging calls Lagging. It returns false for a nil status.
func (s *RaftStatus) IsLagging() bool { return s != nil && s.Lagging != nil && s.Lagging() }

// AwaitReady waits until this server is a leader that has applied everything that earlier leaders
// had committed. It returns false if ctx ends first. A status must have been published.
func AwaitReady(ctx context.Context, at *Published[RaftStatus]) bool {
	for s := at.Load(); !s.Leads() || !s.Ready; s = at.Load() {
		select {
		case <-s.Replaced:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// WhyUnwritable calls Unwritable. It returns nil for a nil status.
func (s *RaftStatus) WhyUnwritable() error {
	if s == nil || s.Unwritable == nil {
		return nil
	}
	return s.Unwritable()
}

// Leads reports whether this server is the leader. A nil status leads nothing.
func (s *RaftStatus) Leads() bool { return s != nil && s.State == Leader }

// PeersWithLeader returns the peer set, or nil if no leader is known. A nil status knows none.
func (s *RaftStatus) PeersWithLeader() []RaftServer {
	if s == nil || s.LeaderAddr == "" {
		return nil
	}
	return s.Peers()
}

// WhyNoLeader calls Obstacle. It returns "" for a nil status.
func (s *RaftStatus) WhyNoLeader() string {
	if s == nil || s.Obstacle == nil {
		return ""
	}
	return s.Obstacle()
}

// IsReplaying calls Replaying. It returns false for a nil status, which is that of an
// agent without a raft log.
func (s *RaftStatus) IsReplaying() bool { return s != nil && s.Replaying != nil && s.Replaying() }

// ApplyEntry asks to commit an entry to the log and to apply it.
//
// From:  dispatch (for http, rpc, serverrpc, leader, local), leader, session
// Reply: Applied. An error means that the entry was not applied. Only after
// ErrLeadershipLost, ErrLogUnwritable, ErrCrashed or the requester's own deadline is
// this unknown
type ApplyEntry struct {
	ToRaft
	Asked[Applied]
	Entry []byte // a type byte and msgpack, as package wire encodes them
	Term  uint64 // if not 0, the entry is rejected with ErrNotLeader in any other term
}

// Applied is the result of an ApplyEntry. The new state is published before the
// answer is sent.
type Applied struct {
	Index  uint64
	Result any // what the state machine returned; an error if it refused the entry
}

// ConfirmLeader asks whether this server still leads, which a quorum must confirm.
// Requests that arrive at the same time share one round of messages.
//
// From:  dispatch
// Reply: ReadIndex
type ConfirmLeader struct {
	ToRaft
	Asked[ReadIndex]
}

// ReadIndex is the log index that a linearizable read must have seen: the index of
// the last command that was committed when the leader was confirmed. A server that
// does not lead calls AwaitApplied with it before it reads. The leader has already
// applied whatever it has acknowledged.
type ReadIndex struct {
	Index uint64
}

// RaftServer is one member of the peer set.
type RaftServer struct {
	ID      string
	Address string
	Voter   bool
}

// RaftConfiguration is the peer set.
type RaftConfiguration struct {
	Index   uint64
	Servers []RaftServer
}

// GetRaftConfiguration asks for the newest peer set that this server knows.
//
// From:  autopilot, dispatch, http, serverrpc
// Reply: RaftConfiguration
type GetRaftConfiguration struct {
	ToRaft
	Asked[RaftConfiguration]
}

// PutPeer adds a server to the peer set, or changes its address or its vote. Only the
// leader can do this. It changes a vote only if a quorum of the new peer set responds.
//
// From:  autopilot
// Reply: Unit
type PutPeer struct {
	ToRaft
	Asked[Unit]
	Server RaftServer
}

// RemovePeer removes a server from the peer set. Only the leader can do this. It removes
// a voter only if a quorum of the others responds.
//
// From:  autopilot, dispatch, serverrpc
// Reply: Unit
type RemovePeer struct {
	ToRaft
	Asked[Unit]
	ID    string
	Force bool // the server exits in any case, so also remove it if that lowers the quorum
}

// PrepareLeave asks whether this server can leave the peer set without harm to the remaining servers. After a reply without an error,
// other servers that want to leave no longer count on this one.
//
// From:  leave
// Reply: Unit
type PrepareLeave struct {
	ToRaft
	Asked[Unit]
}

// TransferLeadership asks the leader to transfer leadership to another server.
//
// From:  autopilot, dispatch
// Reply: Unit, once another server leads
type TransferLeadership struct {
	ToRaft
	Asked[Unit]
	ID, Address string // empty: the server with the most complete log
}

// RecoverPeers asks what this server can do when its peer set has lost its quorum for
// good: continue with the servers that are left. With Confirm it does so. It does
// nothing while a quorum can be reached, or if another remaining server has a newer
// log.
//
// From:  http
// Reply: RecoveryPlan; with Confirm, once the new peer set is in force here; after an
// error it is not
type RecoverPeers struct {
	ToRaft
	Asked[RecoveryPlan]
	Confirm bool
}

// RecoveryPlan describes what RecoverPeers would do or has done.
type RecoveryPlan struct {
	Servers   []RecoveryServer // the peer set as this server knows it
	Voters    int              // in that peer set
	Quorum    int              // how many voters must agree
	Present   int              // voters that answer, or that are alive in the pool
	Objection string           // why the recovery is refused; empty: it is possible
	Done      bool
}

// RecoveryServer describes one server of a RecoveryPlan.
type RecoveryServer struct {
	ID, Node, Address string
	Voter             bool
	Self              bool
	Status            MemberStatus // as the pool has it
	Problem           string       // why the server did not answer; empty if it did
	LastTerm          uint64       // of the last entry in its log
	LastIndex         uint64
	Keep              bool // the new peer set includes it
}

// TakeSnapshot asks for a raft snapshot now.
//
// From:  tests
// Reply: Unit
type TakeSnapshot struct {
	ToRaft
	Asked[Unit]
}

// SaveSnapshot asks for an archive of the current state. It contains at least
// everything that is acknowledged when the request arrives. Any server can do this.
//
// From:  dispatch
// Reply: *SnapshotSaved
type SaveSnapshot struct {
	ToRaft
	Asked[*SnapshotSaved]
}

// SnapshotSaved holds an archive in Consul's format (see package archive), which was
// read back and verified. The requester closes Archive. If no requester receives the
// archive, the garbage collector frees its disk space.
type SnapshotSaved struct {
	Index   uint64 // of the last log entry that it contains
	Term    uint64
	Size    int64 // of the archive, in bytes
	Archive io.ReadCloser
}

// RestoreSnapshot asks the leader to replace the state of all servers with that of an
// archive. Nothing changes until the whole archive has been read and verified. The
// peer set stays the same.
//
// The requester still owns Archive. A goroutine reads it until the answer is sent. A
// requester that stops waiting must make further reads fail, as net/http does with a
// request body after the handler has returned. With ErrNotLeader, nothing has been
// read.
//
// From:  dispatch
// Reply: SnapshotRestored, once a quorum has the state. An error means that nothing
// has changed. Only after ErrLeadershipLost, ErrLogUnwritable, ErrCrashed or the
// requester's own deadline is this unknown
type RestoreSnapshot struct {
	ToRaft
	Asked[SnapshotRestored]
	Archive io.Reader
}

// SnapshotRestored is the answer to RestoreSnapshot.
type SnapshotRestored struct {
	Index uint64 // of the last log entry in the snapshot; the log continues with a greater one
	// UndoFile is the path of an archive of the replaced state. It is empty without a data directory, or if the servers were waiting
	// for a restore.
	UndoFile string
}

// RaftEvent is a message that the raft actor sends to its subscribers.
type RaftEvent interface{ raftEvent() }

func (*StateRestored) raftEvent()     {}
func (*LeadershipChanged) raftEvent() {}
func (*NewLeader) raftEvent()         {}

// StateRestored reports that a snapshot has replaced the state. Either an operator
// has restored it, or the leader has sent it to this server, which was too far
// behind. The new state may lack what this agent and its members have written. It is
// published before this message is sent.
//
// On a client agent, catalog sends this message when the servers no longer have
// all the changes that it lacks, and it copies the whole catalog again.
//
// From:  raft, catalog
// Reply: none
type StateRestored struct {
	ToLeader
	ToLocal
}

// LeadershipChanged reports that this server has become the leader, or has lost
// leadership. The new RaftStatus is published first.
//
// From:  raft
// Reply: none
type LeadershipChanged struct {
	ToAuthority
	ToAutopilot
	ToFederation
	ToIssuer
	ToLeader
	ToPeering
	ToReplication
	ToSession
	ToTelemetry

	Leading bool
	Term    uint64
}

// NewLeader reports that the peer set has another leader, or none.
//
// From:  raft
// Reply: none
type NewLeader struct {
	ToAuthority
	ToAutopilot
	ToFederation
	ToIssuer
	ToLeader
	ToLocal
	ToPeering
	ToReplication
	ToSession
	ToTelemetry

	ID, Address string // empty if no leader is known
	Term        uint64
}

// LeaderReady reports that the leader has applied everything that was committed
// before its term, so that its state is complete.
//
// From:  leader
// Reply: none
type LeaderReady struct {
	ToRaft
	Term uint64
}

// RaftConnAccepted passes a connection of port 8300 to raft. Its first byte has
// identified it as a raft connection. The raft actor then owns it. If that actor is
// not running or fails on the message, the connection is closed.
//
// From:  serverrpc
// Reply: none
type RaftConnAccepted struct {
	ToRaft
	Conn net.Conn
}

// Refuse closes the connection, since no actor has taken it.
func (r *RaftConnAccepted) Refuse(error) { _ = r.Conn.Close() }

// Barrier asks the leader to commit an empty entry and waits until everything before
// it is applied here.
//
// From:  leader
// Reply: Unit
type Barrier struct {
	ToRaft
	Asked[Unit]
}

// AwaitEntries waits until the entries that the actor has accepted before are applied or
// have failed. Unlike Barrier, it writes nothing.
//
// From:  dispatch, peering
// Reply: Unit
type AwaitEntries struct {
	ToRaft
	Asked[Unit]
}

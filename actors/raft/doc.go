// Package raft runs the raft node of a server: it keeps the replicated log and applies
// the committed entries to the state machine.
//
//	invoke ──ApplyEntry, ConfirmLeader──▶ raft ──FSM.Apply──▶ catalog
//	       ──AwaitEntries──▶
//	       ──SaveSnapshot, RestoreSnapshot──▶  ──StateRestored──▶ leader, local
//	leader ──Barrier, LeaderReady──▶           ──LeadershipChanged──▶ leader, session, autopilot, replication
//	autopilot ──PutPeer, RemovePeer──▶
//	leave  ──HandOver, LeavePeers──▶           ──NewLeader──▶ leader, local
//	http   ──RecoverPeers──▶
//	serverrpc ──RaftConnAccepted──▶            ──RaftStatus (published)──▶ all actors
//
// The actor owns hashicorp/raft with its log (raft-wal), its snapshots and its transport.
// Many functions of the library block, so the actor never calls them itself. The type
// node (bridge.go) calls them on goroutines of its own, which send the result to the
// actor as a message.
//
// # Guarantees
//
// A server votes and acknowledges only for its own node ID and cluster (addressee.go).
//
// A write is answered after a quorum has it on disk and this server has applied it.
//
// A read index is answered after a quorum has confirmed that this server leads. Only
// confirmations that were asked for after the request arrived count. All requests that
// arrive during one round of confirmations share the next round.
//
// An archive is restored completely or not at all, because raft cannot roll a restore back.
// The actor first copies the archive to a scratch file, verifies its checksums, and has
// the state machine check that it can read the state. The leader saves the replaced state in
// DIR/before-restore (undo.go).
//
// # Files below DIR/raft
//
//	wal/        the log, the current term and the last vote; raft-wal's format
//	snapshots/  snapshots of the state; raft's format
//	reserve     room that the server gives up when the disk is full; may be deleted
//	probe       synced to measure the disk's latency; may be deleted
//	cluster-id  the cluster's ID; a server without the file learns it from its leader
//	superseded  prevents the start of an empty second cluster (founder.go)
//	return-*    the gossip peers of a server that was interrupted; the gossip actor owns them
//	peers.json  written by an operator to force a peer set; read at the start, and renamed once applied
//	peers.info  explains peers.json to the operator
//
// All files survive a restart. The checksums of the log are verified before it is used
// (damage.go says why, and which damage cannot be detected). A server with damaged files
// does not start, because it could have lost writes that it has acknowledged. When the
// disk is full, the server refuses writes and continues to answer reads (journal.go).
//
// Followers replace a leader that is silent (election.go), or that sends heartbeats but makes no progress (monitor.go).
//
// The phases of the node are in state_phase.go.
//
// A server whose peer set has lost its quorum for good can continue with the remaining
// servers (recovery_online.go). The actor then closes its node and opens it again with
// the new peer set.
//
// A failed node or state machine is not restarted. The agent stops in order and closes
// the log.
//
// The package does not know what the entries mean (catalog does), who may write them
// (invoke does) or which servers belong in the peer set (autopilot does).
package raft

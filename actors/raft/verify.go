package raft

import (
	"bytes"
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/verifier"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// verified is a journal whose entries are compared with those of the leader. From time to time the leader writes a
// checkpoint into its log, with the checksum of all entries since the one before. Every server then reads these entries
// from its disk, and compares their checksum. Agents of Consul do the same, so a cluster may mix them.
type verified struct {
	*journal
	report  func(verifier.VerificationReport)
	current atomic.Pointer[comparison]
}

var (
	_ raft.LogStore          = (*verified)(nil)
	_ raft.MonotonicLogStore = (*verified)(nil)
)

// comparison sums up the entries that are written, in one go.
type comparison struct {
	*verifier.LogStore
	ended atomic.Bool
}

func newVerified(j *journal, report func(verifier.VerificationReport)) *verified {
	v := &verified{journal: j, report: report}
	v.begin()
	return v
}

func (v *verified) begin() {
	c := &comparison{}
	c.LogStore = verifier.NewLogStore(onDisk{v.journal}, isCheckpoint, func(r verifier.VerificationReport) {
		if !c.ended.Load() {
			v.report(r)
		}
	}, verifierMetrics{})
	v.current.Store(c)
}

// end ends the comparison. Raft must have stopped, or be in a call of this log.
func (v *verified) end() {
	c := v.current.Load()
	c.ended.Store(true)
	_ = c.Close() // only ends a goroutine
}

// StoreLog implements raft.LogStore.
func (v *verified) StoreLog(log *raft.Log) error { return v.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore.
func (v *verified) StoreLogs(logs []*raft.Log) error { return v.current.Load().StoreLogs(logs) }

// DeleteRange implements raft.LogStore. If the last entries are deleted, others take their place, and the checksum of what
// was written is wrong. A new one begins.
func (v *verified) DeleteRange(first, last uint64) error {
	if end, err := v.LastIndex(); err != nil || last >= end {
		v.end()
		v.begin()
	}
	return v.journal.DeleteRange(first, last)
}

// onDisk reads entries from the disk only, not from memory.
type onDisk struct{ *journal }

// GetLog implements raft.LogStore.
func (d onDisk) GetLog(index uint64, out *raft.Log) error { return d.store.GetLog(index, out) }

// checkpoint is the entry that the leader writes. It has no content. The state machine of each server ignores it.
var checkpoint = []byte{byte(wire.RaftLogVerifierCheckpoint | wire.IgnoreUnknownTypeFlag), 0xc0}

// isCheckpoint reports whether the Extensions of an entry have a checksum, or get one. All bytes of the entry are compared,
// because a part of a large entry of Consul's may begin in the same way, and has Extensions of another kind.
func isCheckpoint(log *raft.Log) (bool, error) {
	return log.Type == raft.LogCommand && bytes.Equal(log.Data, checkpoint), nil
}

// defaultVerifyInterval is the time between two checkpoints.
const defaultVerifyInterval = time.Minute

type checkpointDue struct{}

func (a *raftActor) armCheckpoint() {
	if a.cfg.Verify {
		a.setTimer(checkpointTimer, a.cfg.VerifyInterval, &checkpointDue{})
	}
}

// writeCheckpoint lets all servers compare their logs. If there are too many entries in flight, that has to wait.
func (a *raftActor) writeCheckpoint() {
	if a.role.leads() && a.writeErr == nil {
		a.node.enqueue(&messages.ApplyEntry{Entry: checkpoint}, len(checkpoint))
	}
	a.armCheckpoint()
}

// logComparison logs the result of a comparison.
func (n *node) logComparison(r verifier.VerificationReport) {
	log := n.log.With(zap.Uint64("first", r.Range.Start), zap.Uint64("last", r.Range.End-1), zap.Duration("elapsed", r.Elapsed))
	if s := r.SkippedRange; s != nil {
		log.Warn("skipped verifying some log entries because the previous verification took too long; increase raft_logstore.verification.interval",
			zap.Uint64("first_skipped", s.Start), zap.Uint64("last_skipped", s.End-1))
	}
	var differs verifier.ErrChecksumMismatch
	switch {
	case r.Err == nil:
		log.Debug("the log matches the leader's")
	case errors.Is(r.Err, verifier.ErrRangeMismatch), errors.Is(r.Err, raft.ErrLogNotFound):
		log.Debug("skipped log verification because the range was compacted")
	case !errors.As(r.Err, &differs):
		log.Error("cannot read the log to compare it with the leader's", zap.Error(r.Err))
	case r.ReadSum == 0: // the entries were not read
		log.Error("entries differed from the leader's when they were received: a server's memory or network is faulty. " +
			"Replace this server, or the leader if others report the same")
	default:
		log.Error("entries on disk differ from those the leader wrote: the disk is faulty. Replace this server")
	}
}

// verifierMetrics implements metrics.Collector of raft-wal.
type verifierMetrics struct{}

func (verifierMetrics) IncrementCounter(name string, n uint64) {
	if c, ok := metric.RaftVerifier[name]; ok {
		c.Add(int(n))
	}
}

func (verifierMetrics) SetGauge(string, uint64) {}

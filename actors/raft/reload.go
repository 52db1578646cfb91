package raft

import (
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/messages"
)

// minSnapshotInterval is the shortest interval that the library accepts.
const minSnapshotInterval = 5 * time.Millisecond

// TrailingNeedsRestart reports whether a reload lowers raft_trailing_logs below the batch size, which the running library cannot reduce.
func TrailingNeedsRestart(started, reloaded messages.RaftConfig) bool {
	before, after := Config{RaftConfig: started}.withDefaults(), Config{RaftConfig: reloaded}.withDefaults()
	return after.maxAppend() < before.maxAppend()
}

func (a *raftActor) reload(o *messages.Overrides) {
	if o != nil {
		a.overrides = o
		a.applyOverrides()
	}
}

// applyOverrides passes the reloaded snapshot settings to the node. A new interval starts when the current one has elapsed.
func (a *raftActor) applyOverrides() {
	if a.node == nil || a.overrides == nil {
		return
	}
	want := Config{RaftConfig: a.overrides.Raft}.withDefaults()
	if TrailingNeedsRestart(a.cfg.RaftConfig, a.overrides.Raft) {
		want.TrailingLogs = uint64(a.cfg.maxAppend()) + 1
		a.log.Warn("lowering raft_trailing_logs this far needs a restart", zap.Uint64("in_effect", want.TrailingLogs))
	}
	a.node.trailing.Store(want.TrailingLogs)
	a.node.reconfigure(func(c *raft.ReloadableConfig) {
		c.SnapshotThreshold, c.TrailingLogs = want.SnapshotThreshold, want.TrailingLogs
		c.SnapshotInterval = max(want.SnapshotInterval, minSnapshotInterval)
	})
}

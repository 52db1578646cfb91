package raft

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/metadb"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/actors/lib/util/platform"
)

const (
	// snapshotsKept is how many snapshots stay on the disk, as in Consul.
	snapshotsKept = 2
	// transportPool is how many idle connections are kept to each peer.
	transportPool = 3
	// transportTimeout bounds each read from and write to a peer.
	transportTimeout = 10 * time.Second
)

// open opens the log and starts raft. It reads the whole log and the newest snapshot,
// which may take long. Its errors tell the operator what to do. raft-wal and bbolt
// panic on some damaged files, or read beyond the end of a file that is too short; open
// returns an error for that, too.
func open(cfg Config, notify func(any)) (n *node, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	n = newNode(cfg, notify)
	defer n.closeChecked()
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("%v", reason)
			if n.writeErr != nil {
				err = n.writeErr
			} else if cfg.DataDir != "" {
				err = &damaged{n.dir, fmt.Sprint(reason)}
			}
		}
		if err != nil {
			n.close()
			n, err = nil, explain(n.dir, cfg.SegmentSize, err)
		}
	}()
	if err := n.openStores(); err != nil {
		return n, err
	}
	if err := n.loadUpgradeIndex(); err != nil {
		return n, err
	}
	n.openTransport()
	lib := cfg.raftConfig()
	lib.NotifyCh = n.leaderChanges
	if err := n.recoverAtOpen(); err != nil {
		return n, err
	}
	if err := n.bootstrapAlone(lib); err != nil {
		return n, err
	}
	if err := n.loadClusterID(); err != nil {
		return n, err
	}
	if err := n.startReplay(); err != nil {
		return n, err
	}
	n.logs.LogStore = n.journal
	if cfg.Verify {
		n.verified = newVerified(n.journal, n.logComparison)
		n.logs.LogStore = n.verified
	}
	n.raft, err = raft.NewRaft(lib, n.fsm, &n.logs, n.journal, n.snapshots, n.transport)
	if err != nil {
		return n, err
	}
	n.run()
	return n, nil
}

func (n *node) openStores() error {
	if n.cfg.DataDir == "" {
		n.journal = newJournal(cmp.Or[store](n.cfg.memory, memory{raft.NewInmemStore()}), n.soleVoter, n.logWriteStatus)
		n.snapshots = snapshots{raft.NewInmemSnapshotStore(), n.cfg.loading, "", n.cfg.Conditions}
	} else {
		if n.cfg.files == nil {
			n.cfg.files = systemFiles()
		}
		if err := n.openDirectory(); err != nil {
			return err
		}
	}
	n.fsm = &fsm{
		inner:     n.cfg.FSM,
		onCrash:   func(err error) { n.notify(&fsmFailed{err}) },
		onRestore: n.stateReplaced,
	}
	return nil
}

// closeToOthers takes the directory from all users but those of its group. The log and the snapshots have the secrets
// of all tokens, and Consul leaves a directory that everybody may read.
func closeToOthers(dir string) error {
	info, err := os.Stat(dir)
	if err != nil || info.Mode().Perm()&0o007 == 0 {
		return err
	}
	if err := os.Chmod(dir, info.Mode().Perm()&^0o007); err != nil {
		return fmt.Errorf("other users can read the secrets in %s: %w; remove their access with `chmod o-rwx`", dir, err)
	}
	return nil
}

func (n *node) openDirectory() error {
	dir := filepath.Join(n.dir, "wal")
	if err := checkConsulLog(n.dir); err != nil {
		return err
	}
	if err := durable.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := closeToOthers(n.dir); err != nil {
		return err
	}
	_, err := os.Stat(filepath.Join(dir, metadb.FileName))
	existed := !errors.Is(err, fs.ErrNotExist)
	n.reserve = newReserve(n.dir, n.cfg.files)
	n.cfg.loading.begin("opening the log", 0)
	disk, err := openDisk(dir, n.cfg)
	if n.reserve.release(err) {
		disk, err = openDisk(dir, n.cfg)
	}
	if err != nil {
		return err
	}
	n.disk = disk // it is locked now, so no other agent uses the directory
	n.cfg.loading.begin("preparing the Raft directory", 0)
	if err := writeGuard(n.dir); err != nil {
		return err
	}
	if err := durable.MkdirAll(filepath.Join(n.dir, "snapshots"), 0o755); err != nil { // the library would not sync it
		return err
	}
	n.removeUnfinishedSnapshots(filepath.Join(n.dir, "snapshots"))
	n.journal = newJournal(disk, n.soleVoter, n.logWriteStatus)
	n.journal.reserve = n.reserve
	files, err := raft.NewFileSnapshotStoreWithLogger(n.dir, snapshotsKept, n.cfg.Library.Named("snapshot"))
	if err != nil {
		return err
	}
	n.snapshots = snapshots{files, n.cfg.loading, filepath.Join(n.dir, "snapshots"), n.cfg.Conditions}
	if all, err := n.snapshots.List(); err == nil && len(all) > 0 && !existed {
		return &damaged{dir, fmt.Sprintf("it is missing, but there is a snapshot of index %d", all[0].Index)}
	}
	if err := n.loadTarget(); err != nil {
		return err
	}
	return n.checkSnapshots()
}

// removeUnfinishedSnapshots deletes what a killed agent has left of snapshots that it
// was creating or deleting. Raft does not delete it, and it can be as large as the
// state. Files that cannot be deleted do no harm.
func (n *node) removeUnfinishedSnapshots(dir string) {
	all, _ := os.ReadDir(dir) // there may be none yet
	for _, e := range all {
		if !e.IsDir() {
			continue
		}
		path := filepath.Join(dir, e.Name())
		remove := os.Remove // fails if the directory is not empty
		if strings.HasSuffix(e.Name(), ".tmp") {
			remove = os.RemoveAll
		}
		if remove(path) == nil {
			n.log.Info("removed an incomplete snapshot", zap.String("path", path))
		}
	}
}

// checkSnapshots checks that no entries are missing between the newest readable
// snapshot and the log. If the newest snapshot cannot be read, raft silently uses an
// older one, and panics later because of the missing entries.
func (n *node) checkSnapshots() error {
	all, err := n.snapshots.List()
	if err != nil {
		return err
	}
	var base, newest uint64
	for i, meta := range all { // newest first
		if i == 0 {
			newest = meta.Index
		}
		n.preread(meta.ID, meta.Size)
		opened, source, err := n.snapshots.Open(meta.ID)
		if isOutOfFiles(err) || errors.Is(err, fs.ErrPermission) { // the snapshot is not damaged
			return err
		}
		if err == nil {
			n.snapshots = keepOpen(n.snapshots, opened, source)
			base = meta.Index
			n.journal.config.Store(meta.ConfigurationIndex)
			break
		}
	}
	first, err := n.journal.FirstIndex()
	if err != nil {
		return err
	}
	last, err := n.journal.LastIndex()
	if err != nil {
		return err
	}
	switch {
	case first > base+1:
		return &damaged{n.dir, fmt.Sprintf("the log starts at index %d, but the latest readable snapshot ends at %d", first, base)}
	case base < newest && last < newest:
		return &damaged{filepath.Join(n.dir, "snapshots"), fmt.Sprintf("the snapshot of index %d cannot be read, and the log ends at %d", newest, last)}
	case last > 0 && last < base:
		// The agent was killed after it had received a snapshot from the leader and
		// before it had deleted its log. The snapshot is newer than all entries of that
		// log.
		return n.journal.DeleteRange(first, last)
	}
	return nil
}

// loadUpgradeIndex passes keyUpgradeIndex to a state machine that needs it. The first start of this release stores it.
func (n *node) loadUpgradeIndex() error {
	fsm, ok := n.cfg.FSM.(interface{ SetUpgradeIndex(index uint64) })
	if !ok {
		return nil
	}
	index, err := n.journal.GetUint64(keyUpgradeIndex)
	if err == nil && index == 0 {
		if index, err = n.journal.LastIndex(); err == nil {
			index++
			err = n.journal.SetUint64(keyUpgradeIndex, index)
		}
	}
	fsm.SetUpgradeIndex(index)
	return err
}

// startReplay records the last index that was in the log before raft started. It also
// passes the index to a state machine that distinguishes old entries from new ones.
func (n *node) startReplay() error {
	last, err := n.journal.LastIndex()
	if err != nil {
		return err
	}
	n.replay = replay{start: time.Now(), lastIndex: last}
	if fsm, ok := n.cfg.FSM.(interface{ SetReplayEnd(index uint64) }); ok {
		fsm.SetReplayEnd(last)
	}
	if fsm, ok := n.cfg.FSM.(interface{ SetUnapplied(iter.Seq[*raft.Log]) }); ok {
		fsm.SetUnapplied(n.entriesAfterSnapshot)
	}
	return nil
}

// entriesAfterSnapshot yields the log entries that follow the latest snapshot. It stops at an error, which Raft's start then reports.
func (n *node) entriesAfterSnapshot(yield func(*raft.Log) bool) {
	var index uint64
	if all, err := n.snapshots.List(); err == nil && len(all) > 0 {
		index = all[0].Index
	}
	for index++; index <= n.replay.lastIndex; index++ {
		entry := new(raft.Log)
		if n.journal.GetLog(index, entry) != nil || !yield(entry) {
			return
		}
	}
}

func (n *node) openTransport() {
	n.stream = newStream(n.cfg.Advertise, n.cfg.Dial)
	conf := &raft.NetworkTransportConfig{
		Stream:  n.stream,
		MaxPool: transportPool,
		Timeout: transportTimeout,
		// Pipelining is off. In v1.8.0, when a follower refuses a request while others
		// are in flight, the leader's goroutine for this follower blocks forever, and
		// so does the shutdown of raft: pipelineDecode has returned, decodeResponses
		// waits for it, and pipelineSend waits for decodeResponses.
		MaxRPCsInFlight: 1,
		Logger:          n.cfg.Library.Named("transport"),
	}
	n.transport = &electorate{NetworkTransport: raft.NewNetworkTransportWithConfig(conf), node: n, requests: make(chan raft.RPC)}
	n.transport.contacts = &contacts{
		timeout: max(time.Second, timingFor(n.cfg.RaftMultiplier).silence), suggest: n.addresses.suggest, byID: map[string]contact{},
	}
	n.stream.contacts = n.transport.contacts
	n.transport.early = newEarlySender(n.transport.appendInParts, n.running.Go)
	n.journal.storing = n.sendEarly
	n.running.Go(n.transport.pass)
}

// bootstrapAlone creates a peer set with only this server in it, if Bootstrap is set
// and the server has no state.
func (n *node) bootstrapAlone(lib *raft.Config) error {
	has, err := raft.HasExistingState(n.journal, n.journal, n.snapshots)
	if err != nil {
		return err
	}
	n.hadState = has
	if has || !n.cfg.Bootstrap {
		return nil
	}
	exists := n.findsCluster()
	if exists {
		return nil
	}
	n.founder.Store(true)
	n.cfg.loading.begin("creating the peer set", 0)
	self := raft.Server{ID: lib.LocalID, Address: n.transport.LocalAddr(), Suffrage: raft.Voter}
	return raft.BootstrapCluster(lib, n.journal, n.journal, n.snapshots, n.transport, raft.Configuration{Servers: []raft.Server{self}})
}

// explain adds to an error what the operator can do so that raft starts.
func explain(dir string, segment int, err error) error {
	switch {
	case isDamaged(err):
		return fmt.Errorf("raft: %w; refusing to start because this server may have lost acknowledged writes. "+
			"If the cluster has other servers, move %s away and start again: the leader sends it the state. "+
			"If it has none, restore a backup of %[2]s, or move it away, start again and use consul snapshot restore", err, dir)
	case errors.Is(err, errInUse):
		return fmt.Errorf("raft: %w; stop the other agent, or give this one its own data directory (-data-dir)", err)
	case errors.Is(err, errConsulLog):
		return fmt.Errorf("raft: %s: %w; take a snapshot with consul snapshot save while Consul runs, move this directory away, "+
			"start this agent and use consul snapshot restore; keep the rest of the data directory, which has the node ID and the services of this agent", dir, err)
	case errors.Is(err, errTwoLogs):
		return fmt.Errorf("raft: %s: %w; to keep what Consul has written, take a snapshot with consul snapshot save while Consul runs, move this directory away, "+
			"start this agent and use consul snapshot restore; to continue with this agent's log, move %s away", dir, err, filepath.Join(dir, consulLog))
	case errors.Is(err, platform.ErrNoSpace), errors.Is(err, platform.ErrQuota):
		return fmt.Errorf("raft: not enough disk space for the log: %w; free at least %d MiB on the file system of %s and start again", err, segment>>20+1, dir)
	case isOutOfFiles(err):
		return fmt.Errorf("raft: %w; %s", err, durable.Remedy(err))
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("raft: no permission to use the log: %w; %s and all files in it must be owned by the user that the agent runs as (uid %d)", err, dir, os.Geteuid())
	case errors.Is(err, platform.ErrReadOnly):
		return fmt.Errorf("raft: the log cannot be written: %w; mount the file system of %s read-write, or use a different -data-dir", err, dir)
	case errors.Is(err, platform.ErrNotDir), errors.Is(err, fs.ErrExist):
		return fmt.Errorf("raft: %w; %s must be a directory", err, dir)
	default:
		return fmt.Errorf("raft: %w", err)
	}
}

package replication

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/messages"
)

const (
	// backupDir is the directory for the snapshots, in the data directory.
	backupDir = "before-replication"
	// maxBackups is how many snapshots are kept: the oldest one, which is usually from before the datacenter joined, and the latest ones.
	maxBackups = 5
)

// backups saves a snapshot before replication destroys data that may exist nowhere else. That is so in the first comparison of each
// subject, because the datacenter may have just joined, and when the primary datacenter's index goes back, because it has lost data.
type backups struct {
	*replicator

	mu     sync.Mutex
	copied map[subject]uint64 // the primary datacenter's index at the last complete comparison
	path   string             // of a snapshot that was saved after that comparison, or before the first one
	covers map[subject]bool   // the subjects for which that is so
}

// protect saves a snapshot if a subject's losses need one, and logs them. The caller must write nothing after an error.
func (b *backups) protect(ctx context.Context, s subject, index uint64, lost *losses) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if copied, known := b.copied[s]; lost.empty() || known && index >= copied {
		return nil
	}
	line := lost.line(s, b.Primary)
	if b.DataDir == "" {
		b.log.Warn(line + "; no snapshot was saved, because this agent has no data directory")
		return nil
	}
	if !b.covers[s] {
		path, err := b.save(ctx)
		if err != nil {
			return fmt.Errorf("replication would delete or replace local data, and waits until it can save a snapshot in %s: %w", filepath.Join(b.DataDir, backupDir), err)
		}
		b.path, b.covers = path, map[subject]bool{configEntries: true, policies: true, roles: true, tokens: true}
	}
	b.log.Warn(line+"; the previous state is in the snapshot "+b.path, logfield.Path(b.path))
	return nil
}

// synced records that a subject equals the primary datacenter's state at an index.
func (b *backups) synced(s subject, index uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.copied[s] = index
	delete(b.covers, s)
}

// save writes a snapshot of this datacenter to disk, and returns its path.
func (b *backups) save(ctx context.Context) (string, error) {
	var path string
	written := make(chan error, 1)
	b.work.Queue("saving a snapshot in "+backupDir, func() {
		var err error
		path, err = b.writeSnapshot(ctx)
		written <- err
	})
	select {
	case err := <-written:
		return path, err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

func (b *backups) writeSnapshot(ctx context.Context) (path string, err error) {
	dir := filepath.Join(b.DataDir, backupDir)
	if err := durable.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	saved, err := ask.Do(ctx, b.Raft, &messages.SaveSnapshot{})
	if err != nil {
		return "", err
	}
	defer saved.Archive.Close() //nolint:errcheck // it is only read
	path = filepath.Join(dir, fmt.Sprintf("%s-%d.snap", time.Now().UTC().Format("20060102T150405Z"), saved.Index))
	if err := durable.WriteFrom(path, saved.Archive, 0o600); err != nil {
		return "", err
	}
	if err := prune(dir, filepath.Base(path)); err != nil {
		b.log.Error("could not remove old snapshots from "+dir, zap.Error(err), logfield.Path(dir))
	}
	return path, nil
}

// prune removes the snapshots beyond maxBackups, but never the latest one, and the files of interrupted attempts.
func prune(dir, latest string) error {
	files, err := os.ReadDir(dir) // sorted by name, and so by time
	if err != nil {
		return err
	}
	var snapshots, remove []string
	for _, f := range files {
		if name := f.Name(); strings.HasSuffix(name, ".snap") && name != latest {
			snapshots = append(snapshots, name)
		} else if strings.HasSuffix(name, ".snap.tmp") {
			remove = append(remove, name)
		}
	}
	if extra := len(snapshots) + 1 - maxBackups; extra > 0 {
		remove = append(remove, snapshots[1:1+extra]...)
	}
	for _, name := range remove {
		err = errors.Join(err, os.Remove(filepath.Join(dir, name)))
	}
	return err
}

package raft

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// errInUse is returned when another process has the log open.
var errInUse = errors.New("the log is in use by another agent")

// lockTimeout is how long to wait until another process closes the log. An agent that
// is being replaced may be about to stop.
const lockTimeout = time.Second

// sharedMeta is a metadata file that stays open when a log is closed, because the log that replaces it also uses the file.
type sharedMeta struct{ *metadb.BoltMetaDB }

func (sharedMeta) Close() error { return nil }

// openMeta opens and checks the file in which raft-wal stores the term, the vote and
// the list of segments. If another process has locked the file, openMeta returns
// errInUse; raft-wal itself would wait forever.
func openMeta(dir string, cfg Config) (*metadb.BoltMetaDB, error) {
	path := filepath.Join(dir, metadb.FileName)
	if err := checkMeta(path); err != nil {
		return nil, err
	}
	createMeta(dir)
	meta := &metadb.BoltMetaDB{}
	if err := checkSegments(dir, meta, cfg); err != nil {
		_ = meta.Close()
		return nil, err
	}
	return meta, nil
}

func checkMeta(path string) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.Size() == 0:
		return &damaged{path, "it is empty"}
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: lockTimeout})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return fmt.Errorf("%s: %w", filepath.Dir(path), errInUse)
	case err != nil && !isDiskError(err):
		return &damaged{path, err.Error()}
	case err != nil:
		return err
	}
	defer db.Close() //nolint:errcheck // it was only read
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := checkBolt(data); err != nil {
		return &damaged{path, err.Error()}
	}
	return nil
}

// checkSegments returns an error if there is a segment that is newer than the list of
// segments. raft-wal would delete it, because it treats files that are not on the
// list as leftovers.
func checkSegments(dir string, meta *metadb.BoltMetaDB, cfg Config) error {
	state, err := meta.Load(dir)
	if err != nil {
		return asDamage(dir, err)
	}
	there, err := segment.NewFiler(dir, cfg.files).List()
	if err != nil {
		return asDamage(dir, err)
	}
	for id := range there {
		if id >= state.NextSegmentID {
			return &damaged{filepath.Join(dir, metadb.FileName), "it is missing, or older than the log"}
		}
	}
	return nil
}

// asDamage converts an error of raft-wal. Errors of the disk stay as they are. All
// others mean that the files are damaged.
func asDamage(path string, err error) error {
	if err == nil || isDiskError(err) || isDamaged(err) {
		return err
	}
	return &damaged{path, err.Error()}
}

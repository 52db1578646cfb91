package raft

import (
	"os"
	"path/filepath"
	"runtime"

	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"
)

// systemFiles returns the file system of the log.
func systemFiles() types.VFS {
	if runtime.GOOS == "windows" {
		return unsyncedDirs{walfs.New()}
	}
	return withDataSync(walfs.New())
}

// unsyncedDirs is the file system of raft-wal without the syncs of directories, which are errors
// on Windows (see actors/lib/util/durable).
type unsyncedDirs struct{ types.VFS }

// Create implements types.VFS.
func (f unsyncedDirs) Create(dir, name string, size uint64) (types.WritableFile, error) {
	file, err := f.VFS.Create(dir, name, size)
	if created, ok := file.(*walfs.File); ok && err == nil {
		return &created.File, nil
	}
	return file, err
}

// Delete implements types.VFS.
func (f unsyncedDirs) Delete(dir, name string) error { return os.Remove(filepath.Join(dir, name)) }

// createMeta creates the file for the metadata of raft-wal on Windows, if there is none. The
// last step of raft-wal is to sync the directory, which is an error there. The file is complete
// then, and the next Load opens it. An error of an earlier step comes back there.
func createMeta(dir string) {
	if runtime.GOOS != "windows" {
		return
	}
	if _, err := os.Stat(filepath.Join(dir, metadb.FileName)); err == nil {
		return
	}
	meta := &metadb.BoltMetaDB{}
	_, _ = meta.Load(dir)
	_ = meta.Close()
}

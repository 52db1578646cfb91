// Package durable changes directories in a way that survives a power failure.
//
//	actors, cmd ──path──▶ durable ──▶ disk
//
// The name of a file is stored in its directory. If only the file is synced to disk, a new
// or renamed file may be missing after a power failure, or have its old content.
package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/actor-consul/consul/actors/lib/util/platform"
)

// Rename renames a file, and replaces the one that has the new name. The caller has synced the
// content of the file.
func Rename(from, to string) error {
	if err := platform.Rename(from, to); err != nil {
		return err
	}
	return syncDir(filepath.Dir(to))
}

// MkdirAll creates a directory and its missing parents.
func MkdirAll(path string, mode fs.FileMode) error {
	path = filepath.Clean(path)
	_, err := os.Stat(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return os.MkdirAll(path, mode) // it exists, or this returns the reason why it cannot
	}
	parent := filepath.Dir(path)
	if parent != path {
		if err := MkdirAll(parent, mode); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(path, mode); err != nil {
		return err
	}
	return syncDir(parent)
}

// SyncDir syncs a directory after several files in it were created, renamed or removed. It does
// nothing if there is no such directory.
func SyncDir(path string) error {
	err := syncDir(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

var syncDir = sync // replaced by tests

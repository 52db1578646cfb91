package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/actor-consul/consul/actors/lib/util/durable"
)

// ReplaceFile calls write with a new temporary file, syncs that to disk and renames it to
// path. On any error, path is unchanged and the temporary file is removed.
func ReplaceFile(path string, write func(*os.File) error) (err error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%s exists and is not a regular file", path)
	}
	dir := filepath.Dir(path)
	f, err := os.CreateTemp(dir, "."+filepath.Base(path)+".*.unverified")
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, ignoreClosed(f.Close()), os.Remove(f.Name()))
		}
	}()
	if err := write(f); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	return durable.Rename(f.Name(), path)
}

// ignoreClosed returns err, or nil if err says that the file was closed already.
func ignoreClosed(err error) error {
	if errors.Is(err, os.ErrClosed) {
		return nil
	}
	return err
}

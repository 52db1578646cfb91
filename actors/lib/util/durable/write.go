package durable

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
)

// WriteFile replaces the content of a file, or creates it with the mode. After a crash, a power failure or an error, such as
// that of a full disk, the file has its old content or the new one.
func WriteFile(path string, data []byte, mode fs.FileMode) error {
	return WriteFrom(path, bytes.NewReader(data), mode)
}

// WriteFrom is WriteFile for content that comes from a reader.
func WriteFrom(path string, content io.Reader, mode fs.FileMode) error {
	tmp := path + ".tmp"
	if err := os.Remove(tmp); err != nil && !errors.Is(err, fs.ErrNotExist) { // a crash has left it, maybe with another mode
		return err
	}
	f, err := os.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = Rename(tmp, path)
	}
	if err != nil {
		_ = os.Remove(tmp) // it would take room on a full disk
	}
	return err
}

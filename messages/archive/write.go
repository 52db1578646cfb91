package archive

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"
)

// Write writes an archive to w. meta describes the snapshot, and state must provide
// exactly meta.Size bytes. Write keeps only a few buffers in memory. After an error,
// the data in w is not usable.
func Write(w io.Writer, meta *raft.SnapshotMeta, state io.Reader) error {
	return WriteFor("", w, meta, state)
}

// WriteFor is Write for an archive that names its cluster; see Origin. It omits an invalid name.
func WriteFor(cluster string, w io.Writer, meta *raft.SnapshotMeta, state io.Reader) error {
	if err := checkMeta(meta); err != nil {
		return err
	}
	description, err := json.Marshal(meta)
	if err != nil {
		return fmt.Errorf("encode the snapshot metadata: %w", err)
	}
	description = append(description, '\n')

	zip := newZipWriter(w, clusterComment(cluster))
	sums := newSums()
	t := &tarball{Writer: tar.NewWriter(zip), now: time.Now()}
	if err := t.file(MetaFile, int64(len(description)), io.TeeReader(bytes.NewReader(description), sums.meta)); err != nil {
		return err
	}
	if err := t.file(StateFile, meta.Size, io.TeeReader(state, sums.state)); err != nil {
		return err
	}
	list := sums.text()
	if err := t.file(SumsFile, int64(len(list)), bytes.NewReader(list)); err != nil {
		return err
	}
	if err := t.Close(); err != nil {
		return fmt.Errorf("close the archive: %w", err)
	}
	if err := zip.Close(); err != nil {
		return fmt.Errorf("close the archive: %w", err)
	}
	return nil
}

// tarball writes the tar file of an archive.
type tarball struct {
	*tar.Writer
	now time.Time
}

// file adds a file. content must provide exactly size bytes.
func (t *tarball) file(name string, size int64, content io.Reader) error {
	if err := t.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: size, ModTime: t.now}); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	n, err := io.CopyN(t, content, size)
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("write %s: the data ends after %d of %d bytes", name, n, size)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	switch n, err := io.ReadFull(content, make([]byte, 1)); {
	case n > 0:
		return fmt.Errorf("write %s: the data is longer than the declared %d bytes", name, size)
	case !errors.Is(err, io.EOF):
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

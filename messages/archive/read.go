package archive

import (
	"archive/tar"
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/gzip"
)

// Read reads a whole archive. It writes the contents of state.bin to state while it
// reads, and returns the contents of meta.json. The caller must discard what state
// has received if Read returns an error. If the archive is invalid, the error wraps
// one of the errors of this package; it may also wrap an error of r or state.
func Read(r io.Reader, state io.Writer, limits Limits) (*raft.SnapshotMeta, error) {
	return unpack(r, limits, func(_ []byte, content io.Reader) error {
		_, err := io.Copy(state, content)
		return err
	})
}

// Check reads a whole archive, calls check with the content of state.bin meanwhile, and returns the contents of
// meta.json. It stores nothing, so that an archive that unpacks to a multiple of its size takes no room on the disk.
// check also gets meta.json, not yet verified, or nil unless a valid one precedes state.bin.
func Check(r io.Reader, limits Limits, check func(meta *raft.SnapshotMeta, state io.Reader) error) (*raft.SnapshotMeta, error) {
	return unpack(r, limits, func(metaFile []byte, state io.Reader) error {
		if meta, err := ParseMeta(metaFile); err == nil {
			return check(meta, state)
		}
		return check(nil, state)
	})
}

// State returns a reader of state.bin in an archive that was checked before.
func State(r io.Reader) (io.Reader, error) {
	zip, err := gzip.NewReader(bufio.NewReaderSize(r, 1<<16))
	if err != nil {
		return nil, notZipped(err)
	}
	files := tar.NewReader(zip)
	for {
		h, err := files.Next()
		if err != nil {
			return nil, explain("the tar", err)
		}
		if h.Name == StateFile {
			return files, nil
		}
	}
}

// Verify reads a whole archive and returns the contents of meta.json.
func Verify(r io.Reader, limits Limits) (*raft.SnapshotMeta, error) {
	return Read(r, io.Discard, limits)
}

// unpack reads an archive and calls use once with the content of state.bin. It
// returns the error of use only if the archive is valid, or if much of it is left: an
// invalid archive may be the cause of that error.
func unpack(r io.Reader, limits Limits, use func(metaFile []byte, content io.Reader) error) (*raft.SnapshotMeta, error) {
	source := bufio.NewReaderSize(r, 1<<16)
	encryption, err := DetectEncryption(source)
	if err != nil {
		return nil, notZipped(err)
	}
	if encryption != Unencrypted {
		return nil, fmt.Errorf("%w: it is encrypted with age; use `consul snapshot restore -age-identity-file`, or decrypt it first", notZipped(gzip.ErrHeader))
	}
	zip, err := gzip.NewReader(source)
	if err != nil {
		return nil, notZipped(err)
	}
	zip.Multistream(false) // an archive is a single gzip stream
	u := &unpacking{limits: limits.withDefaults(), sums: newSums(), use: use, seen: map[string]bool{}}
	if err := u.files(tar.NewReader(zip)); err != nil {
		return nil, err
	}
	if err := checkEnd(zip, source); err != nil {
		return nil, err
	}
	return u.finish()
}

// unpacking is the state of unpack.
type unpacking struct {
	limits Limits
	sums   sums
	use    func(metaFile []byte, content io.Reader) error

	seen   map[string]bool
	meta   []byte // the content of meta.json
	list   []byte // the content of SHA256SUMS
	size   int64  // of state.bin
	useErr error  // the error of use
}

// files reads all files, in any order.
func (u *unpacking) files(t *tar.Reader) error {
	for {
		h, err := t.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return explain("the tar", err)
		}
		if err := u.checkHeader(h); err != nil {
			return err
		}
		err = u.file(h.Name, t)
		if errors.Is(err, errGivenUp) {
			return fmt.Errorf("%s: %w", StateFile, u.useErr)
		}
		if err != nil {
			return explain(h.Name, err)
		}
	}
}

// checkHeader rejects all files but the three of an archive. This is not needed for
// safety, since the names are never used as paths, but it tells the user what is
// wrong.
func (u *unpacking) checkHeader(h *tar.Header) error {
	switch h.Name {
	case MetaFile, StateFile, SumsFile:
	default:
		return fmt.Errorf("%w: %.100q", ErrUnexpected, h.Name)
	}
	if h.Typeflag != tar.TypeReg {
		return fmt.Errorf("%w: a %s that is not a regular file", ErrUnexpected, h.Name)
	}
	if u.seen[h.Name] {
		return fmt.Errorf("%w: a second %s", ErrUnexpected, h.Name)
	}
	u.seen[h.Name] = true
	if limit := u.limits.of(h.Name); h.Size > limit {
		return fmt.Errorf("%w: %s has %d bytes, the limit is %d", ErrTooLarge, h.Name, h.Size, limit)
	}
	if h.Name == StateFile {
		u.size = h.Size
		return u.checkSize()
	}
	return nil
}

// maxUseless is how many bytes of state.bin are unpacked after it is known that the archive is invalid. Checksums tell
// damage from a wrong content, but are not worth unpacking gigabytes.
const maxUseless = 64 << 20

// checkSize refuses a large state.bin if meta.json, which comes first in the archives of this agent and of Consul, has
// another size.
func (u *unpacking) checkSize() error {
	if u.meta == nil || u.size <= maxUseless {
		return nil
	}
	meta, err := ParseMeta(u.meta)
	if err == nil && meta.Size != u.size {
		err = u.wrongSize(meta)
	}
	return err
}

func (u *unpacking) wrongSize(meta *raft.SnapshotMeta) error {
	return fmt.Errorf("%w: %s says that %s has %d bytes, but it has %d", ErrInvalid, MetaFile, StateFile, meta.Size, u.size)
}

// errGivenUp is returned when use has failed, and much of state.bin is left.
var errGivenUp = errors.New("the state cannot be used")

// file reads one file. Its size was checked before.
func (u *unpacking) file(name string, content io.Reader) (err error) {
	switch name {
	case MetaFile:
		u.meta, err = io.ReadAll(io.TeeReader(content, u.sums.meta))
	case SumsFile:
		u.list, err = io.ReadAll(content)
	case StateFile:
		content = io.TeeReader(content, u.sums.state)
		if u.useErr = u.use(u.meta, content); u.useErr != nil {
			content = io.LimitReader(content, maxUseless)
		}
		var rest int64
		rest, err = io.Copy(io.Discard, content) // the checksum includes what use has not read
		if u.useErr != nil && rest == maxUseless {
			return errGivenUp
		}
	}
	return err
}

// finish checks that all files are present and consistent.
func (u *unpacking) finish() (*raft.SnapshotMeta, error) {
	for _, name := range []string{MetaFile, StateFile, SumsFile} {
		if !u.seen[name] {
			return nil, fmt.Errorf("%w: %s is missing", ErrMissing, name)
		}
	}
	if err := u.sums.check(u.list); err != nil {
		return nil, err
	}
	meta, err := ParseMeta(u.meta)
	if err != nil {
		return nil, err
	}
	if meta.Size != u.size {
		return nil, u.wrongSize(meta)
	}
	if u.useErr != nil {
		return nil, fmt.Errorf("%s: %w", StateFile, u.useErr)
	}
	return meta, nil
}

// ParseMeta parses a meta.json from an archive or from raft's snapshot directory.
func ParseMeta(text []byte) (*raft.SnapshotMeta, error) {
	var meta raft.SnapshotMeta
	if err := json.Unmarshal(text, &meta); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrInvalid, MetaFile, err)
	}
	if err := checkMeta(&meta); err != nil {
		return nil, err
	}
	return &meta, nil
}

// maxPadding is the maximum number of zero bytes after the end of the tar file:
// tar(1) fills its last block.
const maxPadding = 1 << 20

// checkEnd reads the rest of the gzip stream, which verifies its checksum, and
// returns an error if anything but zeros follows the tar file.
func checkEnd(zip io.Reader, source *bufio.Reader) error {
	buf := make([]byte, 4096)
	for padding := 0; ; {
		n, err := zip.Read(buf)
		for _, b := range buf[:n] {
			if b != 0 {
				return fmt.Errorf("%w: data after the end of the tar", ErrUnexpected)
			}
		}
		if padding += n; padding > maxPadding {
			return fmt.Errorf("%w: %d bytes after the end of the tar", ErrUnexpected, padding)
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return explain("its last bytes", err)
		}
	}
	switch _, err := source.ReadByte(); {
	case err == nil:
		return fmt.Errorf("%w: data after the end of the gzip stream", ErrUnexpected)
	case !errors.Is(err, io.EOF):
		return fmt.Errorf("read the archive: %w", err)
	}
	return nil
}

// explain turns an error of package tar or gzip into one of this package. where is
// the part of the archive that was read.
func explain(where string, err error) error {
	var corrupt flate.CorruptInputError
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w: it ends in %s", ErrTruncated, where)
	case errors.Is(err, gzip.ErrChecksum):
		return fmt.Errorf("%w: gzip checksum mismatch", ErrDamaged)
	case errors.As(err, &corrupt):
		return fmt.Errorf("%w: the gzip stream cannot be read in %s (%w)", ErrDamaged, where, err)
	case errors.Is(err, tar.ErrHeader), errors.Is(err, tar.ErrFieldTooLong):
		return fmt.Errorf("%w: %s has a header that cannot be read", ErrDamaged, where)
	default:
		return fmt.Errorf("read %s: %w", where, err)
	}
}

// notZipped returns the error for an archive that is not a gzip stream. The text
// begins as in Consul, since clients show it.
func notZipped(err error) error {
	if errors.Is(err, gzip.ErrHeader) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return &notGzip{err}
	}
	return fmt.Errorf("read the archive: %w", err)
}

// notGzip is an ErrNotArchive with the text of Consul.
type notGzip struct{ reason error }

// Error implements error.
func (u *notGzip) Error() string {
	meaning := "this is not a snapshot archive"
	if errors.Is(u.reason, io.EOF) {
		meaning = "it is empty"
	}
	return fmt.Sprintf("failed to decompress snapshot: %v (%s)", u.reason, meaning)
}

// Unwrap returns ErrNotArchive and the reason.
func (u *notGzip) Unwrap() []error { return []error{ErrNotArchive, u.reason} }

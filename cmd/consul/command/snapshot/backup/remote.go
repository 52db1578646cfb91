package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/cloud/s3"
	"github.com/actor-consul/consul/cmd/consul/command/snapshot"
	"github.com/actor-consul/consul/messages/archive"
)

// remoteStore keeps archives in a bucket.
type remoteStore struct {
	bucket  *s3.Bucket
	folder  string // of the archives; it ends with a slash, or is empty
	static  string // the key of the only archive; empty: each archive has its own
	scratch string // the directory for an archive that is not uploaded yet; empty: the system's temporary one
	retain  int

	recipients []age.Recipient
}

// archiveStart is how the names of all archives begin.
const archiveStart = "consul-"

// folderOf returns the folder for a prefix of keys.
func folderOf(prefix string) string {
	if prefix = strings.Trim(prefix, "/"); prefix == "" {
		return ""
	}
	return prefix + "/"
}

func (s *remoteStore) newest(ctx context.Context, origin originFunc) (time.Time, error) {
	if s.static != "" {
		return s.bucket.Modified(ctx, s.static)
	}
	names, err := s.bucket.Names(ctx, s.folder, archiveStart)
	if err != nil {
		return time.Time{}, err
	}
	return newestAmong(ctx, names, origin)
}

// save implements snapshotStore. The storage has an object only when it was received completely. If it cannot be read back as
// it was sent, it is deleted.
func (s *remoteStore) save(ctx context.Context, in *snapshot.Incoming) (a savedArchive, err error) {
	key, err := s.next(ctx, in.Origin, &a)
	if err != nil {
		return a, err
	}
	f, err := os.CreateTemp(s.scratch, "consul-snapshot-*")
	if err != nil {
		return a, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	if err := in.Save(f, s.recipients); err != nil {
		return a, err
	}
	info, err := f.Stat()
	if err != nil {
		return a, err
	}
	a.size, a.place = info.Size(), s.bucket.Place(key)
	if err := s.bucket.Put(ctx, key, f); err != nil {
		return a, err
	}
	if err := s.bucket.Compare(ctx, key, f); err != nil {
		return a, s.discard(ctx, key, err)
	}
	return a, nil
}

// next chooses the ID and the key of a new archive.
func (s *remoteStore) next(ctx context.Context, origin archive.Origin, a *savedArchive) (key string, err error) {
	var names []string
	if s.rotates() { // without it, the credentials need not list the bucket
		if names, err = s.bucket.Names(ctx, s.folder, archiveStart); err != nil {
			return "", err
		}
	}
	a.id = nextID(time.Now(), newestID(names, origin))
	if s.static != "" {
		return s.static, nil
	}
	return s.folder + archiveName(a.id, origin, s.recipients), nil
}

// discard deletes an archive that cannot be read back, and returns why it cannot. An archive with a static name stays: it has
// replaced the one before, and may be whole.
func (s *remoteStore) discard(ctx context.Context, key string, reason error) error {
	if s.static != "" {
		return fmt.Errorf("%w; the snapshot was uploaded, but not verified", reason)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cli.CleanupTimeout)
	defer cancel()
	if err := s.bucket.Remove(ctx, key); err != nil {
		return fmt.Errorf("%w; the unverified snapshot could not be deleted: %w", reason, err)
	}
	return reason
}

// rotates reports whether old archives are deleted.
func (s *remoteStore) rotates() bool { return s.retain > 0 && s.static == "" }

func (s *remoteStore) prune(ctx context.Context, origin archive.Origin) (removed []string, err error) {
	if !s.rotates() {
		return nil, nil
	}
	names, err := s.bucket.Names(ctx, s.folder, archiveStart)
	if err != nil {
		return nil, err
	}
	for _, name := range expired(names, origin, s.retain, time.Now()) {
		if err := s.bucket.Remove(ctx, s.folder+name); err != nil {
			return removed, err
		}
		removed = append(removed, name)
	}
	return removed, nil
}

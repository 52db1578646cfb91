package backup

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"filippo.io/age"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/command/snapshot"
	"github.com/actor-consul/consul/messages/archive"
	"github.com/actor-consul/consul/messages/lazyregexp"
)

// archiveNames matches the archives of the snapshot agent, and the temporary files of archives that it has not finished.
// The number is the ID: the time in nanoseconds since 1970. It comes first, so that names sort by time. One of the cluster's names follows.
var (
	archiveNames   = lazyregexp.New(`^consul-([1-9][0-9]{18})-([\w-]+)\.snap(?:\.age)?$`)
	unfinishedName = lazyregexp.New(`^\.consul-([1-9][0-9]{18})[\w-]*\.snap(?:\.age)?\.[0-9]+\.unverified$`)
)

// unfinishedAge is the age at which the temporary file of an archive counts as left behind.
const unfinishedAge = 24 * time.Hour

func archiveName(id int64, origin archive.Origin, recipients []age.Recipient) string {
	name := "consul-" + strconv.FormatInt(id, 10) + "-" + origin[0] + ".snap"
	if len(recipients) > 0 {
		name += snapshot.EncryptedExtension
	}
	return name
}

// idOf returns the ID in a name, or 0 if the pattern does not match.
func idOf(pattern *regexp.Regexp, name string) int64 {
	found := pattern.FindStringSubmatch(name)
	if found == nil {
		return 0
	}
	id, err := strconv.ParseInt(found[1], 10, 64)
	if err != nil { // a number beyond the year 2262
		return 0
	}
	return id
}

// ownID returns the ID in the name of one of the cluster's archives, or 0 for any other file.
func ownID(name string, origin archive.Origin) int64 {
	if found := archiveNames().FindStringSubmatch(name); found == nil || !slices.Contains(origin, found[2]) {
		return 0
	}
	return idOf(archiveNames(), name)
}

// newestID returns the ID of the cluster's newest archive among the names, or 0 without one.
func newestID(names []string, origin archive.Origin) (newest int64) {
	for _, name := range names {
		newest = max(newest, ownID(name, origin))
	}
	return newest
}

// savedAt returns the time when the archive with an ID was saved, or the zero time for 0.
func savedAt(id int64) time.Time {
	if id == 0 {
		return time.Time{}
	}
	return time.Unix(0, id)
}

// nextID returns the ID for a new archive. It is greater than that of the newest one also when the clock was set back:
// the new archive would otherwise be deleted as the oldest.
func nextID(now time.Time, newest int64) int64 { return max(now.UnixNano(), newest+1) }

// expired returns the files to delete: all of the cluster's archives but the newest, of which retain are kept, and temporary files that
// were left behind. A retain of 0 keeps all archives.
func expired(names []string, origin archive.Origin, retain int, now time.Time) []string {
	var archives, remove []string
	for _, name := range names {
		if ownID(name, origin) > 0 {
			archives = append(archives, name)
		} else if id := idOf(unfinishedName(), name); id > 0 && now.Sub(time.Unix(0, id)) > unfinishedAge {
			remove = append(remove, name)
		}
	}
	if retain == 0 || len(archives) <= retain {
		return remove
	}
	slices.SortFunc(archives, func(a, b string) int { return cmp.Compare(idOf(archiveNames(), a), idOf(archiveNames(), b)) })
	return append(remove, archives[:len(archives)-retain]...)
}

// newestAmong implements snapshotStore.newest for a list of names.
func newestAmong(ctx context.Context, names []string, origin originFunc) (time.Time, error) {
	if !slices.ContainsFunc(names, archiveNames().MatchString) {
		return time.Time{}, nil
	}
	own, err := origin(ctx)
	return savedAt(newestID(names, own)), err
}

// snapshotStore is where the snapshot agent keeps its archives.
type snapshotStore interface {
	// newest returns when the cluster's newest archive was saved, or the zero time without one. It calls origin only if it has to.
	newest(ctx context.Context, origin originFunc) (time.Time, error)
	// save adds an archive, and verifies it.
	save(ctx context.Context, in *snapshot.Incoming) (savedArchive, error)
	// prune deletes the cluster's expired archives, and returns their names.
	prune(ctx context.Context, origin archive.Origin) (removed []string, err error)
}

// archiveStore is a local directory for archives.
type archiveStore struct {
	dir        string
	retain     int
	recipients []age.Recipient
}

// savedArchive describes an archive in the store.
type savedArchive struct {
	id    int64
	size  int64
	place string // the file's path, or the object's address
}

// names returns the names of all files in the directory.
func (s archiveStore) names() ([]string, error) {
	entries, err := os.ReadDir(s.dir)
	var names []string
	for _, e := range entries {
		if e.Type().IsRegular() {
			names = append(names, e.Name())
		}
	}
	return names, err
}

func (s archiveStore) newest(ctx context.Context, origin originFunc) (time.Time, error) {
	names, err := s.names()
	if err != nil {
		return time.Time{}, err
	}
	return newestAmong(ctx, names, origin)
}

// save implements snapshotStore. The archive gets its name after it was verified.
func (s archiveStore) save(_ context.Context, in *snapshot.Incoming) (savedArchive, error) {
	names, err := s.names()
	if err != nil {
		return savedArchive{}, err
	}
	a := savedArchive{id: nextID(time.Now(), newestID(names, in.Origin))}
	a.place = filepath.Join(s.dir, archiveName(a.id, in.Origin, s.recipients))
	err = cli.ReplaceFile(a.place, func(f *os.File) error {
		if err := in.Save(f, s.recipients); err != nil {
			return err
		}
		info, err := f.Stat()
		if err == nil {
			a.size = info.Size()
		}
		return err
	})
	return a, err
}

func (s archiveStore) prune(_ context.Context, origin archive.Origin) (removed []string, err error) {
	names, err := s.names()
	if err != nil {
		return nil, err
	}
	for _, name := range expired(names, origin, s.retain, time.Now()) {
		if failed := os.Remove(filepath.Join(s.dir, name)); failed != nil {
			err = errors.Join(err, failed)
			continue
		}
		removed = append(removed, name)
	}
	return removed, err
}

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
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/command/snapshot"
)

// archiveNames matches the archives of the snapshot agent, and the temporary files of archives that it has not finished.
// The number is the ID: the time in nanoseconds since 1970.
var (
	archiveNames   = regexp.MustCompile(`^consul-([1-9][0-9]{18})\.snap(?:\.age)?$`)
	unfinishedName = regexp.MustCompile(`^\.consul-([1-9][0-9]{18})\.snap(?:\.age)?\.[0-9]+\.unverified$`)
)

// unfinishedAge is the age at which the temporary file of an archive counts as left behind.
const unfinishedAge = 24 * time.Hour

func archiveName(id int64, recipients []age.Recipient) string {
	name := "consul-" + strconv.FormatInt(id, 10) + ".snap"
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

// newestID returns the ID of the newest archive among the names, or 0 without one.
func newestID(names []string) (newest int64) {
	for _, name := range names {
		newest = max(newest, idOf(archiveNames, name))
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

// expired returns the files to delete: all archives but the newest, of which retain are kept, and temporary files that
// were left behind. Files with other names are not the snapshot agent's. A retain of 0 keeps all archives.
func expired(names []string, retain int, now time.Time) []string {
	var archives, remove []string
	for _, name := range names {
		if idOf(archiveNames, name) > 0 {
			archives = append(archives, name)
		} else if id := idOf(unfinishedName, name); id > 0 && now.Sub(time.Unix(0, id)) > unfinishedAge {
			remove = append(remove, name)
		}
	}
	if retain == 0 || len(archives) <= retain {
		return remove
	}
	slices.SortFunc(archives, func(a, b string) int { return cmp.Compare(idOf(archiveNames, a), idOf(archiveNames, b)) })
	return append(remove, archives[:len(archives)-retain]...)
}

// snapshotStore is where the snapshot agent keeps its archives.
type snapshotStore interface {
	// newest returns when the newest archive was saved, or the zero time without one.
	newest(ctx context.Context) (time.Time, error)
	// save adds an archive of the servers' state, and verifies it.
	save(ctx context.Context, agent *api.Client, stale bool) (savedArchive, error)
	// prune deletes the expired archives, and returns their names.
	prune(ctx context.Context) (removed []string, err error)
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
	index uint64 // the raft index of its state
	size  int64
	place string // the address of the object, if it is not in a local directory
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

func (s archiveStore) newest(context.Context) (time.Time, error) {
	names, err := s.names()
	return savedAt(newestID(names)), err
}

// save implements snapshotStore. The archive gets its name after it was verified.
func (s archiveStore) save(ctx context.Context, agent *api.Client, stale bool) (savedArchive, error) {
	names, err := s.names()
	if err != nil {
		return savedArchive{}, err
	}
	a := savedArchive{id: nextID(time.Now(), newestID(names))}
	err = cli.ReplaceFile(filepath.Join(s.dir, archiveName(a.id, s.recipients)), func(f *os.File) (err error) {
		if a.index, err = snapshot.Download(ctx, agent, stale, f, s.recipients); err != nil {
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

func (s archiveStore) prune(context.Context) (removed []string, err error) {
	names, err := s.names()
	if err != nil {
		return nil, err
	}
	for _, name := range expired(names, s.retain, time.Now()) {
		if failed := os.Remove(filepath.Join(s.dir, name)); failed != nil {
			err = errors.Join(err, failed)
			continue
		}
		removed = append(removed, name)
	}
	return removed, err
}

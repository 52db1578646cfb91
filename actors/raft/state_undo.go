package raft

import (
	"slices"
	"strings"
	"time"
)

const (
	undoLayout = "20060102T150405.000000Z.snap"
	// maxUndoFiles bounds the files' disk space, and undoLifetime how long they keep secrets that the cluster has deleted.
	maxUndoFiles = 5
	undoLifetime = 30 * 24 * time.Hour
	// abandonedAfter is the age at which an unfinished file counts as left behind by a crash.
	abandonedAfter = time.Hour
)

func undoName(saved time.Time) string { return saved.UTC().Format(undoLayout) }

// expiredUndoFiles selects the files to delete from sorted names. Beyond maxUndoFiles, it selects the states that were in use for the
// shortest time, so that a series of wrong restores cannot displace the state that preceded them.
func expiredUndoFiles(names []string, now time.Time) (expired []string) {
	var kept []time.Time
	for _, name := range names {
		finished, unfinished := strings.CutSuffix(name, ".tmp")
		switch saved, err := time.Parse(undoLayout, finished); {
		case err != nil: // an operator's file
		case now.Sub(saved) > undoLifetime, unfinished && now.Sub(saved) > abandonedAfter:
			expired = append(expired, name)
		case !unfinished:
			kept = append(kept, saved)
		}
	}
	for len(kept) > maxUndoFiles {
		used := func(i int) time.Duration { return kept[i].Sub(kept[i-1]) }
		shortest := 1
		for i := 2; i < len(kept)-1; i++ { // never the first or the latest
			if used(i) < used(shortest) {
				shortest = i
			}
		}
		expired = append(expired, undoName(kept[shortest]))
		kept = slices.Delete(kept, shortest, shortest+1)
	}
	return expired
}

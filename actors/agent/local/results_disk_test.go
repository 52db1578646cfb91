package local

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestResultsWithHungDisk blocks all saves. Results must reach the catalog, and the latest one must be saved afterwards.
func TestResultsWithHungDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, c := t.TempDir(), newCatalog()
		inDir := func(cfg *Config) { cfg.DataDir = dir }
		s := newStageOn(t, c, inDir)
		must(t, s, web("w", ttlCheck("a", "")))
		s.want(t, "after the registration", "node", "w+a")
		if err := s.shared.persister.sem.acquire(t.Context()); err != nil {
			t.Fatal(err)
		}
		again := send(s, web("w", ttlCheck("a", "")))
		for _, status := range []string{"passing", "critical", "warning"} {
			must(t, s, resultUntil("a", status, "", time.Minute))
			s.want(t, "after the result "+status, "a")
		}
		time.Sleep(maxSaveTime)
		if err := mustFail(t, s, web("late")); !strings.Contains(fmt.Sprint(err), "check the disk") {
			t.Errorf("a registration returned %v", err)
		}

		s.shared.persister.sem.release()
		synctest.Wait()
		if status, _, _ := s.resultOfA(); received(t, again) != nil || status != "warning" {
			t.Errorf("the delayed registration has failed, or changed the status to %s", status)
		}
		s.stop()
		if status, _, _ := newStageOn(t, c, inDir).resultOfA(); status != "warning" {
			t.Errorf("the saved status is %s", status)
		}
	})
}

func TestResultsWithUnwritableDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := newStage(t, func(cfg *Config) { cfg.DataDir = dir })
		must(t, s, web("w", ttlCheck("a", "")))
		s.want(t, "after the registration", "node", "w+a")
		if err := os.WriteFile(filepath.Join(dir, "checks", "state"), nil, 0o600); err != nil { // in place of the directory
			t.Fatal(err)
		}
		must(t, s, resultUntil("a", "passing", "", time.Minute))
		s.want(t, "after a result", "a")
	})
}

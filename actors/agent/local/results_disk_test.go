package local

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/work"
)

// hangDisk holds back all further reads and writes.
func (s *stage) hangDisk() (resume func()) {
	step := make(chan struct{})
	work.At(s.sys, s.local.PID()).Queue(savingState, func() {
		step <- struct{}{}
		<-step
	})
	<-step
	return func() { close(step) }
}

// TestAcknowledgedResultSurvives ends the instance while one result is being saved, and a later one waits behind it.
func TestAcknowledgedResultSurvives(t *testing.T) {
	for name, end := range map[string]func(*stage){"stop": (*stage).stop, "crash": (*stage).crash} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir := t.TempDir()
				inDir := func(cfg *Config) { cfg.DataDir = dir }
				s := newStage(t, inDir)
				must(t, s, web("w", ttlCheck("a", "")))
				resumeDisk := s.hangDisk()
				must(t, s, resultUntil("a", "passing", "", time.Minute))
				must(t, s, resultUntil("a", "warning", "", time.Minute))
				end(s)
				synctest.Wait()
				resumeDisk()
				synctest.Wait()
				if status, _, _ := newStage(t, inDir).resultOfA(); status != "warning" {
					t.Errorf("the saved status is %s", status)
				}
			})
		})
	}
}

// TestFailedSaveDropsOutdatedResult makes a save fail through its size. The old result may survive only if its status is still right.
func TestFailedSaveDropsOutdatedResult(t *testing.T) {
	for _, reported := range []string{"passing", "critical"} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			inDir := func(cfg *Config) { cfg.DataDir = dir }
			s := newStage(t, inDir)
			must(t, s, web("w", ttlCheck("a", "")))
			must(t, s, resultUntil("a", "passing", "", time.Minute))
			must(t, s, resultUntil("a", reported, strings.Repeat("x", maxFileSize), time.Minute))
			s.stop()
			if status, _, _ := newStage(t, inDir).resultOfA(); status != reported || !s.logged("cannot save the results") {
				t.Errorf("the check reported %s, and is %s after the restart; the log: %v", reported, status, s.logs.All())
			}
		})
	}
}

// TestResultsWithHungDisk blocks all saves. Results must reach the catalog, and the latest one must be saved afterwards.
func TestResultsWithHungDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, c := t.TempDir(), newCatalog()
		inDir := func(cfg *Config) { cfg.DataDir = dir }
		s := newStageOn(t, c, inDir)
		must(t, s, web("w", ttlCheck("a", "")))
		s.want(t, "after the registration", "node", "w+a")
		resumeDisk := s.hangDisk()
		again := send(s, web("w", ttlCheck("a", "")))
		for _, status := range []string{"passing", "critical", "warning"} {
			must(t, s, resultUntil("a", status, "", time.Minute))
			s.want(t, "after the result "+status, "a")
		}
		time.Sleep(maxSaveTime)
		if err := mustFail(t, s, web("late")); !strings.Contains(fmt.Sprint(err), "check the disk") {
			t.Errorf("a registration returned %v", err)
		}

		resumeDisk()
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

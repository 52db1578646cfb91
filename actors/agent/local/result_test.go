package local

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// resultUntil returns a result that expires after d.
func resultUntil(id, status, output string, d time.Duration) *messages.SetCheckStatus {
	return &messages.SetCheckStatus{ID: id, Status: status, Output: output, Expires: time.Now().Add(d)}
}

// resultOfA returns what the view has of the check "a".
func (s *stage) resultOfA() (status, output string, left time.Duration) {
	v := s.view.Load()
	if expires := v.Expires.Get("a"); !expires.IsZero() {
		left = time.Until(expires)
	}
	return v.Checks.Get("a").Status, v.Checks.Get("a").Output, left
}

// TestResultsSurvive restarts the actor and then the agent between two reports of a
// service. The result and its deadline must stay the same.
func TestResultsSurvive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, c := t.TempDir(), newCatalog()
		inDir := func(cfg *Config) { cfg.DataDir = dir }
		s := newStageOn(t, c, inDir)
		must(t, s, web("w", ttlCheck("a", "")))
		must(t, s, resultUntil("a", "passing", "ok", 10*time.Second))
		time.Sleep(3 * time.Second)
		s.crash()
		synctest.Wait()
		if status, output, left := s.resultOfA(); status != "passing" || output != "ok" || left != 7*time.Second {
			t.Errorf("after a restart of the actor the result is %s %q for %v", status, output, left)
		}
		s.stop()
		s.want(t, "before the restart of the agent", "node", "w+a", "a")

		time.Sleep(3 * time.Second)
		s = newStageOn(t, c, inDir)
		if status, output, left := s.resultOfA(); status != "passing" || output != "ok" || left != 4*time.Second {
			t.Errorf("after a restart of the agent the result is %s %q for %v", status, output, left)
		}
		s.want(t, "after the restart")
		s.stop()

		time.Sleep(5 * time.Second)
		s = newStageOn(t, c, inDir)
		if status, output, left := s.resultOfA(); status != "critical" || output != "ok" || left != -time.Second {
			t.Errorf("after the deadline the result is %s %q for %v", status, output, left)
		}
		s.want(t, "after the deadline", "a")
	})
}

// TestResultsAfterAClockChange persists a result while the clock is a day ahead, and
// restarts the agent with the right time.
func TestResultsAfterAClockChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, c := t.TempDir(), newCatalog()
		inDir := func(cfg *Config) { cfg.DataDir = dir }
		s := newStageOn(t, c, inDir)
		must(t, s, web("w", ttlCheck("a", "")))
		must(t, s, resultUntil("a", "passing", "ok", 24*time.Hour))
		s.stop()
		s = newStageOn(t, c, inDir)
		if status, _, left := s.resultOfA(); status != "passing" || left > time.Minute {
			t.Errorf("the result is %s for %v, want at most its TTL", status, left)
		}
	})
}

func TestResultStaysWithItsService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, c := t.TempDir(), newCatalog()
		inDir := func(cfg *Config) { cfg.DataDir = dir }
		s := newStageOn(t, c, inDir)
		must(t, s, web("w", ttlCheck("a", "")))
		must(t, s, resultUntil("a", "passing", "ok", time.Minute))
		must(t, s, web("other", ttlCheck("a", "")))
		s.stop()
		s = newStageOn(t, c, inDir)
		if status, output, _ := s.resultOfA(); status != "critical" || output != "" {
			t.Errorf("a service that has never reported is %s %q", status, output)
		}
	})
}

func TestResultsGoWithTheirChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := newStage(t, func(cfg *Config) { cfg.DataDir = dir })
		kept := func() int {
			files, _ := os.ReadDir(filepath.Join(dir, "checks", "state"))
			return len(files)
		}
		must(t, s, web("w", ttlCheck("a", "")))
		must(t, s, registerTTLCheck("", "n"))
		must(t, s, resultUntil("a", "passing", "", time.Minute))
		must(t, s, resultUntil("n", "passing", "", time.Minute))
		if kept() != 2 {
			t.Errorf("%d results are persisted, want 2", kept())
		}
		must(t, s, &messages.DeregisterService{ID: "w"})
		must(t, s, &messages.DeregisterCheck{ID: "n"})
		if kept() != 0 {
			t.Errorf("%d results of deregistered checks are left", kept())
		}
		if s.view.Load().Expires.Len() != 0 {
			t.Errorf("deadlines of deregistered checks are left: %v", s.view.Load().Expires)
		}
	})
}

func TestDeadlineWithoutStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		must(t, s, web("w", ttlCheck("a", "")))
		s.want(t, "after the registration", "node", "w+a")
		must(t, s, result("a", "warning", "hm"))
		s.want(t, "after a result", "a")
		reads := s.readCount()
		must(t, s, resultUntil("a", "", "", time.Minute))
		synctest.Wait()
		if status, output, left := s.resultOfA(); status != "warning" || output != "hm" || left != time.Minute {
			t.Errorf("the result is %s %q for %v", status, output, left)
		}
		if s.readCount() != reads {
			t.Error("the catalog was read although it has no deadlines")
		}
		if err := mustFail(t, s, resultUntil("a", "odd", "", time.Minute)); err == nil {
			t.Error("an invalid status was accepted")
		}
		if err := mustFail(t, s, resultUntil("b", "passing", "", time.Minute)); err == nil {
			t.Error("a result for an unknown check was accepted")
		}
	})
}

func TestHealthIsNotified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		must(t, s, web("w", ttlCheck("a", "")))
		must(t, s, result("a", "passing", "1"))
		must(t, s, result("a", "passing", "2")) // only the output has changed
		must(t, s, resultUntil("a", "critical", "3", time.Minute))
		synctest.Wait()
		want := []string{"ChecksChanged{LocalRestarted:true}", "RegistrationsChanged{Checks:[a] Services:[w w]}", "CheckStatusChanged{ID:a}", "CheckStatusChanged{ID:a}"}
		if got := s.health.Got(); !slices.Equal(got, want) {
			t.Errorf("health has received %q, want %q", got, want)
		}
	})
}

func TestViewChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		before := s.view.Load()
		over := func() bool {
			select {
			case <-before.Changed:
				return true
			default:
				return false
			}
		}
		if over() {
			t.Error("Changed of the newest view is closed")
		}
		must(t, s, web("w", ttlCheck("a", "")))
		if !over() {
			t.Error("Changed of an old view is not closed")
		}
		before = s.view.Load()
		must(t, s, resultUntil("a", "passing", "", time.Minute))
		if over() {
			t.Error("a check's result has woken the watchers of services")
		}
		s.crash()
		synctest.Wait()
		if !over() {
			t.Error("Changed is not closed after a restart")
		}
	})
}

// TestDefinitionsReplaced replaces the definitions from configuration files, and then
// restarts the actor.
func TestDefinitionsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, func(cfg *Config) {
			cfg.DataDir = t.TempDir()
			cfg.Services = []*messages.RegisterService{fromConfig(web("w", ttlCheck("a", "")))}
			cfg.SidecarMinPort, cfg.SidecarMaxPort = 21000, 21255
		})
		must(t, s, result("a", "passing", "ok"))
		s.want(t, "at the start", "node", "w+a", "a")
		must(t, s, &messages.ReplaceDefinitions{
			Services: []*messages.RegisterService{fromConfig(web("w", ttlCheck("a", ""))), fromConfig(withSidecar("x"))},
		})
		if status, _, _ := s.resultOfA(); status != wire.HealthPassing {
			t.Error("a check has lost its result")
		}
		s.want(t, "after a definition was added", "x", "x-sidecar-proxy+service:x-sidecar-proxy:1+service:x-sidecar-proxy:2")
		s.crash()
		synctest.Wait()
		if v := s.view.Load(); v.Services.Len() != 3 || v.Services.Get("x-sidecar-proxy").Port != 21000 {
			t.Errorf("after a restart there are %v", v.Services)
		}
		must(t, s, &messages.ReplaceDefinitions{})
		s.want(t, "after all definitions were removed", "-w", "-x", "-x-sidecar-proxy")
		if v := s.view.Load(); v.Services.Len() != 0 || v.Checks.Len() != 0 {
			t.Errorf("%v %v are still registered", v.Services, v.Checks)
		}
	})
}

// TestManyResults sends results faster than they are saved. They are saved together, and the last one of each check counts.
func TestManyResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		must(t, s, web("w", ttlCheck("a", ""), ttlCheck("b", "")))
		for _, r := range []*messages.SetCheckStatus{
			resultUntil("b", "passing", "0", time.Minute),
			resultUntil("a", "passing", "1", time.Minute), resultUntil("b", "warning", "2", time.Minute), resultUntil("unknown", "passing", "", time.Minute),
			resultUntil("a", "critical", "3", time.Minute), resultUntil("b", "", "", time.Hour), // which keeps the result
		} {
			s.local.Tell(r)
		}
		synctest.Wait()
		v := s.view.Load()
		if a, b := v.Checks.Get("a"), v.Checks.Get("b"); a.Status+a.Output != "critical3" || b.Status+b.Output != "warning2" || time.Until(v.Expires.Get("b")) != time.Hour {
			t.Errorf("a is %s %q, b is %s %q until %v", a.Status, a.Output, b.Status, b.Output, v.Expires.Get("b"))
		}
	})
}

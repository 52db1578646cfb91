package health

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestProbesRepeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tries atomic.Int64
		s := newStage(t)
		s.setProbe("a", func(context.Context) result {
			tries.Add(1)
			return result{"passing", "ok"}
		})
		if got := s.parent.Got(); !slices.Equal(got, []string{"Ready{}"}) {
			t.Errorf("the supervisor has received %q", got)
		}
		s.register(withInterval("a", 10*time.Second))
		s.advanceTo(firstProbeWithin)
		if n := tries.Load(); n == 0 {
			t.Error("the first probe is late")
		}
		s.advanceTo(20 * time.Second) // the second one is at a random time
		before := tries.Load()
		s.advanceTo(120 * time.Second)
		if n := tries.Load() - before; n != 10 {
			t.Errorf("probed %d times within ten intervals", n)
		}
		if s.status("a") != "passing" {
			t.Errorf("the check is %s", s.status("a"))
		}
		s.register(registration{id: "a"})
		before = tries.Load()
		s.advanceTo(200 * time.Second)
		if tries.Load() != before {
			t.Error("a deregistered check is still probed")
		}
	})
}

// TestStagger checks that checks which were registered together do not probe at the
// same time.
func TestStagger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var first [8]atomic.Int64
		s := newStage(t)
		var all []registration
		for i := range first {
			id := string(rune('a' + i))
			s.setProbe(id, func(context.Context) result {
				first[i].CompareAndSwap(0, int64(time.Since(s.startedAt)))
				return result{"passing", ""}
			})
			all = append(all, withInterval(id, time.Minute))
		}
		s.register(all...)
		s.advanceTo(time.Minute)
		seen := map[int64]bool{}
		for i := range first {
			seen[first[i].Load()] = true
		}
		if len(seen) < len(first) || seen[0] {
			t.Errorf("first probes after %v", seen)
		}
	})
}

func TestThresholds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.setProbe("a", always("passing", ""))
		s.register(withInterval("a", time.Second, func(r *wire.CheckType) { r.FailuresBeforeCritical = 3 }))
		s.advanceTo(1500 * time.Millisecond)
		s.setProbe("a", always("critical", "no"))
		s.advanceTo(3 * time.Second)
		if s.status("a") != "passing" {
			t.Error("the check is not passing after one or two failures")
		}
		s.advanceTo(6 * time.Second)
		if s.status("a") != "critical" {
			t.Error("the check is not critical after three failures")
		}
	})
}

func TestThresholdsSurviveRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.setProbe("a", always("passing", ""))
		s.register(withInterval("a", time.Second, func(r *wire.CheckType) { r.FailuresBeforeCritical = 8 }))
		s.advanceTo(5 * time.Second)
		s.setProbe("a", always("critical", "no"))
		s.health.Tell((*messages.ReportCheck)(nil)) // makes it panic
		s.advanceTo(10 * time.Second)
		if s.status("a") != "passing" {
			t.Error("the check is not passing after five of eight failures")
		}
		s.advanceTo(20 * time.Second)
		if s.status("a") != "critical" {
			t.Error("the check is not critical after eight failures")
		}
	})
}

// TestRegisteredAgain registers a check again between two probes. Without a change the
// check keeps its schedule; a changed check starts a new one.
func TestRegisteredAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tries atomic.Int64
		s := newStage(t)
		s.setProbe("a", func(context.Context) result {
			tries.Add(1)
			return result{"passing", ""}
		})
		for i := range 50 { // a service that registers every second
			s.advanceTo(time.Duration(i) * time.Second)
			s.register(withInterval("a", 10*time.Second))
		}
		if n := tries.Load(); n < 4 || n > 6 {
			t.Errorf("probed %d times in 50 s, want every 10 s", n)
		}
		s.register(withInterval("a", time.Hour))
		before := tries.Load()
		s.advanceTo(10 * time.Minute)
		if n := tries.Load() - before; n < 1 || n > 2 {
			t.Errorf("probed %d times in nine minutes with an interval of an hour", n)
		}
	})
}

// TestProbeHangs has a probe that ignores its timeout. The check becomes critical, no
// second probe starts meanwhile, and the check goes on when the first one has returned.
func TestProbeHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running, most, tries atomic.Int64
		s := newStage(t)
		s.setProbe("a", func(context.Context) result {
			tries.Add(1)
			most.Store(max(most.Load(), running.Add(1)))
			defer running.Add(-1)
			time.Sleep(time.Minute) // ignoring the context
			return result{"passing", "late"}
		})
		s.register(withInterval("a", time.Second, func(r *wire.CheckType) { r.Timeout = 10 * time.Second }))
		s.advanceTo(17 * time.Second)
		if got := s.takeMessages(); len(got) != 1 || !strings.HasSuffix(got[0], "a=critical Timed out (10s) running check") {
			t.Errorf("local has received %q", got)
		}
		s.advanceTo(3 * time.Minute)
		if most.Load() != 1 || tries.Load() < 2 {
			t.Errorf("%d probes, %d at the same time", tries.Load(), most.Load())
		}
		s.setProbe("a", always("passing", "fine"))
		s.advanceTo(5 * time.Minute)
		if s.status("a") != "passing" {
			t.Error("the check does not recover")
		}
	})
}

// TestProbePanics checks that a panic in a probe makes its check critical, and no other
// one.
func TestProbePanics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.setProbe("a", func(context.Context) result { panic("boom") })
		s.register(withInterval("a", time.Second), withInterval("b", time.Second))
		s.advanceTo(5 * time.Second)
		c := s.view.Load().Checks.Get("a")
		if c.Status != "critical" || c.Output != "The check failed with an internal error: boom" {
			t.Errorf("the check is %s %q", c.Status, c.Output)
		}
		if s.status("b") != "passing" {
			t.Error("another check is affected")
		}
	})
}

// TestRunnerFails has the runner of a check panic several times. The check is critical
// until the runner is restarted, with a growing delay, and no other check is affected.
func TestRunnerFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.setProbe("b", always("passing", ""))
		s.register(withInterval("a", time.Second), withInterval("b", time.Second))
		s.advanceTo(2 * time.Second)
		if s.status("a") != "passing" {
			t.Fatal("the check does not run")
		}
		s.failRunner("a", (*probeDone)(nil))
		synctest.Wait()
		if c := s.view.Load().Checks.Get("a"); c.Status != "critical" || !strings.Contains(c.Output, "failed with an internal error") {
			t.Errorf("the check is %s %q", c.Status, c.Output)
		}
		s.advanceTo(5 * time.Second)
		if s.status("a") != "passing" || s.status("b") != "passing" {
			t.Error("the runner was not restarted")
		}
		for range 5 {
			s.failRunner("a", (*probeDone)(nil))
			synctest.Wait()
		}
		s.register(registration{id: "a"}) // while its runner waits for the restart
		s.advanceTo(5 * time.Minute)
		s.register(withInterval("a", time.Second))
		s.advanceTo(6 * time.Minute)
		if s.status("a") != "passing" {
			t.Error("a new check with the same ID does not run")
		}
	})
}

// TestNoRunnerStartsWhileStopping registers a check while the actor waits for its
// runners to stop. Nothing would stop a runner that starts then, and the synctest
// bubble would not end.
func TestNoRunnerStartsWhileStopping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.register(withInterval("a", time.Second))
		s.advanceTo(2 * time.Second)
		s.stopping = func() {
			s.change(withInterval("b", time.Second).apply)
			s.health.Tell(&messages.ChecksChanged{})
			report := &messages.ReportCheck{ID: "b"}
			if _, err := ask.Do(context.Background(), s.health, report); !errors.Is(err, messages.ErrUnavailable) {
				t.Errorf("a request during the stop is answered with %v", err)
			}
		}
		s.sys.Root.Stop(s.health.PID())
		synctest.Wait()
		if _, there := s.runners["b"]; there {
			t.Error("a runner was started during the stop")
		}
		s.stopping = nil
	})
}

// TestTTLRunnerFails has the runner of a TTL check panic: the last report counts until
// its deadline.
func TestTTLRunnerFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.register(withTTL("a", 10*time.Second, "passing"))
		s.advanceTo(5 * time.Second)
		s.failRunner("a", (*messages.ReportCheck)(nil))
		if err := s.report(t, "a", "passing", ""); !errors.Is(err, messages.ErrUnavailable) {
			t.Errorf("a report before the restart: %v", err)
		}
		s.advanceTo(9 * time.Second)
		s.want(t, "after the failure")
		s.advanceTo(11 * time.Second)
		s.want(t, "at the deadline", "10s a=critical TTL expired")
	})
}

func TestTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.register(withTTL("a", 10*time.Second, "passing"))
		s.want(t, "after the registration")
		s.advanceTo(9 * time.Second)
		if err := s.report(t, "a", "passing", "ok"); err != nil {
			t.Fatal(err)
		}
		s.want(t, "after a report", "9s a=passing ok")
		s.advanceTo(18900 * time.Millisecond)
		s.want(t, "before the deadline")
		s.advanceTo(19 * time.Second)
		s.want(t, "at the deadline", "19s a=critical TTL expired (last output before timeout follows): ok")
		s.advanceTo(time.Hour)
		s.want(t, "an hour later")
		if err := s.report(t, "a", "warning", strings.Repeat("x", 5000)); err != nil {
			t.Fatal(err)
		}
		if got := s.takeMessages(); len(got) != 1 || !strings.HasSuffix(got[0], "x ... (captured 4096 of 5000 bytes)") {
			t.Errorf("after a long output local has received %q", got)
		}
		s.advanceTo(time.Hour + 10*time.Second)
		if got := s.takeMessages(); len(got) != 1 || !strings.HasPrefix(got[0], "1h0m10s a=critical TTL expired") {
			t.Errorf("after a second deadline local has received %q", got)
		}
	})
}

// TestTTLResumes restarts the actor while a TTL is running: the deadline stays the
// same.
func TestTTLResumes(t *testing.T) {
	for name, tt := range map[string]struct {
		left time.Duration
		want []string
	}{
		"running":             {4 * time.Second, []string{"4s a=critical TTL expired (last output before timeout follows): ok"}},
		"expired":             {-time.Second, []string{"0s a=critical TTL expired (last output before timeout follows): ok"}},
		"longer_than_its_ttl": {time.Hour, []string{"10s a=critical TTL expired (last output before timeout follows): ok"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage(t)
				s.register(withTTL("b", time.Minute, "passing"))
				s.change(func(v *messages.LocalView) {
					withTTL("a", 10*time.Second, "passing").apply(v)
					v.Checks.Get("a").Output = "ok"
					v.Expires.Set("a", time.Now().Add(tt.left))
				})
				s.health.Tell((*messages.ReportCheck)(nil)) // makes the actor panic and restart
				s.advanceTo(30 * time.Second)
				s.want(t, name, tt.want...)
			})
		})
	}
}

// TestTTLResendsDeadline restarts local without the last deadline: the runner sends it
// again, whether the TTL is still running or has expired.
func TestTTLResendsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.register(withTTL("a", 10*time.Second, "passing"))
		s.advanceTo(4 * time.Second)
		s.change(func(v *messages.LocalView) { v.Expires.Delete("a") })
		s.health.Tell(&messages.ChecksChanged{LocalRestarted: true})
		s.want(t, "before the deadline")
		if left := s.view.Load().Expires.Get("a").Sub(s.startedAt); left != 10*time.Second {
			t.Errorf("the deadline is after %v, want the same as before", left)
		}
		s.advanceTo(11 * time.Second)
		s.want(t, "at the deadline", "10s a=critical TTL expired")
		s.change(func(v *messages.LocalView) {
			c := *v.Checks.Get("a")
			c.Status, c.Output = wire.HealthPassing, ""
			v.Checks.Set("a", &c)
		})
		s.health.Tell(&messages.ChecksChanged{LocalRestarted: true})
		s.want(t, "after local has lost the expiry", "11s a=critical TTL expired")
	})
}

// TestTTLRegisteredAgain registers a TTL check again: the TTL starts again, and the
// status stays.
func TestTTLRegisteredAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.register(withTTL("a", 10*time.Second, "passing"))
		s.advanceTo(9 * time.Second)
		s.register(withTTL("a", 10*time.Second, ""))
		s.advanceTo(18 * time.Second)
		s.want(t, "within the new TTL")
		s.register(withTTL("a", 30*time.Second, "")) // with another TTL, too
		s.advanceTo(47 * time.Second)
		s.want(t, "within the longer TTL")
		s.advanceTo(48 * time.Second)
		s.want(t, "after the longer TTL", "48s a=critical TTL expired")
		s.register(withTTL("a", 30*time.Second, ""))
		if s.status("a") != "critical" {
			t.Error("a registration has changed the status")
		}
	})
}

func TestTTLExtended(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.register(withTTL("a", 10*time.Second, "passing"))
		s.advanceTo(9 * time.Second)
		s.health.Tell(&messages.ExtendTTL{ID: "a"})
		s.health.Tell(&messages.ExtendTTL{ID: "unknown"})
		s.advanceTo(19 * time.Second)
		s.want(t, "after the extended TTL", "19s a=critical TTL expired")
		s.health.Tell(&messages.ExtendTTL{ID: "a"})
		s.advanceTo(time.Minute)
		s.want(t, "after an expired check was extended")
	})
}

func TestReportsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.register(withInterval("a", time.Second))
		if err := s.report(t, "nope", "passing", ""); !errors.Is(err, messages.ErrUnknownCheck) || !strings.Contains(err.Error(), `"nope". Ensure that the check ID is passed`) {
			t.Errorf("unknown check: %v", err)
		}
		if err := s.report(t, "a", "passing", ""); !errors.Is(err, messages.ErrNoTTL) || err.Error() != `CheckID "a" does not have associated TTL` {
			t.Errorf("check without a TTL: %v", err)
		}
		// Local has published the check, but ChecksChanged has not arrived yet.
		s.change(withTTL("b", time.Minute, "").apply)
		if err := s.report(t, "b", "passing", ""); err != nil {
			t.Errorf("new check: %v", err)
		}
		s.want(t, "after the report", "0s b=passing")
	})
}

func TestAliasOfAService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		alias := registration{id: "alias", service: "web-sidecar-proxy", run: &wire.CheckType{AliasService: "web"}}
		s.register(alias)
		s.want(t, "before the service is registered", "0s alias=critical Service web could not be found on node")
		s.register(withTTL("a", time.Minute, "passing"))
		s.want(t, "after the service was registered", "0s alias=passing All checks passing.")
		if err := s.report(t, "a", "warning", "hm"); err != nil {
			t.Fatal(err)
		}
		s.want(t, "after the service has warned", "0s a=warning hm", `0s alias=warning Aliased check "a" failing: hm`)
		s.register(alias)
		if got := s.takeMessages(); len(got) > 1 {
			t.Errorf("after another registration local has received %q", got)
		}
		s.change(func(v *messages.LocalView) {
			withTTL("a", 0, "").apply(v)
			v.Services.Delete("web")
			v.Checks.Delete("a")
			v.Runs.Delete("a")
		})
		s.health.Tell(&messages.ChecksChanged{})
		s.want(t, "after the service was deregistered", "0s alias=critical Service web could not be found on node")
	})
}

// TestAliasesRecover has aliases that follow each other or themselves. They pass again
// when the checks behind them do.
func TestAliasesRecover(t *testing.T) {
	for name, aliases := range map[string][]registration{
		"of_the_node_itself": {{id: "x", run: &wire.CheckType{AliasNode: "n1"}}},
		"of_one_service":     {{id: "x", run: &wire.CheckType{AliasService: "web"}}, {id: "y", run: &wire.CheckType{AliasService: "web"}}},
		"of_each_other": {
			{id: "x", service: "db", run: &wire.CheckType{AliasService: "web"}},
			{id: "y", service: "web", run: &wire.CheckType{AliasService: "db"}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage(t)
				defer func() {
					if s.deliver != nil {
						t.Error("an alias of this node watches the catalog")
					}
				}()
				failing := withTTL("a", time.Hour, "critical")
				if aliases[0].run.AliasNode != "" {
					failing.service = "" // a check of the node
				}
				s.register(append([]registration{failing}, aliases...)...)
				s.takeMessages()
				s.advanceTo(5 * time.Minute)
				for _, a := range aliases {
					if got := s.view.Load().Checks.Get(a.id); got.Status != "critical" || got.Output != `Aliased check "a" failing: ` {
						t.Errorf("%s is %s: %q", a.id, got.Status, got.Output)
					}
				}
				if err := s.report(t, "a", "passing", ""); err != nil {
					t.Fatal(err)
				}
				for _, a := range aliases {
					if got := s.status(a.id); got != "passing" {
						t.Errorf("%s stays %s", a.id, got)
					}
				}
			})
		})
	}
}

func TestAliasOfANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		status := func(is string) {
			s.tell(NodeChecks{Known: true, Checks: wire.HealthChecks{{Node: "n2", CheckID: "c", Name: "c", Status: is}}}, nil)
		}
		s.register(registration{id: "alias", run: &wire.CheckType{AliasNode: "n2"}})
		status("passing")
		s.want(t, "at first", "0s alias=passing All checks passing.")
		s.advanceTo(10 * time.Second)
		status("critical")
		s.want(t, "after a change", `10s alias=critical Aliased check "c" failing:`)
		s.advanceTo(20 * time.Second)
		status("passing")
		s.want(t, "after the recovery", "20s alias=passing All checks passing.")
		s.advanceTo(30 * time.Second)
		s.tell(NodeChecks{}, errors.New("no leader"))
		s.advanceTo(39 * time.Second)
		status("passing")
		s.advanceTo(60 * time.Second)
		s.want(t, "after a short time without the catalog")
		s.tell(NodeChecks{}, errors.New("no leader"))
		s.advanceTo(75 * time.Second)
		s.want(t, "after a longer one", "1m10s alias=critical Failure checking aliased node or service: no leader")
		status("passing")
		s.want(t, "with the catalog again", "1m15s alias=passing All checks passing.")
	})
}

func TestDeregistersOverdueServices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.setProbe("a", always("passing", ""))
		s.register(withInterval("a", time.Second, func(r *wire.CheckType) { r.DeregisterCriticalServiceAfter = 2 * time.Minute }))
		s.advanceTo(10 * time.Minute)
		s.takeMessages()
		s.setProbe("a", always("critical", ""))
		s.advanceTo(12 * time.Minute)
		for _, line := range s.takeMessages() {
			if strings.Contains(line, "deregister") {
				t.Errorf("deregistered too early: %s", line)
			}
		}
		s.advanceTo(12*time.Minute + 31*time.Second)
		if got := s.takeMessages(); !slices.ContainsFunc(got, func(line string) bool { return strings.Contains(line, "deregister web") }) {
			t.Errorf("local has received %q", got)
		}
	})
}

// TestCriticalTimesSurviveRestart checks that a restart of the actor does not reset the
// time since when a service is critical.
func TestCriticalTimesSurviveRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.setProbe("a", always("critical", ""))
		s.register(withInterval("a", time.Second, func(r *wire.CheckType) { r.DeregisterCriticalServiceAfter = time.Minute }))
		s.advanceTo(50 * time.Second)
		s.health.Tell((*messages.ReportCheck)(nil))
		s.advanceTo(100 * time.Second)
		if got := s.takeMessages(); !slices.ContainsFunc(got, func(line string) bool { return strings.Contains(line, "deregister web") }) {
			t.Errorf("local has received %q", got)
		}
	})
}

func TestFirstFailureIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.setProbe("a", always("critical", "refused"))
		s.register(withInterval("a", time.Second), withTTL("b", time.Hour, ""), registration{id: "c", run: &wire.CheckType{AliasService: "db"}})
		if err := errors.Join(s.report(t, "b", "critical", "no disk"), s.report(t, "b", "critical", "no disk")); err != nil {
			t.Fatal(err)
		}
		s.advanceTo(time.Minute)
		s.setProbe("a", always("passing", ""))
		s.advanceTo(2 * time.Minute)
		var got []string
		for _, e := range s.logs.FilterMessageSnippet("Check is now").All() {
			output, _ := e.ContextMap()["output"].(string)
			got = append(got, strings.TrimPrefix(e.Message, "Check is now ")+":"+output)
		}
		slices.Sort(got)
		if want := []string{"critical:alias of db", "critical:no disk", "critical:refused", "passing:"}; !slices.Equal(got, want) {
			t.Errorf("logged %q, want %q", got, want)
		}
	})
}

func TestFailedProbeKeepsCheckCritical(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		var runs atomic.Int64
		s.setProbe("a", func(context.Context) result { return result{status: []string{"passing", "critical"}[runs.Add(1)%2]} })
		s.register(withInterval("a", time.Second, func(c *wire.CheckType) {
			c.SuccessBeforePassing, c.FailuresBeforeWarning, c.FailuresBeforeCritical = 2, 1, 3
		}))
		if s.advanceTo(time.Minute); s.status("a") != "critical" {
			t.Errorf("the check is %s, although it never passed twice in a row", s.status("a"))
		}
	})
}

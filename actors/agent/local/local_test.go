package local

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// send sends a request and returns the channel for its answer.
func send[R any](s *stage, req messages.Request[messages.Local, R]) <-chan messages.Result[R] {
	box := req.Expect()
	s.local.Tell(req.(messages.Local))
	return box
}

// received returns the answer of a request, and fails the test if there is none.
func received[R any](t *testing.T, box <-chan messages.Result[R]) error {
	t.Helper()
	select {
	case r := <-box:
		return r.Err
	default:
		t.Error("no answer")
		return nil
	}
}

func TestRegisterAndDeregister(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, func(cfg *Config) { cfg.DataDir = t.TempDir() })
		s.want(t, "at the start", "node")
		if got := s.parent.Got(); !slices.Equal(got, []string{"Ready{}"}) {
			t.Errorf("the supervisor has received %q, want Ready", got)
		}

		must(t, s, web("w", ttlCheck("a", ""), ttlCheck("b", "")))
		if v := s.view.Load(); v.Services.Get("w") == nil || v.Checks.Get("a") == nil {
			t.Error("the view lacks the registration when its answer arrives")
		}
		s.want(t, "after a service was registered", "w+a+b")
		if c := s.check("a"); c.ServiceName != "web" || c.Status != wire.HealthCritical {
			t.Errorf("the catalog has %+v", c)
		}
		if got := s.health.Got(); !slices.Equal(got, []string{"ChecksChanged{LocalRestarted:true}", "RegistrationsChanged{Checks:[a b] Services:[w w w]}"}) {
			t.Errorf("health has received %q", got)
		}

		must(t, s, registerTTLCheck("w", "c"))
		s.want(t, "after a check was registered", "c")
		must(t, s, &messages.DeregisterCheck{ID: "c"})
		s.want(t, "after a check was deregistered", "-c")
		must(t, s, &messages.DeregisterService{ID: "w"})
		s.want(t, "after a service was deregistered", "-w")
		if s.check("a") != nil || s.view.Load().Checks.Len() != 0 {
			t.Error("the check of a deregistered service is still there")
		}
		if err := mustFail(t, s, &messages.DeregisterService{ID: "w"}); !errors.Is(err, messages.ErrUnknownService) {
			t.Errorf("err = %v", err)
		}
		s.want(t, "after a refused request")
	})
}

func TestConcurrentRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, func(cfg *Config) { cfg.DataDir = t.TempDir() })
		var boxes []<-chan messages.Result[messages.Unit]
		// The last request for each ID must win, regardless of timing.
		for _, id := range []string{"a", "b", "a", "c", "b", "a"} {
			boxes = append(boxes, send(s, web(id, ttlCheck(id+"-check", ""))))
		}
		boxes = append(boxes, send(s, &messages.DeregisterService{ID: "b"}))
		boxes = append(boxes, send(s, registerTTLCheck("b", "x"))) // its service is deregistered
		synctest.Wait()
		for i, box := range boxes {
			if err := received(t, box); (err != nil) != (i == len(boxes)-1) {
				t.Errorf("request %d: %v", i, err)
			}
		}
		if got, want := summary(s.view.Load()), []string{"a: a-check=critical", "c: c-check=critical"}; !slices.Equal(got, want) {
			t.Errorf("registered %q, want %q", got, want)
		}
		time.Sleep(syncInterval)
		if s.service("a") == nil || s.service("b") != nil || s.service("c") == nil {
			t.Error("the catalog is not in sync")
		}
	})
}

func TestDiskFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := newStage(t, func(cfg *Config) { cfg.DataDir = dir })
		if err := os.WriteFile(filepath.Join(dir, "services"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		s.takeWrites()
		err := mustFail(t, s, web("w", ttlCheck("a", "")))
		if !strings.Contains(err.Error(), "service 'w' cannot be persisted") || !strings.Contains(err.Error(), dir) {
			t.Errorf("err = %v, want the cause and the path", err)
		}
		if s.view.Load().Services.Len() != 0 {
			t.Error("a refused service is registered")
		}
		must(t, s, registerTTLCheck("", "n"))
		s.want(t, "after the next request", "n")
	})
}

func TestRestartKeepsRegistrations(t *testing.T) {
	for _, dir := range []string{"on_disk", "in_memory"} {
		t.Run(dir, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage(t, func(cfg *Config) {
					if dir == "on_disk" {
						cfg.DataDir = t.TempDir()
					}
					cfg.Services = []*messages.RegisterService{web("configured", ttlCheck("x", "")), web("deregistered")}
				})
				must(t, s, web("w", ttlCheck("a", "")))
				must(t, s, result("a", wire.HealthPassing, "fine"))
				must(t, s, result("x", wire.HealthWarning, "hm"))
				must(t, s, &messages.DeregisterService{ID: "deregistered"})
				s.local.Tell(&messages.Reconfigure{NodeMeta: map[string]string{"rack": "r2"}})
				time.Sleep(syncInterval)
				s.takeWrites()
				before := summary(s.view.Load())

				s.crash()
				time.Sleep(2 * syncInterval)
				s.want(t, "after a restart")
				if got := summary(s.view.Load()); !slices.Equal(got, before) || s.view.Load().Checks.Get("a").Output != "fine" {
					t.Errorf("%q is registered after a restart, before it was %q", got, before)
				}
				if got := s.node().Meta["rack"]; got != "r2" {
					t.Errorf("the node is in rack %q, want r2", got)
				}
				if got := s.parent.Got(); !slices.Equal(got, []string{"Ready{}", "Ready{}"}) {
					t.Errorf("the supervisor has received %q", got)
				}
			})
		})
	}
}

// TestRestartAnswersAllRequests restarts the actor while requests are in each stage of
// their handling.
func TestRestartAnswersAllRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := newStage(t, func(cfg *Config) { cfg.DataDir = dir })
		must(t, s, registerTTLCheck("", "n"))
		synctest.Wait()
		resumeDisk := s.hangDisk()
		underWay := send(s, web("under-way"))
		waiting := send(s, web("waiting"))
		synctest.Wait()
		s.crash()
		synctest.Wait()
		if err := received(t, underWay); !errors.Is(err, messages.ErrUnavailable) || !strings.Contains(err.Error(), "may or may not") {
			t.Errorf("while it was saved: %v, want an unknown outcome", err)
		}
		if err := received(t, waiting); !errors.Is(err, messages.ErrUnavailable) || strings.Contains(err.Error(), "may or may not") {
			t.Errorf("in the queue: %v", err)
		}

		early := send(s, web("early", ttlCheck("a", "")))
		unknown := send(s, result("a", wire.HealthPassing, ""))
		known := send(s, result("n", wire.HealthPassing, ""))
		s.local.Tell(&messages.NewLeader{ID: "x"})
		synctest.Wait()
		resumeDisk()
		synctest.Wait()
		if err := received(t, early); err != nil {
			t.Errorf("during the restart: %v", err)
		}
		if err := received(t, known); err != nil {
			t.Errorf("a result for a registered check during the restart: %v", err)
		}
		if err := received(t, unknown); !errors.Is(err, messages.ErrUnknownCheck) {
			t.Errorf("a result for an unregistered check: %v", err)
		}
		if got, want := summary(s.view.Load()), []string{"-: n=passing", "early: a=critical", "under-way:"}; !slices.Equal(got, want) {
			t.Errorf("registered %q, want %q", got, want)
		}
		if got := files(t, dir); len(got) != 4 {
			t.Errorf("files %q, want those of the registrations", got)
		}
	})
}

// TestRestartFindsWhatWasSaved restarts the actor after a save, but before the change
// was applied and answered.
func TestRestartFindsWhatWasSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, func(cfg *Config) { cfg.DataDir = t.TempDir() })
		mustSave(t, s.shared.persister, serviceRecord("w", 1), checkRecord("a", "w"))
		s.crash()
		synctest.Wait()
		if got := summary(s.view.Load()); !slices.Equal(got, []string{"w: a=critical"}) {
			t.Errorf("registered %q", got)
		}
	})
}

func TestStopAnswersAllRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		resumeDisk := s.hangDisk()
		defer resumeDisk()
		one, two := send(s, web("one")), send(s, web("two"))
		synctest.Wait()
		s.stop()
		for _, box := range []<-chan messages.Result[messages.Unit]{one, two} {
			if err := received(t, box); !errors.Is(err, messages.ErrUnavailable) {
				t.Errorf("err = %v", err)
			}
		}
	})
}

func TestAgentStartsFromDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := newCatalog(), t.TempDir()
		onDisk := func(cfg *Config) { cfg.DataDir = dir }
		s := newStageOn(t, c, onDisk)
		svc := web("w", ttlCheck("a", ""))
		svc.Token = "secret"
		must(t, s, svc)
		must(t, s, result("a", wire.HealthPassing, "fine"))
		synctest.Wait()
		s.stop()
		if err := os.WriteFile(filepath.Join(dir, "services", "x"), []byte("{"), 0o600); err != nil {
			t.Fatal(err)
		}
		c.takeWrites()

		s = newStageOn(t, c, onDisk, func(cfg *Config) {
			cfg.Services = []*messages.RegisterService{web("configured")}
		})
		s.want(t, "after a restart of the agent", "configured", "a")
		if got := summary(s.view.Load()); !slices.Equal(got, []string{"configured:", "w: a=critical"}) {
			t.Errorf("registered %q", got)
		}
		if s.view.Load().Runs.Get("a") == nil {
			t.Error("the definition of the check is lost")
		}
		if !s.logged("cannot be used") {
			t.Error("the damaged file was not logged")
		}
		if s.logged("secret") {
			t.Error("a token is in the log")
		}
		synctest.Wait()
		s.stop()
		c.takeWrites()
		s = newStageOn(t, c, onDisk)
		s.want(t, "after a definition was removed from the configuration", "-configured")
	})
}

func TestStartFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "services"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		c := newCatalog()
		c.registerOutside(t, &wire.RegisterRequest{Datacenter: "dc1", Node: nodeName, ID: nodeID, Address: "127.0.0.1", Service: &wire.NodeService{ID: "w", Service: "web"}})
		s := newStageOn(t, c, func(cfg *Config) { cfg.DataDir = dir })
		got := s.parent.Messages()
		if len(got) != 1 {
			t.Fatalf("the supervisor has received %v", got)
		}
		if failed, ok := got[0].(*messages.StartFailed); !ok || !strings.Contains(failed.Err.Error(), dir) {
			t.Errorf("the supervisor has received %+v", got[0])
		}
		time.Sleep(2 * syncInterval)
		s.want(t, "after a failed start")
		box := send(s, web("x"))
		synctest.Wait()
		s.stop()
		if err := received(t, box); !errors.Is(err, messages.ErrUnavailable) {
			t.Errorf("err = %v", err)
		}
	})
}

// scriptCheck returns a check that runs a program.
func scriptCheck(id, serviceID string) messages.CheckDefinition {
	return messages.CheckDefinition{
		Check: &wire.HealthCheck{CheckID: id, Name: id, ServiceID: serviceID, Type: "script"},
		Run:   &wire.CheckType{ScriptArgs: []string{"/bin/false"}, Interval: time.Second},
	}
}

// TestStartWithDisabledScript starts an agent that may not run the check of a service. The
// service must never be in the catalog without its check: it would count as healthy.
func TestStartWithDisabledScript(t *testing.T) {
	t.Run("from_a_file", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := newStage(t, func(cfg *Config) {
				cfg.Services = []*messages.RegisterService{web("w", scriptCheck("c", "w"))}
			})
			got := s.parent.Messages()
			if len(got) != 1 {
				t.Fatalf("the supervisor has received %v", got)
			}
			failed, ok := got[0].(*messages.StartFailed)
			if !ok || !errors.Is(failed.Err, messages.ErrLocalScriptsDisabled) || !strings.HasPrefix(failed.Err.Error(), "check 'c' from the configuration") {
				t.Errorf("the supervisor has received %+v", got[0])
			}
			time.Sleep(2 * syncInterval)
			s.want(t, "after a failed start")
		})
	})
	t.Run("persisted", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c, dir := newCatalog(), t.TempDir()
			start := func(allowed bool) *stage {
				return newStageOn(t, c, func(cfg *Config) { cfg.DataDir, cfg.EnableScriptChecks = dir, allowed })
			}
			s := start(true)
			must(t, s, web("w", scriptCheck("c", "w")))
			must(t, s, result("c", wire.HealthPassing, "ok"))
			synctest.Wait()
			s.stop()

			s = start(false)
			if got := c.check("c"); got == nil || got.Status != wire.HealthCritical || !strings.Contains(got.Output, "enable_script_checks") {
				t.Errorf("the catalog has %+v", got)
			}
			if s.view.Load().Runs.Get("c") != nil {
				t.Error("the check would run")
			}
			if !s.logged("check 'c' cannot run and stays critical") {
				t.Error("the log does not say so")
			}
			s.stop()

			s = start(true)
			if s.view.Load().Runs.Get("c") == nil {
				t.Error("the check does not run although it is allowed again")
			}
		})
	})
}

func TestUnexpectedMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.local.Unchecked[any]().Tell(&messages.Ready{})
		synctest.Wait()
		if !s.logged("unexpected message") {
			t.Error("the message was not logged")
		}
	})
}

// TestNew checks the parts that newStage makes without New.
func TestNew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.stop()
		s.takeWrites()
		made := New(s.cfg)().(*localActor)
		if made.shared.persister == nil || made.shared.writer == nil || made.shared.node != s.cfg.Node || made.state.node != s.cfg.Node {
			t.Errorf("New makes %+v", made)
		}
	})
}

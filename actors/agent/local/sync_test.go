package local

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// failWrites makes the named writes fail with err.
func failWrites(err error, whats ...string) func(string) error {
	return func(what string) error {
		if slices.Contains(whats, what) {
			return err
		}
		return nil
	}
}

// TestRefusedWriteDelaysNoOther is for https://github.com/hashicorp/consul/issues/4771.
func TestRefusedWriteDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.want(t, "at the start", "node")
		s.setWriteError(failWrites(errors.New("no"), "b+bc"))
		s.setReadError(errors.New("not yet"))
		for _, id := range []string{"a", "b", "c"} {
			must(t, s, web(id, ttlCheck(id+"c", "")))
		}
		own := registerTTLCheck("b", "own") // not written either, since its service is refused
		own.Token = "own"
		must(t, s, own)
		must(t, s, registerTTLCheck("", "n"))
		s.setReadError(nil)
		s.local.Tell(&messages.NewLeader{ID: "x"})
		s.want(t, "after a leader was found", "a+ac", "c+cc", "n")
		if !s.logged("could not sync service 'b'") {
			t.Error("the refusal was not logged")
		}
		time.Sleep(time.Minute)
		s.want(t, "while one write is still refused")
		s.setWriteError(nil)
		time.Sleep(20 * time.Second)
		s.want(t, "after it is no longer refused", "b+bc", "own")
	})
}

// TestRefusedByACLs checks that services that the ACLs refuse do not hold up the others, that the view says
// why they are not in the catalog, and that they get there soon after their tokens were corrected.
func TestRefusedByACLs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.want(t, "at the start", "node")
		var tries atomic.Int32
		s.setWriteError(func(what string) error {
			switch what {
			case "deleted+c":
				tries.Add(1)
				return wire.RemoteError("rpc error making call: ACL not found") // an error from another server is only text
			case "narrow":
				return wire.RemoteError("rpc error making call: Permission denied: token with AccessorID 'a' lacks permission 'service:write' on \"narrow\"")
			}
			return nil
		})
		must(t, s, web("deleted", ttlCheck("c", "deleted")))
		must(t, s, web("narrow"))
		must(t, s, web("good"))
		s.want(t, "after all registrations", "good")
		view := s.view.Load()
		for id, want := range map[string]string{
			"deleted": "the token that it was registered with does not exist: ACL not found",
			"narrow":  "Permission denied: token with AccessorID 'a' lacks permission 'service:write' on \"narrow\"",
			"good":    "",
		} {
			if got := view.RefusedServices[id]; got != want {
				t.Errorf("service %s: %q, want %q", id, got, want)
			}
		}
		if got := view.NotInCatalog(view.Checks.Get("c")); !strings.Contains(got, "ACL not found") {
			t.Errorf("the check of a refused service: %q", got)
		}
		time.Sleep(time.Minute)
		if n := s.logs.FilterMessage("ACLs prevent this agent from syncing service 'deleted'").Len(); n != 1 {
			t.Errorf("the refusal was logged %d times", n)
		}
		if s.logs.FilterField(zap.String("remedy", "set token in the service definition to a token from `consul acl token create -service-identity=web`")).Len() == 0 {
			t.Error("the log does not say which token the service needs")
		}
		if n := tries.Load(); n > 20 {
			t.Errorf("%d retries within a minute", n)
		}
		s.setWriteError(nil)
		time.Sleep(7 * time.Second)
		s.want(t, "after the tokens were corrected", "deleted+c", "narrow")
		if view := s.view.Load(); len(view.RefusedServices) > 0 {
			t.Errorf("the view still has %v", view.RefusedServices)
		}
		reads := s.readCount()
		time.Sleep(30 * time.Second)
		if s.readCount() != reads {
			t.Error("the agent goes on as if a write were refused")
		}
	})
}

// allButNodeWrite are all rights except to write nodes.
type allButNodeWrite struct{}

// Allows implements acl.Rights.
func (allButNodeWrite) Allows(r acl.Right) bool { return r != acl.NodeWrite(r.Name) }

func TestServicesWithoutNodeWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCatalog()
		c.registerOutside(t, &wire.RegisterRequest{Datacenter: "dc1", Node: nodeName, ID: nodeID, Address: "127.0.0.1"})
		c.rights = allButNodeWrite{}
		s := newStageOn(t, c)
		must(t, s, web("w"))
		s.want(t, "without the right to write the node", "w")
		if !s.logged("ACLs prevent this agent from syncing node info") {
			t.Error("the refusal was not logged")
		}
		if s.logs.FilterField(zap.String("remedy", "set acl.tokens.agent to a token from `consul acl token create -node-identity="+nodeName+":dc1`")).Len() == 0 {
			t.Error("the log does not say which token the agent needs")
		}
	})
}

func TestSecureAgentIsNotToldToSetItsToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCatalog()
		c.rights = allButNodeWrite{}
		s := newStageOn(t, c, func(cfg *Config) { cfg.Secure = true })
		s.want(t, "without the right to write the node")
		if s.logs.FilterField(zap.String("remedy", "the cluster manages this agent's token; if this lasts, run `consul status`")).Len() == 0 {
			t.Errorf("the log lacks the remedy for a secure cluster: %v", s.logs.All())
		}
	})
}

func TestRejectedNodeCheckNeedsItsOwnToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, func(cfg *Config) { cfg.Secure = true })
		s.want(t, "at the start", "node")
		s.setWriteError(func(string) error { return wire.RemoteError("rpc error making call: ACL not found") })
		must(t, s, registerTTLCheck("", "c"))
		s.want(t, "after the rejection")
		want := "set token in the check definition to a token from `consul acl token create -node-identity=" + nodeName + ":dc1`"
		if s.logs.FilterField(zap.String("remedy", want)).Len() == 0 {
			t.Errorf("the log does not say which token the check needs: %v", s.logs.All())
		}
	})
}

// TestNameOfAnotherNodeWithoutNodeWrite checks that services are not written to another
// node that has the same name, whatever the ACLs allow.
func TestNameOfAnotherNodeWithoutNodeWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCatalog()
		c.registerOutside(t, &wire.RegisterRequest{Datacenter: "dc1", Node: nodeName, ID: "11111111-882b-9ddc-4a9d-5b6758e4159e", Address: "127.0.0.9"})
		c.rights = allButNodeWrite{}
		s := newStageOn(t, c)
		must(t, s, web("w"))
		time.Sleep(syncInterval)
		s.want(t, "while another node has the name")
	})
}

func TestNoLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCatalog()
		c.readError = wire.ErrNoLeader
		s := newStageOn(t, c)
		must(t, s, web("w"))
		time.Sleep(5 * time.Minute)
		s.want(t, "without a leader")
		if !s.logged("failed to sync remote state: No cluster leader") {
			t.Error("the failure was not logged")
		}
		if n := c.readCount(); n > 40 {
			t.Errorf("the catalog was read %d times in five minutes", n)
		}
		s.setReadError(nil)
		s.local.Tell(&messages.NewLeader{})
		s.want(t, "after the message that there is no leader")
		s.local.Tell(&messages.NewLeader{ID: "x"})
		s.want(t, "after a leader was found", "node", "w")
	})
}

// TestNoServerYet checks that a missing server is an error only after one was known.
func TestNoServerYet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const text = "failed to sync remote state: No known Consul servers"
		c := newCatalog()
		c.readError = wire.ErrNoServers
		s := newStageOn(t, c)
		must(t, s, web("w"))
		time.Sleep(time.Minute)
		if s.logged(text) || !s.logged("no server is known yet; services and checks will sync once one is found") {
			t.Error("it is logged as an error before the first join")
		}
		s.setReadError(nil)
		time.Sleep(5 * time.Minute)
		s.want(t, "after a server was found", "node", "w")
		s.setReadError(wire.ErrNoServers)
		time.Sleep(5 * time.Minute)
		if !s.logged(text) {
			t.Error("it is not logged as an error after the servers are lost")
		}
	})
}

// TestLeaderIsLostDuringASync checks that the sync stops after the first write that
// finds no leader: each of them would wait for one.
func TestLeaderIsLostDuringASync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCatalog()
		c.readError = errors.New("not yet")
		s := newStageOn(t, c)
		var tries atomic.Int32
		for _, id := range []string{"a", "b", "c"} {
			must(t, s, web(id))
		}
		s.setWriteError(func(what string) error {
			if what == "node" {
				return nil
			}
			tries.Add(1)
			return messages.ErrNoLeader
		})
		synctest.Wait()
		s.setReadError(nil)
		s.local.Tell(&messages.NewLeader{ID: "x"})
		s.want(t, "without a leader", "node")
		if tries.Load() != 1 {
			t.Errorf("%d writes were tried, want one", tries.Load())
		}
		s.setWriteError(nil)
		time.Sleep(2 * time.Second)
		s.want(t, "soon after a leader was found", "a", "b", "c")
	})
}

// TestChangesDuringASync checks that changes during a sync are written by the next one.
func TestChangesDuringASync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.want(t, "at the start", "node")
		s.setBeforeWrite(func(context.Context, string) error { time.Sleep(time.Second); return nil })
		must(t, s, web("a"))
		synctest.Wait()
		must(t, s, web("b"))
		must(t, s, web("c"))
		must(t, s, &messages.DeregisterService{ID: "a"})
		time.Sleep(10 * time.Second)
		s.want(t, "after all changes", "a", "-a", "b", "c")
	})
}

func TestDeregistersWithTheTokenOfTheService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		svc := web("w")
		svc.Token = "secret"
		must(t, s, svc)
		synctest.Wait()
		must(t, s, &messages.DeregisterService{ID: "w"})
		synctest.Wait()
		s.mu.Lock()
		defer s.mu.Unlock()
		if want := []string{"", "secret", "secret"}; !slices.Equal(s.tokens, want) {
			t.Errorf("written with the tokens %q, want %q", s.tokens, want)
		}
		if s.logged("secret") {
			t.Error("a token is in the log")
		}
	})
}

func TestResults(t *testing.T) {
	tests := []struct {
		name     string
		interval time.Duration
		discard  bool
		results  []*messages.SetCheckStatus
		want     []string // at once
		output   string   // in the catalog, at once
		later    []string // after the delay for outputs
	}{
		{name: "status", interval: 5 * time.Minute, results: []*messages.SetCheckStatus{result("c", "passing", "fine")}, want: []string{"c"}, output: "fine"},
		{name: "same", interval: 5 * time.Minute, results: []*messages.SetCheckStatus{result("c", "critical", "")}},
		{name: "only_the_first_failure_is_not_delayed", interval: 5 * time.Minute, results: []*messages.SetCheckStatus{result("c", "critical", "1"), result("c", "critical", "2")}, want: []string{"c"}, output: "1", later: []string{"c"}},
		{name: "output_at_once", results: []*messages.SetCheckStatus{result("c", "critical", "1"), result("c", "critical", "2")}, want: []string{"c", "c"}, output: "2"},
		{name: "output_with_the_status", interval: 5 * time.Minute, results: []*messages.SetCheckStatus{result("c", "critical", "1"), result("c", "critical", "2"), result("c", "warning", "3")}, want: []string{"c", "c"}, output: "3"},
		{name: "no_output", interval: 5 * time.Minute, discard: true, results: []*messages.SetCheckStatus{result("c", "critical", "1"), result("c", "passing", "2")}, want: []string{"c"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage(t, func(cfg *Config) {
					cfg.CheckUpdateInterval, cfg.DiscardCheckOutput = tt.interval, tt.discard
				})
				must(t, s, registerTTLCheck("", "c"))
				s.want(t, "at the start", "node", "c")
				for _, r := range tt.results {
					must(t, s, r)
					if got := s.view.Load().Checks.Get("c"); got.Status != r.Status || got.Output != r.Output && !tt.discard {
						t.Errorf("the view has %s %q when the answer arrives", got.Status, got.Output)
					}
					synctest.Wait()
				}
				s.want(t, "at once", tt.want...)
				if got := s.check("c").Output; got != tt.output {
					t.Errorf("the catalog has the output %q, want %q", got, tt.output)
				}
				time.Sleep(2 * time.Minute)
				s.want(t, "two minutes later, after another sync")
				time.Sleep(4 * time.Minute)
				s.want(t, "six minutes later", tt.later...)
				if len(tt.later) > 0 && s.check("c").Output != s.view.Load().Checks.Get("c").Output {
					t.Errorf("the catalog has the output %q", s.check("c").Output)
				}
			})
		})
	}
}

// TestRegisteredAgain registers the same service again. That writes nothing, but repairs the catalog if it has lost the service.
func TestRegisteredAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		must(t, s, web("w", ttlCheck("c", "w")))
		s.want(t, "at first", "node", "w+c")
		must(t, s, web("w", ttlCheck("c", "w")))
		s.want(t, "again")
		if err := s.deregister(t.Context(), &wire.DeregisterRequest{Node: nodeName, ServiceID: "w"}); err != nil {
			t.Fatal(err)
		}
		s.want(t, "somebody has deregistered it", "-w")
		must(t, s, web("w", ttlCheck("c", "w")))
		s.want(t, "once more", "w+c")
		must(t, s, &messages.DeregisterService{ID: "w"})
		s.want(t, "deregistered", "-w")
	})
}

// TestNewStatus writes the new status of a check without reading what the catalog has of all others. If that fails, the next
// comparison repairs it.
func TestNewStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		must(t, s, web("w", ttlCheck("c", "w")))
		must(t, s, web("v", ttlCheck("d", "v")))
		synctest.Wait()
		s.takeWrites()
		reads := s.readCount()
		written := make(chan struct{})
		s.setBeforeWrite(func(context.Context, string) error { <-written; return nil })
		must(t, s, result("c", "passing", ""))
		synctest.Wait()
		must(t, s, result("c", "warning", "")) // while the first one is written
		must(t, s, result("d", "passing", ""))
		waiting := make(chan error)
		go func() {
			_, err := ask.Do(t.Context(), s.local, &messages.AwaitSync{})
			waiting <- err
		}()
		synctest.Wait()
		close(written)
		if err := <-waiting; err != nil || s.check("c").Status != "warning" || s.check("d").Status != "passing" {
			t.Errorf("after AwaitSync (%v) the catalog has %s and %s", err, s.check("c").Status, s.check("d").Status)
		}
		s.want(t, "new statuses", "c", "c", "d")
		if n := s.readCount(); n != reads {
			t.Errorf("the catalog was read %d times", n-reads)
		}

		s.setWriteError(func(string) error { return wire.ErrNoLeader })
		must(t, s, result("c", "passing", ""))
		synctest.Wait()
		s.setWriteError(nil)
		time.Sleep(5 * time.Second)
		s.want(t, "after a failed write", "c")
	})
}

// TestOutputInABigCluster checks that an output is written in time although syncs are
// rare, also when a sync for another change comes first.
func TestOutputInABigCluster(t *testing.T) {
	for _, busy := range []bool{false, true} {
		t.Run(fmt.Sprintf("busy=%t", busy), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage(t, func(cfg *Config) {
					cfg.CheckUpdateInterval = 5 * time.Minute
					cfg.Pool = poolOfSize(5000)
				})
				must(t, s, registerTTLCheck("", "c"))
				s.want(t, "at the start", "node", "c")
				must(t, s, result("c", wire.HealthCritical, "first"))
				s.want(t, "after the first failure", "c")
				must(t, s, result("c", wire.HealthCritical, "new"))
				if busy {
					must(t, s, web("w"))
					s.want(t, "after a service was registered", "w")
				}
				time.Sleep(5 * time.Minute)
				s.want(t, "five minutes later", "c")
			})
		})
	}
}

// TestChangingOutput checks that an output that always changes is written once or twice
// per interval.
func TestChangingOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, func(cfg *Config) { cfg.CheckUpdateInterval = 5 * time.Minute })
		must(t, s, registerTTLCheck("", "c"))
		s.want(t, "at the start", "node", "c")
		const runs = 600
		for i := range runs {
			must(t, s, result("c", wire.HealthCritical, fmt.Sprint(i)))
			time.Sleep(5 * time.Second)
		}
		synctest.Wait()
		if n, least, most := len(s.takeWrites()), runs*5/60/5-1, 2*runs*5/60/5+1; n < least || n > most {
			t.Errorf("written %d times in %d minutes, want %d to %d", n, runs*5/60, least, most)
		}
	})
}

func TestResultOfUnknownCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.want(t, "at the start", "node")
		if err := mustFail(t, s, result("x", wire.HealthPassing, "")); !errors.Is(err, messages.ErrUnknownCheck) {
			t.Errorf("err = %v", err)
		}
		s.want(t, "after the refusal")
	})
}

func TestNodeIsMissingAfterARestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		must(t, s, web("w"))
		s.want(t, "at the start", "node", "w")
		if err := s.deregister(t.Context(), &wire.DeregisterRequest{Node: nodeName}); err != nil {
			t.Fatal(err)
		}
		s.takeWrites()
		s.local.Tell(&messages.StateRestored{})
		s.want(t, "after the restore", "node", "w")
	})
}

// TestAnswerForAPreviousInstance checks that an instance ignores what a previous one
// has read from the catalog: it is out of date.
func TestAnswerForAPreviousInstance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCatalog()
		slow := make(chan struct{})
		var reads atomic.Int32
		s := newStageOn(t, c, func(cfg *Config) {
			cfg.Read = func(ctx context.Context) (*wire.NodeServices, wire.HealthChecks, error) {
				n, checks, err := c.read(ctx)
				if reads.Add(1) == 1 {
					<-slow
				}
				return n, checks, err
			}
		})
		s.want(t, "while the first read is blocked")
		s.crash()
		s.want(t, "after a restart", "node")
		must(t, s, web("w"))
		s.want(t, "registered", "w")
		close(slow)
		s.want(t, "after the first read has ended")
	})
}

func TestReconfigure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.want(t, "after the start", "node")
		s.local.Tell(&messages.Reconfigure{NodeMeta: map[string]string{"rack": "r2"}})
		s.want(t, "after a change of the metadata", "node")
		if got := s.node().Meta; got["rack"] != "r2" || got["consul-version"] != "1.19.2" {
			t.Errorf("the node's metadata is %v", got)
		}
		s.local.Tell(&messages.Reconfigure{NodeMeta: map[string]string{"rack": "r2"}})
		s.want(t, "after the same metadata again")
	})
}

func TestBigClustersSyncLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, func(cfg *Config) { cfg.Pool = poolOfSize(1000) })
		time.Sleep(time.Minute) // until the rechecks after the start are over
		before := s.readCount()
		time.Sleep(time.Hour)
		if n := s.readCount() - before; n < 11 || n > 15 {
			t.Errorf("%d syncs in an hour, want one every 4 to 5 minutes", n)
		}
	})
}

// TestAwaitSync checks that a registration is in the catalog when AwaitSync answers,
// unless the catalog cannot be reached.
func TestAwaitSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.want(t, "at the start", "node")
		must(t, s, web("a"))
		must(t, s, &messages.AwaitSync{})
		if s.service("a") == nil {
			t.Error("a is not in the catalog yet")
		}

		// A registration during a running sync is included, too.
		gate := make(chan struct{})
		s.setBeforeWrite(func(_ context.Context, what string) error {
			if what == "b" {
				<-gate
			}
			return nil
		})
		must(t, s, web("b"))
		synctest.Wait()
		must(t, s, web("c"))
		done := make(chan struct{})
		go func() {
			must(t, s, &messages.AwaitSync{})
			close(done)
		}()
		synctest.Wait()
		select {
		case <-done:
			t.Error("answered before b was written")
		default:
		}
		close(gate)
		<-done
		if s.service("c") == nil {
			t.Error("c is not in the catalog yet")
		}

		s.setReadError(errors.New("no server"))
		s.setWriteError(func(string) error { return wire.ErrNoServers })
		must(t, s, web("d"))
		must(t, s, &messages.AwaitSync{}) // answers although the sync fails
		if s.service("d") != nil {
			t.Error("d was written without a server")
		}
	})
}

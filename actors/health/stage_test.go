package health

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/ordered"
	"github.com/actor-consul/consul/messages/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// stage is the test fixture: the health actor with probes that the test defines, and a
// fake of the actor local that records the messages it receives.
type stage struct {
	sys       *actor.ActorSystem
	health    ask.Address[messages.Health]
	parent    *actortest.Probe
	view      *messages.Published[messages.LocalView]
	logs      *observer.ObservedLogs
	startedAt time.Time
	mu        sync.Mutex
	messages  []string // what local has received, each with its time
	probes    map[string]probe
	runners   map[string]*actor.PID

	stopping func() // called while a runner stops

	deliver func(NodeChecks, error) // to the alias check of another node
}

func newStage(t *testing.T, options ...func(*Config)) *stage {
	t.Helper()
	core, logs := observer.New(zap.DebugLevel)
	s := &stage{
		sys: actortest.System(t), view: new(messages.Published[messages.LocalView]), logs: logs,
		probes: map[string]probe{}, runners: map[string]*actor.PID{}, startedAt: time.Now(),
	}
	s.view.Publish(&messages.LocalView{})
	local := actortest.NewProbeFunc(t, s.sys, "local", s.local)
	cfg := Config{
		Logger: zap.New(core), View: s.view, Local: local.Address[messages.Local](s.sys), NodeName: "n1",
		WatchNode: func(_ context.Context, _ acl.Caller, _ string, deliver func(NodeChecks, error)) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.deliver = deliver
		},
		Guard: s.guard,
		newProbe: func(_ *Config, run *wire.CheckType) probe {
			return func(ctx context.Context) result {
				s.mu.Lock()
				try := s.probes[run.TCP]
				s.mu.Unlock()
				if try == nil {
					return result{wire.HealthPassing, ""}
				}
				return try(ctx)
			}
		},
	}
	for _, option := range options {
		option(&cfg)
	}
	s.health, s.parent = actortest.Parent[messages.Health](t, s.sys, New(cfg), Name)
	synctest.Wait()
	return s
}

// guard records the PIDs of the runners.
func (s *stage) guard(produce actor.Producer) actor.Producer {
	return func() actor.Actor {
		a := produce()
		return actor.ReceiveFunc(func(ctx actor.Context) {
			if _, ok := ctx.Message().(*actor.Stopping); ok && s.stopping != nil {
				s.stopping()
			}
			if _, ok := ctx.Message().(*actor.Started); ok {
				_, name, _ := strings.Cut(ctx.Self().Id, "/")
				id, _, _ := strings.Cut(name[strings.LastIndexByte(name, '/')+1:], "$")
				s.mu.Lock()
				s.runners[id] = ctx.Self()
				s.mu.Unlock()
			}
			a.Receive(ctx)
		})
	}
}

// failRunner makes the runner of a check panic by sending it the message.
func (s *stage) failRunner(id string, msg any) {
	s.mu.Lock()
	pid := s.runners[id]
	s.mu.Unlock()
	s.sys.Root.Send(pid, msg)
	synctest.Wait()
}

// local is the fake of the actor local.
func (s *stage) local(ctx actor.Context) bool {
	switch msg := ctx.Message().(type) {
	case *messages.SetCheckStatus:
		s.set(msg)
	case *messages.DeregisterService:
		s.record("deregister %s", msg.ID)
		msg.Answer(messages.Unit{})
	}
	return true
}

func (s *stage) set(msg *messages.SetCheckStatus) {
	before := s.view.Load().Checks.Get(msg.ID)
	if before == nil {
		msg.Refuse(messages.ErrUnknownCheck)
		return
	}
	s.change(func(v *messages.LocalView) {
		c := *before
		if msg.Status != "" {
			c.Status, c.Output = msg.Status, msg.Output
			s.record("%s=%s %s", msg.ID, msg.Status, msg.Output)
		}
		v.Checks.Set(msg.ID, &c)
		if !msg.Expires.IsZero() {
			v.Expires.Set(msg.ID, msg.Expires)
		}
	})
	msg.Answer(messages.Unit{})
	if msg.Status != "" && msg.Status != before.Status {
		s.health.Tell(&messages.CheckStatusChanged{ID: msg.ID})
	}
}

// change publishes a copy of the view after do has changed it.
func (s *stage) change(do func(*messages.LocalView)) {
	v := new(*s.view.Load())
	do(v)
	indexChecks(v)
	s.view.Publish(v)
}

// indexChecks fills in ChecksOf.
func indexChecks(v *messages.LocalView) {
	v.ChecksOf = ordered.Index{}
	for id, c := range v.Checks.All() {
		v.ChecksOf.Add(c.ServiceID, id)
	}
}

func (s *stage) record(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := time.Since(s.startedAt).Truncate(100 * time.Millisecond)
	s.messages = append(s.messages, strings.TrimSpace(fmt.Sprintf("%v "+format, append([]any{at}, args...)...)))
}

// takeMessages returns the messages that local has received since the last call.
func (s *stage) takeMessages() []string {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	log := s.messages
	s.messages = nil
	return log
}

func (s *stage) want(t *testing.T, when string, want ...string) {
	t.Helper()
	if got := s.takeMessages(); !slices.Equal(got, want) {
		t.Errorf("%s: local has received %q, want %q", when, got, want)
	}
}

// setProbe sets the probe of a target.
func (s *stage) setProbe(target string, do probe) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.probes[target] = do
}

// tell tells the alias check of another node what the catalog has.
func (s *stage) tell(node NodeChecks, err error) {
	synctest.Wait()
	s.mu.Lock()
	deliver := s.deliver
	s.mu.Unlock()
	deliver(node, err)
}

// advanceTo sleeps until the given time after the start.
func (s *stage) advanceTo(after time.Duration) {
	time.Sleep(time.Until(s.startedAt.Add(after)))
	synctest.Wait()
}

// register does what local does when checks are registered or deregistered.
func (s *stage) register(all ...registration) {
	changed := new(messages.RegistrationsChanged)
	for _, r := range all {
		if before := s.view.Load().Checks.Get(r.id); before != nil {
			changed.Services = append(changed.Services, before.ServiceID)
		}
		if r.run != nil {
			changed.Services = append(changed.Services, r.service)
		}
		changed.Checks = append(changed.Checks, r.id)
		s.change(r.apply)
	}
	s.health.Tell(changed)
	synctest.Wait()
}

// report sends the report of a service and returns the answer.
func (s *stage) report(t *testing.T, id, status, output string) error {
	t.Helper()
	msg := &messages.ReportCheck{ID: id, Status: status, Output: output}
	box := msg.Expect()
	s.health.Tell(msg)
	synctest.Wait()
	select {
	case r := <-box:
		return r.Err
	default:
		t.Errorf("the report of %s was not answered", id)
		return nil
	}
}

func (s *stage) status(id string) string { return s.view.Load().Checks.Get(id).Status }

// A registration is a check to register, with its service and its first status.
type registration struct {
	id, service string
	run         *wire.CheckType // nil: deregister the check
	status      string
}

func (r registration) apply(v *messages.LocalView) {
	if r.run == nil {
		v.Checks.Delete(r.id)
		v.Runs.Delete(r.id)
		v.Expires.Delete(r.id)
		return
	}
	v.Runs.Set(r.id, r.run)
	if v.Checks.Get(r.id) != nil {
		return // a check that is registered again keeps its result
	}
	c := &wire.HealthCheck{Node: "n1", CheckID: r.id, Name: r.id, ServiceID: r.service, Status: wire.HealthCritical, Type: r.run.Type()}
	if r.status != "" {
		c.Status = r.status
	}
	v.Checks.Set(r.id, c)
	if r.service != "" {
		v.Services.Set(r.service, &wire.NodeService{ID: r.service})
	}
}

// withInterval returns a check that probes the target of the same name as its ID.
func withInterval(id string, interval time.Duration, change ...func(*wire.CheckType)) registration {
	run := &wire.CheckType{TCP: id, Interval: interval}
	for _, c := range change {
		c(run)
	}
	return registration{id: id, service: "web", run: run}
}

func withTTL(id string, ttl time.Duration, status string) registration {
	return registration{id: id, service: "web", run: &wire.CheckType{TTL: ttl}, status: status}
}

func always(status, output string) probe {
	return func(context.Context) result { return result{status, output} }
}

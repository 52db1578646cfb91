package event

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// fixture is an event actor with a fake gossip pool.
type fixture struct {
	events messages.Published[messages.EventView]
	local  messages.Published[messages.LocalView]
	fault  error // the answer of the pool to FireUserEvent
	silent bool  // the pool never answers
	fired  []*messages.FireUserEvent
	at     ask.Address[messages.Event]

	fireRemote func(*wire.EventFireRequest) error
	remoteExec bool
	jobs       *actortest.Probe // receives the events of `consul exec` with remoteExec
}

func (s *fixture) start(t *testing.T) {
	sys := actortest.System(t)
	lan := actortest.NewProbeFunc(t, sys, "gossip-lan", func(ctx actor.Context) bool {
		msg, ok := ctx.Message().(*messages.FireUserEvent)
		if ok && !s.silent {
			s.fired = append(s.fired, msg)
			msg.Settle(messages.Unit{}, s.fault)
		}
		return ok
	}).Address[messages.Gossip](sys)
	var jobs ask.Address[messages.Job]
	if s.remoteExec {
		s.jobs = actortest.NewProbe(t, sys, "job")
		jobs = s.jobs.Address[messages.Job](sys)
	}
	s.at = actortest.Spawn[messages.Event](t, sys, New(Config{Logger: zap.NewNop(), NodeName: "n1", LAN: lan, Local: &s.local, Events: &s.events, Jobs: jobs,
		Datacenter: "dc1", FireRemote: func(_ context.Context, args *wire.EventFireRequest) error { return s.fireRemote(args) }}), Name)
	synctest.Wait()
}

// TestFireAndReceive fires an event, and then delivers it as the pool would.
func TestFireAndReceive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s fixture
		s.start(t)
		before := s.events.Load()
		e, err := ask.Do(t.Context(), s.at, &messages.FireEvent{Event: messages.UserEvent{Name: "deploy", Payload: []byte("v2"), NodeFilter: "n1", LTime: 7}})
		if err != nil || len(e.ID) != 36 || e.Version != 1 || e.LTime != 0 || len(s.fired) != 1 || s.fired[0].Name != "consul:event:deploy" || s.fired[0].Coalesce {
			t.Fatalf("%+v, %v; the pool received %+v", e, err, s.fired)
		}
		s.at.Tell(&messages.UserEventReceived{Name: s.fired[0].Name, Payload: s.fired[0].Payload, LTime: 3})
		<-before.Changed
		view := s.events.Load()
		if len(before.Events) != 0 || len(view.Events) != 1 || view.Events[0].ID != e.ID || view.Events[0].LTime != 3 || string(view.Events[0].Payload) != "v2" {
			t.Errorf("published: %+v", view)
		}
	})
}

// TestFireRemote fires an event for another datacenter.
func TestFireRemote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s fixture
		fault := errors.New("no server reachable")
		s.fireRemote = func(args *wire.EventFireRequest) error {
			if e, err := decode(args.Payload); err != nil || args.Datacenter != "dc2" || args.Name != "deploy" || e.Name != "deploy" || args.Token != "of the sender" {
				t.Errorf("another datacenter was sent %+v, %v", args, err)
			}
			return fault
		}
		s.start(t)
		fire := func() error {
			_, err := ask.Do(t.Context(), s.at, &messages.FireEvent{Event: messages.UserEvent{Name: "deploy"}, Datacenter: "dc2", Token: "of the sender"})
			return err
		}
		if err := fire(); !errors.Is(err, fault) {
			t.Errorf("%v, want %v", err, fault)
		}
		if fault = nil; fire() != nil || len(s.fired) != 0 {
			t.Errorf("this datacenter's pool received %v", s.fired)
		}
	})
}

func TestRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := fixture{fault: errors.New("too long")}
		s.start(t)
		for name, want := range map[string]string{"": "User event missing name", "e": "too long"} {
			if _, err := ask.Do(t.Context(), s.at, &messages.FireEvent{Event: messages.UserEvent{Name: name}}); err == nil || err.Error() != want {
				t.Errorf("%q: %v, want %s", name, err, want)
			}
		}
	})
}

func TestIgnoredEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s fixture
		s.start(t)
		of := func(e messages.UserEvent) []byte {
			e.ID = anID
			payload, err := encode(&e)
			if err != nil {
				t.Fatal(err)
			}
			return payload
		}
		for _, msg := range []*messages.UserEventReceived{
			{Name: "consul:new-leader", Payload: []byte("x")},
			{Name: messages.EventPrefix + "e", Payload: []byte("x")},
			{Name: messages.EventPrefix + "e", Payload: of(messages.UserEvent{Name: "e", NodeFilter: "other"})},
			{Name: messages.EventPrefix + "e", Payload: of(messages.UserEvent{Name: "e", NodeFilter: "("})},
			{Name: messages.EventPrefix + "_rexec", Payload: of(messages.UserEvent{Name: "_rexec"})},
		} {
			s.at.Tell(msg)
		}
		s.at.Tell(&messages.UserEventReceived{Name: messages.EventPrefix + "new", Payload: of(messages.UserEvent{Name: "new", Version: 2})})
		synctest.Wait()
		if events := s.events.Load().Events; len(events) != 1 || events[0].Name != "new" {
			t.Errorf("published: %+v", events)
		}
	})
}

// TestRemoteExec passes on the events of `consul exec` that are for this node, and does not publish them.
func TestRemoteExec(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := fixture{remoteExec: true}
		s.start(t)
		for _, node := range []string{"other", "n1"} {
			payload, err := encode(&messages.UserEvent{ID: anID, Name: remoteExec, NodeFilter: node, Payload: []byte(node)})
			if err != nil {
				t.Fatal(err)
			}
			s.at.Tell(&messages.UserEventReceived{Name: messages.EventPrefix + remoteExec, Payload: payload})
		}
		if job := actortest.Next[*messages.RunJob](t, s.jobs); string(job.Payload) != "n1" || job.EventID != anID {
			t.Errorf("passed on: %+v", job)
		}
		if events := s.events.Load().Events; len(events) > 0 {
			t.Errorf("published: %+v", events)
		}
	})
}

// TestRestart: after a panic the published events are still there, waiting readers are
// woken, and pending requests are answered.
func TestRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := fixture{silent: true}
		s.events.Publish(&messages.EventView{Events: []messages.UserEvent{{ID: anID, Name: "old"}}})
		s.start(t)
		before := s.events.Load()
		answered := make(chan error, 1)
		go func() {
			_, err := ask.Do(t.Context(), s.at, &messages.FireEvent{Event: messages.UserEvent{Name: "e"}})
			answered <- err
		}()
		synctest.Wait()
		s.at.Tell((*messages.UserEventReceived)(nil)) // makes the actor panic
		<-before.Changed
		if err := <-answered; err == nil || !strings.Contains(err.Error(), "did not answer in time") {
			t.Errorf("the pending request is answered with %v", err)
		}
		if events := s.events.Load().Events; len(events) != 1 || events[0].Name != "old" {
			t.Errorf("after a restart: %+v", events)
		}
	})
}

package dispatch_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// serviceOwner may write one service.
type serviceOwner string

func (s serviceOwner) Allows(r acl.Right) bool { return r == acl.ServiceWrite(string(s)) }

// TestIDIsNotTakenWhileItsWriteIsInFlight sends web's registration while db's is in the log but not yet applied.
func TestIDIsNotTakenWhileItsWriteIsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := lockServer(t)
		sys, proposed := actortest.System(t), make(chan *messages.ApplyEntry, 3)
		raft := actortest.NewProbeFunc(t, sys, "raft", func(ctx actor.Context) bool {
			if entry, ok := ctx.Message().(*messages.ApplyEntry); ok {
				proposed <- entry
			}
			return true
		})
		inv := dispatch.New(dispatch.Config{
			Datacenter: "dc1", View: s.store.View, Status: &s.status, Raft: raft.Address[messages.Raft](sys), ACL: endpoint.ACLSettings{Enabled: true},
			Rights: func(c acl.Caller) acl.Rights { name, _ := c.Secret(); return serviceOwner(name) },
		})
		register := func(name, id string) <-chan error {
			done := make(chan error, 1)
			args := &wire.RegisterRequest{Node: "n", SkipNodeUpdate: true, Service: &wire.NodeService{ID: id, Service: name}}
			go func() {
				done <- dispatch.Write(t.Context(), inv.As(acl.Token(name)), endpoint.Register, args, new(struct{}))
			}()
			synctest.Wait()
			return done
		}
		db, web, unrelated := register("db", "one"), register("web", "ONE"), register("web", "two")
		if len(proposed) != 2 {
			t.Errorf("%d entries are proposed, want db's and the unrelated one", len(proposed))
		}
		if err := s.store.Update(s.index+1, time.Now(), func(tx *state.Tx) error {
			return tx.EnsureService("n", &wire.NodeService{ID: "one", Service: "db"})
		}); err != nil {
			t.Fatal(err)
		}
		for len(proposed) > 0 {
			(<-proposed).Answer(messages.Applied{})
			synctest.Wait()
		}
		if err := <-web; !errors.Is(err, wire.ErrPermissionDenied) {
			t.Errorf("web's registration: err = %v, want a denial", err)
		}
		if err := errors.Join(<-db, <-unrelated); err != nil {
			t.Error(err)
		}
	})
}

// TestClaimsFollowTheState queues two writes behind the one that gives db a failing check. Once that is applied, web's registration copies
// the check, so it must not be in flight together with db's deregistration.
func TestClaimsFollowTheState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := lockServer(t)
		proposed := make(chan *messages.ApplyEntry, 3)
		s.held = func(entry *messages.ApplyEntry) { proposed <- entry }
		registration := func(service, status string) *wire.RegisterRequest {
			return &wire.RegisterRequest{
				Node: "external", Address: "10.0.0.1", Service: &wire.NodeService{ID: service, Service: service},
				Checks: wire.HealthChecks{{Node: "external", CheckID: "c", ServiceID: service, Status: status}},
			}
		}
		apply := func(r *wire.RegisterRequest) {
			s.index++
			if err := s.store.Update(s.index, time.Now(), func(tx *state.Tx) error { return tx.EnsureRegistration(r) }); err != nil {
				t.Fatal(err)
			}
		}
		send := func(m endpoint.Method, args wire.Request) {
			go func() {
				if err := s.inv.As(acl.Token("")).Invoke(t.Context(), m, args, m.NewReply()); err != nil {
					t.Error(err)
				}
			}()
			synctest.Wait()
		}
		withoutCheck := registration("db", "")
		withoutCheck.Checks = nil
		apply(withoutCheck)
		send(&endpoint.Register, registration("db", wire.HealthCritical))
		send(&endpoint.Register, registration("web", wire.HealthPassing))
		send(&endpoint.Deregister, &wire.DeregisterRequest{Node: "external", ServiceID: "db"})
		apply(registration("db", wire.HealthCritical))

		for range 3 {
			if len(proposed) != 1 {
				t.Errorf("%d entries are in flight, want 1", len(proposed))
			}
			if len(proposed) > 0 {
				(<-proposed).Answer(messages.Applied{})
			}
			synctest.Wait()
		}
	})
}

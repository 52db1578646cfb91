package operations

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// TestMaintenanceSeesRestore checks that a request that waits for an agent reads a restored state immediately.
func TestMaintenanceSeesRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var store atomic.Pointer[state.Store]
		store.Store(state.NewStore())
		order := &wire.HealthCheck{Node: "n", CheckID: wire.MaintenanceID(""), Type: wire.MaintenanceOrderType}
		if err := store.Load().Update(1, time.Now(), func(tx *state.Tx) error {
			return tx.EnsureRegistration(&wire.RegisterRequest{Node: "n", Address: "10.0.0.1", Check: order})
		}); err != nil {
			t.Fatal(err)
		}
		a := dispatch.New(dispatch.Config{Features: WithoutActors(), View: func() *state.View { return store.Load().View() }}).As(acl.Token(""))
		result := make(chan bool, 1)
		go func() { result <- orderTaken(t.Context(), a, &wire.MaintenanceRequest{Node: "n"}) }()
		synctest.Wait()
		if len(result) > 0 {
			t.Fatal("the request did not wait for the agent")
		}
		store.Swap(state.NewStore()).Abandon()
		synctest.Wait()
		if len(result) == 0 {
			t.Error("the request still watches the state from before the restore")
		}
		if !<-result {
			t.Error("the request failed, although the maintenance has ended")
		}
	})
}

func TestMaintenanceNamesLoginUser(t *testing.T) {
	store, token := state.NewStore(), &wire.ACLToken{AccessorID: "a", SecretID: "s", Name: "alice", Description: "token created via login"}
	if err := store.Update(1, time.Now(), func(tx *state.Tx) error {
		return tx.ACLTokenSet(&wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{token}})
	}); err != nil {
		t.Fatal(err)
	}
	args := new(wire.MaintenanceRequest)
	args.SetTokenSecret("s")
	if got := maintenanceTerms(dispatch.New(dispatch.Config{View: store.View}).As(acl.Token("s")), args, nil).Author; got != "alice (token created via login)" {
		t.Errorf("the author is %q", got)
	}
}

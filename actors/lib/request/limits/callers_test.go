package limits

import (
	"errors"
	"net/netip"
	"testing"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// TestCallersReachTheStatus checks that each condition outlasts the time until its next report, so that lasting delays add up.
func TestCallersReachTheStatus(t *testing.T) {
	sys := actortest.System(t)
	supervisor := actortest.NewProbe(t, sys, "supervisor")
	r, caller := New(zap.NewNop()).ReportTo(condition.Reporter{Supervisor: supervisor.Address[messages.Supervisor](sys)}), netip.MustParseAddr("10.0.0.1")
	busy := errors.New("busy")
	err := r.Explain("outer", caller, r.Reject("slots", caller, busy))
	if !errors.Is(err, busy) || err.Error() != "busy (limit: slots, caller: 10.0.0.1)" {
		t.Errorf("the error is %q", err)
	}
	r.Delayed("slots", caller)
	for _, cause := range []statusrpc.Cause{condition.RequestsRejected, condition.RequestsDelayed} {
		got := actortest.Next[*statusrpc.ObserveCondition](t, supervisor)
		if c := got.Condition; c.Cause != cause || c.Subject != "slots" || c.Detail != "caller: 10.0.0.1" || got.For <= every {
			t.Errorf("reported %+v, want %s", got, cause)
		}
	}
}

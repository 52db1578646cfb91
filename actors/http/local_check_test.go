package http

import (
	"net/http"
	"testing"

	"github.com/actor-consul/consul/actors/lib/acl"
	"github.com/actor-consul/consul/actors/lib/actortest"
	"github.com/actor-consul/consul/actors/lib/dispatch"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestDeniedTTLUpdateNotifiesLocal(t *testing.T) {
	s := newTestAgent(t)
	local := actortest.NewProbe(t, s.sys, "denied")
	s.cfg.Local = local.Address(s.sys)
	s.cfg.Invoker = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: s.fsm.View, Status: &s.status,
		Rights: func(acl.Caller) acl.Rights { return &acl.Unresolved{Err: wire.ErrACLNotFound} },
	})
	s.local.view.Publish(&messages.LocalView{Checks: map[string]*wire.HealthCheck{"c": {CheckID: "c"}}})
	a := s.api(t)
	for path, body := range map[string]string{"warn": "", "update": `{"Status":"warning"}`} {
		if got := call(a, http.MethodPut, "/v1/agent/check/"+path+"/c?token=deleted", body); got.Code != http.StatusForbidden {
			t.Fatalf("%s: %s", path, statusAndBody(got))
		}
		want := messages.CheckUpdateDenied{ID: "c", Status: wire.HealthWarning, Token: "deleted"}
		if got := actortest.Next[*messages.CheckUpdateDenied](t, local); *got != want {
			t.Errorf("%s: got %+v", path, got)
		}
	}
}

package http

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actortest"
	"github.com/actor-consul/consul/actors/lib/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// TestAudit checks what the audit log hears of requests, and that a log that cannot be written changes no answer.
func TestAudit(t *testing.T) {
	s := newTestAgent(t)
	var heard []string
	s.handlers["audit"] = func(ctx actor.Context) bool {
		msg, ok := ctx.Message().(*messages.RecordRequest)
		if !ok {
			return false
		}
		heard = append(heard, strings.Join([]string{msg.Method, msg.URL, msg.From, msg.UserAgent, http.StatusText(msg.Status)}, " "))
		msg.Refuse(messages.ErrUnavailable)
		return true
	}
	s.cfg.Audit = s.probe(t, "audit")
	sys := actortest.System(t)
	supervisor := actortest.NewProbe(t, sys, "supervisor")
	s.cfg.Conditions.Supervisor = supervisor.Address(sys)
	a := s.api(t)
	for request, want := range map[string]string{
		"GET /v1/status/leader?token=secret": "GET /v1/status/leader?token=%3Chidden%3E 192.0.2.1:1234 curl OK",
		"PUT /v1/status/leader":              "PUT /v1/status/leader 192.0.2.1:1234 curl Method Not Allowed",
		"GET /v1/nothing":                    "GET /v1/nothing 192.0.2.1:1234 curl Not Found",
	} {
		heard = nil
		method, url, _ := strings.Cut(request, " ")
		r := httptest.NewRequest(method, url, nil)
		r.Header.Set("User-Agent", "curl")
		a.ServeHTTP(httptest.NewRecorder(), r) // it returns after the audit log has answered
		if len(heard) != 1 || heard[0] != want {
			t.Errorf("%s: the audit log heard %q, want %q", request, heard, want)
		}
	}
	if n := s.logs.FilterMessageSnippet("cannot write a request to the audit log").Len(); n != 1 {
		t.Errorf("%d lines about missing requests, want 1", n)
	}
	got := actortest.Next[*statusrpc.ObserveCondition](t, supervisor)
	if got.Condition.Cause != condition.AuditLogFailing || got.For == 0 {
		t.Errorf("reported %+v", got)
	}
	for a.auditor.report(nil); got.For != 0; { // Next fails unless the success clears the condition
		got = actortest.Next[*statusrpc.ObserveCondition](t, supervisor)
	}
}

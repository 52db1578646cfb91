package http

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/agent/audit"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// TestAudit checks what the audit log hears of requests, and that a log that cannot be written changes no answer.
func TestAudit(t *testing.T) {
	s := newTestAgent(t)
	var heard []string
	s.handlers["audit"] = func(ctx actor.Context) bool {
		msg, ok := ctx.Message().(*messages.RecordRequests)
		if !ok {
			return false
		}
		for _, r := range msg.Requests {
			heard = append(heard, strings.Join([]string{r.Method, r.URL, r.From, r.UserAgent, http.StatusText(r.Status)}, " "))
		}
		msg.Refuse(messages.ErrUnavailable)
		return true
	}
	s.cfg.Audit = s.probe[messages.Audit](t, "audit")
	sys := actortest.System(t)
	supervisor := actortest.NewProbe(t, sys, "supervisor")
	s.cfg.Conditions.Supervisor = supervisor.Address[messages.Supervisor](sys)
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
		a.ServeHTTP(httptest.NewRecorder(), r)
		a.auditor.flush(t.Context())
		if len(heard) != 1 || heard[0] != want {
			t.Errorf("%s: the audit log heard %q, want %q", request, heard, want)
		}
	}
	if n := s.logs.FilterMessageSnippet("cannot write a request to the audit log").Len(); n == 0 {
		t.Error("no line about missing requests")
	}
	got := actortest.Next[*statusrpc.ObserveCondition](t, supervisor)
	if got.Condition.Cause != condition.AuditLogFailing || got.For == 0 {
		t.Errorf("reported %+v", got)
	}
	for a.auditor.report(nil); got.For != 0; { // Next fails unless the success clears the condition
		got = actortest.Next[*statusrpc.ObserveCondition](t, supervisor)
	}
}

// A drain must wait for a request whose token is being resolved. A rejected request still gets its accessor.
func TestAuditResolvesTokenInFlight(t *testing.T) {
	s := newTestAgent(t)
	var accessor string
	s.handlers["audit"] = func(ctx actor.Context) bool {
		msg, ok := ctx.Message().(*messages.RecordRequests)
		if ok {
			accessor = msg.Requests[0].Accessor
			msg.Refuse(messages.ErrUnavailable)
		}
		return ok
	}
	s.cfg.Audit = s.probe[messages.Audit](t, "audit")
	a := s.api(t)
	var inFlight []int
	a.cfg.Invoker = dispatch.New(dispatch.Config{View: state.NewStore().View, Rights: func(acl.Caller) acl.Rights {
		inFlight = append(inFlight, a.inFlight.Count())
		return &acl.Grant{Rights: acl.Everything, Accessor: "operator"}
	}})
	for method, want := range map[string]int{"GET": 1, "PUT": 0} {
		accessor, inFlight = "", nil
		call(a, method, "/v1/agent/version", "")
		a.auditor.flush(t.Context())
		if accessor != "operator" || inFlight[0] != want {
			t.Errorf("%s: accessor %q and %v requests in flight, want operator and %d", method, accessor, inFlight, want)
		}
	}
}

// auditDisk is the file of an audit log.
type auditDisk struct {
	delay   time.Duration // of each write
	err     error
	lines   int
	largest int // the bytes of one write
}

func (d *auditDisk) Write(p []byte) (int, error) {
	time.Sleep(d.delay)
	if d.err != nil {
		return 0, d.err
	}
	d.lines, d.largest = d.lines+bytes.Count(p, []byte("\n")), max(d.largest, len(p))
	return len(p), nil
}

func startAuditor(draining context.Context, t *testing.T, disk *auditDisk) (*auditor, *observer.ObservedLogs) {
	core, logs := observer.New(zap.WarnLevel)
	to, _ := actortest.Parent[messages.Audit](t, actortest.System(t), audit.New(audit.Config{Logger: zap.NewNop(), Out: disk}), audit.Name)
	return newAuditor(draining, &Config{Logger: zap.New(core), Audit: to}), logs
}

func recordRequests(a *auditor, n int) {
	for i := range n {
		a.record(&request{Request: httptest.NewRequest(http.MethodGet, fmt.Sprint("/v1/kv/", i), nil), out: &writer{status: http.StatusOK}})
	}
}

// TestSlowAuditLogLosesNothing checks that a flood is slowed down to the disk's speed, with bounded memory and no alarm.
func TestSlowAuditLogLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients, each = 8, 1000
		disk := &auditDisk{delay: auditTime / 2}
		a, logs := startAuditor(t.Context(), t, disk)
		var all sync.WaitGroup
		for range clients {
			all.Go(func() {
				for range each {
					recordRequests(a, 1)
					time.Sleep(time.Millisecond)
				}
			})
		}
		all.Wait()
		a.flush(t.Context())
		if disk.lines != clients*each || disk.largest > fullAuditBatch || logs.Len() > 0 {
			t.Errorf("%d lines, at most %d bytes in a write, and the log has %v", disk.lines, disk.largest, logs.All())
		}
	})
}

// TestLostAuditLinesAreCounted checks that the agent's log accounts for each lost line, also after the disk has recovered.
func TestLostAuditLinesAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &auditDisk{err: errors.New("no space left")}
		a, logs := startAuditor(t.Context(), t, disk)
		for range 3 {
			recordRequests(a, 10)
			a.flush(t.Context())
		}
		disk.err = nil
		time.Sleep(auditLogInterval)
		recordRequests(a, 1)
		a.flush(t.Context())
		var missing []any
		for _, line := range logs.All() {
			missing = append(missing, line.ContextMap()["missing"])
		}
		if got := fmt.Sprint(missing); got != "[10 20]" || disk.lines != 1 {
			t.Errorf("the log counts %s missing lines, and %d were written", got, disk.lines)
		}
	})
}

// TestDrainWritesAuditLines checks that a stopping agent does not delay its last batch.
func TestDrainWritesAuditLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		draining, drain := context.WithCancel(t.Context())
		disk := &auditDisk{}
		a, _ := startAuditor(draining, t, disk)
		recordRequests(a, 3)
		drain()
		synctest.Wait()
		if disk.lines != 3 {
			t.Errorf("%d lines, want 3", disk.lines)
		}
	})
}

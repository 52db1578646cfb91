package http

import (
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/render"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/ordered/orderedtest"
	"github.com/actor-consul/consul/messages/wire"
)

func TestDeniedTTLUpdateNotifiesLocal(t *testing.T) {
	s := newTestAgent(t)
	local := actortest.NewProbe(t, s.sys, "denied")
	s.cfg.Local = local.Address[messages.Local](s.sys)
	s.cfg.Invoker = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: s.fsm.View, Status: &s.status,
		Rights: func(acl.Caller) acl.Rights { return &acl.Unresolved{Err: wire.ErrACLNotFound} },
	})
	s.local.view.Publish(&messages.LocalView{
		Checks: orderedtest.Of(map[string]*wire.HealthCheck{"c": {CheckID: "c"}}), Runs: orderedtest.Of(map[string]*wire.CheckType{"c": {TTL: time.Minute}}),
	})
	a := s.api(t)
	for path, body := range map[string]string{"warn": "", "update": `{"Status":"warning"}`} {
		if got := call(a, http.MethodPut, "/v1/agent/check/"+path+"/c?token=deleted", body); got.Code != http.StatusForbidden {
			t.Fatalf("%s: %s", path, statusAndBody(got))
		}
		want := messages.CheckUpdateDenied{ID: "c", Status: wire.HealthWarning, Token: "deleted"}
		got := actortest.Next[*messages.CheckUpdateDenied](t, local)
		for got.Pending { // on a busy machine
			got = actortest.Next[*messages.CheckUpdateDenied](t, local)
		}
		if *got != want {
			t.Errorf("%s: got %+v", path, got)
		}
	}
}

func TestTTLUpdateIsReportedWhileItWaits(t *testing.T) {
	const ttl = 4 * time.Second
	for name, tt := range map[string]struct {
		path, body, status string
		headers            []string
		lookup             time.Duration
		rights             acl.Rights
		pending, denied    int
	}{
		"outage, parameter": {"pass/c?token=app", "", wire.HealthPassing, nil, 10 * time.Second, &acl.Unresolved{Err: wire.ErrNoServers}, 5, 1},
		"outage, header":    {"warn/c", "", wire.HealthWarning, []string{"X-Consul-Token", "app"}, 10 * time.Second, acl.Nothing, 5, 1},
		"outage, bearer":    {"fail/c", "", wire.HealthCritical, []string{"Authorization", "Bearer app"}, 10 * time.Second, acl.Nothing, 5, 1},
		"slow but accepted": {"update/c?token=app", `{"Status":"passing"}`, wire.HealthPassing, nil, 5 * time.Second, acl.Everything, 3, 0},
		"quickly accepted":  {"pass/c?token=app", "", "", nil, 0, acl.Everything, 0, 0},
		"an invalid status": {"update/c?token=app", `{"Status":"fine"}`, "", nil, 10 * time.Second, acl.Nothing, 0, 0},
		"a different check": {"pass/other?token=app", "", "", nil, 10 * time.Second, acl.Nothing, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newTestAgent(t)
				local := actortest.NewProbe(t, s.sys, "waiting")
				s.cfg.Local = local.Address[messages.Local](s.sys)
				lookUp := sync.OnceValue(func() acl.Rights { time.Sleep(tt.lookup); return tt.rights })
				s.cfg.Invoker = dispatch.New(dispatch.Config{
					Datacenter: "dc1", View: s.fsm.View, Status: &s.status, Rights: func(acl.Caller) acl.Rights { return lookUp() },
				})
				s.local.view.Publish(&messages.LocalView{
					Checks: orderedtest.Of(map[string]*wire.HealthCheck{"c": {CheckID: "c", Status: wire.HealthPassing}}), Runs: orderedtest.Of(map[string]*wire.CheckType{"c": {TTL: ttl}}),
				})
				call(s.api(t), http.MethodPut, "/v1/agent/check/"+tt.path, tt.body, tt.headers...)
				time.Sleep(time.Minute)
				pending := map[bool]int{}
				for _, msg := range local.Messages() {
					if got, ok := msg.(*messages.CheckUpdateDenied); ok {
						if pending[got.Pending]++; got.ID != "c" || got.Status != tt.status || got.Token != "app" {
							t.Errorf("got %+v", got)
						}
					}
				}
				if pending[true] != tt.pending || pending[false] != tt.denied {
					t.Errorf("%d reports while waiting and %d after it, want %d and %d", pending[true], pending[false], tt.pending, tt.denied)
				}
			})
		})
	}
}

// TestListedChecksAreCurrent changes checks at random, and compares each response with the plain encoding of all checks.
func TestListedChecksAreCurrent(t *testing.T) {
	s, random := newTestAgent(t), rand.New(rand.NewPCG(1, 2))
	a, checks := s.api(t), map[string]*wire.HealthCheck{}
	for range 300 {
		id, refused := strconv.Itoa(random.IntN(12)), map[string]string{}
		switch random.IntN(4) {
		case 0:
			delete(checks, id)
		case 1:
			refused[id] = "denied"
		default:
			checks[id] = &wire.HealthCheck{CheckID: id, Output: strconv.Itoa(random.IntN(3))}
		}
		s.local.view.Publish(&messages.LocalView{Checks: orderedtest.Of(checks), RefusedChecks: refused})
		want := map[string]*wire.HealthCheck{}
		for id, c := range checks {
			want[id] = withRefusal(s.local.view.Load(), render.Check(c))
		}
		text, _ := json.Marshal(want)
		if got := call(a, http.MethodGet, "/v1/agent/checks", "").Body.String(); got != string(text) {
			t.Fatalf("got  %s\nwant %s", got, text)
		}
	}
}

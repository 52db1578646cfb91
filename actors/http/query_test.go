package http

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
)

// startQuery starts a blocking query. The returned channel gets its answer.
func startQuery(a http.Handler, target string) <-chan *httptest.ResponseRecorder {
	answered := make(chan *httptest.ResponseRecorder, 1)
	go func() { answered <- call(a, "GET", target, "") }()
	return answered
}

func TestBlocking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTestAgent(t).api(t)
		call(a, "PUT", "/v1/kv/k", "one")
		index := call(a, "GET", "/v1/kv/k", "").Header().Get("X-Consul-Index")

		answered := startQuery(a, "/v1/kv/k?raw&wait=1m&index="+index)
		synctest.Wait()
		call(a, "PUT", "/v1/kv/other", "x")
		synctest.Wait()
		select {
		case got := <-answered:
			t.Fatalf("an unrelated write ended the query: %s", got.Body)
		default:
		}
		call(a, "PUT", "/v1/kv/k", "two")
		if got := <-answered; got.Body.String() != "two" || got.Header().Get("X-Consul-Index") == index {
			t.Errorf("answered with %q at index %s", got.Body, got.Header().Get("X-Consul-Index"))
		}

		start := time.Now()
		index = call(a, "GET", "/v1/kv/k", "").Header().Get("X-Consul-Index")
		got := <-startQuery(a, "/v1/kv/k?raw&wait=16s&index="+index)
		if took := time.Since(start); took < 16*time.Second || took > 17*time.Second || got.Body.String() != "two" || got.Header().Get("X-Consul-Index") != index {
			t.Errorf("after %v: %q at index %s; want the same after 16s and at most a sixteenth", took, got.Body, got.Header().Get("X-Consul-Index"))
		}
	})
}

// TestBlockingDrain checks that a drain answers a blocking query with the current state, also if the
// server has lost its leadership.
func TestBlockingDrain(t *testing.T) {
	tests := []struct {
		name   string
		target string
		before func(*testAgent) // happens before the drain
		status int
		level  string
	}{
		{name: "while_leading", target: "/v1/catalog/nodes?index=99", level: "leader"},
		{name: "stale", target: "/v1/catalog/nodes?stale&index=99", level: "stale"},
		{name: "after_losing_leadership", target: "/v1/catalog/nodes?index=99", before: func(s *testAgent) { s.follow(0) }, level: "leader"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newTestAgent(t)
				a := s.api(t)
				s.registerSelf(t, a)
				answered := startQuery(a, tt.target)
				synctest.Wait()
				if tt.before != nil {
					tt.before(s)
				}
				a.startDraining()
				got := <-answered
				if got.Code != http.StatusOK || !strings.Contains(got.Body.String(), nodeName) {
					t.Errorf("answered with %d %s", got.Code, got.Body)
				}
				if level := got.Header().Get("X-Consul-Effective-Consistency"); level != tt.level {
					t.Errorf("consistency %q, want %q", level, tt.level)
				}
			})
		})
	}
}

// TestDrainWithoutLeader has the state change and the leadership get lost just before a drain. A
// blocking query then cannot confirm the leadership. It gets the stale answer, marked as stale,
// unless it asked for a consistent one.
func TestDrainWithoutLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestAgent(t)
		a := s.api(t)
		s.registerSelf(t, a)
		index := call(a, "GET", "/v1/catalog/nodes", "").Header().Get("X-Consul-Index")
		lost, strict := startQuery(a, "/v1/catalog/nodes?index="+index), startQuery(a, "/v1/catalog/nodes?consistent&index="+index)
		synctest.Wait()
		s.register(t, a, `{"Node":"n9","Address":"127.0.0.9"}`)
		s.follow(0) // before the queries have confirmed the leadership
		a.startDraining()
		if got := <-lost; got.Code != http.StatusOK {
			t.Errorf("answered with %d %s", got.Code, got.Body)
		}
		if got := <-strict; got.Code == http.StatusOK && got.Header().Get("X-Consul-Effective-Consistency") != "consistent" {
			t.Error("a consistent read got an answer that is not consistent")
		}
	})
}

// TestNoBlockingAfterDrain checks that a query does not block once a drain has begun.
func TestNoBlockingAfterDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTestAgent(t).api(t)
		a.startDraining()
		start := time.Now()
		if got := call(a, "GET", "/v1/catalog/nodes?index=99", ""); got.Code != http.StatusOK {
			t.Errorf("%d %s", got.Code, got.Body)
		}
		if took := time.Since(start); took != 0 {
			t.Errorf("waited %v", took)
		}
	})
}

// TestTooStale checks that a read with ?max_stale is forwarded to the leader if the state of this
// server is older.
func TestTooStale(t *testing.T) {
	s := newTestAgent(t)
	a := s.api(t)
	s.registerSelf(t, a)
	s.follow(10 * time.Second)
	got := call(a, "GET", "/v1/catalog/nodes?max_stale=1h", "")
	if h := got.Header(); got.Code != http.StatusOK || h.Get("X-Consul-Effective-Consistency") != "stale" || h.Get("X-Consul-LastContact") < "10000" {
		t.Errorf("stale enough: %d %v", got.Code, h)
	}
	got = call(a, "GET", "/v1/catalog/nodes?max_stale=1s", "")
	if got.Code != http.StatusInternalServerError || got.Body.String() != "No cluster leader" {
		t.Errorf("too stale, without a leader: %d %s", got.Code, got.Body)
	}
}

// TestWhyNoLeader checks that the error has the reason why there is no leader.
func TestWhyNoLeader(t *testing.T) {
	s := newTestAgent(t)
	a := s.api(t)
	s.status.Publish(&messages.RaftStatus{State: messages.Follower, Obstacle: func() string { return "2 of 3 are gone" }})
	if got := call(a, "PUT", "/v1/kv/a", ""); got.Code != http.StatusInternalServerError || got.Body.String() != "No cluster leader: 2 of 3 are gone" {
		t.Errorf("%d %s", got.Code, got.Body)
	}
}

func TestNoLeader(t *testing.T) {
	s := newTestAgent(t)
	a := s.api(t)
	s.follow(0)
	for _, request := range []string{"GET /v1/catalog/nodes", "PUT /v1/kv/a", "GET /v1/kv/a?consistent"} {
		method, target, _ := strings.Cut(request, " ")
		if got := call(a, method, target, ""); got.Code != http.StatusInternalServerError || got.Body.String() != "No cluster leader" {
			t.Errorf("%s: %d %s", request, got.Code, got.Body)
		}
	}
}

func TestSessions(t *testing.T) {
	s := newTestAgent(t)
	a := s.api(t)
	s.registerSelf(t, a)
	create := func(body string) (id string) {
		t.Helper()
		got := call(a, "PUT", "/v1/session/create", body)
		var made struct{ ID string }
		if err := json.Unmarshal(got.Body.Bytes(), &made); err != nil || made.ID == "" {
			t.Fatalf("create %s: %d %s", body, got.Code, got.Body)
		}
		return made.ID
	}
	if got := call(a, "PUT", "/v1/catalog/register", `{"Node":"n1","SkipNodeUpdate":true,"Check":{"CheckID":"disk","Name":"disk","Status":"passing"}}`); got.Code != http.StatusOK {
		t.Fatal(got.Body)
	}
	checks := []struct{ name, body, want string }{
		{"default", ``, `"NodeChecks":["serfHealth"],"ServiceChecks":null`},
		{"none", `{"NodeChecks":[]}`, `"NodeChecks":[],"ServiceChecks":null`},
		{"none_the_old_way", `{"Checks":[]}`, `"NodeChecks":[],"ServiceChecks":null`},
		{"none_null", `{"Checks":null}`, `"NodeChecks":[],"ServiceChecks":null`},
		{"the_old_way", `{"Checks":["serfHealth"]}`, `"NodeChecks":["serfHealth"],"ServiceChecks":null,"CreateIndex"`},
		{"both_ways", `{"NodeChecks":["disk"],"Checks":["serfHealth"]}`, `"NodeChecks":["disk"],"ServiceChecks":null,"CreateIndex"`},
		// The session ends with the machine, too.
		{"another_check_the_old_way", `{"Checks":["disk"]}`, `"NodeChecks":["disk","serfHealth"],"ServiceChecks":null,"Checks":["disk"]`},
		{"only_another_check", `{"NodeChecks":[],"Checks":["disk"]}`, `"NodeChecks":[],"ServiceChecks":null,"Checks":["disk"]`},
		{"delay_and_behaviour", `{"LockDelay":"2s","Behavior":"delete","TTL":"15s","Name":"s"}`, `"LockDelay":2000000000,"Behavior":"delete","TTL":"15s"`},
		{"default_delay", `{"Name":"x"}`, `"LockDelay":15000000000,"Behavior":"release","TTL":""`},
	}
	for _, tt := range checks {
		t.Run(tt.name, func(t *testing.T) {
			if got := call(a, "GET", "/v1/session/info/"+create(tt.body), ""); !strings.Contains(got.Body.String(), tt.want) {
				t.Errorf("%s, want %s", got.Body, tt.want)
			}
		})
	}

	onDisk := create(`{"Checks":["disk"]}`)
	call(a, "PUT", "/v1/catalog/register", `{"Node":"n1","SkipNodeUpdate":true,"Check":{"CheckID":"disk","Name":"disk","Status":"critical"}}`)
	if got := call(a, "GET", "/v1/session/info/"+onDisk, "").Body.String(); got != "[]" {
		t.Errorf("the session has outlived its check: %s", got)
	}

	id := create(`{"TTL":"15s","LockDelay":"0s","Behavior":"delete"}`)
	steps := []exchange{
		{request: "PUT /v1/kv/lock?acquire=" + id, body: "me", want: "true"},
		{request: "PUT /v1/kv/lock?acquire=" + id, body: "me2", want: "true"},
		{request: "GET /v1/session/locks", want: `[{"Key":"lock","Session":"` + id + `"}]`, headers: noLevel},
		{request: "PUT /v1/kv/lock?release=" + id, body: "me3", want: "true"},
		{request: "GET /v1/session/locks", want: "[]", headers: noLevel},
		{request: "PUT /v1/kv/lock?release=" + id, body: "me3", want: "false"},
		{request: "GET /v1/session/info/nope", want: "[]", headers: noLevel},
		{request: "PUT /v1/session/renew/nope", status: 404, want: "Session id 'nope' not found"},
		{request: "PUT /v1/session/renew/", status: 400, want: "Missing session"},
		{request: "PUT /v1/session/create", body: `{"TTL":"1s"}`, status: 500, want: "Invalid Session TTL '1000000000', must be between [10s=24h0m0s]"},
		{request: "PUT /v1/session/create", body: `{"Behavior":"odd"}`, status: 500, want: "Invalid Behavior setting 'odd'"},
		{request: "PUT /v1/session/create", body: `{"Node":"nope"}`, status: 500, want: "apply failed: Missing node registration"},
		{request: "PUT /v1/session/create", body: `{"TTL":`, status: 400, want: "Request decode failed: unexpected EOF"},
		{request: "PUT /v1/session/destroy/" + id, want: "true"},
		{request: "PUT /v1/session/destroy/" + id, want: "true"},
		{request: "PUT /v1/session/destroy/", status: 400, want: "Missing session"},
	}
	if got := call(a, "PUT", "/v1/session/renew/"+id, ""); !strings.Contains(got.Body.String(), id) || got.Header().Get("X-Consul-Index") != "" {
		t.Errorf("renew: %d %v %s", got.Code, got.Header(), got.Body)
	}
	for _, target := range []string{"/v1/session/list", "/v1/session/node/" + nodeName, "/v1/session/info/" + id} {
		if got := call(a, "GET", target, ""); !strings.Contains(got.Body.String(), id) || got.Header().Get("X-Consul-Index") == "" {
			t.Errorf("%s: %d %s", target, got.Code, got.Body)
		}
	}
	for _, s := range steps {
		s.check(t, a)
	}
}

// TestHealthFilters checks which instances a client has that wants healthy ones.
func TestHealthFilters(t *testing.T) {
	s := newTestAgent(t)
	a := s.api(t)
	s.registerSelf(t, a)
	for _, status := range []string{"passing", "warning", "critical"} {
		call(a, "PUT", "/v1/catalog/register", `{"Node":"`+status+`","Address":"10.0.0.9","Service":{"Service":"db"},"Check":{"Name":"c","Status":"`+status+`"}}`)
	}
	for query, want := range map[string]string{
		"":                           "critical passing warning",
		"not-critical":               "passing warning",
		"not-critical=false":         "critical passing warning",
		"passing":                    "passing",
		"passing&not-critical":       "passing",
		"passing=false&not-critical": "passing warning",
		"not-critical&cached":        "passing warning",
		"not-critical&near=_agent":   "passing warning",
	} {
		got := call(a, "GET", "/v1/health/service/db?"+query, "")
		var instances []struct{ Node struct{ Node string } }
		if err := json.Unmarshal(got.Body.Bytes(), &instances); err != nil {
			t.Errorf("?%s: %d %s", query, got.Code, got.Body)
			continue
		}
		nodes := make([]string, len(instances))
		for i, n := range instances {
			nodes[i] = n.Node.Node
		}
		slices.Sort(nodes)
		if text := strings.Join(nodes, " "); text != want {
			t.Errorf("?%s: the instances on %s, want %s", query, text, want)
		}
	}
}

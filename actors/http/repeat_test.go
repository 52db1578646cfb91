package http

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestRepeatedRequest repeats a request on a connection. Every change that
// concerns the answer must show at once.
func TestRepeatedRequest(t *testing.T) {
	s := newTestAgent(t)
	addr, _, socks := s.listen(t)
	c, writer := dialRaw(t, socks), client(t)
	ask := func(path, token string) (status int, body string, h http.Header) {
		t.Helper()
		if _, err := io.WriteString(c, "GET "+path+" HTTP/1.1\r\nHost: x\r\nX-Consul-Token: "+token+"\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		resp, err := http.ReadResponse(c.in, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return resp.StatusCode, string(text), resp.Header
	}
	for _, value := range []string{"1", "22", "333"} {
		mustDo(t, writer, "PUT", socks.url(anyPort, "/v1/kv/k"), value)
		index := ""
		for i := range 5 {
			status, body, h := ask("/v1/kv/k?raw", "")
			if status != http.StatusOK || body != value || h.Get("Content-Type") != "text/plain" || h.Get("Date") == "" || i > 0 && h.Get("X-Consul-Index") != index {
				t.Errorf("time %d: %d %q %v, want %q and index %s", i, status, body, h, value, index)
			}
			index = h.Get("X-Consul-Index")
		}
	}
	addr.Tell(&messages.Reconfigure{HTTP: messages.HTTPConfig{ResponseHeaders: map[string]string{"X-New": "yes"}}})
	await(t, "the new header", func() bool { _, _, h := ask("/v1/kv/k?raw", ""); return h.Get("X-New") == "yes" })
	mustDo(t, writer, "DELETE", socks.url(anyPort, "/v1/kv/k"), "")
	for range 3 {
		if status, _, _ := ask("/v1/kv/k?raw", ""); status != http.StatusNotFound {
			t.Errorf("the deleted key: %d", status)
		}
	}
	s.status.Publish(&messages.RaftStatus{State: messages.Follower})
	if status, body, _ := ask("/v1/kv/k?raw", ""); status != http.StatusInternalServerError || !strings.Contains(body, messages.ErrNoLeader.Error()) {
		t.Errorf("without a leader: %d %s", status, body)
	}
	s.lead()
	for range 3 {
		ask("/v1/kv/k?raw", "")
	}
	requestDrain(t, s, addr, actortest.NewProbe(t, s.sys, "coordinator"), 0)
	if _, err := c.in.ReadByte(); err != io.EOF {
		t.Errorf("after the drain: %v", err)
	}
}

// TestRepeatedRequestWithToken: a token that loses its rights is denied on an open connection, and so is
// a request without one when the agent loses its default token.
func TestRepeatedRequestWithToken(t *testing.T) {
	s := newTestAgent(t)
	var mayRead sync.Map // secrets
	s.cfg.Invoker = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: s.fsm.View, Status: &s.status, Raft: s.cfg.Raft, Follow: func(q *querycache.Query) { go q.Follow(t.Context()) },
		Rights: func(c acl.Caller) acl.Rights {
			secret, _ := c.Secret()
			if _, ok := mayRead.Load(secret); ok {
				return acl.Everything
			}
			return acl.Compile(nil, acl.Options{}).Rights()
		},
	})
	mayRead.Store("one", true)
	mayRead.Store("agent's", true)
	var own messages.Published[messages.AgentTokens]
	own.Publish(messages.NewAgentTokens(map[messages.TokenUse]string{messages.TokenForRequests: "agent's"}))
	s.cfg.TokenView = &own
	_, _, socks := s.listen(t)
	mustDo(t, client(t), "PUT", socks.url(anyPort, "/v1/kv/k"), "v")
	with, without := dialRaw(t, socks), dialRaw(t, socks)
	ask := func(c *rawClient, token string, want int) {
		t.Helper()
		for range 4 {
			if _, err := io.WriteString(c, "GET /v1/kv/k HTTP/1.1\r\nHost: x\r\nX-Consul-Token: "+token+"\r\n\r\n"); err != nil {
				t.Fatal(err)
			}
			resp, err := http.ReadResponse(c.in, nil)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.Copy(io.Discard, resp.Body)
			if resp.StatusCode != want {
				t.Errorf("with the token %q: %s, want %d", token, resp.Status, want)
			}
		}
	}
	ask(with, "one", http.StatusOK)
	ask(without, "", http.StatusOK)
	mayRead.Delete("one")
	ask(with, "one", http.StatusForbidden)
	ask(without, "", http.StatusOK)
	own.Publish(messages.NewAgentTokens(nil))
	ask(without, "", http.StatusForbidden)
}

// TestForwardedReadTakesATurn checks that a read that another agent has evaluated still passes the scheduler.
func TestForwardedReadTakesATurn(t *testing.T) {
	share := fair.NewScheduler(2, fair.NewMeter(), nil).Begin(fair.Caller{}, netip.Addr{}, "route")
	r := &request{Request: httptest.NewRequest(http.MethodGet, "/v1/kv/k", nil), share: share}
	if e := r.encodeOwn(jsonAnswer(wire.DirEntries{{Key: "k"}})); e.err != nil || !share.HadTurn() {
		t.Errorf("had a turn: %t, error: %v", share.HadTurn(), e.err)
	}
}

func TestDelayedResponseNamesTheLimit(t *testing.T) {
	a := newTestAgent(t).api(t)
	for waited, want := range map[time.Duration]string{time.Millisecond: "", time.Second: "limit: fair_share, caller: token batch"} {
		share := a.cfg.Invoker.Scheduler().Begin(fair.Caller{Accessor: "batch"}, netip.Addr{}, "route")
		share.Waited("fair_share", waited)
		got := httptest.NewRecorder()
		a.respond(&writer{ResponseWriter: got}, &request{Request: httptest.NewRequest(http.MethodPut, "/v1/kv/k", nil), api: a, share: share}, trueAnswer)
		if header := got.Header().Get("X-Consul-Delayed"); header != want {
			t.Errorf("after %v: %q, want %q", waited, header, want)
		}
	}
}

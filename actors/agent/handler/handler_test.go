package handler

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/util/child"
	"github.com/actor-consul/consul/messages"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(stoppingDaemons{m}) }

// stoppingDaemons stops the handlers' daemons after the tests, as an agent does before it exits.
type stoppingDaemons struct{ *testing.M }

func (m stoppingDaemons) Run() int {
	defer child.StopAll(time.Minute)
	return m.M.Run()
}

// agent is the HTTP API of an agent with one key. It also receives the requests of handlers.
type agent struct {
	*httptest.Server
	mu      sync.Mutex
	value   string
	index   int
	changed chan struct{} // closed with the next change

	aclsDisabled, gotToken atomic.Bool

	received chan string // "INDEX VALUE" from a handler
}

func newAgent(t *testing.T) *agent {
	a := &agent{value: "one", index: 7, changed: make(chan struct{}), received: make(chan string, 10)}
	mux := http.NewServeMux()
	mux.HandleFunc("/v1/kv/k", a.get)
	mux.HandleFunc("/v1/acl/token/self", func(w http.ResponseWriter, _ *http.Request) {
		if a.aclsDisabled.Load() {
			http.Error(w, "ACL support disabled", http.StatusUnauthorized)
			return
		}
		http.Error(w, "ACL not found", http.StatusForbidden)
	})
	mux.HandleFunc("POST /handler", func(w http.ResponseWriter, r *http.Request) {
		a.received <- r.Header.Get("X-Consul-Index") + " " + valueIn(t, r.Body)
		if r.Header.Get("Team") != "shop" {
			t.Errorf("the header is %v", r.Header)
		}
		w.WriteHeader(http.StatusNoContent)
	})
	a.Server = httptest.NewServer(mux)
	t.Cleanup(a.Close)
	return a
}

// get answers a blocking query for the key.
func (a *agent) get(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("X-Consul-Token") == "secret" {
		a.gotToken.Store(true)
	}
	for {
		a.mu.Lock()
		value, index, changed := a.value, a.index, a.changed
		a.mu.Unlock()
		if value == "denied" {
			http.Error(w, "Permission denied", http.StatusForbidden)
			return
		}
		if r.URL.Query().Get("index") != fmt.Sprint(index) {
			w.Header().Set("X-Consul-Index", fmt.Sprint(index))
			w.Header().Set("X-Consul-LastContact", "0")
			_ = json.NewEncoder(w).Encode([]*api.KVPair{{Key: "k", Value: []byte(value), ModifyIndex: uint64(index)}})
			return
		}
		select {
		case <-changed:
		case <-r.Context().Done():
			return
		}
	}
}

func (a *agent) put(value string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.value, a.index = value, a.index+1
	close(a.changed)
	a.changed = make(chan struct{})
}

// valueIn returns the value of the key in the input of a handler.
func valueIn(t *testing.T, input io.Reader) string {
	t.Helper()
	var pair api.KVPair
	if err := json.NewDecoder(input).Decode(&pair); err != nil || pair.Key != "k" {
		t.Errorf("the input of a handler is %+v, %v", pair, err)
	}
	return string(pair.Value)
}

func start(t *testing.T, a *agent, watches ...*messages.Watch) (ask.Address[messages.Handler], *observer.ObservedLogs) {
	t.Helper()
	core, logs := observer.New(zapcore.DebugLevel)
	at, parent := actortest.Parent[messages.Handler](t, actortest.System(t), func() actor.Actor {
		return New(Config{
			Logger: zap.New(core), Library: hclog.NewNullLogger(), Watches: watches, Tokens: new(messages.Published[messages.AgentTokens]),
			Client: func(string, string) (*api.Client, error) {
				return api.NewClient(&api.Config{Address: a.URL, Transport: &http.Transport{DisableKeepAlives: true}})
			},
		})()
	}, Name)
	actortest.AwaitReady(t, parent)
	return at, logs
}

func next(t *testing.T, values <-chan string) string {
	t.Helper()
	select {
	case v := <-values:
		return v
	case <-time.After(30 * time.Second):
		t.Fatal("no handler has run")
		return ""
	}
}

func keyWatch() *messages.Watch {
	return &messages.Watch{Query: map[string]any{"type": "key", "key": "k"}}
}

// TestRequests runs a handler that is an HTTP request: for the present value, for a new one, and no
// longer after a reload without the watch.
func TestRequests(t *testing.T) {
	a := newAgent(t)
	w := keyWatch()
	w.Request = &messages.WatchRequest{Method: http.MethodPost, URL: a.URL + "/handler", Header: map[string][]string{"Team": {"shop"}}, Timeout: time.Minute}
	at, _ := start(t, a, w)
	if got := next(t, a.received); got != "7 one" {
		t.Errorf("the handler has received %q", got)
	}
	at.Tell(&messages.Reconfigure{Watches: []*messages.Watch{w}})
	a.put("two")
	if got := next(t, a.received); got != "8 two" {
		t.Errorf("after a change: %q", got)
	}
	at.Tell(&messages.Reconfigure{})
	at.Tell(&messages.Reconfigure{Watches: []*messages.Watch{w}}) // it runs again for the present value
	if got := next(t, a.received); got != "8 two" {
		t.Errorf("after a reload with the watch: %q", got)
	}
	if n := len(a.received); n > 0 {
		t.Errorf("the handler has run %d times more", n)
	}
}

// TestFailures checks that the log has what went wrong: with a program, and with a watch.
func TestFailures(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	failing, missing, broken := keyWatch(), keyWatch(), &messages.Watch{Query: map[string]any{"type": "nonsense"}, Script: "true"}
	failing.Script = "echo too bad; exit 3"
	missing.Args = []string{"/does/not/exist"}
	_, logs := start(t, newAgent(t), failing, missing, broken)
	for _, want := range []string{"exit status 3", "/does/not/exist", "nonsense"} {
		for found := false; !found; {
			if ctx.Err() != nil {
				t.Fatalf("the log has no %q: %v", want, logs.All())
			}
			for _, line := range logs.All() {
				found = found || line.Level == zapcore.ErrorLevel && strings.Contains(fmt.Sprint(line.ContextMap()), want)
			}
		}
	}
}

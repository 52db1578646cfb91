package dispatch_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestLeaderIsLost checks that a call to a leader that is lost ends as soon as other requests that
// wait for a leader.
func TestLeaderIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCallingAgent(false)
		c.status.Publish(&messages.RaftStatus{State: messages.Follower, LeaderAddr: "10.0.0.1:8300"})
		c.answer = func(ctx context.Context, _ string, _ any) error {
			<-ctx.Done()
			return context.Cause(ctx)
		}
		began := time.Now()
		time.AfterFunc(time.Second, func() { c.status.Publish(&messages.RaftStatus{State: messages.Follower}) })
		if err := c.put(t.Context(), "dc1"); err == nil || errors.Is(err, messages.ErrNoLeader) {
			t.Errorf("a write: %v, want an error that says that its outcome is unknown", err)
		}
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("it took %v", took)
		}
		if len(c.called) != 1 {
			t.Errorf("%d calls, want 1", len(c.called))
		}
	})
}

// TestReplaced checks that a call to a server that hangs ends soon after another server has
// replaced it. A read is then retried, and a write is not: it may have been executed.
func TestReplaced(t *testing.T) {
	const hanging, next = "10.0.0.1:8300", "10.0.0.2:8300"
	leader := func(c *callingAgent, address string) {
		c.status.Publish(&messages.RaftStatus{State: messages.Follower, LeaderID: address, LeaderAddr: address})
	}
	servers := func(c *callingAgent, addresses ...string) {
		var all []messages.Server
		for _, a := range addresses {
			all = append(all, serverAt("dc1", a))
		}
		c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": all}})
	}
	tests := []struct {
		name   string
		client bool
		begin  func(*callingAgent)
		change func(*callingAgent) // after three seconds
		ends   bool                // the call ends without an answer
	}{
		{"by_another_leader", false, func(c *callingAgent) { leader(c, hanging) }, func(c *callingAgent) { leader(c, next) }, true},
		{"by_no_leader_for_a_while", false, func(c *callingAgent) { leader(c, hanging) }, func(c *callingAgent) {
			leader(c, "")
			time.AfterFunc(6*time.Second, func() { leader(c, hanging) })
		}, false},
		{"by_another_leader_after_an_election", false, func(c *callingAgent) { leader(c, hanging) }, func(c *callingAgent) {
			leader(c, "")
			time.AfterFunc(time.Second, func() { leader(c, next) })
		}, true},
		{"for_one_second", false, func(c *callingAgent) { leader(c, hanging) }, func(c *callingAgent) {
			leader(c, next)
			time.AfterFunc(time.Second, func() { leader(c, hanging) })
		}, false},
		{"by_another_server_after_it_failed", true, func(c *callingAgent) { servers(c, hanging, next) }, func(c *callingAgent) { servers(c, next) }, true},
		{"in_the_order_of_servers_only", true, func(c *callingAgent) { servers(c, hanging, next) }, func(c *callingAgent) { servers(c, next, hanging) }, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for what, ask := range map[string]func(*callingAgent, context.Context) error{
					"read":  func(c *callingAgent, ctx context.Context) error { return c.nodes(ctx, "dc1") },
					"write": func(c *callingAgent, ctx context.Context) error { return c.put(ctx, "dc1") },
				} {
					c := newCallingAgent(tt.client)
					tt.begin(c)
					c.answer = func(ctx context.Context, address string, _ any) error {
						if address != hanging {
							return nil
						}
						select {
						case <-ctx.Done():
							return context.Cause(ctx)
						case <-time.After(time.Minute):
							return nil
						}
					}
					time.AfterFunc(3*time.Second, func() { tt.change(c) })
					began := time.Now()
					err := ask(c, t.Context())
					took := time.Since(began)
					switch called := strings.Join(c.called, " "); {
					case !tt.ends && (err != nil || took != time.Minute || called != hanging):
						t.Errorf("%s: %v after %v and calls to %s, want the answer of the first server", what, err, took, called)
					case tt.ends && took > 6*time.Second:
						t.Errorf("%s: waited for %v", what, took)
					case tt.ends && what == "read" && (err != nil || !strings.HasPrefix(called, hanging+" "+next)): // next may have been pinged before
						t.Errorf("a read: %v after calls to %s", err, called)
					case tt.ends && what == "write" && (err == nil || called != hanging):
						t.Errorf("a write: %v after calls to %s, want no retry", err, called)
					}
				}
			})
		})
	}
}

// TestBlockingContinuesElsewhere has a server fail during a blocking query. The query waits for the
// rest of the time at the next server.
func TestBlockingContinuesElsewhere(t *testing.T) {
	for asked, want := range map[time.Duration]time.Duration{10 * time.Second: 4 * time.Second, time.Second: 1, 0: 294 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			var routes messages.Published[messages.Routes]
			routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300"), serverAt("dc1", "10.0.0.2:8300")}}})
			var waits []time.Duration
			inv := dispatch.New(dispatch.Config{
				Datacenter: "dc1", Client: true, View: state.NewStore().View, Status: &messages.Published[messages.RaftStatus]{}, Routes: &routes,
				Call: func(_ context.Context, _, method string, args wire.Request, _ any) error {
					if method != endpoint.KVGet.Name() { // a ping of the next server
						return nil
					}
					if waits = append(waits, args.(wire.Read).Options().MaxQueryTime); len(waits) > 1 {
						return nil
					}
					time.Sleep(6 * time.Second)
					return &dispatch.Unsent{Err: errors.New("EOF")}
				},
			})
			args := &wire.KeyRequest{Key: "a", QueryOptions: wire.QueryOptions{MinQueryIndex: 7, MaxQueryTime: asked}}
			err := dispatch.Read(t.Context(), inv.As(anonymous), endpoint.KVGet, args, new(wire.IndexedDirEntries))
			if err != nil || !slices.Equal(waits, []time.Duration{asked, want}) {
				t.Errorf("waits of %v, %v; want %v", waits, err, []time.Duration{asked, want})
			}
		})
	}
}

// TestBlockingQueriesRetryRarely has a client agent reach no server. Thousands of agents may do that at the same time.
func TestBlockingQueriesRetryRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCallingAgent(true)
		c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}}})
		c.answer = func(context.Context, string, any) error { return &dispatch.Unsent{Err: errors.New("refused")} }
		args := &wire.KeyRequest{Key: "a", QueryOptions: wire.QueryOptions{MinQueryIndex: 7}}
		err := dispatch.Read(t.Context(), c.inv.As(anonymous), endpoint.KVGet, args, new(wire.IndexedDirEntries))
		if n := len(c.called); !errors.Is(err, messages.ErrNoLeader) || n < 5 || n > 15 {
			t.Errorf("%v after %d tries, want one or two for each second of the hold", err, n)
		}
	})
}

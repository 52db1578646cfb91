package dispatch_test

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/lastgood"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestCachedReply executes a prepared query with ?cached, and again a minute later while the server fails.
func TestCachedReply(t *testing.T) {
	var (
		down   = &dispatch.Unsent{Err: errors.New("connection refused")}
		hangs  = errors.New("no response")
		denied = wire.RemoteError("Permission denied")
		wide   = acl.Compile(nil, acl.Options{DefaultAllow: true})
		narrow = acl.Compile(nil, acl.Options{})
	)
	for _, tt := range []struct {
		name, token, query string
		opts               wire.QueryOptions
		rights             acl.Rights // the token's in the second read
		server             []error    // its responses after the first one
		hit                bool
	}{
		{name: "unreachable", server: []error{down}, hit: true},
		{name: "hung", server: []error{hangs}, hit: true},
		{name: "no_leader", server: []error{wire.RemoteError("No cluster leader")}, hit: true},
		{name: "overloaded", server: []error{wire.RemoteError(wire.ErrRetryElsewhere.Error())}, hit: true},
		{name: "within_max_age", opts: wire.QueryOptions{MaxAge: time.Hour}, server: []error{down}, hit: true},
		{name: "beyond_max_age", opts: wire.QueryOptions{MaxAge: time.Second}, server: []error{down}},
		{name: "stale_if_error", opts: wire.QueryOptions{MaxAge: time.Second, StaleIfError: time.Hour}, server: []error{down}, hit: true},
		{name: "must_revalidate", opts: wire.QueryOptions{MustRevalidate: true}, server: []error{down}},
		{name: "revalidate_or_stale", opts: wire.QueryOptions{MustRevalidate: true, StaleIfError: time.Hour}, server: []error{down}, hit: true},
		{name: "blocking", opts: wire.QueryOptions{MinQueryIndex: 1}, server: []error{down}},
		{name: "other_token", token: "other", server: []error{down}},
		{name: "other_query", query: "other", server: []error{down}},
		{name: "denied", server: []error{denied}},
		{name: "denied_before_the_outage", server: []error{denied, down}},
		{name: "deleted_token", rights: &acl.Unresolved{Err: wire.ErrACLNotFound}, server: []error{down}},
		{name: "resolved_again", rights: &acl.Grant{Rights: wide, Accessor: "a"}, server: []error{down}, hit: true},
		{name: "resolved_again_in_trial", rights: &acl.Grant{Rights: acl.NewTrial(wide, nil), Accessor: "a"}, server: []error{down}, hit: true},
		{name: "narrowed", rights: &acl.Grant{Rights: narrow, Accessor: "a"}, server: []error{down}},
		{name: "narrowed_in_trial", rights: &acl.Grant{Rights: acl.NewTrial(narrow, nil), Accessor: "a"}, server: []error{down}},
		{name: "unlimited", rights: &acl.Grant{Rights: acl.Everything, Accessor: "a"}, server: []error{down}},
		{name: "down_policy_deny", rights: &acl.Grant{Rights: wide, Accessor: "primary-dc-down"}, server: []error{down}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var rights acl.Rights = &acl.Grant{Rights: wide, Accessor: "a"}
				c := newCallingAgent(true, func(cfg *dispatch.Config) { cfg.Rights = func(acl.Caller) acl.Rights { return rights } })
				c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}}})
				execute := func(token, query string, opts wire.QueryOptions, response error) (reply wire.PreparedQueryExecuteResponse, err error) {
					c.answer = func(_ context.Context, _ string, reply any) error {
						if errors.Is(response, hangs) {
							time.Sleep(time.Minute)
						}
						*reply.(*wire.PreparedQueryExecuteResponse) = wire.PreparedQueryExecuteResponse{Service: "web"}
						return response
					}
					opts.UseCache = true
					args := &wire.PreparedQueryExecuteRequest{Datacenter: "dc1", QueryIDOrName: "q" + query, QueryOptions: opts}
					err = dispatch.Do(t.Context(), c.inv.As(acl.Token("t"+token)), dispatch.PreparedQueryExecute, args, &reply)
					return reply, err
				}
				for range 2 {
					if reply, err := execute("", "", wire.QueryOptions{}, nil); err != nil || reply.Service != "web" || reply.Copied {
						t.Fatalf("with a server: %+v, %v", reply, err)
					}
				}
				time.Sleep(time.Minute)
				if tt.rights != nil {
					rights = tt.rights
				}
				for _, response := range tt.server {
					began := time.Now()
					reply, err := execute(tt.token, tt.query, tt.opts, response)
					if hit := err == nil; hit != tt.hit {
						t.Errorf("%+v, %v", reply, err)
					}
					if u, ok := rights.(*acl.Unresolved); ok && !errors.Is(err, u.Err) {
						t.Errorf("err = %v, want %v", err, u.Err)
					}
					if tt.hit && (reply.Service != "web" || !reply.Copied || reply.LastContact != time.Minute || time.Since(began) > lastgood.FreshTimeout) {
						t.Errorf("%+v after %v", reply, time.Since(began))
					}
				}
				time.Sleep(time.Hour) // for the request in the background
			})
		})
	}
}

func TestCachedReplyDoesNotKeepRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		compiled := acl.Compile(nil, acl.Options{DefaultAllow: true})
		rules := weak.Make(compiled)
		c := newCallingAgent(true, func(cfg *dispatch.Config) {
			cfg.Rights = func(acl.Caller) acl.Rights { return &acl.Grant{Rights: compiled, Accessor: "a"} }
		})
		c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}}})
		c.answer = func(context.Context, string, any) error { return nil }
		args := &wire.PreparedQueryExecuteRequest{Datacenter: "dc1", QueryIDOrName: "q", QueryOptions: wire.QueryOptions{UseCache: true}}
		if err := dispatch.Do(t.Context(), c.inv.As(acl.Token("t")), dispatch.PreparedQueryExecute, args, new(wire.PreparedQueryExecuteResponse)); err != nil {
			t.Fatal(err)
		}
		compiled = nil // the resolver forgets the token
		synctest.Wait()
		runtime.GC()
		if rules.Value() != nil {
			t.Error("the cache keeps the rules alive")
		}
		runtime.KeepAlive(c)
	})
}

// TestCachedReadWithoutLeader checks that a server uses its own state, but only for its own clients.
func TestCachedReadWithoutLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, lost := state.NewStore(), time.Now().Add(-time.Minute)
		store.Advance(5)
		c := newCallingAgent(false, func(cfg *dispatch.Config) { cfg.View = store.View })
		c.status.Publish(&messages.RaftStatus{LastContact: func() time.Time { return lost }})
		as, reply := c.inv.As(anonymous), new(wire.IndexedServices)
		args := func(maxAge time.Duration) *wire.DCSpecificRequest {
			return &wire.DCSpecificRequest{Datacenter: "dc1", QueryOptions: wire.QueryOptions{UseCache: true, MaxAge: maxAge}}
		}
		if err := dispatch.Read(t.Context(), as, endpoint.ListServices, args(0), reply); err != nil || reply.LastContact != time.Minute {
			t.Errorf("%+v, %v", reply, err)
		}
		if err := dispatch.Read(t.Context(), as, endpoint.ListServices, args(time.Second), reply); err == nil {
			t.Error("max-age is ignored")
		}
		if err := as.InvokeForAgent(t.Context(), &endpoint.ListServices, args(0), reply); err == nil {
			t.Error("another agent, which could reach the leader, gets a stale reply")
		}
	})
}

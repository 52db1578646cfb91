package dispatch_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestRequestLimits sends more requests than a server may execute at once, which is ten times the
// rate, and then waits for one second.
func TestRequestLimits(t *testing.T) {
	one := messages.RequestLimits{Mode: "enforcing", ReadRate: 1, WriteRate: 1}
	permissive, reads := one, one
	permissive.Mode, reads.WriteRate = "permissive", -1
	read := func(s *server, caller acl.Caller) error {
		return dispatch.Read(context.Background(), s.inv.As(caller), endpoint.KVGet, &wire.KeyRequest{Datacenter: "dc1", Key: "a", QueryOptions: wire.QueryOptions{AllowStale: true}}, new(wire.IndexedDirEntries))
	}
	write := func(s *server, caller acl.Caller) error {
		args := &wire.KVSRequest{Datacenter: "dc1", Op: wire.KVSet, DirEnt: wire.DirEntry{Key: "a"}}
		return dispatch.Write(context.Background(), s.inv.As(caller), endpoint.KVApply, args, new(bool))
	}
	status := func(s *server, caller acl.Caller) error {
		return dispatch.Do(context.Background(), s.inv.As(caller), dispatch.StatusLeader, &wire.DCSpecificRequest{Datacenter: "dc1"}, new(string))
	}
	replica := func(s *server, caller acl.Caller) error {
		args := &wire.ReplicaSnapshotRequest{Datacenter: "dc1", QueryOptions: wire.QueryOptions{AllowStale: true}}
		return dispatch.Read(context.Background(), s.inv.As(caller), endpoint.ReplicaSnapshot, args, new(wire.ReplicaSnapshot))
	}
	tests := map[string]struct {
		limits messages.RequestLimits
		caller acl.Caller
		do     func(*server, acl.Caller) error
		want   error // of the eleventh request
	}{
		"reads":                {one, anonymous, read, wire.ErrRetryElsewhere},
		"writes at the leader": {one, anonymous, write, wire.ErrRetryLater},
		"status":               {one, anonymous, status, nil},
		"replicas":             {one, anonymous, replica, nil},
		"permissive":           {permissive, anonymous, read, nil},
		"disabled":             {messages.RequestLimits{Mode: "disabled", ReadRate: 1}, anonymous, read, nil},
		"no limit for writes":  {reads, anonymous, write, nil},
		"the agent itself":     {one, acl.Agent("leader"), write, nil},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newServer(t)
				s.lead()
				if err := write(s, acl.Agent("test")); err != nil {
					t.Fatal(err)
				}
				s.inv.Limit(tt.limits)
				for range 10 {
					if err := tt.do(s, tt.caller); err != nil {
						t.Fatal(err)
					}
				}
				s.inv.Limit(tt.limits) // a reload allows no further requests
				if err := tt.do(s, tt.caller); !errors.Is(err, tt.want) {
					t.Errorf("the eleventh request: %v, want %v", err, tt.want)
				}
				time.Sleep(time.Second)
				if err := tt.do(s, tt.caller); err != nil {
					t.Errorf("after a second: %v", err)
				}
			})
		})
	}
}

// TestClientLimits sends requests of a client agent: two at once are allowed.
func TestClientLimits(t *testing.T) {
	c := newCallingAgent(true, func(cfg *dispatch.Config) {
		cfg.Limits = messages.RequestLimits{ClientRate: 1e-9, ClientBurst: 2}
	})
	c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}}})
	for i, want := range []error{nil, nil, wire.ErrRPCRateExceeded} {
		if err := c.put(t.Context(), "dc1"); !errors.Is(err, want) {
			t.Errorf("request %d: %v, want %v", i+1, err, want)
		}
	}
	if len(c.called) != 2 {
		t.Errorf("called %q", c.called)
	}
}

// TestBusyServer checks that a client agent asks the next server if one has executed too many
// requests, and passes the error on if all have.
func TestBusyServer(t *testing.T) {
	for busy := range 3 {
		c := newCallingAgent(true)
		c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300"), serverAt("dc1", "10.0.0.2:8300")}}})
		c.answer = func(context.Context, string, any) error {
			if len(c.called) <= busy {
				return wire.RemoteError(wire.ErrRetryElsewhere.Error()) // as it comes from another agent
			}
			return nil
		}
		err := c.put(t.Context(), "dc1")
		if errors.Is(err, wire.ErrRetryElsewhere) != (busy == 2) || busy < 2 && err != nil {
			t.Errorf("%d busy servers: %v", busy, err)
		}
		if want := []string{"10.0.0.1:8300", "10.0.0.2:8300"}[:min(busy+1, 2)]; !slices.Equal(c.called, want) {
			t.Errorf("%d busy servers: called %q, want %q", busy, c.called, want)
		}
	}
}

// TestSlowAnswer calls a server whose answer needs longer than the time limit, because the link is slow.
func TestSlowAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCallingAgent(true, func(cfg *dispatch.Config) { cfg.Limits.Timeout = 5 * time.Second })
		c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}}})
		c.answer = func(ctx context.Context, _ string, _ any) error {
			for range 10 { // parts of the answer
				time.Sleep(4 * time.Second)
				dispatch.Progress(ctx)()
			}
			return context.Cause(ctx)
		}
		args := &wire.DCSpecificRequest{Datacenter: "dc1"}
		if err := dispatch.Read(t.Context(), c.inv.As(anonymous), endpoint.ListNodes, args, new(wire.IndexedNodes)); err != nil {
			t.Error(err)
		}
	})
}

// TestClientTimeout calls a server that never answers.
func TestClientTimeout(t *testing.T) {
	tests := map[string]struct {
		args wire.DCSpecificRequest
		want time.Duration
	}{
		"plain":          {wire.DCSpecificRequest{}, 5 * time.Second},
		"blocking query": {wire.DCSpecificRequest{QueryOptions: wire.QueryOptions{MinQueryIndex: 1, MaxQueryTime: 16 * time.Second}}, 24 * time.Second}, // 16 s + 1/16, and 7 s for a new leader
	}
	for name, tt := range tests {
		synctest.Test(t, func(t *testing.T) {
			c := newCallingAgent(true, func(cfg *dispatch.Config) { cfg.Limits.Timeout = 5 * time.Second })
			c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}}})
			c.answer = func(ctx context.Context, _ string, _ any) error {
				<-ctx.Done()
				return fmt.Errorf("no answer: %w", context.Cause(ctx))
			}
			began := time.Now()
			tt.args.Datacenter = "dc1"
			err := dispatch.Read(t.Context(), c.inv.As(anonymous), endpoint.ListNodes, &tt.args, new(wire.IndexedNodes))
			if err == nil || !strings.Contains(err.Error(), "limits.rpc_client_timeout exceeded") || time.Since(began) != tt.want {
				t.Errorf("%s: %v after %s, want %s", name, err, time.Since(began), tt.want)
			}
		})
	}
}

// TestRateLimitSparesOthers lets one token use up the write limit.
func TestRateLimitSparesOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.lead()
		s.inv.Limit(messages.RequestLimits{Mode: "enforcing", WriteRate: 10})
		as := func(accessor string) dispatch.Access {
			return s.inv.As(anonymous).Sharing(s.inv.Scheduler().Begin(fair.Caller{Accessor: accessor}, netip.Addr{}, "test"))
		}
		write := func(accessor string) error {
			args := &wire.KVSRequest{Datacenter: "dc1", Op: wire.KVSet, DirEnt: wire.DirEntry{Key: accessor}}
			return dispatch.Write(t.Context(), as(accessor), endpoint.KVApply, args, new(bool))
		}
		var err error
		for err == nil {
			err = write("noisy")
		}
		if !errors.Is(err, wire.ErrRetryLater) {
			t.Fatal(err)
		}
		if err := write("quiet"); err != nil {
			t.Errorf("another token's write: %v", err)
		}
		renewal := &wire.SessionSpecificRequest{Datacenter: "dc1", SessionID: "adf4238a-882b-9ddc-4a9d-5b6758e4159e"}
		if err := dispatch.Do(t.Context(), as("noisy"), dispatch.SessionRenew, renewal, new(wire.IndexedSessions)); err != nil {
			t.Errorf("the same token's renewal: %v", err)
		}
	})
}

func TestDNSClientsHaveTheirOwnRateShares(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newConfiguredServer(t, func(cfg *dispatch.Config) { cfg.Accessor = func(string, time.Duration) string { return "dns" } })
		s.lead()
		s.inv.Limit(messages.RequestLimits{Mode: "enforcing", ReadRate: 10})
		query := func(client string) error {
			ctx := fair.WithAddress(t.Context(), netip.MustParseAddr(client))
			return dispatch.Do(ctx, s.inv.As(anonymous), dispatch.PreparedQueryExecute, &wire.PreparedQueryExecuteRequest{QueryIDOrName: "q"}, new(wire.PreparedQueryExecuteResponse))
		}
		var err error
		for range 200 {
			err = query("10.0.0.1")
		}
		if !errors.Is(err, wire.ErrRetryElsewhere) {
			t.Errorf("the flood is not limited: %v", err)
		}
		if err := query("10.0.0.2"); !errors.Is(err, endpoint.ErrQueryNotFound) {
			t.Errorf("a different client's query: %v", err)
		}
	})
}

// TestBackgroundMethods checks that the methods which agents poll throttle no caller, and that applications' methods do.
func TestBackgroundMethods(t *testing.T) {
	for want, methods := range map[bool][]endpoint.Method{
		true:  {&endpoint.ReplicaChanges, &endpoint.NodeServiceList, &endpoint.NodeChecks, dispatch.StatusLeader},
		false: {&endpoint.KVGet, &endpoint.KVApply, &endpoint.HealthServiceNodes, dispatch.SessionRenew},
	} {
		for _, m := range methods {
			if got := endpoint.TraitsOf(m).Has(endpoint.Background); got != want {
				t.Errorf("%s: %t, want %t", m.Name(), got, want)
			}
		}
	}
}

package dispatch_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/toprpc"
	"github.com/actor-consul/consul/messages/wire"
)

// confirming is a leader and a client agent. Both start with one instance of "web", on port 1.
type confirming struct {
	t       *testing.T
	leader  *server
	replica *state.Store
	client  *dispatch.Invoker
	routes  messages.Published[messages.Routes]

	rights             acl.Rights                                        // of every token at the leader
	deliver            func(context.Context, *wire.ServiceDigests) error // runs after the leader has executed a batch
	batches, forwarded atomic.Int64
}

func withConfirming(t *testing.T, test func(*testing.T, *confirming)) {
	synctest.Test(t, func(t *testing.T) {
		c := &confirming{t: t, replica: state.NewStore(), rights: acl.Everything}
		c.deliver = func(context.Context, *wire.ServiceDigests) error { time.Sleep(time.Millisecond); return nil }
		follow := func(*querycache.Query) {}
		c.leader = newConfiguredServer(t, func(cfg *dispatch.Config) {
			cfg.Follow, cfg.Rights = follow, func(acl.Caller) acl.Rights { return c.rights }
		})
		c.leader.lead()
		c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}}})
		c.client = dispatch.New(dispatch.Config{
			Datacenter: "dc1", Client: true, View: c.replica.View, Follow: follow, Routes: &c.routes, Call: c.call,
			Status: &messages.Published[messages.RaftStatus]{},
		})
		c.setPort(c.leader.store, 1)
		c.setPort(c.replica, 1)
		test(t, c)
	})
}

func (c *confirming) call(ctx context.Context, _, method string, args wire.Request, reply any) error {
	share := c.leader.inv.Scheduler().Begin(fair.Caller{Accessor: "reader"}, netip.Addr{}, method)
	defer share.End()
	access := c.leader.inv.As(acl.Token(args.TokenSecret())).Sharing(share)
	for _, m := range dispatch.Operations {
		if m.Name() == method {
			c.batches.Add(1)
			if _, err := access.AnswerForAgent(ctx, m, args, reply); err != nil {
				return err
			}
			return c.deliver(ctx, reply.(*wire.ServiceDigests))
		}
	}
	c.forwarded.Add(1)
	return access.InvokeForAgent(ctx, &endpoint.HealthServiceNodes, args, reply)
}

func (c *confirming) setPort(store *state.Store, port int) {
	if err := store.Update(uint64(10+port), time.Now(), func(tx *state.Tx) error {
		return errors.Join(tx.EnsureNode(&wire.Node{Node: "n"}), tx.EnsureService("n", &wire.NodeService{ID: "web", Service: "web", Port: port}))
	}); err != nil {
		c.t.Fatal(err)
	}
}

// read returns the port of "web", or 0 if it has no visible instance.
func (c *confirming) read(ctx context.Context, args wire.ServiceSpecificRequest) (int, error) {
	args.ServiceName = "web"
	result, err := dispatch.ReadShared(ctx, c.client.As(anonymous), endpoint.HealthServiceNodes, &args, true)
	if err != nil || len(result.Reply.Nodes) == 0 {
		return 0, err
	}
	return result.Reply.Nodes[0].Service.Port, nil
}

func (c *confirming) expectPort(want int) {
	c.t.Helper()
	if got, err := c.read(c.t.Context(), wire.ServiceSpecificRequest{}); got != want || err != nil {
		c.t.Errorf("port %d, error %v; want port %d", got, err, want)
	}
}

func (c *confirming) expectCalls(batches, forwarded int64) {
	c.t.Helper()
	if b, f := c.batches.Swap(0), c.forwarded.Swap(0); b != batches || f != forwarded {
		c.t.Errorf("%d batches and %d forwarded reads, want %d and %d", b, f, batches, forwarded)
	}
}

// overlap starts each read once the previous one waits, and returns when all have finished.
func overlap(n int, read func(i int)) {
	var reads sync.WaitGroup
	for i := range n {
		reads.Go(func() { read(i) })
		synctest.Wait()
	}
	reads.Wait()
}

func TestConfirmedReadsShareCalls(t *testing.T) {
	withConfirming(t, func(t *testing.T, c *confirming) {
		const reads = 1 + wire.MaxServiceDigests + 1
		overlap(reads, func(int) { c.expectPort(1) })
		c.expectCalls(3, 0)
		var top toprpc.Top
		if err := operations.Top(t.Context(), c.leader.inv.As(anonymous), "", &top); err != nil || top.Tokens[0].Requests != reads || c.leader.confirms != 3 {
			t.Errorf("%d quorum checks, usage %+v, error %v", c.leader.confirms, top.Tokens, err)
		}
	})
}

func TestConfirmedReadIgnoresEarlierCall(t *testing.T) {
	withConfirming(t, func(_ *testing.T, c *confirming) {
		overlap(2, func(i int) {
			c.setPort(c.leader.store, i+1)
			c.expectPort(i + 1)
		})
		c.expectCalls(2, 1)
	})
}

// TestConfirmedMissingServiceIndex checks that the index is never lower than a forwarded read's, although the result is cached.
func TestConfirmedMissingServiceIndex(t *testing.T) {
	withConfirming(t, func(t *testing.T, c *confirming) {
		// Similar names separate the result's watch from the rows of "web".
		if err := c.leader.store.Update(12, time.Now(), func(tx *state.Tx) (err error) {
			for i := range 200 {
				name := fmt.Sprint("missing", i)
				err = errors.Join(err, tx.EnsureService("n", &wire.NodeService{ID: name, Service: name}))
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
		for _, port := range []int{10, 20} {
			c.setPort(c.leader.store, port)
			deleted := c.leader.store.View().LastIndex() + 1
			if err := c.leader.store.Update(deleted, time.Now(), func(tx *state.Tx) error { tx.DeleteService("n", "web"); return nil }); err != nil {
				t.Fatal(err)
			}
			args := &wire.ServiceSpecificRequest{ServiceName: "missing"}
			got, err := dispatch.ReadShared(t.Context(), c.client.As(anonymous), endpoint.HealthServiceNodes, args, true)
			if err != nil || got.Meta.Index != deleted {
				t.Errorf("index %d, error %v; want index %d", got.Meta.Index, err, deleted)
			}
		}
		c.expectCalls(2, 0)
	})
}

func TestConfirmedReadsBackOff(t *testing.T) {
	withConfirming(t, func(_ *testing.T, c *confirming) {
		c.setPort(c.leader.store, 2)
		for range 1000 {
			c.expectPort(2)
			time.Sleep(10 * time.Millisecond)
		}
		c.expectCalls(7, 1000)
		c.setPort(c.replica, 2)
		time.Sleep(time.Minute)
		c.expectPort(2)
		c.expectCalls(1, 0)
	})
}

func TestConfirmedReadsAtOlderServers(t *testing.T) {
	withConfirming(t, func(_ *testing.T, c *confirming) {
		c.deliver = func(context.Context, *wire.ServiceDigests) error { return wire.RemoteError("rpc: can't find method") }
		for range 50 {
			c.expectPort(1)
			time.Sleep(time.Second)
		}
		c.expectCalls(1, 50)
		time.Sleep(time.Hour)
		c.routes.Load().Servers["dc1"][0].Consul = true
		c.expectPort(1)
		c.expectCalls(0, 1)
	})
}

func TestConfirmedReadsWithoutLeader(t *testing.T) {
	withConfirming(t, func(t *testing.T, c *confirming) {
		c.leader.follow()
		began := time.Now()
		overlap(3, func(int) {
			if _, err := c.read(t.Context(), wire.ServiceSpecificRequest{}); !errors.Is(err, messages.ErrNoLeader) {
				t.Errorf("error %v", err)
			}
		})
		if held := time.Since(began); held != 7*time.Second+2*time.Millisecond {
			t.Errorf("the reads were held for %v", held)
		}
	})
}

// TestConfirmedReadsGiveUp checks that a hung call lasts exactly as long as its most patient read.
func TestConfirmedReadsGiveUp(t *testing.T) {
	withConfirming(t, func(t *testing.T, c *confirming) {
		c.deliver = func(ctx context.Context, _ *wire.ServiceDigests) error { <-ctx.Done(); return ctx.Err() }
		overlap(3, func(i int) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i+1)*time.Second)
			defer cancel()
			if _, err := c.read(ctx, wire.ServiceSpecificRequest{}); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("read %d: error %v", i, err)
			}
		})
		c.expectCalls(2, 0)
	})
}

func TestConfirmedReadsAreRateLimited(t *testing.T) {
	withConfirming(t, func(t *testing.T, c *confirming) {
		c.leader.inv.Limit(messages.RequestLimits{Mode: "enforcing", ReadRate: 1, WriteRate: 1})
		var served atomic.Int64
		overlap(30, func(int) {
			if _, err := c.read(t.Context(), wire.ServiceSpecificRequest{}); err == nil {
				served.Add(1)
			} else if !errors.Is(err, wire.ErrRetryElsewhere) {
				t.Error(err)
			}
		})
		if served.Load() != 10 {
			t.Errorf("%d reads were served, want the burst of 10", served.Load())
		}
	})
}

func TestConfirmedReadsRevealNothingHidden(t *testing.T) {
	for _, isAnonymous := range []bool{false, true} {
		withConfirming(t, func(t *testing.T, c *confirming) {
			c.rights = &acl.Grant{Rights: acl.Compile(nil, acl.Options{}), Anonymous: isAnonymous}
			c.deliver = func(_ context.Context, reply *wire.ServiceDigests) error {
				if reply.Results[0] != (wire.ServiceDigest{}) {
					t.Errorf("anonymous %v: the leader sent %+v", isAnonymous, reply)
				}
				return nil
			}
			c.expectPort(0)
			c.expectCalls(1, 1)
		})
	}
}

func TestUnconfirmableReads(t *testing.T) {
	if reflect.TypeFor[wire.ServiceSpecificRequest]().NumField() != 15 {
		t.Error("ServiceSpecificRequest has changed: add a new field to ServiceSelection, or exclude it in confirmable")
	}
	withConfirming(t, func(t *testing.T, c *confirming) {
		for _, args := range []wire.ServiceSpecificRequest{
			{Connect: true}, {Ingress: true}, {MergeCentralConfig: true}, {PeerName: "p"}, {Datacenter: "dc2"},
			{Source: wire.QuerySource{Node: "n"}}, {HealthFilterType: wire.HealthFilterPassing},
			{TagFilter: true, ServiceTags: []string{strings.Repeat("x", 1024)}},
			{QueryOptions: wire.QueryOptions{MinQueryIndex: 1}},
			{QueryOptions: wire.QueryOptions{Filter: "Service.Port == 1"}},
			{QueryOptions: wire.QueryOptions{UseCache: true, MustRevalidate: true}},
		} {
			if _, err := c.read(t.Context(), args); c.batches.Swap(0) != 0 || c.forwarded.Swap(0) != 1 {
				t.Errorf("%+v was not simply forwarded; error %v", args, err)
			}
		}
		for _, n := range []int{0, wire.MaxServiceDigests + 1} {
			args := &wire.ServiceDigestsRequest{Reads: make([]wire.ServiceSelection, n)}
			err := c.call(t.Context(), "", "Health.ServiceDigests", args, new(wire.ServiceDigests))
			if err == nil || !strings.Contains(err.Error(), "between") {
				t.Errorf("a batch of %d reads: error %v", n, err)
			}
		}
	})
}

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
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestImpairedServer checks that a waiting read moves to another server, and that a write is never sent twice.
func TestImpairedServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slow, alsoSlow, good = "10.0.0.1:8300", "10.0.0.2:8300", "10.0.0.3:8300"
		servers := map[string][]messages.Server{"dc1": {serverAt("dc1", slow), serverAt("dc1", alsoSlow), serverAt("dc1", good)}}
		c := newCallingAgent(true)
		c.answer = func(ctx context.Context, address string, _ any) error {
			c.routes.Publish(&messages.Routes{Servers: servers, Impaired: map[netip.AddrPort]bool{netip.MustParseAddrPort(slow): true, netip.MustParseAddrPort(alsoSlow): true}})
			if address == slow {
				select {
				case <-ctx.Done():
				case <-time.After(20 * time.Second):
				}
			}
			return context.Cause(ctx)
		}
		for _, tc := range []struct {
			call func(context.Context, string) error
			want []string
		}{{c.nodes, []string{slow, good}}, {c.put, []string{slow}}} {
			c.called = nil
			c.routes.Publish(&messages.Routes{Servers: servers})
			if err := tc.call(t.Context(), ""); err != nil || !slices.Equal(c.called, tc.want) {
				t.Errorf("called %v: %v; want %v", c.called, err, tc.want)
			}
		}
	})
}

func TestLeavingServerHoldsNoWrite(t *testing.T) {
	var lan messages.Published[messages.PoolView]
	lan.Publish(&messages.PoolView{Local: "s", Members: []messages.Member{{Name: "s", Status: messages.MemberLeaving}}})
	c := newCallingAgent(false, func(cfg *dispatch.Config) { cfg.LAN = &lan })
	c.status.Publish(&messages.RaftStatus{State: messages.Candidate})
	if err := c.inv.As(anonymous).InvokeForAgent(t.Context(), &endpoint.KVApply, &wire.KVSRequest{}, new(bool)); !errors.Is(err, messages.ErrLeaving) {
		t.Errorf("got %v, want %v", err, messages.ErrLeaving)
	}
	const other = "10.0.0.2:8300"
	c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {{Name: "other", Datacenter: "dc1", Addr: netip.MustParseAddrPort(other)}}}})
	c.answer = func(context.Context, string, any) error { return nil }
	if err := c.put(t.Context(), ""); err != nil || !slices.Equal(c.called, []string{other}) {
		t.Errorf("its own client's write went to %v: %v", c.called, err)
	}
}

// A removed server hears from no leader again, so another agent must not wait there.
func TestRemovedServerHoldsNoWrite(t *testing.T) {
	for name, tt := range map[string]struct {
		peers []messages.RaftServer
		held  bool
	}{
		"removed":      {[]messages.RaftServer{{ID: "other", Voter: true}}, false},
		"non_voter":    {[]messages.RaftServer{{ID: "other", Voter: true}, {ID: "own"}}, true},
		"no_peers_yet": {nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var lan messages.Published[messages.PoolView]
				self := messages.Member{Name: "s", Status: messages.MemberAlive, Tags: map[string]string{"id": "own"}}
				lan.Publish(&messages.PoolView{Local: "s", Members: []messages.Member{self}})
				c := newCallingAgent(false, func(cfg *dispatch.Config) { cfg.LAN = &lan })
				c.status.Publish(&messages.RaftStatus{
					State: messages.Follower, Peers: func() []messages.RaftServer { return tt.peers }, Obstacle: func() string { return "the reason" },
				})
				began := time.Now()
				err := c.inv.As(anonymous).InvokeForAgent(t.Context(), &endpoint.KVApply, &wire.KVSRequest{}, new(bool))
				if held := time.Since(began) > 0; held != tt.held {
					t.Errorf("held: %t, want %t", held, tt.held)
				}
				remote := wire.RemoteError(fmt.Sprint(err))
				if !errors.Is(remote, messages.ErrNoLeader) || dispatch.Transient(remote) == tt.held || !strings.HasSuffix(remote.Error(), "the reason") {
					t.Errorf("the other agent gets %q", remote)
				}
			})
		})
	}
}
